/* Runs rolling updates and rollbacks, deriving their state from the tasks at every pass: a slot is
 * stale until it has a task of the current spec; a task made for the update keeps one of
 * `parallelism` places until it ran for `delay`; the update is over when nothing is stale and every
 * slot stood the test (progress.c). swarmkit manager/orchestrator/update.
 *
 * DEVIATION: an update has completed when every slot had a task of the new spec that stayed up for
 * `monitor`; SwarmKit watches only the tasks that the updater made itself, so that a broken spec
 * completes after a drain, or when it is sent again.
 * DEVIATION: an updated task that finds no node counts as a failure after ORCHESTRATOR_UNPLACED_MS
 * (or the monitor period, if longer); SwarmKit waits for ever.
 * DEVIATION: a restart that fails early in a slot of this update counts against the slot; a slot
 * counts once.
 * DEVIATION: a rollback that fails is paused and stays paused.
 * DEVIATION: places and failures are counted over all slots that the update concerns, whoever led
 * when they were made; SwarmKit starts to count anew under each leader. */

#include "common/model/reason.h"
#include "common/model/release.h"
#include "common/model/service.h"
#include "common/text.h"
#include "common/text_list.h"
#include "managerd/model/protected.h"
#include "managerd/model/route_claims.h"
#include "managerd/model/routes.h"
#include "managerd/model/spec.h"
#include "managerd/model/way_back.h"
#include "managerd/store/levels.h"
#include "managerd/store/revisions.h"
#include "managerd/tasks/core/orchestrator/modes/modes.h"

typedef Skep__UpdateStatus__State state_t;

enum { LOAD_FACTOR_MAX = 4 };

struct update {
    struct rollout rollout;
    state_t state;
    struct progress *progress; /* one per slot */
    size_t slot_count, stale_count, busy_count, watched_count, failing_count;
    size_t concerned_count, failed_count;
    size_t stood_count, former_count;
    const Skep__Task *failure; /* the latest */
    const Skep__Task *missing; /* a task that found no node */
};

static bool rolling_back(state_t state)
{
    return state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED ||
           state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_PAUSED;
}

static bool takes_release_back(const struct pass *p)
{
    return update_reason(p->service->update_status) == REASON(RELEASE_FAILED);
}

/* ---- status ---- */

static void set_status(struct pass *p, state_t state, Skep__Reason reason, const char *message,
                       const Skep__Task *failure)
{
    Skep__Service service = *p->service;
    Skep__UpdateStatus status = SKEP__UPDATE_STATUS__INIT;

    if (service.update_status != NULL)
        status = *service.update_status;
    if (state == SKEP__UPDATE_STATUS__STATE__UPDATING)
        status.started_at = p->env->wall_ns;
    if (state == SKEP__UPDATE_STATUS__STATE__UPDATING ||
        state == SKEP__UPDATE_STATUS__STATE__PAUSED)
        status.completed_at = 0;
    if (state == SKEP__UPDATE_STATUS__STATE__COMPLETED ||
        state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_COMPLETED) {
        status.completed_at = p->env->wall_ns;
        status.rejected_version = 0;
    }
    status.state = state;
    status.message = (char *)message;
    status.reason = reason;
    status.failed_task_id = failure != NULL ? failure->id : (char *)"";
    status.awaited = NULL;
    status.canary_pending = status.canary_pending && state == SKEP__UPDATE_STATUS__STATE__PAUSED;
    status.awaits_verdict = false;
    status.awaits_promotion = reason == REASON(AWAITS_PROMOTION);
    service.update_status = &status;
    if (state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED) {
        service.spec = service.previous_spec;
        service.previous_spec = NULL;
        service.replaced_spec = NULL;
        service.previous_spec_version = 0;
        release_note_rollback(p->env->store, p->service, &service);
    }
    store_tx_update(p->tx, &service.base, p->service->meta->version, 0);
    p->changed = true;
}

/* ---- looking at the slots ---- */

static bool is_rejected(const struct pass *p, const struct slot *s)
{
    for (size_t i = 0; i < s->task_count; i++) {
        if (task_is_wanted(s->tasks[i]) &&
            way_back_is_rejected(p->env->store, p->service, s->tasks[i]))
            return true;
    }
    return false;
}

static void count(struct update *u, const struct progress *g)
{
    const Skep__Task *f = g->failure;

    u->stale_count += g->stale;
    u->busy_count += g->busy;
    u->watched_count += g->watched;
    u->failing_count += g->failing;
    u->concerned_count += g->concerned || g->stale || f != NULL;
    u->stood_count += g->stood;
    u->failed_count += f != NULL;
    if (f != NULL && (u->failure == NULL || f->status->applied_at > u->failure->status->applied_at))
        u->failure = f;
    if (u->missing == NULL)
        u->missing = g->missing;
}

