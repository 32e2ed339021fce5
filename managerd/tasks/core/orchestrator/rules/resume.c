/* Keeps the order of services when Skep interrupts them: in a drain, a move, a failover or a
 * restore, and when a host or an engine restarts. order.c has the order of releases.
 *
 * - A task that Skep starts is marked with `resumes`, and is held back while a dependency is on its
 *   way. That wait is bounded, and a dependency that is stopped or broken causes none, because the
 *   service may well work without it.
 * - A task that fails while Skep has taken a dependency away is restarted, whatever its policy. */
#include "common/model/compose_rules.h"
#include "common/model/reason.h"
#include "common/text.h"
#include "managerd/model/fitness.h"
#include "managerd/model/unheard.h"
#include "managerd/model/restores.h"
#include "managerd/model/spec.h"
#include "managerd/model/volume_moves.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

#define WAIT_NS (300 * TEXT_NS_PER_S)
#define STRANDED_WAIT_NS (10 * TEXT_NS_PER_S) /* a mirror has failed over by then */
#define REPORTS_NS (3 * TEXT_NS_PER_S)        /* for an agent to report all tasks that it lost */
#define NOTICE_NS (60 * TEXT_NS_PER_S)        /* for a program to notice a broken connection */

enum { NEEDS_MAX = 64, CRASH_LOOP = 3, SILENT_BEATS = 4 };

/* Describes the dependencies of a service, for one pass. */
struct outlook {
    const struct dependency_wait *wait; /* NULL: none is on its way */
    int64_t wait_ns;
    const struct dependency_wait *of_migration; /* one that a migration needs is starting */
    /* When Skep has lately taken one away, and when that ran again; INT64_MAX: not yet. */
    int64_t taken_at, back_at;
    bool mirrored; /* one of them asks for a mirror */
};

/* ---- a dependency that is on its way ---- */

/* A dependency that is LEAVING still serves, so only a new release waits for its successor. */
enum presence { ABSENT, STRANDED, COMING, LEAVING, PRESENT };

/* Only the default restart delay counts failures in a row. */
static bool keeps_crashing(const Skep__Task *t)
{
    return t->failures >= CRASH_LOOP || (t->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED &&
                                         !t->resumes && t->restarts >= CRASH_LOOP);
}

/* An update that does not wait for anything is about to stop the only replica. */
static bool is_being_replaced(struct pass *d, const Skep__Task *t)
{
    return service_is_updating(d->service) && service_has_one_replica(d->service->spec) &&
           !reason_is_dependency(update_reason(d->service->update_status)) &&
           !service_task_same_body(d, t);
}

/* No stored change tells that a host answers without its agent, so p asks again for a while. */
static bool serves_unheard(struct pass *p, const Skep__Task *t)
{
    enum { ASK_MS = 2000, ASK_LAGS = 6 };
    const Skep__Node *node = store_node(p->env->store, t->node_id);

    if (p->env->heartbeat == NULL || node_reason(node) != REASON(NODE_DOWN) || !task_is_wanted(t) ||
        !task_serves(t) || task_is_provisional(t) ||
        fitness_data_of(p->env->store, t) == TASK_DATA_MIRRORED)
        return false;
    int64_t down_ns = p->env->wall_ns - node->status->since;

    if (down_ns >= 0 && down_ns < ASK_LAGS * UNHEARD_LAG_NS)
        p->wake_ms = MIN(p->wake_ms, p->env->now_ms + ASK_MS);
    return down_ns >= UNHEARD_LAG_NS && unheard_answers(p->env, node);
}

