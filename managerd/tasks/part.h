/* Registers the cores that create, place and dispatch tasks, and the calls of agents. */
#ifndef SKEP_MANAGERD_TASKS_PART_H
#define SKEP_MANAGERD_TASKS_PART_H

#include "managerd/consensus/part.h"
#include "managerd/consensus/replica/replica.h"
#include "managerd/tasks/core/dispatcher/dispatcher.h"
#include "managerd/tasks/core/scheduler/scheduler.h"

extern const struct part tasks_part;

struct tasks_state {
    struct loop_timer answers_timer; /* when agents still wait for their answers */
    struct incoming *redirected;     /* agents' calls of a leadership that is over */
    struct loop_timer redirected_timer;
};

static inline struct tasks_state *tasks_of(const struct calls *calls)
{
    return calls_state(calls, &tasks_part);
}

TASKS_METHODS(METHOD_DECLARE)

static inline struct scheduler *replica_scheduler(const struct replica *replica)
{
    return replica_core(replica, &scheduler_ops);
}

static inline struct dispatcher *replica_dispatcher(const struct replica *replica)
{
    return replica_core(replica, &dispatcher_ops);
}

/* agent_calls.c */
void agent_calls_run(struct calls *calls);
void agent_calls_drop(struct calls *calls);
/* Tells in's caller who leads now, in one of the next turns of the loop: thousands of answers in
 * one turn would keep this manager from voting. _all does it at once, before the listeners are
 * closed. */
void agent_calls_redirect(struct incoming *in);
void agent_calls_redirect_all(struct calls *calls);

#endif
