/* Assigns PENDING tasks to nodes. A leader-only core (managerd/model/core.h).
 *
 * Tasks of one service version form a group and are decided together: every filter runs once per
 * node and group, the nodes that pass go into one heap per placement preference branch, and each
 * placement costs one heap step. The scheduler keeps a mirror of what is in use on each node,
 * moved along by store events; a decision is booked at once and taken back when its transaction is
 * refused. A group that fits nowhere waits until something changes that could help it.
 *
 * Rules, order of filters, scores and texts: swarmkit manager/scheduler, but
 * DEVIATION: an update goes on where only the old task's place would do (predecessor.c).
 * DEVIATION: there are strategies besides spreading, affinities and soft rules (rank.c).
 * DEVIATION: a Compose project is placed as a whole (projects.h).
 * DEVIATION: nodes that report themselves degraded come last.
 * DEVIATION: a task goes to the node that holds its local volumes (volumes.h).
 * DEVIATION: tasks with overlay networks, or ports in the routing mesh, go only to nodes that can
 *   program them; SwarmKit finds out when the task fails there.
 * DEVIATION: failures are taken from the tasks' recorded times, so that a new leader knows them.
 * DEVIATION: an explanation that is already on a task is refreshed at most every 5 seconds.
 * Loop thread only. */
#ifndef SKEP_MANAGERD_TASKS_CORE_SCHEDULER_SCHEDULER_H
#define SKEP_MANAGERD_TASKS_CORE_SCHEDULER_SCHEDULER_H

#include "managerd/model/core.h"

enum {
    SCHEDULER_NODE_TASKS_MAX = 10000, /* active tasks; agents keep twice as many (task_table.h) */
    SCHEDULER_FAILURES_MIN = 5,       /* of one service version on one node … */
    SCHEDULER_FAILURE_WINDOW_S = 5 * 60, /* … within this time make the node unattractive */
    SCHEDULER_RETRY_MS = 50,             /* waiting groups are tried at most this often */
    SCHEDULER_EXPLAIN_MS = 5000,         /* and their explanations renewed at most this often, those
                                            of thousands of tasks less often */
    SCHEDULER_EXPLAIN_TASKS = 1024,
    SCHEDULER_RUN_NODES = 500000, /* asked in one run: what is left comes in the next turn */
    SCHEDULER_SETTLE_MS = 2000,   /* how long a new leader waits for nodes to come back */
};

struct scheduler;

struct scheduler *scheduler_new(void);
void scheduler_free(struct scheduler *s);

extern const struct core_ops scheduler_ops;

/* Restricts placement, from the next start() on, to nodes that this leadership has heard from: any
 * other node may have lost power together with the former leader, and would hold its tasks until it
 * is DOWN. For SCHEDULER_SETTLE_MS nothing is placed while nodes are missing, or the first node to
 * return would get all tasks. Without this call every node counts as heard. */
void scheduler_listen(struct scheduler *s);
/* Records that the node has opened a session. */
void scheduler_hear(struct scheduler *s, const char *node_id);

/* Returns the matcher for core_env; NULL if s is NULL. */
struct matcher *scheduler_matcher(const struct scheduler *s);

/* Returns why the node cannot take one more task of the service (malloc'ed), or NULL. Leaves the
 * node's state and the service's volumes aside. */
char *scheduler_unschedulable(struct scheduler *s, const Skep__Service *service,
                              const char *node_id);

/* Returns why the node could not run all tasks of the mirror if its active host were lost, even
 * after stateless tasks have given way (malloc'ed); or NULL. The scheduler may be NULL. */
char *scheduler_obstacle(void *scheduler, const Skep__Mirror *m, const char *node_id);

/* Tells whether the refusal that is stored on a waiting task may be out of date: something has
 * changed since the last try, or a decision is not stored yet. The scheduler may be NULL. */
bool scheduler_reconsiders(void *scheduler, const char *task_id, uint64_t now_ms);

/* A volume with data that a task of a Compose project cannot start without. */
struct scheduler_need {
    const Skep__Volume *volume;
    bool adopted; /* the task will claim it, so that it follows the service's constraints */
};
struct scheduler_needs {
    struct scheduler_need *items;
    size_t count;
};
/* Lists in a what a task would wait for; only its service and its slot count. Returns
 * -ERR_PRECONDITION if that task would wait wherever the volumes were. Must not be called during a
 * run of the scheduler. */
int scheduler_needs(struct scheduler *s, const Skep__Task *task, struct arena *a,
                    struct scheduler_needs *ret, struct err *e) MUST_CHECK;

/* Answers q (managerd/model/rebalance.h). Returns false when it has to be asked again shortly.
 * scheduler is a struct scheduler, so that this function fits core_env. */
bool scheduler_suggest(void *scheduler, uint64_t now_ms, struct move_query *q);

/* Gives nodes to the tasks that another core is about to create with tx, if tx does nothing else.
 * When it returns true, the scheduler may run again only after the result of tx is known. */
bool scheduler_place(struct scheduler *s, const struct core_env *env, struct store_tx *tx);

#endif
