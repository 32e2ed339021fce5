/* Tells how late the leader is, and whether it doubts the silence of its nodes. */
#ifndef SKEP_MANAGERD_TASKS_CORE_DISPATCHER_LOAD_H
#define SKEP_MANAGERD_TASKS_CORE_DISPATCHER_LOAD_H

#include "managerd/model/core.h"

struct dispatcher;

struct dispatcher_load {
    uint64_t lag_ms;
    bool overloaded;     /* the leader has been late for most of the last half minute */
    size_t silent_nodes; /* not 0: so many wait to become DOWN, down_count in each down_ms */
    size_t down_count;
    uint64_t down_ms;
};

/* Notes the lateness in env, and any pause since the last call. Returns the value for env->lag. */
const struct lag *dispatcher_note_lag(struct dispatcher *d, const struct core_env *env);
/* Returns zeros on a follower. */
struct dispatcher_load dispatcher_load(const struct dispatcher *d);

#endif
