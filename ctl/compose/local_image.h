/* Tells whether this host's engine has a newer image of a name than the cluster runs, as it has
 * after `docker build`, `tag` or `load`. An older one never counts, because another host may have
 * deployed since. */
#ifndef SKEP_CTL_COMPOSE_LOCAL_IMAGE_H
#define SKEP_CTL_COMPOSE_LOCAL_IMAGE_H

#include "common/model/image_name.h"
#include "ctl/compose/deployed.h"
#include "ctl/ops/image.h"

struct local_image {
    const char *name, *node_id; /* node_id is "" on a host that is no node */
    const char *architecture;
    char hex[IMAGE_HEX_CHARS + 1]; /* see common/image/digest.h */
    struct strings registry_hexes; /* its digests in registries */
    int64_t changed_at;            /* when it got its name, or else when it was made */
    bool loaded;                   /* the engine has no time for its name, as after `docker load` */
};

/* Returns NULL if this host has no such image. `here` is NULL on a host that is no node. Its images
 * are mostly for development, so they count only where `current`, the cluster's image or NULL, was
 * pushed. */
const struct local_image *local_image_find(struct ctl *c, const Skep__Node *here, const char *name,
                                           const Skep__Image *current);
bool local_image_replaces_record(const struct local_image *local, const Skep__Image *record);
/* Compares it with the image of a container of the service. */
bool local_image_replaces_running(struct ctl *c, const struct local_image *local,
                                  Skep__Service *service);
/* Tells whether a ready node lacks an image of this name, or has an older one. */
bool local_image_is_needed(struct ctl *c, const struct local_image *local,
                           const struct objects *nodes);

#endif
