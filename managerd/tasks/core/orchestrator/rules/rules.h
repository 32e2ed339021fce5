/* Declares the rules for the tasks of a slot, which all modes share. Each file calls only the base
 * and the files that stand before it here. */
#ifndef SKEP_MANAGERD_TASKS_CORE_ORCHESTRATOR_RULES_RULES_H
#define SKEP_MANAGERD_TASKS_CORE_ORCHESTRATOR_RULES_RULES_H

#include "managerd/tasks/core/orchestrator/base/base.h"

/* ---- drain.c ---- */

/* Tells whether t waits for a successor until a deadline that the operator has set. */
bool drain_is_patient(const struct pass *p, const Skep__Task *t);
/* Tells whether t's node is drained and its deadline has passed. */
bool drain_is_overdue(const struct pass *p, const Skep__Task *t);
/* Makes the service due at the deadline of t's node, if it has one. */
void drain_watch(struct pass *p, const Skep__Task *t);
/* Tells whether t is on a drained node and keeps running there for now. */
bool drain_keeps(const struct pass *p, const Skep__Task *t);
/* Tells whether t, on a drained node, waits for no other task's turn. */
bool drain_moves_first(const struct pass *p, const Skep__Task *t);

/* ---- unfit.c ---- */

/* Tells whether t is on an unfit node, and a task elsewhere may start before t has ended. */
bool unfit_lets_go(const struct pass *p, const Skep__Task *t);
/* Tells whether such a task is to get a successor now. */
bool unfit_hands_over(const struct pass *p, const Skep__Task *t);
/* Tells whether t does not serve on its unfit node, and is given up. */
bool unfit_loses(const struct pass *p, const Skep__Task *t);

/* ---- lost.c ---- */

/* Tells whether t has to stop because its volume moves, or has failed over. */
bool task_follows_volume(const struct pass *p, const Skep__Task *t);
/* Tells whether t keeps running on its drained node until a volume is copied. */
bool task_awaits_volume_move(const struct store *s, const Skep__Task *t);
/* Tells whether t's node is removed, DOWN or drained, never received t, or loses t's volume. On a
 * drained node, t is not lost while the drain keeps it or its volume is yet to be copied. */
bool lost_with_node(const struct pass *p, const Skep__Task *t);
/* Returns how long after its node went down t may still hold a lease; 0: it has none. */
uint64_t lost_lease_ms(const struct pass *p, const Skep__Task *t);
/* Tells whether t has --stop-after-disconnect and may still hold its lease. The service is looked
 * at again when the lease has run out. */
bool lost_lease_runs(struct pass *p, const Skep__Task *t);
/* Tells whether t has a writable volume on a host that is down, and Swarm would not have given that
 * host up yet, or t's lease still runs. The service is looked at again when it would. */
bool lost_waits_for_data(struct pass *p, const Skep__Task *t);
/* Tells whether t's host is lost or fenced, so that nothing waits for t to end. */
bool lost_host(struct pass *p, const Skep__Task *t);

/* ---- shared_network.c ---- */

/* Binds a new task to the task whose network it joins, or makes it a placeholder. */
void shared_network_fit_task(struct pass *p, Skep__Task *t);
/* Tells whether t has to be replaced because the network that it joins has gone or has come. */
bool shared_network_changed(const struct pass *p, const Skep__Task *t);

/* Tells whether t has lost its node, or the task whose network it shares. */
static inline bool task_lost(const struct pass *p, const Skep__Task *t)
{
    return (t->network_owner != NULL && shared_network_changed(p, t)) || lost_with_node(p, t) ||
           unfit_loses(p, t);
}

/* ---- enforcer.c ---- */

/* Tells whether the tasks that are or will be on the node reserve more than it has. */
bool enforcer_overbooked(const struct core_env *env, const char *node_id);
/* Tasks of a node that changed: given up when it is gone, rejected when it no longer fits them.
 * False when tx is full, or the matcher has reached its limit. */
bool enforcer_node(const struct core_env *env, struct store_tx *tx, const char *node_id);

/* ---- backoff.c ---- */