static enum presence presence_of(struct pass *p, struct pass *d, const Skep__Task *t,
                                 const Skep__Dependency *on)
{
    Skep__Reason reason = task_reason(t);

    if (!task_is_wanted(t))
        return ABSENT;
    if (task_has_ended(t))
        return task_completed(t) || (task_failed(t) && keeps_crashing(t)) ? ABSENT : COMING;
    const Skep__Node *node = store_node(d->env->store, t->node_id);

    if (task_is_assigned(t) && !node_is_ready(node) &&
        (node_is_down(node) || !node_is_shutting_down(node)))
        return on->condition != SKEP__DEPENDENCY__CONDITION__COMPLETED && serves_unheard(p, t)
                   ? PRESENT
                   : STRANDED;
    if (is_being_replaced(d, t) && dependency_is_met_by(d, t, on->condition))
        return LEAVING;
    /* A host that has just returned may have rebooted. */
    if (node != NULL && dependency_is_met_by(d, t, on->condition))
        return node_is_ready(node) && node->status->since > t->status->applied_at &&
                       !pass_elapsed(p, node->status->since, REPORTS_NS)
                   ? COMING
                   : PRESENT;
    if (keeps_crashing(t) || reason_is_blocked(reason) ||
        (t->running_at != 0 && t->status->unready))
        return ABSENT;
    if (reason == REASON(DEPENDENCY_FAILING) || reason == REASON(DEPENDENCY_ABSENT) ||
        reason == REASON(NO_SUITABLE_NODE) || reason == REASON(VOLUME_UNAVAILABLE))
        return STRANDED;
    return COMING;
}

static void note_presence(struct pass *p, const Skep__Dependency *on, enum presence presence)
{
    bool weak = on->optional || on->condition != SKEP__DEPENDENCY__CONDITION__HEALTHY;
    int64_t wait_ns = presence == STRANDED && weak ? STRANDED_WAIT_NS : WAIT_NS;

    /* shared_network.c waits for an owner, whose readiness may need this service. */
    if (presence == ABSENT || presence >= LEAVING || wait_ns <= p->outlook->wait_ns ||
        (weak && strcmp(on->service, p->service->spec->task->network_of) == 0))
        return;
    p->outlook->wait_ns = wait_ns;
    p->outlook->wait = dependency_describe(
        p, on, presence == STRANDED ? REASON(DEPENDENCY_FAILING) : REASON(DEPENDENCY_AWAITED),
        on->service, "");
}

/* ---- a dependency that Skep has taken away ---- */

static void note_absence(struct pass *p, int64_t taken_at, int64_t back_at)
{
    if (back_at < p->env->wall_ns - 2 * NOTICE_NS)
        return;
    p->outlook->taken_at = MIN(p->outlook->taken_at, taken_at);
    p->outlook->back_at = MAX(p->outlook->back_at, back_at);
}

/* Tells whether t follows a stop in which `compose up` has replaced one of its stored paths. */
static bool follows_edit(struct pass *p, const Skep__Task *t)
{
    const struct volume_uses uses = volume_uses_of_task(&p->o->scratch, p->env->store, t);

    for (size_t i = 0; t->cause == SKEP__TASK_CAUSE__CAUSE_CREATED && i < uses.count; i++) {
        const Skep__Volume *v = volume_first_named(p->env->store, uses.items[i].name);

        if (v != NULL && v->sent_at <= t->meta->created_at &&
            v->sent_at > t->meta->created_at - NOTICE_NS)
            return true;
    }
    return false;
}

/* A host that returns reports the end of tasks whose successors have long been running. */
static bool was_replaced_before_report(const struct pass *p, const Skep__Task *t)
{
    struct store_iter it;

    for (const Skep__Task *o = store_slot_tasks(p->env->store, t->service_id, t->slot, &it);
         o != NULL && t->slot != 0 && o->slot == t->slot; o = store_iter_next(&it)) {
        if (o->attempt > t->attempt && o->running_at != 0 && o->running_at < t->status->applied_at)
            return true;
    }
    return false;
}

