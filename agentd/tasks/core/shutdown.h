/* Decides how long the agent delays the shutdown of its host. Pure.
 *
 * The leader stops the tasks as in a drain (managerd/tasks/core/orchestrator/rules/drain.c), which
 * takes them out of the balancers first. The agent stops them itself only if no leader does. It
 * stays until they have ended, because it is their name server. */
#ifndef SKEP_AGENTD_TASKS_CORE_SHUTDOWN_H
#define SKEP_AGENTD_TASKS_CORE_SHUTDOWN_H

#include "agentd/tasks/core/task_table.h"

struct shutdown {
    uint64_t began_ms, contact_ms;
    uint64_t grace_ms;   /* the longest of its tasks, with their wait for requests */
    uint64_t stopped_ms; /* when the agent began to stop the tasks itself; 0 = it has not */
};

struct shutdown_facts {
    uint64_t now_ms;
    bool has_leader;
    bool leader_knows; /* it has the description that announces the shutdown */
    bool engine_down;
};

enum shutdown_step {
    SHUTDOWN_WAIT,
    SHUTDOWN_STOP_TASKS, /* comes at most once */
    SHUTDOWN_DONE,
    SHUTDOWN_GIVE_UP,
};

struct shutdown shutdown_begin(uint64_t now_ms);
enum shutdown_step shutdown_next(struct shutdown *s, const struct task_table *table,
                                 const struct shutdown_facts *f);

#endif
