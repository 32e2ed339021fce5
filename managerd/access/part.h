/* Registers users and the audit log. */
#ifndef SKEP_MANAGERD_ACCESS_PART_H
#define SKEP_MANAGERD_ACCESS_PART_H

#include "managerd/consensus/part.h"
#include "managerd/consensus/replica/replica.h"

extern const struct part access_part;

struct access_state {
    struct audit *audit;
};

static inline struct access_state *access_of(const struct calls *calls)
{
    return calls_state(calls, &access_part);
}

ACCESS_METHODS(METHOD_DECLARE)

#endif