/* Notes what one task of a dependency tells. restore is the dependency's last one, or NULL. */
static void note_task(struct pass *p, const Skep__Task *t, const Skep__BackupRun *restore,
                      enum presence presence)
{
    int64_t period = store_cluster(p->env->store)->spec->heartbeat_period;
    /* A program may notice a lost host so much earlier than the managers. */
    int64_t lead_ns = SILENT_BEATS * MIN(period, NOTICE_NS / SILENT_BEATS);
    const Skep__Node *node = store_node(p->env->store, t->node_id);
    int64_t created_at = t->meta->created_at, reported_at = t->status->applied_at;
    bool restored = restore != NULL && t->cause == SKEP__TASK_CAUSE__CAUSE_CREATED &&
                    created_at >= restore->started_at && created_at < restore->ended_at + NOTICE_NS;
    bool edited = t->start_count > 0 && follows_edit(p, t);

    if (t->cause == SKEP__TASK_CAUSE__CAUSE_EVICTED || t->resumes || restored || edited)
        note_absence(p, created_at - (edited ? NOTICE_NS : REPORTS_NS),
                     t->running_at != 0    ? t->running_at
                     : presence >= LEAVING ? created_at
                     : task_is_live(t)     ? INT64_MAX
                                           : reported_at);
    if (t->status->evicted && t->running_at != 0 && !was_replaced_before_report(p, t))
        note_absence(p, reported_at - lead_ns, reported_at);
    if (task_started(t) && node != NULL && node->status != NULL && node_is_down(node))
        note_absence(p, node->status->since - lead_ns, node->status->since);
}

/* ---- all dependencies ---- */

static enum presence look_at(struct pass *p, const Skep__Dependency *on,
                             const Skep__Service *service)
{
    const Skep__BackupRun *restore = restore_last_of(p->env->store, service);
    struct pass d = { .o = p->o, .env = p->env, .service_id = service->id, .service = service };
    enum presence presence = ABSENT;
    bool has_begun = false;
    struct store_iter it;

    p->outlook->mirrored |= service->spec->mirror != NULL;
    if (restore != NULL)
        note_absence(p, restore->started_at,
                     restore->ended_at != 0 ? restore->ended_at : INT64_MAX);
    for (const Skep__Task *t = store_service_tasks(p->env->store, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        enum presence of_task = presence_of(p, &d, t, on);

        presence = MAX(presence, of_task);
        has_begun |= t->start_count == service->start_count;
    }
    for (const Skep__Task *t = store_service_tasks(p->env->store, service->id, &it); t != NULL;
         t = store_iter_next(&it))
        note_task(p, t, restore, presence);
    /* A restore may have stopped the service, and one that was just started has no task yet. */
    if (service->run_state != SKEP__RUN_STATE__RUN_ACTIVE)
        presence = restore != NULL && restore->ended_at == 0 ? COMING : ABSENT;
    else if (!has_begun && presence == ABSENT &&
             !pass_elapsed(p, service->meta->updated_at, REPORTS_NS))
        presence = COMING;
    note_presence(p, on, presence);
    return presence;
}

/* A migration does not run again, so it stands for its own dependencies. */
static const struct outlook *outlook_of(struct pass *p)
{
    const Skep__ServiceSpec *specs[NEEDS_MAX] = { p->service->spec };
    size_t count = 1;

    if (p->outlook != NULL)
        return p->outlook;
    p->outlook = ARENA_NEW(&p->o->scratch, struct outlook);
    *p->outlook = (struct outlook){ .taken_at = INT64_MAX };
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < specs[i]->n_depends_on; k++) {
            const Skep__Dependency *on = specs[i]->depends_on[k];
            const Skep__Service *service = pass_watch(p, on->service);

            if (service == NULL)
                continue;
            if (on->condition == SKEP__DEPENDENCY__CONDITION__COMPLETED) {
                if (count < NEEDS_MAX)
                    specs[count++] = service->spec;
                continue;
            }
            enum presence presence = look_at(p, on, service);

            if ((presence == COMING || presence == LEAVING) && i > 0 && !on->optional)
                p->outlook->of_migration =
                    dependency_describe(p, on, REASON(DEPENDENCY_AWAITED), on->service, "");
        }
    }
    return p->outlook;
}