static struct update *survey(struct pass *p, struct slot **slots, size_t n)
{
    struct update *u = arena_array(&p->o->scratch, 1, sizeof(*u));

    *u = (struct update){ .state = service_update_state(p->service), .slot_count = n };
    u->rollout.config = settings_of_update(p);
    u->rollout.active = service_is_updating(p->service);
    u->rollout.whole = u->rollout.active && service_update_brought_spec(p->env->store, p->service);
    u->progress = arena_array(&p->o->scratch, n + 1, sizeof(*u->progress));
    for (size_t i = 0; i < n; i++) {
        u->progress[i] = slot_progress(p, &u->rollout, slots[i]);
        count(u, &u->progress[i]);
        u->former_count +=
            slots[i]->running && slots[i]->clean == NULL && !is_rejected(p, slots[i]);
    }
    return u;
}

/* ---- acting on a slot ---- */

/* lame: only what does not live any more. */
static void stop_wanted(struct pass *p, struct slot *s, bool lame)
{
    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__Task *t = s->tasks[i];

        if (task_is_wanted(t) && (!lame || task_has_ended(t) || task_lost(p, t)))
            pass_desire(p, t, SKEP__TASK_STATE__TASK_SHUTDOWN);
    }
}

/* Updates that overtake each other leave several outdated tasks: the furthest waits for its turn.
 */
static void keep_one_stale(struct pass *p, struct slot *s)
{
    const Skep__Task *best = NULL;

    if (s->stale_count < 2)
        return;
    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__Task *t = s->tasks[i];

        if (task_is_wanted(t) && !task_has_ended(t) && !task_lost(p, t) &&
            (best == NULL || t->status->state > best->status->state ||
             (task_serves(t) && !task_serves(best))))
            best = t;
    }
    for (size_t i = 0; i < s->task_count; i++) {
        if (task_is_wanted(s->tasks[i]) && s->tasks[i] != best)
            pass_desire(p, s->tasks[i], SKEP__TASK_STATE__TASK_SHUTDOWN);
    }
    s->touched = true;
}

/* A second task of the current spec is one too many; one of an older spec is as soon as it does not
 * run, or the new one does. */
static void tidy(struct pass *p, struct slot *s, bool relieved)
{
    revision_withdraw_trial(p, s);
    handover_withdraw(p, s);
    if (s->wanted_count < 2 || s->touched)
        return;
    if (s->clean == NULL) {
        keep_one_stale(p, s);
        return;
    }
    bool running = relieved || task_serves(s->clean);
    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__Task *t = s->tasks[i];

        if (task_is_wanted(t) && t != s->clean && !handover_keeps(p, s, t) &&
            (running ||
             (t->status->state != SKEP__TASK_STATE__TASK_RUNNING && t != handover_serving(p, s)) ||
             !service_task_stale(p, t))) {
            pass_desire(p, t, SKEP__TASK_STATE__TASK_SHUTDOWN);
            s->touched = true;
        }
    }
}

/* Something in s is or may be on a usable node. */
static bool slot_alive(const struct slot *s)
{
    for (size_t i = 0; i < s->task_count; i++) {
        if (task_is_wanted(s->tasks[i]) && !task_has_ended(s->tasks[i]) &&
            task_is_assigned(s->tasks[i]))
            return true;
    }
    return false;
}

/* Adds a held-back successor and leaves `old` as the slot's only other wanted task. */
static void prepare_successor(struct pass *p, struct slot *s, const Skep__Task *old)
{
    const struct task_plan plan = {
        .cause = SKEP__TASK_CAUSE__CAUSE_UPDATED,
        .desired = SKEP__TASK_STATE__TASK_READY,
    };

    for (size_t i = 0; i < s->task_count; i++) {
        if (s->tasks[i] != old)
            pass_desire(p, s->tasks[i], SKEP__TASK_STATE__TASK_SHUTDOWN);
    }
    new_task(p, s, &plan);
}

