/* Finds the records of the cluster's images, and tells which images services need. Pure. */
#ifndef SKEP_MANAGERD_MODEL_IMAGE_USE_H
#define SKEP_MANAGERD_MODEL_IMAGE_USE_H

#include "managerd/store/store.h"

/* Iterates over the records; both return NULL at the end. */
const Skep__Image *image_first(const struct store *s);
const Skep__Image *image_next(const struct store *s, const Skep__Image *image);
/* Returns the version of a name that was built or pushed last, or NULL. */
const Skep__Image *image_current(const struct store *s, const char *name);
/* Tells whether its name stands for this version, in the cluster or in a project. */
bool image_is_current(const struct store *s, const Skep__Image *image);
/* Tells whether the node is a keeper, or may be a keeper's host that has joined again or was
 * restored. If the keeper was removed, that is any node which joined later. */
bool image_is_kept_by(const struct store *s, const Skep__Image *image, const Skep__Node *node);
/* Returns the image in a spec, or "". spec may be NULL. */
const char *image_of_spec(const Skep__ServiceSpec *spec);

struct image_digests {
    const char **hex; /* sorted; the strings belong to the store */
    size_t count;
};
/* Lists the digests that any service, its rollback or a kept revision names. */
struct image_digests image_digests_needed(const struct store *s, struct arena *a);
bool image_digests_have(const struct image_digests *d, const char *hex);

#endif
