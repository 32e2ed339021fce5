/* Reads from a project's tasks how its release goes. All of it follows from the store, so a new
 * leader finds the same. */
#include "common/model/reason.h"
#include "common/model/requests.h"
#include "common/model/service.h"
#include "common/model/task.h"
#include "common/text.h"
#include "managerd/model/release.h"
#include "managerd/model/way_back.h"
#include "managerd/releases/core/look.h"

#define CRASHES_NS (600 * TEXT_NS_PER_S)  /* two within this time are a habit */
#define STOPPED_NS (30 * TEXT_NS_PER_S)   /* an earlier stop is no part of the release */
#define START_NS (600 * TEXT_NS_PER_S)    /* for tasks that no update gives a deadline */
#define ATTEMPTS_NS (300 * TEXT_NS_PER_S) /* for a migration whose policy never gives up */

enum { TASKS_NOTED_MAX = 4, ATTEMPTS_MIN = 10 };

#define EACH_TASK(t, l, m, it)                                                                     \
    for (const Skep__Task *(t) = store_service_tasks((l)->env->store, (m)->service->id, &(it));    \
         (t) != NULL; (t) = store_iter_next(&(it)))

static bool has_version(const struct release_look *l, const Skep__Task *t,
                        const Skep__ServiceSpec *spec)
{
    const Skep__Revision *r = store_task_revision(l->env->store, t);

    return r != NULL && way_back_same_version(spec, r->spec);
}

/* A migration that a release tries again belongs to it, although it is unchanged. */
static bool is_new(const struct release_look *l, const struct release_member *m,
                   const Skep__Task *t)
{
    return t->spec_version > l->release->since_version && m->service->spec->schedule == NULL &&
           (m->runs_once || !has_version(l, t, m->former));
}

static bool is_idle(const Skep__Service *s, const Skep__ServiceSpec *spec)
{
    return s->run_state != SKEP__RUN_STATE__RUN_ACTIVE ||
           (spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED &&
            spec->replicated->replicas == 0);
}

int64_t release_member_stopped_at(const struct release_look *l, const struct release_member *m)
{
    int64_t at_ns = INT64_MAX;
    struct store_iter it;

    if (m->service->run_state != SKEP__RUN_STATE__RUN_ACTIVE && !m->changed)
        return at_ns;
    EACH_TASK (t, l, m, it) {
        const Skep__Node *node = store_node(l->env->store, t->node_id);

        if (node != NULL && !release_host_has_fault(node) && t->running_at != 0 &&
            task_state(t) == SKEP__TASK_STATE__TASK_SHUTDOWN &&
            t->status->applied_at > l->release->started_at - STOPPED_NS &&
            has_version(l, t, m->former))
            at_ns = MIN(at_ns, t->status->applied_at - service_stop_limit_ns(m->former));
    }
    return at_ns;
}

bool release_member_ails(const struct release_look *l, const struct release_member *m)
{
    struct store_iter it;
    size_t crashes = 0;
    bool served = release_member_stopped_at(l, m) != INT64_MAX;

    if (m->former == NULL || m->runs_once || m->former->schedule != NULL ||
        is_idle(m->service, m->former))
        return false;
    EACH_TASK (t, l, m, it) {
        if (!has_version(l, t, m->former))
            continue;
        served |= task_serves(t);
        crashes += task_failed(t) && t->status->applied_at > l->release->started_at - CRASHES_NS;
    }
    return !served || crashes > 1;
}

bool release_member_replaces_crashes(const struct release_look *l, const struct release_member *m)
{
    const Skep__Revision *proven = release_completed_by(l->env->store, m->service, UINT64_MAX);
    bool matters = false, crashed = false;
    struct store_iter it;

    if (proven == NULL || !m->changed || m->runs_once)
        return false;
    EACH_TASK (t, l, m, it) {
        matters |= service_gets_requests(m->service->spec, t);
        crashed |= task_failed(t) && t->running_at != 0 &&
                   t->status->applied_at > l->release->started_at - STOPPED_NS &&
                   t->spec_version > proven->spec_version && !has_version(l, t, m->service->spec);
    }
    return matters && crashed;
}

static bool waits_for_trial(const struct release_look *l, const struct release_member *m)
{
    return l->watch->tried_count > 0 && m->changed &&
           reason_is_dependency(update_reason(m->service->update_status));
}

bool release_repair_waits(const struct release_look *l)
{
    EACH_MEMBER (m, l) {
        if (l->release->corrected && waits_for_trial(l, m))
            return true;
    }
    return false;
}

bool release_is_under_way(const struct release_look *l)
{
    struct store_iter it;

    if (release_repair_waits(l))
        return true;
    EACH_MEMBER (m, l) {
        if (!m->changed || is_idle(m->service, m->service->spec))
            continue;
        /* A trial stands for the last step, also for the services that wait for it. */
        if (release_is_on_trial(l, m) || waits_for_trial(l, m))
            continue;
        if (service_is_updating(m->service) || service_awaits_promotion(m->service))
            return true;
        EACH_TASK (t, l, m, it) {
            if (task_is_live(t) && (m->runs_once || t->running_at == 0) && is_new(l, m, t) &&
                l->env->wall_ns - l->release->started_at < START_NS)
                return true;
        }
    }
    return false;
}

