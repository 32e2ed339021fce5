/* Decides what a failing health check means for a task. Swarm stops every unhealthy container, and
 * Compose none. A project's container is stopped only where a restart can help and can do no harm:
 * it has been healthy, writes to no volume, and has a restart policy that brings it back. Pure. */
#ifndef SKEP_AGENTD_TASKS_CORE_HEALTH_H
#define SKEP_AGENTD_TASKS_CORE_HEALTH_H

#include <stdbool.h>

#include "agentd/tasks/core/facts.h"
#include "proto/dispatcher.pb-c.h"

#define HEALTH_ERROR_PREFIX "unhealthy: "
#define HEALTH_FROZEN_ERROR                                                                        \
    HEALTH_ERROR_PREFIX "the container is still paused after the copy of a volume; see "           \
                        "volume.resume in the log of its node's agentd"

/* All zero: an unhealthy container is stopped. */
struct task_health {
    Skep__UnhealthyAction action;
    bool compose;
    bool writes_data;
    bool failing;     /* the container is unhealthy, and is left running */
    bool frozen;      /* a pause could not be ended */
    bool unproven;    /* its process runs, but it is not healthy */
    bool awaits_turn; /* it is failing, and is stopped once the leader no longer spares it */

    /* early checks (early.h) */
    bool is_new;      /* it is a project's task that replaces none, and no update judges it */
    bool was_healthy; /* as in its Task */
    bool hurried;     /* a command cannot wait for the engine's check */
    bool unconfirmed; /* it has passed only an early check that nobody asked for */
    bool provisional; /* the engine has not called this process healthy yet */
    int64_t start_interval_ns;
    int64_t passed_at_ns;    /* when one passed */
    int64_t passed_start_ns; /* started_at_ns of the process that passed it; 0 = none did */
};

/* Goes on from what the managers know, so that a restart of the agent changes nothing. */
void task_health_init(struct task_health *h, const Skep__TaskAssignment *a);
bool task_health_stops(const struct task_health *h, bool is_running, bool comes_back);

/* Tells whether an early check could bring the task further. */
bool task_health_wants_check(const struct task_health *h, const struct container_facts *c);
/* Notes that the container's present process has passed an early check. */
void task_health_pass(struct task_health *h, const struct container_facts *c, int64_t wall_ns);
bool task_health_passed_early(const struct task_health *h, const struct container_facts *c);
/* Updates `failing` and `provisional` from the facts of a running container. */
void task_health_follow(struct task_health *h, const struct container_facts *c);
/* Updates `unproven`. */
void task_health_weigh(struct task_health *h, const struct container_facts *c,
                       Skep__TaskState state);

#endif