static void replace_slot(struct pass *p, struct slot *s)
{
    bool start_first = settings_start_first(p);
    struct task_plan plan = {
        .cause = SKEP__TASK_CAUSE__CAUSE_UPDATED,
        .desired = SKEP__TASK_STATE__TASK_RUNNING,
    };
    const Skep__Task *old = handover_serving(p, s);

    if (s->successor != NULL)
        move_cancel(p, s);
    if (old == NULL)
        old = s->unreachable;
    if (old != NULL && settings_allow_handover(p) &&
        (settings_hold_back(p) || old == s->unreachable)) {
        prepare_successor(p, s, old);
        return;
    }
    /* Stop-first: held back until the old ones have stopped, also those that the task of a failed
     * update had replaced. */
    if (!start_first && (slot_alive(s) || restart_stopping(p, s)))
        plan.desired = SKEP__TASK_STATE__TASK_READY;
    stop_wanted(p, s, start_first && s->stale_count > 0);
    new_task(p, s, &plan);
}

enum turn { TURN_OUTDATED_CANARY, TURN_IDLE, TURN_REJECTED, TURN_RUNNING, TURN_COUNT };

/* New canaries take the places of former ones. Then come the slots without a running task, or with
 * a rejected one: replacing them takes nothing away. */
static enum turn turn_of(const struct pass *p, const struct slot *s)
{
    if (canary_is_outdated(p, s))
        return TURN_OUTDATED_CANARY;
    if (!s->running)
        return TURN_IDLE;
    return is_rejected(p, s) ? TURN_REJECTED : TURN_RUNNING;
}

/* Tells whether former replicas must stay until the judge of releases has cleared the service. A
 * plan has no judge, and canaries keep former replicas by themselves. Whoever stops all replicas at
 * once may rely on it that two versions never share the data. */
static bool needs_trial(struct pass *p, const struct update *u)
{
    const struct store *s = p->env->store;
    const Skep__Project *project = protected_service(s, p->service->spec);
    const uint64_t places = u->rollout.config->parallelism;

    if (project == NULL || u->state != SKEP__UPDATE_STATUS__STATE__UPDATING || u->slot_count < 2 ||
        p->env->no_scheduled_runs || canary_limits(p) || level_of_cluster(s) < LEVEL_8 ||
        (!settings_start_first(p) && (places == 0 || places >= u->slot_count)) ||
        (way_back_data_path(p->service->spec) == NULL && !way_back_is_closed(s, p->service)))
        return false;
    const Skep__History *h = revisions_of_stack(s, project->name);
    const Skep__Release *r = project->release;

    p->watches_others = true;
    if (h != NULL && h->changed != project->seen_changed &&
        !pass_waited(p, p->service->update_status->started_at, 5 * TEXT_NS_PER_S))
        return true; /* the judge has yet to see the change */
    return r != NULL && r->state == RELEASE(WATCHED) &&
           p->service->meta->spec_version > r->since_version &&
           !text_list_has(r->cleared, r->n_cleared, p->service_id);
}

static void begin_trial(struct pass *p)
{
    Skep__Service service = *p->service;
    Skep__UpdateStatus status = *service.update_status;

    status.awaits_verdict = true;
    service.update_status = &status;
    store_tx_update(p->tx, &service.base, service.meta->version, 0);
    p->changed = true;
}

static void start_some(struct pass *p, const struct update *u, struct slot **slots, size_t n)
{
    uint64_t parallelism = u->rollout.config->parallelism;
    /* Visitors get errors until the last task of a failed release is gone. */
    bool hurries = takes_release_back(p) && settings_start_first(p);
    uint64_t places = parallelism == 0 || hurries ? UINT64_MAX : parallelism;
    uint64_t used = u->busy_count;
    const size_t kept = needs_trial(p, u) ? 1 + (n - 1) / LOAD_FACTOR_MAX : 0;
    size_t former = u->former_count;
    /* Scaling down has to remove the canaries first. */
    bool from_top = canary_limits(p) && settings_keep_low_slots(p);

    for (enum turn turn = 0; turn < TURN_COUNT; turn++) {
        /* Otherwise each repetition of a failed update would take one more good task away. */
        if (turn == TURN_RUNNING && !rolling_back(u->state))
            used += u->failing_count;
        for (size_t k = 0; k < n && used < places; k++) {
            size_t i = from_top ? n - 1 - k : k;

            /* A move off an unfit node goes first, unless it gets nowhere. */
            if (slots[i]->successor != NULL && task_is_on_node(slots[i]->successor))
                continue;
            if (!u->progress[i].stale || turn_of(p, slots[i]) != turn || !canary_claim(p, slots[i]))
                continue;
            if (!pass_room(p) || (slot_alive(slots[i]) && !pace_admit(p)))
                return;
            if (turn == TURN_RUNNING && former-- <= kept) {
                if (u->busy_count == 0 && !p->changed && !release_has_trial(p->service))
                    begin_trial(p);
                return;
            }
            replace_slot(p, slots[i]);
            used++;
        }
    }
}

