/* Edits copies of Volume objects, and tells the state of the nodes that they name. Pure. Private to
 * this folder. */
#ifndef SKEP_MANAGERD_VOLUMES_CORE_DRAFT_H
#define SKEP_MANAGERD_VOLUMES_CORE_DRAFT_H

#include "managerd/model/volume_identity.h"
#include "managerd/volumes/core/plan.h"

/* Returns a deep copy of v in a. */
Skep__Volume *draft_of(struct arena *a, const Skep__Volume *v);
/* Adds the update to tx. The store refuses it if the volume has changed since draft_of(). */
void draft_commit(struct store_tx *tx, const Skep__Volume *draft);
void draft_drop_copy(Skep__Volume *draft, const char *copy_id);
/* Returns NULL when there is no such copy. */
Skep__VolumeCopy *copy_find(const Skep__Volume *v, const char *copy_id);

#endif