static bool applies(const struct pass *p)
{
    return p->service->spec->n_depends_on > 0 && level_of_cluster(p->env->store) >= LEVEL_7;
}

/* ---- the rules ---- */

const struct dependency_wait *resume_awaited_by_migration(struct pass *p)
{
    return applies(p) ? outlook_of(p)->of_migration : NULL;
}

bool resume_excuses(struct pass *p, const Skep__Task *t)
{
    const Skep__ServiceSpec *spec = p->service->spec;
    int64_t failed_at = t->status->applied_at;

    /* What runs once may have done half of its work. */
    if (!applies(p) || !task_failed(t) || failed_at < p->env->wall_ns - 2 * NOTICE_NS ||
        restart_is_at_most_once(p, t->spec_version) || service_is_job(spec) ||
        compose_label(spec, COMPOSE_LABEL_ONE_OFF) != NULL || dependency_must_complete(p))
        return false;
    const struct outlook *o = outlook_of(p);

    return failed_at >= o->taken_at && failed_at - NOTICE_NS <= o->back_at &&
           (t->resumes || MAX(t->meta->created_at, t->running_at) <= o->back_at);
}

bool resume_skips_delay(struct pass *p, const struct slot *s)
{
    const Skep__Task *before = s->task_count > 1 ? s->tasks[s->task_count - 2] : NULL;

    if (before == NULL || slot_newest(s)->failures > 1 || p->service->spec->fixed_restart_delay ||
        !resume_excuses(p, before))
        return false;
    const struct outlook *o = outlook_of(p);
    int64_t delay = restart_policy(p, slot_newest(s)->spec_version)->delay;

    return o->mirrored && (delay == 0 || delay == DEFAULT_RESTART_DELAY_NS) &&
           o->back_at != INT64_MAX &&
           MAX(before->meta->created_at, before->running_at) < o->back_at;
}

void resume_fit_task(const struct pass *p, const struct slot *s, Skep__Task *t)
{
    const Skep__Task *before = slot_newest(s);

    if (!applies(p) || before == NULL || t->cause == SKEP__TASK_CAUSE__CAUSE_UPDATED)
        return;
    /* A slot is filled again after a restore, and when the node of a global task is back. */
    t->resumes = s->excused == before || t->cause == SKEP__TASK_CAUSE__CAUSE_EVICTED ||
                 (t->cause == SKEP__TASK_CAUSE__CAUSE_CREATED &&
                  (s->node_id != NULL ||
                   restore_has_restarted(p->env->store, p->service, before->meta->version)));
    if (t->resumes)
        t->desired_state = SKEP__TASK_STATE__TASK_READY;
}

bool resume_waits(struct pass *p, const struct slot *s, const Skep__Task *t)
{
    const Skep__Task *before = s->task_count > 1 ? s->tasks[s->task_count - 2] : NULL;

    /* A restart may have been decided before the dependency's host was missed. */
    if (!t->resumes && (t->cause != SKEP__TASK_CAUSE__CAUSE_RESTARTED || before == NULL ||
                        !resume_excuses(p, before)))
        return false;
    /* A dependency may leave while t waits for its node or its image. */
    if (t->status->state < SKEP__TASK_STATE__TASK_READY)
        return true;
    const struct outlook *o = outlook_of(p);

    /* The wait begins when t is prepared, which may be hours after its creation. Each reason has
     * its own limit, and all of them together have WAIT_NS. */
    if (o->wait != NULL && !pass_waited(p, t->status->applied_at, o->wait_ns) &&
        !(reason_is_dependency(task_reason(t)) && pass_waited(p, t->status->timestamp, WAIT_NS))) {
        dependency_tell(p, t, o->wait);
        return true;
    }
    return before != NULL && before->status->evicted &&
           !volume_fences_task(p->env->store, before) &&
           !pass_elapsed(p, before->status->applied_at, REPORTS_NS);
}
