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

/* floating_calls.c */
void floating_attach(struct incoming *in, Skep__AssignmentsResponse *answer);
bool floating_next_agent(struct calls *calls, struct id *ret_node);
void floating_log_moves(const struct store_event *ev);

#endif