bool release_awaits_first_tasks(const struct release_look *l)
{
    bool any_served = false;
    struct store_iter it;

    EACH_MEMBER (m, l) {
        bool served = false, starts = false, matters = m->runs_once;

        EACH_TASK (t, l, m, it) {
            matters |= service_gets_requests(m->service->spec, t);
            if (!is_new(l, m, t))
                continue;
            served |= !m->runs_once && t->running_at != 0;
            starts |= task_is_live(t) && task_is_assigned(t);
        }
        if (matters && starts && !served)
            return true;
        any_served |= served;
    }
    return !any_served;
}

bool release_has_advanced(const struct release_look *l, uint64_t within_ms)
{
    const int64_t since = l->env->wall_ns - (int64_t)within_ms * TEXT_NS_PER_MS;
    struct store_iter it;

    EACH_MEMBER (m, l) {
        EACH_TASK (t, l, m, it) {
            if (t->running_at > since && t->running_at <= l->env->wall_ns && !task_failed(t) &&
                is_new(l, m, t))
                return true;
        }
    }
    return false;
}

static bool must_run(const struct release_member *m)
{
    return !m->runs_once && !service_is_job(m->service->spec) &&
           !is_idle(m->service, m->service->spec);
}

bool release_member_is_displaced(const struct release_look *l, const struct release_member *m)
{
    bool waits = false, explained = false;
    struct store_iter it;

    EACH_TASK (t, l, m, it) {
        const Skep__Node *node = store_node(l->env->store, t->node_id);
        const bool is_lost = m->runs_once && is_new(l, m, t) && !task_is_live(t);

        if (task_is_live(t) && node != NULL && release_host_has_fault(node))
            return true;
        /* A migration that its host has interrupted may never run again. */
        waits |= (must_run(m) && task_is_live(t)) || is_lost;
        /* A new version that crashes would hold the watch up for good. */
        explained |= task_is_live(t) ? task_serves(t) : is_new(l, m, t) && task_ended_itself(t);
    }
    return waits && !explained;
}

/* Tells whether the service was part of the release, and no longer is. */
static bool returns(const struct release_look *l, const struct release_member *m)
{
    return must_run(m) && m->service->meta->spec_version > l->release->since_version &&
           service_update_state(m->service) != SKEP__UPDATE_STATUS__STATE__PAUSED;
}

bool release_is_returning(const struct release_look *l)
{
    struct store_iter it;

    EACH_MEMBER (m, l) {
        bool wanted = false, serves = false;

        EACH_TASK (t, l, m, it) {
            const Skep__Node *node = store_node(l->env->store, t->node_id);
            const bool is_on_host = node != NULL && !release_host_has_fault(node);

            if (task_has_ended(t) || !returns(l, m))
                continue;
            if (is_on_host && (t->running_at == 0 || !has_version(l, t, m->service->spec)))
                return true;
            wanted |= task_is_wanted(t);
            serves |= task_serves(t);
        }
        if (wanted && !serves)
            return true;
    }
    return false;
}

const char *release_return_failure(const struct release_look *l)
{
    struct store_iter it;

    EACH_MEMBER (m, l) {
        bool failed = false, serves = false;

        EACH_TASK (t, l, m, it) {
            if (!has_version(l, t, m->service->spec))
                continue;
            failed |= task_failed(t) && t->status->applied_at >= l->release->ended_at;
            serves |= task_is_live(t) && task_serves(t);
        }
        if (returns(l, m) &&
            ((failed && !serves) ||
             service_update_state(m->service) == SKEP__UPDATE_STATUS__STATE__ROLLBACK_PAUSED))
            return object_name(&m->service->base);
    }
    return NULL;
}

static int64_t end_of(const Skep__Task *t)
{
    return task_has_ended(t) ? t->status->applied_at : INT64_MAX;
}

/* Returns when the service came back after its last task was stopped; 0: another one served. */
static int64_t back_at(const struct release_look *l, const struct release_member *m)
{
    const Skep__Task *stopped = NULL;
    int64_t at = l->env->wall_ns;
    struct store_iter it;

    /* Scaling to zero leaves no task to tell. */
    if (is_idle(m->service, m->service->spec) && m->former != NULL &&
        !is_idle(m->service, m->former))
        return at;
    EACH_TASK (t, l, m, it) {
        if (!task_is_wanted(t) && t->running_at != 0 && !task_ended_itself(t) &&
            t->meta->updated_at >= release_judged_since(l->release) &&
            (stopped == NULL || end_of(t) > end_of(stopped)))
            stopped = t;
    }
    if (stopped == NULL || (!service_gets_requests(m->service->spec, stopped) &&
                            way_back_data_path(m->service->spec) == NULL))
        return 0;
    EACH_TASK (t, l, m, it) {
        if (!task_is_live(t) && end_of(t) <= end_of(stopped))
            continue;
        /* Two reports of one transaction have the same time. */
        if (t->running_at != 0 && t->running_at < end_of(stopped))
            return 0;
        /* The earliest of many failures leaves the history, so the excuse would never end. */
        if (task_failed(t))
            return end_of(stopped);
        at = MIN(at, t->running_at != 0 ? t->running_at : end_of(t));
    }
    return at;
}

