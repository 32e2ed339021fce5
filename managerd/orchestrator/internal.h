/* Declares what the orchestrator's files share. */
#ifndef SKEP_MANAGERD_ORCHESTRATOR_INTERNAL_H
#define SKEP_MANAGERD_ORCHESTRATOR_INTERNAL_H

#include "common/arena.h"
#include "common/map.h"
#include "common/timer.h"
#include "common/tree.h"
#include "managerd/orchestrator/orchestrator.h"
#include "managerd/store/matcher.h"
#include "managerd/store/writer.h"

enum {
    SLOT_ACTIONS_MAX = 64, /* room that must be left before a slot is worked on */
    STAMP_CACHE_SIZE = 4096,
};

/* A service that exists or still has tasks. */
struct watched {
    struct tree_node by_id;
    struct tree_node by_due; /* in orchestrator.due while due */
    struct timer timer;
    uint64_t next_ms; /* earliest time to look at changes of its tasks */
    bool due;
    bool global;
    bool updating; /* an update waits for its tasks to run */
    bool awaited;  /* another service waits for changes of its tasks */
    bool watching; /* it waits for changes of other services */
    bool gone;     /* no such service any more: tasks are cleaned up */
    bool sweep;    /* all tasks have to be looked at */
    bool sweeping; /* a sweep is under way and continues at `slot` */
    uint64_t slot;
    char id[ID_CHARS + 1];
};

/* A node that changed. */
struct touched {
    struct tree_node by_id;
    bool deferred; /* its services are marked, and the enforcer waits for the matcher */
    char id[ID_CHARS + 1];
};

/* Stored wall-clock times as local monotonic ones, translated when first seen, so that steps of
 * the wall clock neither lose nor stretch a delay. */
struct stamp {
    int64_t wall_ns;
    int64_t local_ms;
};

/* A node as the last event left it. */
struct known_node {
    bool usable; /* node_usable() and connected */
    bool drained;
    bool missing;     /* ACTIVE, but DISCONNECTED */
    uint64_t down_ms; /* orchestrator_down_since_ms(); UINT64_MAX: not set */
    char id[ID_CHARS + 1];
};

/* The state of file_rollout.c. All zero makes the next run look at the store. */
struct file_rollouts {
    bool due;
    bool any; /* the last run found a rollout */
    uint64_t wake_ms;
};

struct orchestrator {
    struct tree services; /* struct watched */
    struct tree due;      /* struct watched, by id */
    struct tree nodes;    /* struct touched */
    struct timer_heap timers;
    struct file_rollouts file_rollouts;
    struct arrivals *arrivals;         /* NULL while not leading */
    struct rebalancings *rebalancings; /* likewise */
    uint64_t arrival_version;          /* of the store when a node last became stable */
    uint64_t start_version;            /* and when this leadership began */
    size_t asks_left;     /* questions about moves that this run may still put to the scheduler */
    struct map known;     /* struct known_node */
    struct stamp *stamps; /* STAMP_CACHE_SIZE; NULL while not leading */
    uint64_t pass_count;
    uint64_t start_ms;       /* when this leadership began */
    struct arena scratch;    /* one pass */
    char turn[ID_CHARS + 1]; /* the service that was looked at last */
    uint64_t nodes_next_ms;  /* earliest time to look at changed nodes */
    uint64_t ran_ms;
    size_t drained_count; /* of the known nodes */
    size_t missing_count; /* likewise */
    bool node_returned;   /* a missing one, since the last run */
    uint64_t
        returning_ms; /* until then the scheduler may not have tried all nodes that are there */
    size_t unsettled_count; /* volumes for which volume_is_unsettled() holds */
    bool all_due, globals_due;
    size_t watching_count;
    bool watching_due; /* something changed that the watching services may wait for */
};

