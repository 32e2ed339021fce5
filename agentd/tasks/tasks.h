/* Drives the task table: feeds events to the task machines (tasks/core/task.h), has the executor
 * run the operations that they ask for, and adopts or removes the containers that the engine lists.
 * Loop thread.
 *
 * Every function that feeds a machine may remove entries and run the callbacks before it returns.
 */
#ifndef SKEP_AGENTD_TASKS_TASKS_H
#define SKEP_AGENTD_TASKS_TASKS_H

#include "agentd/networks/attached/attached.h"
#include "agentd/tasks/executor/executor.h"
#include "agentd/mirrors/mirrors.h"
#include "agentd/tasks/fence.h"
#include "agentd/session/link/link.h"
#include "agentd/networks/networks.h"
#include "agentd/tasks/ready/ready.h"
#include "agentd/engine/watch.h"
#include "agentd/tasks/core/task_table.h"

struct tasks_options { /* pointers are borrowed */
    struct loop *loop;
    struct task_table *table; /* only this part adds and removes entries */
    struct executor *executor;
    struct fence *fence;
    struct pauses *pauses;
    struct mirrors *mirrors; /* may be NULL */
    struct ready *ready;
    struct networks *networks;
    const struct link *link;
    const struct attached *attached; /* their networks are not leftovers of tasks */
    const struct engine_state *engine_state;
    const char *files_dir, *run_dir;
    /* The status of a task has changed. Must not feed any machine. */
    void (*on_status)(void *ctx, const struct task_entry *en);
    /* Called once after tasks_drain(), when no container is left. */
    void (*on_drained)(void *ctx);
    void *ctx;
};

struct tasks;
struct tasks *tasks_new(const struct tasks_options *o);
/* Leaves the table and the containers as they are. NULL is allowed. */
void tasks_destroy(struct tasks *t);

/* Feeds one event to an entry's machine and carries out what it asks for. */
void tasks_feed(struct tasks *t, struct task_entry *en, const struct task_event *ev);
void tasks_feed_all(struct tasks *t, enum task_event_type type);

/* Starts over for a new identity: nothing is removed before its complete set of assignments. */
void tasks_join(struct tasks *t);
void tasks_apply(struct tasks *t, const Skep__AssignmentsResponse *resp);
/* Stops and removes a task that the managers do not know. */
void tasks_revoke(struct tasks *t, const char *task_id);
/* Applies an empty set of assignments: the node was removed from the cluster. */
void tasks_revoke_all(struct tasks *t);
/* Stops and removes all tasks, and lets tasks_reconcile() remove every other container of this
 * node. */
void tasks_drain(struct tasks *t);

/* Lets tasks go on whose mirror has become usable. */
void tasks_follow_mirrors(struct tasks *t);
/* Kills the tasks that have started on a mirror, which then end as evicted. */
void tasks_let_go(struct tasks *t, const char *mirror_id);

/* Has a task inspect its container after an event of the engine. */
void tasks_hint(struct tasks *t, const char *container_id, const char *task_id);
/* Has all tasks inspect their container whose state differs from the engine's new list. */
void tasks_hint_differences(struct tasks *t);
/* Has all tasks inspect their container whose interfaces agentd/networks/overlay does not manage
 * yet. */
void tasks_hint_unheld(struct tasks *t);
/* Removes containers, files and networks without a task, once both the engine's list and the
 * assignments are complete. */
void tasks_reconcile(struct tasks *t);

#endif
