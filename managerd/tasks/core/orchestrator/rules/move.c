/* Moves healthy tasks of a replicated service to other nodes, for drains and for rebalancing,
 * and off unfit nodes.
 *
 * A move is a second task in the slot, the successor, whose Task.move names the old task. The old
 * task is stopped when the successor serves. Nothing else is stored, so a move survives a change of
 * leader. A move takes one of the service's update parallelism places until its successor has run
 * for the update delay.
 *
 * A successor that fails, finds no room, or misses the update's progress deadline ends the move:
 * it is shut down and stays in the slot's history, and the old task keeps running. Drains have
 * their own rules for these cases (tend_drain()), and so have unfit nodes (tend_healing()). If the
 * old task ends first, the successor is an ordinary task from then on. An update cancels the move.
 *
 * To move tasks, call move_places(), move_candidate() and move_start() in replicated_pass(), after
 * drain_slots(). The end of a move, and of its delay, causes another pass. */
#include <string.h>

#include "managerd/model/spec.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

#define UNPLACED_NS ((int64_t)ORCHESTRATOR_UNPLACED_MS * 1000000)
#define NEIGHBOUR_NS (INT64_C(5) * 1000000000)

enum {
    DRAIN_FAILURES_MAX = 3, /* successors of one task, in a drain without a deadline */
    MISSING_POLL_MS = 1000,
    REFUSAL_POLL_MS = 100,
    HEALING_DOUBLINGS_MAX = 6, /* of the wait after a failed successor: about five minutes */
};

/* ---- the pace ---- */

/* Tells whether a refusal by the scheduler may be due to nodes that are out of reach for a moment,
 * as all are after a change of leader. In a plan, no node returns. */
static bool nodes_may_return(struct pass *p)
{
    uint64_t now_ms = p->env->now_ms;
    uint64_t until_ms = p->o->missing_count > 0 ? now_ms + MISSING_POLL_MS : p->o->returning_ms;

    if (now_ms >= until_ms || p->env->no_scheduled_runs)
        return false;
    p->wake_ms = MIN(p->wake_ms, until_ms);
    return true;
}

static bool is_refused(const Skep__Task *t)
{
    return !task_is_assigned(t) && t->status->error[0] != '\0';
}

/* A stored refusal holds only if the scheduler has tried the task since the last change that could
 * help it. A further refusal in the same words causes no event, so the pass has to ask again. */
static bool is_reconsidered(struct pass *p, const Skep__Task *t)
{
    const struct core_env *env = p->env;

    if (env->reconsiders == NULL || !env->reconsiders(env->scheduler_ctx, t->id, env->now_ms))
        return false;
    p->wake_ms = MIN(p->wake_ms, env->now_ms + REFUSAL_POLL_MS);
    return true;
}

static bool finds_no_node(struct pass *p, const Skep__Task *t)
{
    if (is_refused(t) && is_reconsidered(p, t))
        return false;
    /* The task that t follows may be getting its own node just now. */
    if (is_refused(t) && neighbour_is_needed(p, t) &&
        (!pass_waited(p, t->meta->created_at, NEIGHBOUR_NS) ||
         (t->node_id[0] == '\0' && neighbour_is_in_transit(p, t))))
        return false;
    return (is_refused(t) && !nodes_may_return(p)) ||
           (!task_is_assigned(t) && pass_waited(p, t->meta->created_at, UNPLACED_NS));
}

/* Tells whether the successor t, which does not serve, is no longer worth waiting for. */
static bool is_stuck(struct pass *p, const Skep__Task *t)
{
    return finds_no_node(p, t) || deadline_missed_by_move(p, t);
}

static bool takes_place(struct pass *p, const struct slot *s)
{
    const Skep__Task *t = slot_newest(s);

    /* A move off an unfit node may wait for a node without end, and keeps no pace itself. */
    if (s->successor != NULL)
        return !s->successor->move->heals || !finds_no_node(p, s->successor);
    if (s->move_begun)
        return true;
    if (t == NULL || t->move == NULL || !task_is_wanted(t) || task_has_ended(t))
        return false;
    if (!task_serves(t) && t->running_at == 0)
        return !is_stuck(p, t);
    if (!task_serves(t)) /* its move may be long over */
        return !pass_waited(p, t->meta->created_at, deadline_of(p, settings_of_update(p)));
    return !pass_elapsed(p, t->running_at, settings_of_update(p)->delay);
}

