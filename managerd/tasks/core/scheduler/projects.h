/* Marks the nodes that a group's project makes better or worse (managerd/model/project.h). It keeps
 * the services by project, so the work depends on the size of the project and not of the cluster.
 */
#ifndef SKEP_MANAGERD_TASKS_CORE_SCHEDULER_PROJECTS_H
#define SKEP_MANAGERD_TASKS_CORE_SCHEDULER_PROJECTS_H

#include "managerd/tasks/core/scheduler/internal.h"

/* Reads all services. Without a store it forgets them. */
void projects_restart(struct scheduler *s);
void projects_on_event(struct scheduler *s, const struct store_event *ev);

/* Sets snode.project and scheduler.marked for g, until projects_unmark(). */
void projects_mark(struct scheduler *s, const struct group *g);
void projects_unmark(struct scheduler *s);

/* The services of a project are created one after the other, and a later one may be tied to a host.
 * Returns how much longer g's tasks wait for that; usually 0. */
uint64_t projects_settle_ms(const struct group *g, int64_t wall_ns);

#endif