/* ---- the whole ---- */

static Skep__Reason reason_of(struct pass *p, const Skep__Task *failure)
{
    const Skep__UpdateConfig *config = settings_of_update(p);

    if (failure->status->unhealthy)
        return REASON(UNHEALTHY);
    if (!task_has_ended(failure) && (task_is_assigned(failure) || config->progress_deadline != 0) &&
        deadline_missed(p, config, failure))
        return REASON(DEADLINE_EXCEEDED);
    return REASON(TASK_FAILED);
}

static const char *message(struct pass *p, const char *what, const Skep__Task *failure)
{
    const Skep__UpdateConfig *config = settings_of_update(p);
    Skep__Reason reason = reason_of(p, failure);
    char text[TEXT_SHORT_MAX];

    if (reason == REASON(UNHEALTHY))
        return arena_printf(&p->o->scratch, "%s because task %s is unhealthy", what, failure->id);
    if (reason == REASON(DEADLINE_EXCEEDED))
        return arena_printf(&p->o->scratch,
                            "%s because task %s did not %s within the progress deadline of %s",
                            what, failure->id, failure->unready_at != 0 ? "become ready" : "start",
                            text_format_duration(text, deadline_of(p, config)));
    return arena_printf(&p->o->scratch, "%s due to failure or early termination of task %s", what,
                        failure->id);
}

enum reaction { REACT_NONE, REACT_PAUSE, REACT_ROLL_BACK };

static enum reaction react(struct pass *p, const struct update *u, const Skep__Task *failure)
{
    bool back = rolling_back(u->state);
    const char *paused = back ? "rollback paused" : "update paused";

    switch (u->rollout.config->failure_action) {
    case SKEP__UPDATE_FAILURE_ACTION__FAILURE_CONTINUE:
        return REACT_NONE;
    case SKEP__UPDATE_FAILURE_ACTION__FAILURE_ROLLBACK:
        if (!back && release_can_run(p->env->store, p->service->previous_spec) &&
            !way_back_is_closed(p->env->store, p->service) &&
            route_claims_allow_return(p->env->store, p->service) &&
            !release_was_only_tried(p->env->store, p->service, p->service->previous_spec)) {
            set_status(p, SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED, reason_of(p, failure),
                       message(p, "update rolled back", failure), failure);
            return REACT_ROLL_BACK;
        }
        if (!back && routes_lose_protection(p->service->spec, p->service->previous_spec))
            paused = "update paused (a rollback would open its protected HTTPS routes)";
        break; /* a rollback is never rolled back, and none returns to what never completed */
    case SKEP__UPDATE_FAILURE_ACTION__FAILURE_PAUSE:
    case _SKEP__UPDATE_FAILURE_ACTION_IS_INT_SIZE:
        break;
    }
    set_status(
        p, back ? SKEP__UPDATE_STATUS__STATE__ROLLBACK_PAUSED : SKEP__UPDATE_STATUS__STATE__PAUSED,
        reason_of(p, failure), message(p, paused, failure), failure);
    return REACT_PAUSE;
}

/* A frozen pass has no update status, so this asks the store. */
static bool withdraw_abandoned(struct pass *p, struct slot **slots, size_t n)
{
    bool any = false;

    if (!service_in_rollback(store_service(p->env->store, p->service_id)))
        return false;
    for (size_t i = 0; i < n && pass_room(p); i++)
        any |= revision_withdraw_abandoned(p, slots[i]);
    return any;
}

static bool has_run_to_its_end(const Skep__Task *t)
{
    return task_completed(t) && task_ended_itself(t);
}

/* Returns a task that has failed for good, if no task of the current spec has ever completed. */
static const Skep__Task *final_failure(struct pass *p)
{
    const Skep__Task *failure = NULL;

    for (const struct slot *s = p->slots; s < p->slots + p->slot_count; s++) {
        const Skep__Task *newest = slot_newest(s);

        for (size_t i = 0; i < s->task_count; i++) {
            if (task_is_wanted(s->tasks[i]) ||
                (has_run_to_its_end(s->tasks[i]) && service_task_same_body(p, s->tasks[i])))
                return NULL;
        }
        if (newest != NULL && task_failed(newest) && !service_task_stale(p, newest))
            failure = newest;
    }
    return failure;
}

static bool has_completed_everywhere(struct pass *p)
{
    for (const struct slot *s = p->slots; s < p->slots + p->slot_count; s++) {
        const Skep__Task *newest = slot_newest(s);

        if (newest == NULL || !has_run_to_its_end(newest) || service_task_stale(p, newest))
            return false;
    }
    return p->slot_count > 0;
}

