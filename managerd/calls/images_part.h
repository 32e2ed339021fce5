/* Registers the cluster's images and its logins to registries. */
#ifndef SKEP_MANAGERD_CALLS_IMAGES_PART_H
#define SKEP_MANAGERD_CALLS_IMAGES_PART_H

#include "managerd/calls/part.h"
#include "managerd/dispatcher/image_sources.h"
#include "managerd/replica/replica.h"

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