/* Tasks of one replica or one node, and what they amount to. */
struct slot {
    uint64_t number;          /* 0 in global services */
    const char *node_id;      /* global services, else NULL */
    const Skep__Task **tasks; /* oldest first */
    size_t task_count;
    uint64_t attempts_before; /* jobs: attempts of older iterations, which are not in `tasks` */
    const Skep__Task *clean;  /* wanted, alive, of the current spec: the one to keep */
    const Skep__Task *parked; /* wanted and dead, but its own delayed start is not over yet */
    /* The oldest wanted and living task, if its host is down and may come back with it. */
    const Skep__Task *unreachable;
    const Skep__Task *successor; /* of a move under way; only move.c changes such a slot */
    bool move_begun;             /* in this pass */
    size_t wanted_count;         /* desired < SHUTDOWN, dead or alive */
    size_t stale_count;          /* wanted, alive, of another spec */
    bool running;                /* a wanted one runs */
    bool finished;               /* none wanted, and the restart policy says to leave it so */
    bool away;                   /* global services: its node takes no new task now */
    bool touched;                /* changed in this pass: decide the rest when that is applied */
};

/* How a revision differs from the current spec. */
struct spec_diff {
    uint64_t version;
    bool known, body_equal, auth_equal, placement_equal;
};

/* One reconciliation pass over one service. */
struct pass {
    struct orchestrator *o;
    const struct core_env *env;
    struct store_tx *tx;
    const char *service_id;
    const Skep__Service *service; /* NULL: removed */
    struct slot *slots;           /* by number or node id */
    size_t slot_count;
    struct spec_diff *diffs; /* cache, by version */
    size_t diff_count;
    uint64_t wake_ms;
    bool changed, full;
    bool single_writer;          /* writer_is_single() */
    bool stops_first;            /* writer_stops_first() */
    size_t started_count;        /* tasks created for more replicas, and wanted RUNNING at once */
    bool update_paused;          /* by update_judge() */
    const struct update *update; /* set by update_slots() for update_end() */
    uint64_t canary_count;       /* slots with the new spec; valid with canaries_counted */
    bool canaries_counted;
    /* Set by order_begin(): */
    const char *awaited; /* why no task may start yet; NULL: they may */
    bool frozen;         /* an update waits, and `service` is a copy with the version that runs */
    bool watches_others;
};

/* ---- pass.c: room, time, changes ---- */

/* False when the transaction is full; the pass must end and is repeated. */
bool pass_room(struct pass *p);
/* True once wait_ns have passed since a stored time; else the service is looked at again then. */
bool pass_elapsed(struct pass *p, int64_t since_ns, int64_t wait_ns);
/* Works like pass_elapsed() for work that other components do meanwhile: finding a node, stopping a
 * task. That work needs a leader, so only the time of this leadership counts. */
bool pass_waited(struct pass *p, int64_t since_ns, int64_t wait_ns);
/* True once this leadership has lasted wait_ns, or if at_ns lies before it. */
bool pass_led_for(struct pass *p, int64_t at_ns, int64_t wait_ns);
void pass_desire(struct pass *p, const Skep__Task *t, Skep__TaskState desired);
void pass_remove(struct pass *p, const Skep__Task *t);
/* Deletes t if nothing of it can be running, else asks for its removal. */
void pass_discard(struct pass *p, const Skep__Task *t);
void pass_discard_slot(struct pass *p, struct slot *s);

/* ---- service.c: specs and new tasks ---- */

/* Tells whether t's spec differs from the service's current one (swarmkit IsTaskDirty). */
bool service_task_stale(struct pass *p, const Skep__Task *t);
/* Tells whether t's spec is the current one, apart from placement and registry credentials. */
bool service_task_same_body(struct pass *p, const Skep__Task *t);
/* Every constraint holds and a platform fits. */
bool service_fits_node(const struct pass *p, const Skep__Node *node);
/* Tells whether the matcher has what a pass needs to judge the tasks of this service, which need
 * not be p's own. If not, p's service is looked at again shortly. */
bool service_is_matched(struct pass *p, const Skep__Service *service);
/* Tells whether the service has a slot per node: it is global, or a global job. */
bool service_per_node(const Skep__Service *service);
/* Desired state of a task that is not held back. */
Skep__TaskState service_goal(const Skep__Service *service);
struct task_plan {
    Skep__TaskCause cause;
    Skep__TaskState desired;
    uint64_t restarts;
    uint32_t failures;
    Skep__TaskMove *move;
    const char *node_id; /* NULL: the slot's, or the scheduler's choice */
};
/* Returns a copy of the service, for this pass, whose tasks are those of an earlier revision. */
const Skep__Service *service_at_revision(struct pass *p, const Skep__Revision *r);
/* Adds a task to s: of the current spec, or of the previous one beside canaries. */
void service_add_task(struct pass *p, struct slot *s, const struct task_plan *plan);