/* A migration can fail after its monitor period, and can complete when an operator starts it again.
 * The outcome of its update follows that, because rollbacks choose their revision by it. */
static void follow_migration(struct pass *p)
{
    const Skep__UpdateStatus *status = p->service->update_status;
    const Skep__Task *failure;

    if (status == NULL || !service_may_complete(p->service->spec) || p->frozen || !pass_room(p))
        return;
    if (status->state == SKEP__UPDATE_STATUS__STATE__COMPLETED &&
        (failure = final_failure(p)) != NULL && dependency_must_complete(p) &&
        settings_of_update(p)->failure_action != SKEP__UPDATE_FAILURE_ACTION__FAILURE_CONTINUE) {
        set_status(p, SKEP__UPDATE_STATUS__STATE__PAUSED, REASON(TASK_FAILED),
                   message(p, "update paused", failure), failure);
        p->update_paused = true;
    } else if (status->state == SKEP__UPDATE_STATUS__STATE__PAUSED && !status->canary_pending &&
               update_reason(status) == REASON(TASK_FAILED) && has_completed_everywhere(p) &&
               dependency_must_complete(p)) {
        set_status(p, SKEP__UPDATE_STATUS__STATE__COMPLETED, REASON(NONE), "update completed",
                   NULL);
    }
}

bool update_judge(struct pass *p, struct slot **slots, size_t n)
{
    if (withdraw_abandoned(p, slots, n))
        return true;
    follow_migration(p);
    if (!service_is_updating(p->service) || !pass_room(p))
        return false;
    const struct update *u = survey(p, slots, n);
    uint64_t allowed = (uint64_t)u->rollout.config->max_failure_ratio_ppm * u->concerned_count;
    if (u->failed_count * 1000000 <= allowed)
        return false;
    enum reaction reaction = react(p, u, u->failure);
    p->update_paused = reaction == REACT_PAUSE;
    return reaction == REACT_ROLL_BACK;
}

/* The tasks of a failed release do not wait for their own successors if tasks of the former version
 * can take their requests. Too few of those would collapse under them. */
static bool former_version_suffices(const struct pass *p, struct slot **slots, size_t n)
{
    size_t serving = 0;

    if (!takes_release_back(p) || !service_is_updating(p->service) ||
        p->service->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
        return false;
    for (size_t i = 0; i < n; i++)
        serving += slots[i]->clean != NULL && task_serves(slots[i]->clean);
    return serving > 0 && serving * LOAD_FACTOR_MAX >= n;
}

void update_slots(struct pass *p, struct slot **slots, size_t n)
{
    const bool relieved = former_version_suffices(p, slots, n);

    for (size_t i = 0; i < n && pass_room(p); i++) {
        if (!slots[i]->away && slots[i]->successor == NULL)
            tidy(p, slots[i], relieved);
    }
    if (!pass_room(p) || p->update_paused || p->frozen || service_is_paused(p->service))
        return;
    const struct update *u = survey(p, slots, n);
    p->update = u;
    if (u->stale_count > 0 && !u->rollout.active)
        set_status(p, SKEP__UPDATE_STATUS__STATE__UPDATING, REASON(NONE), "update in progress",
                   NULL);
    if (u->stale_count > 0)
        start_some(p, u, slots, n);
}

void update_end(struct pass *p)
{
    const struct update *u = p->update;

    if (u == NULL || !u->rollout.active || (u->stale_count > 0 && !canary_limits(p)) ||
        u->watched_count > 0 || p->changed || p->paced || !pass_room(p))
        return;
    if (u->stale_count > 0 && u->busy_count > 0)
        return; /* a delay counts only if a task follows it, here after the promotion */
    /* Treats the update as failed if no task of the new spec ever got a node: nothing shows that
     * the spec works. */
    if (u->stood_count == 0 && u->missing != NULL && react(p, u, u->missing) != REACT_NONE)
        return;
    if (u->stale_count > 0 || canary_needs_promotion(p, u->slot_count))
        set_status(p, SKEP__UPDATE_STATUS__STATE__PAUSED, REASON(AWAITS_PROMOTION),
                   "update paused until its canaries are promoted", NULL);
    else if (rolling_back(u->state))
        set_status(p, SKEP__UPDATE_STATUS__STATE__ROLLBACK_COMPLETED,
                   update_reason(p->service->update_status),
                   takes_release_back(p) ? p->service->update_status->message
                                         : "rollback completed",
                   NULL);
    else
        set_status(p, SKEP__UPDATE_STATUS__STATE__COMPLETED, REASON(NONE), "update completed",
                   NULL);
}
