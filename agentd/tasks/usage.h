/* Measures the processor time and the memory of this host's services, and notes the kernel's kills
 * for lack of memory. Both outlast their tasks by some minutes. Loop thread. */
#ifndef SKEP_AGENTD_TASKS_USAGE_H
#define SKEP_AGENTD_TASKS_USAGE_H

#include "agentd/tasks/core/task_table.h"
#include "common/loop.h"

/* Begins to measure the table's tasks in turn. */
struct usage *usage_new(struct loop *loop, const struct task_table *table);
void usage_free(struct usage *u);
/* Reads a task's cgroup now. Returns false if it has no running container. */
bool usage_measure(struct usage *u, struct task_entry *en);
/* Notes the kill, if there was one, of a task that was started and has just ended. */
void usage_note_end(struct usage *u, struct task_entry *en);
/* Lists the recent kills, and the services in the order of their ids. */
void usage_report(struct usage *u, struct arena *a, Skep__NodeHealth *health);

#endif
