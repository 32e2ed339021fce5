/* Declares the orchestrator's base: passes, slots and nodes. It decides nothing about tasks. */
#ifndef SKEP_MANAGERD_TASKS_CORE_ORCHESTRATOR_BASE_BASE_H
#define SKEP_MANAGERD_TASKS_CORE_ORCHESTRATOR_BASE_BASE_H

#include "common/model/node.h"
#include "common/model/service.h"
#include "common/model/task.h"
#include "managerd/model/matcher.h"
#include "managerd/model/release.h"
#include "managerd/model/writer.h"
#include "managerd/tasks/core/orchestrator/base/state.h"

/* ---- queue.c ---- */

void queue_set_due(struct orchestrator *o, struct watched *w);
/* Makes w due although nothing has changed, so that its next pass may continue the last one. */
void queue_resume(struct orchestrator *o, struct watched *w);
void queue_set_done(struct orchestrator *o, struct watched *w);
struct watched *queue_find(const struct orchestrator *o, const char *service_id);
struct watched *queue_watch(struct orchestrator *o, const char *service_id);
void queue_forget(struct orchestrator *o, struct watched *w);
/* Returns the next due service, round-robin, so that a big service does not starve the others. */
struct watched *queue_next_due(const struct orchestrator *o);
void queue_touch_node(struct orchestrator *o, const char *node_id);
void queue_forget_node(struct orchestrator *o, struct touched *t);

/* ---- nodes.c ---- */

bool node_usable(const Skep__Node *node);
/* Tells whether t is assigned to a DISCONNECTED node that cannot have received it. */
bool task_undelivered(const struct pass *p, const Skep__Task *t);
void nodes_note(struct orchestrator *o, const Skep__Node *node);
/* Tells whether the node exists, is usable and is connected. Reads less memory than the store's
 * node takes, which counts when a pass asks for each of thousands of tasks. */
bool nodes_is_well(const struct orchestrator *o, const char *node_id);
bool nodes_is_drained(const struct orchestrator *o, const char *node_id);
bool nodes_is_unfit(const struct orchestrator *o, const char *node_id);
void nodes_touch_unfit(struct orchestrator *o);
/* Returns when this leader first noticed that a node is Down, as it is now. Stored times would not
 * do: they depend on wall clocks, and precede the commit that ends the renewal of leases. */
uint64_t nodes_down_since_ms(struct orchestrator *o, const char *node_id, uint64_t now_ms);
void nodes_forget(struct orchestrator *o, const char *node_id);
void nodes_forget_all(struct orchestrator *o);

/* ---- taskinit.c ---- */

/* Watches all services and nodes. */
void taskinit_watch_all(struct orchestrator *o, const struct store *s);
/* Watches a task's service and node if they are gone (core_ops.load_task). */
void taskinit_load(void *core, const struct store *s, const Skep__Task *t);

/* ---- pass.c ---- */

/* False when the transaction is full; the pass must end and is repeated. */
bool pass_room(struct pass *p);
/* True once wait_ns have passed since a stored time; else the service is looked at again then. */
bool pass_elapsed(struct pass *p, int64_t since_ns, int64_t wait_ns);
/* Works like pass_elapsed() for a deadline of a task. The leader's own lateness does not count. */
bool pass_overdue(struct pass *p, int64_t since_ns, int64_t wait_ns);
/* Works like pass_overdue() for work that other components do meanwhile: finding a node, stopping a
 * task. That work needs a leader, so only the time of this leadership counts. */
bool pass_waited(struct pass *p, int64_t since_ns, int64_t wait_ns);
/* Tells whether more than limit_ns lie between the times at which two reports were stored. The
 * leader's own lateness does not count. */
bool pass_lasted(const struct pass *p, int64_t from_ns, int64_t to_ns, int64_t limit_ns);
/* True once this leadership has lasted wait_ns, or if at_ns lies before it. */
bool pass_led_for(struct pass *p, int64_t at_ns, int64_t wait_ns);
void pass_desire(struct pass *p, const Skep__Task *t, Skep__TaskState desired);
/* Finds a service by name, and has p's service looked at again when that one changes or appears. */
const Skep__Service *pass_watch(struct pass *p, const char *name);

