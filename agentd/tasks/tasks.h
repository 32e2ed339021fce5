/* Drives the task table: feeds events to the task machines (tasks/core/task.h), has the executor
 * run the operations that they ask for, and adopts or removes the containers that the engine lists.
 * Loop thread.
 *
 * Every function that feeds a machine may remove entries and run hooks before it returns.
 */
#ifndef SKEP_AGENTD_TASKS_TASKS_H
#define SKEP_AGENTD_TASKS_TASKS_H

#include "agentd/part/part.h"

/* Feeds one event to an entry's machine and carries out what it asks for. */
void tasks_feed(struct tasks *t, struct task_entry *en, const struct task_event *ev);
void tasks_feed_all(struct tasks *t, enum task_event_type type);

#endif
