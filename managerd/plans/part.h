/* Registers dry runs, which play a change on a copy of the store. */
#ifndef SKEP_MANAGERD_PLANS_PART_H
#define SKEP_MANAGERD_PLANS_PART_H

#include "managerd/consensus/part.h"
#include "managerd/consensus/replica/replica.h"

extern const struct part plans_part;

struct plans_state {
    struct worker *plan_worker;
    struct plan_job *plans; /* the first may be running, the others wait */
};

static inline struct plans_state *plans_of(const struct calls *calls)
{
    return calls_state(calls, &plans_part);
}

PLANS_METHODS(METHOD_DECLARE)

void plan_calls_drop(struct calls *calls);
void plan_calls_free(struct calls *calls);

#endif
