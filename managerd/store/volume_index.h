/* Finds volumes by name. Several nodes may each have a volume of one name, so the store's index of
 * unique names cannot hold them. Pure. */
#ifndef SKEP_MANAGERD_STORE_VOLUME_INDEX_H
#define SKEP_MANAGERD_STORE_VOLUME_INDEX_H

#include "common/prng.h"
#include "managerd/store/store.h"

enum { VOLUME_PREFIX_CHARS = 6 }; /* leaves half of a short id to tell volumes of one name apart */

/* Returns an id for a new Volume. Every Volume must have such an id: it begins with a hash of the
 * name, so that the store's order by id also finds volumes by name. */
struct id volume_new_id(const char *name, struct prng *prng);
const Skep__Volume *store_volume(const struct store *s, const char *id);
const char *volume_name(const Skep__Volume *v);
/* Iterate over the volumes that have one name, in O(log n) per step. */
const Skep__Volume *volume_first_named(const struct store *s, const char *name);
const Skep__Volume *volume_next_named(const struct store *s, const Skep__Volume *v);
/* Returns the volume of this name that the node holds, or NULL. */
const Skep__Volume *volume_on_node(const struct store *s, const char *name, const char *node_id);

#endif
