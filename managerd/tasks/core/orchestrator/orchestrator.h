/* Turns services into tasks and keeps the two reconciled. One leader core (managerd/model/core.h)
 * serves all orchestrators, because they meet in the same slots: replicated and global services,
 * jobs, rolling updates, restarts, history, and the constraint enforcer.
 *
 * Level-triggered: a pass over one service looks at the stored service, its tasks and the nodes,
 * and derives what is missing now. What other designs keep in memory is read off the tasks
 * themselves (cause, attempt, restarts, running_at, timestamps), so a new leader goes on in the
 * middle of an update or of a delayed start without anything to hand over. Events only say which
 * service to look at; a pass that changed something is repeated once its transaction is applied,
 * and a pass that has nothing to do changes nothing.
 *
 * Slots: a replicated service has numbered slots, a global one a slot per node. A slot may hold
 * several tasks over time; at most one of them may run (desired RUNNING or COMPLETE), and a second
 * one only while a start-first update replaces it. A held-back successor (desired READY) may wait
 * beside it: see handover.c.
 *
 * What others rely on, and what this core expects of them:
 * - Operators' updates clear service.update_status, a manual rollback sets ROLLBACK_STARTED, and
 *   both raise job_iteration of jobs (managerd/requests/core).
 * - Tasks start as PENDING, or as NEW when networks or ingress ports have to be allocated first.
 *   DEVIATION: SwarmKit passes every task through the allocator; this saves a round of consensus.
 * - A removed service's object goes at once; its tasks get desired REMOVE and are deleted once
 *   stopped, never assigned, or their node is gone. On a node that is DOWN they wait until it comes
 *   back, is removed, or the dispatcher gives its tasks up as ORPHANED (24 h). So nothing leaks.
 * - A removed node's tasks become ORPHANED here, finished ones stay as they ended. */
#ifndef SKEP_MANAGERD_TASKS_CORE_ORCHESTRATOR_ORCHESTRATOR_H
#define SKEP_MANAGERD_TASKS_CORE_ORCHESTRATOR_ORCHESTRATOR_H

#include "managerd/model/core.h"

struct orchestrator;
extern const struct core_ops orchestrator_ops;

struct orchestrator *orchestrator_new(void);
/* Slows new work down while more assigned tasks than this have no report (base/pace.c). The default
 * is 0, which means never. */
void orchestrator_set_pace(struct orchestrator *o, size_t unreported_max);
/* Tells a core that has just started that it continues the work of the current leader, as in a
 * plan. A rebalancing then does not wait for the nodes to connect. */
void orchestrator_continue(struct orchestrator *o);
void orchestrator_free(struct orchestrator *o);

#endif