/* Returns the number of failures in a row for the successor of a task. */
uint32_t backoff_failures(const struct pass *p, const Skep__Task *ended);
/* Returns the restart delay of t, given that of the restart policy. */
int64_t backoff_delay(const struct pass *p, const Skep__Task *t, int64_t delay);

/* ---- restart.c ---- */

const Skep__RestartPolicy *restart_policy(const struct pass *p, uint64_t version);
/* Tells whether the policy promises that a replica is started at most once. */
bool restart_is_at_most_once(const struct pass *p, uint64_t version);
/* Tells whether t gets a successor under any policy, and uses up no attempt: it had no chance to
 * start, or has failed for want of a dependency. */
bool restart_is_excused(const struct pass *p, const struct slot *s, const Skep__Task *t);
/* Returns the restarts of t's slot under this spec version; a new version starts anew. */
uint64_t restart_total(const Skep__Task *t, uint64_t version);
/* Works like restart_allowed() for a successor of this spec version. */
bool restart_allowed_under(const struct pass *p, const struct slot *s, const Skep__Task *t,
                           uint64_t version);
/* May t be replaced under the restart policy? */
bool restart_allowed(const struct pass *p, const struct slot *s, const Skep__Task *t);
/* The slot of t, its last task, stays as it is. What used up its attempts under an older spec waits
 * for the rolling update to replace it. */
bool restart_finished(struct pass *p, const struct slot *s, const Skep__Task *t);
/* A task of s that was told to stop may still run. */
bool restart_stopping(struct pass *p, const struct slot *s);
/* Returns the time from t's creation for which the restart policy holds it back. */
int64_t restart_delay_of(const struct pass *p, const Skep__Task *t);
/* t's delayed start is over; else the service is looked at again. */
bool restart_hold_over(struct pass *p, const struct slot *s, const Skep__Task *t);

/* ---- deadline.c ---- */

/* Returns the progress deadline in nanoseconds. */
int64_t deadline_of(const struct pass *p, const Skep__UpdateConfig *config);
/* Tells whether t should have run by now; else the service is looked at again at that time. */
bool deadline_missed(struct pass *p, const Skep__UpdateConfig *config, const Skep__Task *t);
/* Works like deadline_missed() for the successor in a move, which needs no update. */
bool deadline_missed_by_move(struct pass *p, const Skep__Task *t);

/* ---- revision.c ---- */

/* Returns the spec version for a task that replaces t outside an update. */
uint64_t revision_after(struct pass *p, const Skep__Task *t);
/* Returns the spec version for a slot that is new, or has no wanted task. */
uint64_t revision_for_empty(struct pass *p, const struct slot *s);
/* Returns the spec version after which tasks are canaries, or of an update that has failed. */
uint64_t revision_last_proven(const struct pass *p);
/* A failed update leaves its new task trying beside the old one. Stops that task when the old one
 * needs a successor, because it would inherit the slot otherwise. */
void revision_withdraw_trial(struct pass *p, struct slot *s);
/* Stops the tasks that have yet to start on their data with a version that a rollback leaves. They
 * cannot wait for their slot's turn, because the former version may not understand their writes.
 * Returns true if there was one. */
bool revision_withdraw_abandoned(struct pass *p, const struct slot *s);

/* ---- handover.c ---- */

/* Tells whether t was started on a host that is down now and may come back with it. */
bool handover_may_return(const struct pass *p, const Skep__Task *t);
/* Tells whether t is the slot's unreachable task and stays wanted for now. */
bool handover_keeps(struct pass *p, const struct slot *s, const Skep__Task *t);
/* Removes a held-back successor that is not needed, because the old task's host is back. */
void handover_withdraw(struct pass *p, struct slot *s);
/* Returns the slot's oldest wanted task that runs on a usable node, or NULL. With start-first, one
 * that answers while it is still starting is better than none. */
const Skep__Task *handover_serving(const struct pass *p, const struct slot *s);
/* Tells whether the old task lets the held-back task t start; stops the old task when it is time.
 */
bool handover_to(struct pass *p, struct slot *s, const Skep__Task *t);

/* ---- writer.c ---- */

/* Tells whether the service is a single writer, and a task may still run in the place of s. */
bool writer_must_wait(struct pass *p, const struct slot *s);

/* ---- dependency.c ---- */