/* ---- pace.c ---- */

/* Decides whether this run starts new work. If so, the services that have waited become due. */
void pace_begin(struct orchestrator *o, const struct core_env *env);
/* Counts one task of new work. False: it has to wait, and the pass is repeated later. */
bool pace_admit(struct pass *p);
uint64_t pace_wake_ms(const struct orchestrator *o);

/* ---- slot.c ---- */

/* Nothing of it is or will be on a node. */
static inline bool task_over(const Skep__Task *t)
{
    return task_has_ended(t) || (!task_is_assigned(t) && !task_is_wanted(t));
}

/* The allocator has tried, and has no address for the task. */
static inline bool task_lacks_address(const Skep__Task *t)
{
    return t->status->state == SKEP__TASK_STATE__TASK_NEW && t->status->error[0] != '\0';
}

/* Fills p->slots with the service's tasks, by slot number or by node. */
void slots_gather(struct pass *p, bool nodes);
/* Fills p->slots with about ORCHESTRATOR_SWEEP_TASKS tasks, from slot `first` on. Returns the
 * number of the next slot, or 0 after the last. */
uint64_t slots_gather_some(struct pass *p, uint64_t first);
const Skep__Task *slot_newest(const struct slot *s);
/* Has something wanted or finished in it. */
bool slot_live(const struct slot *s);
/* Tells whether t was given up without success before an operator last started the service. Its
 * slot then gets a new task, whatever the restart policy says. */
bool task_stopped_before_start(const struct pass *p, const Skep__Task *t);

/* ---- service.c ---- */

/* Every constraint holds and a platform fits. */
bool service_fits_node(const struct pass *p, const Skep__Node *node);
/* Tells whether the matcher has what a pass needs to judge the tasks of this service, which need
 * not be p's own. If not, p's service is looked at again shortly. */
bool service_is_matched(struct pass *p, const Skep__Service *service);
/* Desired state of a task that is not held back. */
Skep__TaskState service_goal(const Skep__Service *service);
/* Tells whether t's spec is the current one, apart from placement and registry credentials. */
bool service_task_same_body(struct pass *p, const Skep__Task *t);
/* Tells whether t's spec differs from the service's current one (swarmkit IsTaskDirty). */
bool service_task_stale(struct pass *p, const Skep__Task *t);
/* Tells whether t was made for the current spec, or in the same update before it was scaled. */
bool service_task_in_update(struct pass *p, const Skep__Task *t);
/* Returns the spec of t's revision. */
const Skep__ServiceSpec *service_spec_of(const struct pass *p, const Skep__Task *t);
/* Returns a copy of the service, for this pass, whose tasks are those of an earlier revision. */
const Skep__Service *service_at_revision(struct pass *p, const Skep__Revision *r);

/* ---- settings.c ---- */

/* Sets what p knows of the service's writers. */
void settings_read(struct pass *p);
/* Returns the service's update settings, or those of the rollback that is under way. */
const Skep__UpdateConfig *settings_of_update(const struct pass *p);
/* Tells whether the cluster's feature level lets a successor wait beside the old task. */
bool settings_allow_handover(const struct pass *p);
/* Tells whether a task of this spec may need the ports or resources of the task it replaces. */
bool settings_may_collide(const Skep__ServiceSpec *spec);
bool settings_share_host_port(const Skep__EndpointSpec *a, const Skep__EndpointSpec *b);
/* Whether an update, or the rollback that is under way, leaves the old task until the new one runs.
 */
bool settings_start_first(const struct pass *p);
/* Tells whether a new task beside an outdated one is held back until handover_to() lets it start.
 */
bool settings_hold_back(const struct pass *p);
bool settings_write_volume(const Skep__ServiceSpec *spec);
/* Tells whether a second task in a slot is known to do harm. */
bool settings_forbid_overlap(const struct pass *p);
/* Tells whether two tasks of one slot of this service may run at the same time. */
bool settings_allow_overlap(const struct pass *p);
/* Tells whether scaling down removes the highest slots, whatever they run. */
bool settings_keep_low_slots(const struct pass *p);

#endif
