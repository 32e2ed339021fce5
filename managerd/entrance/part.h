/* Registers the ways by which visitors find a healthy host (README.md). */
#ifndef SKEP_MANAGERD_ENTRANCE_PART_H
#define SKEP_MANAGERD_ENTRANCE_PART_H

#include "managerd/consensus/part.h"
#include "managerd/consensus/replica/replica.h"

extern const struct part entrance_part;

struct entrance_state {
    struct floating_hook *floating_hook;
};

static inline struct entrance_state *entrance_of(const struct calls *calls)
{
    return calls_state(calls, &entrance_part);
}

#endif