/* Tells whether another service waits for this one to complete. */
bool dependency_must_complete(const struct pass *p);
/* Tells whether a dependency is a migration, is being updated, was rolled back, or was updated to a
 * version that has never run. */
bool dependency_is_unsettled(struct pass *p);
/* Tells whether a dependency has no task, of any version, that shows that it was ever ready. */
bool dependency_never_worked(struct pass *p);
/* Returns the text that says what p's service waits for, or NULL if its dependencies are ready. */
const struct dependency_wait *dependency_awaited(struct pass *p);
/* Tells whether t, a task of the dependency that d is a pass over, meets the condition. */
bool dependency_is_met_by(const struct pass *d, const Skep__Task *t,
                          Skep__Dependency__Condition condition);
const struct dependency_wait *dependency_describe(struct pass *p, const Skep__Dependency *on,
                                                  Skep__Reason reason, const char *culprit,
                                                  const char *task_id);
/* Tells whether a status has this wait already. */
bool dependency_is_told(const struct pass *p, const struct dependency_wait *wait, const char *text,
                        uint32_t reason);
/* Writes into t's status what it waits for. */
void dependency_tell(struct pass *p, const Skep__Task *t, const struct dependency_wait *wait);

/* ---- resume.c ---- */

/* Returns the wait for a starting service that one of the awaited migrations needs, or NULL. */
const struct dependency_wait *resume_awaited_by_migration(struct pass *p);
/* Tells whether t has just failed, while Skep had taken one of its dependencies away. */
bool resume_excuses(struct pass *p, const Skep__Task *t);
/* Tells whether the slot's newest task follows such a failure, and the dependency has returned
 * since the failed task began. That holds once for each return, so it makes no tight loop. */
bool resume_skips_delay(struct pass *p, const struct slot *s);
/* Holds a new task back if Skep causes its start and its service has dependencies. */
void resume_fit_task(const struct pass *p, const struct slot *s, Skep__Task *t);
/* Tells whether t is such a task, and may not start yet. */
bool resume_waits(struct pass *p, const struct slot *s, const Skep__Task *t);

/* ---- judge.c ---- */

/* Sets what the tasks of s amount to. */
void slot_judge(struct pass *p, struct slot *s);

/* ---- comeback.c ---- */

/* The last container of a replica that has worked. The history keeps both tasks. */
struct comeback {
    const Skep__Task *proof; /* the newest task that shows this */
    const Skep__Task *owner; /* the newest task that had the container */
};

/* Both are NULL if there is none, or if all tasks of s were on one node. */
struct comeback comeback_find(const struct pass *p, const struct slot *s);
/* Returns the owner if its node is back, and the tasks after it have failed; else NULL. */
const Skep__Task *comeback_due(const struct pass *p, const struct slot *s);

/* ---- reaper.c ---- */

void reaper_remove(struct pass *p, const Skep__Task *t);
/* Deletes t if nothing of it can be running, else asks for its removal. */
void reaper_discard(struct pass *p, const Skep__Task *t);
void reaper_discard_slot(struct pass *p, struct slot *s);
/* Dead tasks to keep per slot; SIZE_MAX: all. */
size_t reaper_limit(const struct pass *p);
void reaper_slots(struct pass *p);
/* Discards the tasks of a removed service, ORCHESTRATOR_SWEEP_TASKS at a time, starting at *slot.
 * Returns false after the last task; else *slot is where to continue. */
bool reaper_orphans(struct pass *p, uint64_t *slot);

/* ---- order.c ---- */

/* Prepares a pass over a service that may have to wait for others: sets p->awaited, or p->frozen
 * together with the version that runs as p->service. Returns false if the pass ends here. */
bool order_begin(struct pass *p);
/* Holds a new task back if its service waits. */
void order_fit_task(struct pass *p, Skep__Task *t);
/* Writes into the waiting tasks what they wait for. */
void order_end(struct pass *p);

/* ---- canary.c ---- */

/* Tells whether the update is limited to its canaries. */
bool canary_limits(const struct pass *p);
/* Tells whether the update may move s now, and counts s if that makes it a canary. */
bool canary_claim(struct pass *p, const struct slot *s);
/* Tells whether s was a canary of an update that this one has replaced. */
bool canary_is_outdated(const struct pass *p, const struct slot *s);
/* Tells whether an update that has no outdated slot left still has to wait for its promotion. */
bool canary_needs_promotion(const struct pass *p, size_t slot_count);

