/* Registers the cluster's images and its logins to registries. */
#ifndef SKEP_MANAGERD_IMAGES_PART_H
#define SKEP_MANAGERD_IMAGES_PART_H

#include "managerd/consensus/part.h"
#include "managerd/consensus/replica/replica.h"
#include "managerd/images/core/sources.h"

extern const struct part images_part;

struct images_state {
    struct image_sources image_sources;
    struct renewal *renewal;
};

static inline struct images_state *images_of(const struct calls *calls)
{
    return calls_state(calls, &images_part);
}

IMAGES_METHODS(METHOD_DECLARE)

#endif
