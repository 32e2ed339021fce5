/* Applies a task's restart policy on the agent, which restarts containers itself while it has no
 * leader. The rules are those of managerd/tasks/core/orchestrator/rules/restart.c. Pure. */
#ifndef SKEP_AGENTD_TASKS_CORE_RESTART_H
#define SKEP_AGENTD_TASKS_CORE_RESTART_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/dispatcher.pb-c.h"

enum { RESTART_DELAY_MS_MIN = 100 }; /* keeps a delay of 0 from becoming a busy loop */

/* All zero: nothing is restarted. */
struct restart {
    bool on_failure, on_success;
    uint64_t delay_ms, window_ms;
    uint64_t max_attempts; /* 0 = unlimited */
    uint64_t used;         /* attempts that count against max_attempts */
    uint64_t window_at_ms; /* when the present window began; 0 = no restart yet */
    uint32_t local_count;  /* attempts that agents have used on this task */
};

void restart_init(struct restart *r, const Skep__TaskAssignment *a);

/* How and when a container ended. */
struct restart_end {
    uint64_t at_ms;
    bool failed;
    bool evicted; /* ended from outside, which uses no attempt */
};
bool restart_permits(const struct restart *r, const struct restart_end *end);
/* Returns the earliest time for a restart. */
uint64_t restart_due_ms(const struct restart *r, const struct restart_end *end);
/* Records a restart. */
void restart_count(struct restart *r, const struct restart_end *end);

#endif