/* ---- inherit.c ---- */

/* Records the host that has the service's folders, and ties the service to that host's new node.
 * Returns true if the service changes, which ends the pass. */
bool folder_host_track(struct pass *p);

/* Records the anonymous volumes that tasks have reported. Returns true if the service changes; the
 * pass must then create no task, which would lack them. */
bool inherit_record(struct pass *p);
/* Tells whether `compose restart` has yet to stop a task. Its successor needs its container. */
bool inherit_restarts(const struct pass *p);
/* Tells whether the current spec needs no other container than t's. */
bool inherit_container_fits(const struct pass *p, const Skep__Task *t);
void inherit_fit_task(struct pass *p, const struct slot *s, Skep__Task *t);

/* ---- hostname.c ---- */

/* Adds the hostname of t's container to `service`, a shallow copy, unless its replica has one. t
 * may be NULL. Returns true if the service changes, as the next function does. */
bool hostname_record(struct pass *p, const struct slot *s, const Skep__Task *t,
                     Skep__Service *service);
bool hostname_forget_removed(struct pass *p, Skep__Service *service);
void hostname_fit_task(const struct pass *p, Skep__Task *t);
/* Notes that t gets the container of `from`. Returns false if that has another hostname than the
 * replica, as after a restore. */
bool hostname_take_over(struct pass *p, const Skep__Task *from, Skep__Task *t);

/* ---- new_task.c ---- */

struct task_plan {
    Skep__TaskCause cause;
    const Skep__Task *replaces; /* NULL: an update makes the task, or the slot is empty */
    Skep__TaskState desired;
    uint64_t restarts;
    uint32_t failures;
    Skep__TaskMove *move;
    const char *node_id;      /* NULL: the slot's, or the scheduler's choice */
    const Skep__Task *former; /* its container is started again; NULL: inherit.c chooses */
};

/* Adds a task to s. An update gives it the current spec; revision.c chooses for all others. */
void new_task(struct pass *p, struct slot *s, const struct task_plan *plan);

/* ---- replace.c ---- */

/* Replaces what died or lost its node, lets held-back tasks start. */
void replace_ended(struct pass *p, struct slot *s);

/* ---- neighbour.c ---- */

/* Tells whether t can run only beside another task. */
bool neighbour_is_needed(const struct pass *p, const Skep__Task *t);
/* Tells whether t, on a drained node, waits for such a task to move first. */
bool neighbour_is_awaited(const struct pass *p, const Skep__Task *t);
/* Tells whether what t follows is on a fit node and not on t's, so that no replacement returns. */
bool neighbour_has_left(const struct pass *p, const Skep__Task *t);
/* Tells whether a service that t follows, also through others, is on its way with its data. */
bool neighbour_is_in_transit(struct pass *p, const Skep__Task *t);

/* ---- move.c ---- */

/* Returns how many more moves may begin now. */
uint64_t move_places(struct pass *p, struct slot **slots, size_t count);
/* Returns the slot's task if it serves, is the only wanted one and may be replaced; else NULL. */
const Skep__Task *move_candidate(struct pass *p, const struct slot *s);
/* Begins to move `old`, a candidate. node_id NULL lets the scheduler choose; another node is only
 * checked by the scheduler. Without settings_allow_overlap(), `old` stops first. Needs pass_room().
 */
void move_start(struct pass *p, struct slot *s, const Skep__Task *old, const char *node_id);
/* Begins to move the slot's task if its node is unfit. Such moves need no place. */
void move_off_unfit(struct pass *p, struct slot *s);
/* Removes s->successor; the old task stays. */
void move_cancel(struct pass *p, struct slot *s);
/* Finds the slot's move, sets s->successor, and takes the next step. Call it after slot_judge(). */
void move_tend(struct pass *p, struct slot *s);

/* ---- drain_moves.c ---- */

/* Begins the next moves off drained nodes. */
void drain_slots(struct pass *p, struct slot **slots, size_t count);

#endif