uint64_t move_places(struct pass *p, struct slot **slots, size_t count)
{
    uint64_t places = settings_of_update(p)->parallelism;

    if (!settings_allow_handover(p))
        return 0;
    if (places == 0)
        return UINT64_MAX;
    for (size_t i = 0; i < count && places > 0; i++)
        places -= takes_place(p, slots[i]);
    return places;
}

/* ---- beginning ---- */

const Skep__Task *move_candidate(struct pass *p, const struct slot *s)
{
    const Skep__Task *t = s->wanted_count == 1 && !s->touched ? handover_serving(p, s) : NULL;

    if (t == NULL || !(task_serves(t) || drain_keeps(p, t)) || t->network_owner != NULL ||
        !restart_allowed_under(p, s, t, revision_after(p, t)))
        return NULL;
    /* An update, which may have begun in this pass, replaces outdated tasks itself. A host that
     * shuts down cannot wait for that. */
    if (service_task_stale(p, t) && (service_is_updating(p->service) || p->changed) &&
        !node_is_shutting_down(store_node(p->env->store, t->node_id)))
        return NULL;
    return t;
}

static void add_successor(struct pass *p, struct slot *s, const Skep__Task *old,
                          const char *node_id, uint32_t failures)
{
    Skep__TaskMove move = SKEP__TASK_MOVE__INIT;
    struct task_plan plan = {
        .cause = SKEP__TASK_CAUSE__CAUSE_EVICTED,
        .desired = SKEP__TASK_STATE__TASK_RUNNING,
        .replaces = old,
        .restarts = restart_total(old, revision_after(p, old)),
        .move = &move,
        .node_id = node_id,
    };

    move.from_task_id = old->id;
    move.drain = drain_keeps(p, old);
    move.heals = !move.drain && node_id == NULL;
    if (node_id != NULL && p->service->rebalance != NULL)
        move.rebalancing = p->service->rebalance->number;
    move.failures = failures;
    if (!move.heals && !settings_allow_overlap(p)) {
        pass_desire(p, old, SKEP__TASK_STATE__TASK_SHUTDOWN);
        plan.desired = SKEP__TASK_STATE__TASK_READY;
    }
    new_task(p, s, &plan);
    s->move_begun = true;
}

void move_start(struct pass *p, struct slot *s, const Skep__Task *old, const char *node_id)
{
    add_successor(p, s, old, node_id, 0);
}

/* Such a task is started only while it is the newest of its slot. */
static bool awaits_start(const Skep__Task *t)
{
    return t->desired_state == SKEP__TASK_STATE__TASK_READY &&
           t->status->state == SKEP__TASK_STATE__TASK_READY;
}

void move_off_unfit(struct pass *p, struct slot *s)
{
    for (size_t i = 0; i < s->task_count && s->wanted_count == 1 && !s->touched; i++) {
        const Skep__Task *t = s->tasks[i];
        /* A replacement is held back until it is prepared, which a hanging engine never does. */
        bool held = t->desired_state == SKEP__TASK_STATE__TASK_READY && !awaits_start(t) &&
                    (t->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED ||
                     t->cause == SKEP__TASK_CAUSE__CAUSE_EVICTED);

        /* A migration must not run twice. */
        if ((t->desired_state == SKEP__TASK_STATE__TASK_RUNNING || held) && task_is_on_node(t) &&
            unfit_hands_over(p, t) &&
            (!held || pass_waited(p, t->meta->created_at, DEFAULT_RESTART_DELAY_NS)) &&
            !task_lost(p, t) && !dependency_must_complete(p) &&
            restart_allowed_under(p, s, t, revision_after(p, t)))
            move_start(p, s, t, NULL);
    }
}

/* ---- under way ---- */

static void stop(struct pass *p, struct slot *s, const Skep__Task *t)
{
    pass_desire(p, t, SKEP__TASK_STATE__TASK_SHUTDOWN);
    s->touched = true;
}

void move_cancel(struct pass *p, struct slot *s)
{
    pass_desire(p, s->successor, SKEP__TASK_STATE__TASK_REMOVE);
    s->touched = true;
}

/* A task that `old` follows may be back on the node, because its volume's move has failed. */
static bool awaits_neighbour(const struct pass *p, const Skep__Task *old)
{
    return !node_is_shutting_down(store_node(p->env->store, old->node_id)) &&
           neighbour_is_awaited(p, old);
}

/* The node has to become empty, so a drain that cannot replace the old task stops it. A deadline
 * already guarantees that, and lets the drain try for as long as it has. */