/* ---- slot.c ---- */

static inline bool task_wanted(const Skep__Task *t)
{
    return t->desired_state < SKEP__TASK_STATE__TASK_SHUTDOWN;
}
static inline bool task_dead(const Skep__Task *t)
{
    return t->status->state > SKEP__TASK_STATE__TASK_RUNNING;
}
static inline bool task_unassigned(const Skep__Task *t)
{
    return t->status->state < SKEP__TASK_STATE__TASK_ASSIGNED;
}
/* Nothing of it is or will be on a node. */
static inline bool task_over(const Skep__Task *t)
{
    return task_dead(t) || (task_unassigned(t) && !task_wanted(t));
}
/* The task failed or completed, and nothing outside it was the reason. */
static inline bool task_ended_itself(const Skep__Task *t)
{
    return !t->status->evicted && (t->status->state == SKEP__TASK_STATE__TASK_COMPLETE ||
                                   t->status->state == SKEP__TASK_STATE__TASK_FAILED ||
                                   t->status->state == SKEP__TASK_STATE__TASK_REJECTED);
}
/* The allocator has tried, and has no address for the task. */
static inline bool task_lacks_address(const Skep__Task *t)
{
    return t->status->state == SKEP__TASK_STATE__TASK_NEW && t->status->error[0] != '\0';
}
static inline bool node_disconnected(const Skep__Node *node)
{
    return node->status != NULL && node->status->state == SKEP__NODE_STATE__NODE_DISCONNECTED;
}
bool node_usable(const Skep__Node *node);
/* Tells whether t is assigned to a DISCONNECTED node that cannot have received it. */
bool task_undelivered(const struct pass *p, const Skep__Task *t);
/* Tells whether t has to stop because its volume moves, or has failed over. */
bool task_follows_volume(const struct pass *p, const Skep__Task *t);
/* Tells whether t keeps running on its drained node until a volume is copied. */
bool task_awaits_volume_move(const struct store *s, const Skep__Task *t);
/* Tells whether t's node is removed, DOWN or drained, never received t, or loses t's volume. On a
 * drained node, t is not lost while the drain keeps it or its volume is yet to be copied. A task
 * that shares another's network is also lost with that task. */
bool task_lost(const struct pass *p, const Skep__Task *t);
/* Fills p->slots with the service's tasks, by slot number or by node. */
void slots_gather(struct pass *p, bool by_node);
/* Sets what the tasks of s amount to. */
void slot_judge(struct pass *p, struct slot *s);
const Skep__Task *slot_newest(const struct slot *s);
/* Has something wanted or finished in it. */
bool slot_live(const struct slot *s);

/* ---- restart.c ---- */

/* Returns the restarts of t's slot under this spec version; a new version starts anew. */
uint64_t restart_total(const Skep__Task *t, uint64_t version);
/* May t be replaced under the restart policy? */
bool restart_allowed(const struct pass *p, const struct slot *s, const Skep__Task *t);
/* The slot of t, its last task, stays as it is. What used up its attempts under an older spec waits
 * for the rolling update to replace it. */
bool restart_finished(struct pass *p, const struct slot *s, const Skep__Task *t);
/* t's delayed start is over; else the service is looked at again. */
bool restart_hold_over(struct pass *p, const struct slot *s, const Skep__Task *t);
/* Tells whether t's host is lost, so that waiting for t to end would mean waiting for the host. */
bool restart_host_lost(struct pass *p, const Skep__Task *t);
/* A task of s that was told to stop may still run. */
bool restart_stopping(struct pass *p, const struct slot *s);
/* Returns the time from t's creation for which the restart policy holds it back. */
int64_t restart_delay_of(const struct pass *p, const Skep__Task *t);
/* Replaces what died or lost its node, lets held-back tasks start. */
void restart_slot(struct pass *p, struct slot *s);

/* ---- handover.c ---- */

/* Tells whether the cluster's feature level lets a successor wait beside the old task. */
bool handover_enabled(const struct pass *p);
/* Tells whether t was started on a host that is down now and may come back with it. */
bool handover_may_return(const struct pass *p, const Skep__Task *t);
/* Tells whether t has a writable volume on a host that is down, and Swarm would not have given that
 * host up yet, or t's lease still runs. The service is looked at again when it would. */
