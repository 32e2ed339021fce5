/* Finds what keeps running tasks from working although their state does not show it: a published
 * port that no client can reach, or a frozen container. Loop thread. */
#ifndef SKEP_AGENTD_TASKS_FAULTS_H
#define SKEP_AGENTD_TASKS_FAULTS_H

#include "agentd/tasks/core/task_table.h"
#include "agentd/volumes/pause/pauses.h"

/* Each task is looked at this often. A fault counts once it has lasted as long, because a program
 * needs time to open its ports. */
enum { FAULTS_PERIOD_MS = 30 * 1000 };

/* Looks at the few tasks that are most overdue, and lists the known faults of all. The list points
 * into the table. */
void faults_report(const struct task_table *table, struct pauses *pauses, uint64_t now_ms,
                   struct arena *a, Skep__NodeHealth *health);

#endif