static void tend_drain(struct pass *p, struct slot *s, const Skep__Task *old)
{
    const Skep__Task *t = s->successor;
    bool patient = drain_is_patient(p, old), failed = task_ended_itself(t);

    if (!task_has_ended(t) && !task_lost(p, t)) {
        /* The old task may have the only address that t can get. */
        if (task_lacks_address(t) || (!patient && is_stuck(p, t)))
            stop(p, s, old);
    } else if (failed && !patient && t->move->failures + 1 >= DRAIN_FAILURES_MAX) {
        stop(p, s, old);
    } else if (!failed || pass_elapsed(p, t->status->applied_at, DEFAULT_RESTART_DELAY_NS)) {
        stop(p, s, t);
        add_successor(p, s, old, NULL, t->move->failures + failed);
    }
}

static bool has_taken_over(const struct pass *p, const Skep__Task *t)
{
    return task_serves(t) && !task_lost(p, t) &&
           (nodes_is_well(p->o, t->node_id) ||
            (drain_keeps(p, t) && !node_is_disconnected(store_node(p->env->store, t->node_id))));
}

static bool may_resume(struct pass *p, const struct slot *s, const Skep__Task *t)
{
    return p->awaited == NULL && t->desired_state == SKEP__TASK_STATE__TASK_READY && t->resumes &&
           !task_has_ended(t) && !task_lost(p, t) && !resume_waits(p, s, t);
}

/* The old task stays whatever becomes of its successors. A move that gets nowhere makes way for an
 * update (update.c), and for the restart policy if the old task ends. */
static void tend_healing(struct pass *p, struct slot *s, const Skep__Task *t)
{
    const Skep__Task *old = store_task(p->env->store, t->move->from_task_id);
    bool idle = !task_is_on_node(t),
         misplaced = task_lost(p, t) || nodes_is_unfit(p->o, t->node_id);
    int64_t wait_ns = DEFAULT_RESTART_DELAY_NS
                      << MIN(t->move->failures, (uint32_t)HEALING_DOUBLINGS_MAX);

    if (old == NULL || !task_is_wanted(old) || (task_has_ended(old) ? !idle : task_lost(p, old)))
        return;
    s->successor = t;
    if (service_task_stale(p,
                           old)) /* otherwise an update goes on with the task that it has judged */
        s->clean = NULL;
    if (has_taken_over(p, t) && !misplaced) {
        stop(p, s, old);
    } else if (task_has_ended(old) || (idle && awaits_start(old)) ||
               !(idle ? unfit_hands_over(p, old) : unfit_lets_go(p, old))) {
        move_cancel(p, s);
    } else if (task_has_ended(t) || misplaced ? pass_elapsed(p, t->status->applied_at, wait_ns)
                                              : !idle && is_stuck(p, t)) {
        stop(p, s, t);
        add_successor(p, s, old, NULL, t->move->failures + 1);
    } else if (may_resume(p, s, t)) {
        pass_desire(p, t, SKEP__TASK_STATE__TASK_RUNNING);
    }
}

void move_tend(struct pass *p, struct slot *s)
{
    const Skep__Task *t = slot_newest(s);

    if (t == NULL || t->move == NULL || !task_is_wanted(t) || !pass_room(p))
        return;
    if (t->move->heals) {
        tend_healing(p, s, t);
        return;
    }
    const Skep__Task *old = handover_serving(p, s);

    if (old == NULL || strcmp(old->id, t->move->from_task_id) != 0) {
        /* The slot must not wait for the move's target when any node would do. */
        if (t->node_id[0] != '\0' && (is_refused(t) || finds_no_node(p, t)))
            stop(p, s, t);
        return;
    }
    s->successor = t;
    s->clean = service_task_stale(p, old) ? NULL : old;
    bool overtaken = service_is_updating(p->service) && !canary_limits(p) &&
                     service_task_stale(p, t) &&
                     !node_is_shutting_down(store_node(p->env->store, old->node_id));
    if (overtaken || t->move->drain != drain_keeps(p, old) ||
        (t->move->drain && is_refused(t) && awaits_neighbour(p, old)))
        move_cancel(p, s);
    else if (has_taken_over(p, t))
        stop(p, s, old);
    else if (may_resume(p, s, t))
        pass_desire(p, t, SKEP__TASK_STATE__TASK_RUNNING);
    else if (t->move->drain)
        tend_drain(p, s, old);
    else if (task_has_ended(t) || task_lost(p, t) || is_stuck(p, t))
        stop(p, s, t);
}