bool handover_waits_for_data(struct pass *p, const Skep__Task *t);
/* Tells whether t is the slot's unreachable task and stays wanted for now. */
bool handover_keeps(struct pass *p, const struct slot *s, const Skep__Task *t);
/* Removes a held-back successor that is not needed, because the old task's host is back. */
void handover_withdraw(struct pass *p, struct slot *s);
/* Tells whether a task of this spec may need the ports or resources of the task it replaces. */
bool handover_may_collide(const Skep__ServiceSpec *spec);
/* Returns the slot's oldest wanted task that runs on a usable node, or NULL. */
const Skep__Task *handover_serving(const struct pass *p, const struct slot *s);
/* Tells whether the old task lets the held-back task t start; stops the old task when it is time.
 */
bool handover_to(struct pass *p, struct slot *s, const Skep__Task *t);

/* ---- writer.c ---- */

/* Tells whether t has --stop-after-disconnect and may still hold its lease. The service is looked
 * at again when the lease has run out. */
bool writer_lease_runs(struct pass *p, const Skep__Task *t);
/* Tells whether the service is a single writer, and a task may still run in the place of s. */
bool writer_must_wait(struct pass *p, const struct slot *s);

/* ---- progress.c ---- */

/* The state of a rolling update as a whole, before its slots are looked at. */
struct rollout {
    const Skep__UpdateConfig *config;
    bool active; /* neither paused nor over */
    bool whole;  /* began with the current version: every slot must pass monitoring */
};

/* The progress of one slot in a rolling update. */
struct progress {
    bool stale;                /* has to be replaced, can be now */
    bool busy;                 /* keeps a place */
    bool watched;              /* the slot's outcome is still open */
    bool stood;                /* a task stayed up for the monitor period */
    bool concerned;            /* the update made a task in this slot */
    const Skep__Task *failure; /* a task that ended early, or did not start in time */
    const Skep__Task *missing; /* like `failure`, but not the spec's fault */
};
struct progress slot_progress(struct pass *p, const struct rollout *r, const struct slot *s);

/* ---- deadline.c ---- */

/* Returns the progress deadline in nanoseconds. */
int64_t deadline_of(const struct pass *p, const Skep__UpdateConfig *config);
/* Tells whether t should have run by now; else the service is looked at again at that time. */
bool deadline_missed(struct pass *p, const Skep__UpdateConfig *config, const Skep__Task *t);

/* ---- canary.c ---- */

/* Tells whether the update is limited to its canaries. */
bool canary_limits(const struct pass *p);
/* Tells whether s may get a task of the current spec. */
bool canary_admits(struct pass *p, const struct slot *s);
/* Tells whether s was a canary of an update that this one has replaced. */
bool canary_is_outdated(const struct pass *p, const struct slot *s);
/* Returns the spec version that a new task in s would get. */
uint64_t canary_version(struct pass *p, const struct slot *s);
/* Returns the service whose spec a new task in s gets, and counts s if that makes it a canary. */
const Skep__Service *canary_claim(struct pass *p, const struct slot *s);

/* ---- backoff.c ---- */

/* Returns the number of failures in a row for the successor of a task. */
uint32_t backoff_failures(const struct pass *p, const Skep__Task *ended);
/* Returns the restart delay of t, given that of the restart policy. */
int64_t backoff_delay(const struct pass *p, const Skep__Task *t, int64_t delay);

/* ---- update.c ---- */

/* Returns the service's update settings, or those of the rollback that is under way. */
const Skep__UpdateConfig *update_config(const struct pass *p);
/* Whether an update, or the rollback that is under way, leaves the old task until the new one runs.
 */
bool update_starts_first(const struct pass *p);
/* Tells whether a new task beside an outdated one is held back until handover_to() lets it start.
 */
bool update_holds_back(const struct pass *p);
/* Tells whether the secrets, configs and networks of an earlier spec still exist; false for NULL.
 */
bool update_may_return(const struct store *s, const Skep__ServiceSpec *spec);
/* Counts the failures of a running update, before anything is restarted: pauses it, or rolls back
 * and returns true. The spec is another one then, and the rest is for the next pass. */