int64_t release_excused_until(const struct release_look *l)
{
    int64_t last = 0;

    EACH_MEMBER (m, l) {
        const int64_t at = m->runs_once ? 0 : back_at(l, m);

        last = MAX(last, at);
    }
    return MAX(last != 0 ? last + RELEASE_RECONNECT_MS * TEXT_NS_PER_MS : 0,
               l->release->resumed_at);
}

/* The services that wait for such a migration would keep the watch open for ever. */
static bool keeps_failing(const struct release_look *l, const struct release_member *m,
                          const Skep__Task *failed, int64_t excused_until)
{
    const Skep__RestartPolicy *restart = m->service->spec->task->restart;
    const int64_t since = MAX(release_judged_since(l->release), m->service->meta->updated_at);

    return m->runs_once && (restart == NULL || restart->max_attempts == 0) &&
           failed->restarts + 1 >= ATTEMPTS_MIN &&
           failed->status->applied_at - MAX(since, excused_until) >= ATTEMPTS_NS;
}

const char *release_member_failure(const struct release_look *l, const struct release_member *m,
                                   int64_t excused_until)
{
    const Skep__Service *s = m->service;
    const char *name = object_name(&s->base);
    const bool sent = s->meta->spec_version > l->release->since_version &&
                      s->meta->updated_at >= l->release->started_at;
    const bool judged_before = update_reason(s->update_status) == REASON(RELEASE_FAILED);
    const bool returned = sent && service_rolled_back(s) && !judged_before;
    const Skep__Task *failed = NULL;
    bool live = false, completed = false;
    struct store_iter it;

    EACH_TASK (t, l, m, it) {
        if (!is_new(l, m, t) || (!returned && !has_version(l, t, s->spec)))
            continue;
        live |= task_is_live(t);
        completed |= task_completed(t);
        if ((task_failed(t) || (t->status->unhealthy && task_is_live(t) && !m->runs_once)) &&
            end_of(t) >= l->release->started_at && (failed == NULL || end_of(t) > end_of(failed)))
            failed = t;
    }
    const bool given_up =
        returned || (m->changed && service_update_has_failed(s) && !judged_before);

    /* A migration's policy may grant it further attempts. */
    if (failed != NULL &&
        (given_up || (!completed && (!live || keeps_failing(l, m, failed, excused_until))) ||
         (!m->runs_once && MIN(end_of(failed), l->env->wall_ns) > excused_until)))
        return arena_printf(l->arena, "a new task of %s failed: %s", name,
                            task_error(failed)[0] != '\0' ? task_error(failed) : "no reason given");
    return given_up ? arena_printf(l->arena, "%s failed: %s", name, s->update_status->message)
                    : NULL;
}

const Skep__Node *release_evicting_host(const struct release_look *l)
{
    struct store_iter it;

    EACH_MEMBER (m, l) {
        EACH_TASK (t, l, m, it) {
            if (t->status->evicted && task_state(t) == SKEP__TASK_STATE__TASK_FAILED &&
                t->running_at != 0 && t->status->applied_at >= release_judged_since(l->release))
                return store_node(l->env->store, t->node_id);
        }
    }
    return NULL;
}

/* A task that has failed says the most. Otherwise the oldest has had the most requests. */
static const Skep__Task *witness_of(const struct release_look *l, const struct release_member *m)
{
    const Skep__Task *best = NULL;
    struct store_iter it;

    EACH_TASK (t, l, m, it) {
        if (!is_new(l, m, t) || (!task_failed(t) && !task_started(t)))
            continue;
        if (best == NULL || (task_failed(t) && (!task_failed(best) || end_of(t) > end_of(best))) ||
            (!task_failed(best) && t->meta->created_at < best->meta->created_at))
            best = t;
    }
    return best;
}

/* Only the logs of the highest rank are shown, because the others would bury the cause. */
static int rank_of(const struct release_look *l, const struct release_member *m,
                   const Skep__Task *t)
{
    if (task_failed(t))
        return 2;
    return l->release->n_failed_routes > 0 && service_gets_requests(m->service->spec, t);
}

void release_note_tasks(const struct release_look *l)
{
    Skep__Release *r = l->release;

    for (int rank = 2; rank >= 0 && r->n_task_ids == 0; rank--) {
        EACH_MEMBER (m, l) {
            const Skep__Task *t = witness_of(l, m);

            if (t != NULL && rank_of(l, m, t) == rank && r->n_task_ids < TASKS_NOTED_MAX)
                LIST_ADD(l->arena, r->n_task_ids, r->task_ids, t->id);
        }
    }
}