bool update_judge(struct pass *p, struct slot **slots, size_t count);
/* Runs the rolling update or rollback over the slots that stay. Call it before restarts: the update
 * replaces a task that is outdated and dead, if its parallelism allows. */
void update_slots(struct pass *p, struct slot **slots, size_t count);
/* Ends an update that has nothing left to replace or monitor. Call it last: a slot that this pass
 * started or restarted has yet to be monitored. */
void update_end(struct pass *p);

/* ---- file_rollout.c ---- */

void file_rollouts_on_event(struct file_rollouts *r, const struct store_event *ev);
/* Takes the next step in a rollout of a secret or config. Returns true if it added to tx; a pass
 * could write the same services, so the passes must wait for the result. */
bool file_rollouts_run(struct orchestrator *o, const struct core_env *env, struct store_tx *tx);

/* ---- rebalance.c ---- */

/* Begins or continues the service's rebalancing. Call it last in a pass. */
void rebalance_slots(struct pass *p, struct slot **slots, size_t count);
/* Ends the rebalancing of a service that runs no tasks now. */
void rebalance_end_idle(struct pass *p);

/* ---- reaper.c ---- */

/* Dead tasks to keep per slot; SIZE_MAX: all. */
size_t reaper_limit(const struct pass *p);
void reaper_slots(struct pass *p);
/* Discards the tasks of a removed service, ORCHESTRATOR_SWEEP_TASKS at a time, starting at *slot.
 * Returns false after the last task; else *slot is where to continue. */
bool reaper_orphans(struct pass *p, uint64_t *slot);

/* ---- inherit.c ---- */

/* Records the anonymous volumes that tasks have reported. Returns true if the service changes; the
 * pass must then create no task, which would lack them. */
bool inherit_record(struct pass *p);
/* Tells whether `compose restart` has yet to stop a task. Its successor needs its container. */
bool inherit_restarts(const struct pass *p);
void inherit_fit_task(struct pass *p, const struct slot *s, Skep__Task *t);

/* ---- stopped.c ---- */

/* Takes the place of the mode's pass while the service is stopped or prepared. */
void stopped_pass(struct pass *p);
/* Tells whether t was given up without success before an operator last started the service. Its
 * slot then gets a new task, whatever the restart policy says. */
bool stopped_before_start(const struct pass *p, const Skep__Task *t);

/* ---- per mode ---- */

void replicated_pass(struct pass *p);
void global_pass(struct pass *p);
void replicated_job_pass(struct pass *p);
void global_job_pass(struct pass *p);

/* ---- enforcer.c, taskinit.c, orchestrator.c ---- */

/* Tasks of a node that changed: given up when it is gone, rejected when it no longer fits them.
 * False when tx is full, or the matcher has reached its limit. */
bool enforcer_node(const struct core_env *env, struct store_tx *tx, const char *node_id);
/* Tells whether the tasks that are or will be on the node reserve more than it has. */
bool enforcer_overbooked(const struct core_env *env, const char *node_id);
/* Watches all services and nodes. */
void taskinit_watch_all(struct orchestrator *o, const struct store *s);
/* Watches a task's service and node if they are gone (core_ops.load_task). */
void taskinit_load(void *core, const struct store *s, const Skep__Task *t);
struct watched *orchestrator_watch(struct orchestrator *o, const char *service_id);
/* Makes the next change of this service's tasks wake the services that watch others. */
void orchestrator_await(struct orchestrator *o, const char *service_id);
/* Tells whether the node exists, is usable and is connected. Reads less memory than the store's
 * node takes, which counts when a pass asks for each of thousands of tasks. */
bool orchestrator_node_well(const struct orchestrator *o, const char *node_id);
bool orchestrator_node_drained(const struct orchestrator *o, const char *node_id);
/* Returns when this leader first noticed that a node is Down, as it is now. Stored times would not
 * do: they depend on wall clocks, and precede the commit that ends the renewal of leases. */
uint64_t orchestrator_down_since_ms(struct orchestrator *o, const char *node_id, uint64_t now_ms);
void orchestrator_know_node(struct orchestrator *o, const Skep__Node *node);
void orchestrator_touch_node(struct orchestrator *o, const char *node_id);

#endif
