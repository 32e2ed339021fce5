/* Decides whether a task that ended may be replaced, and when the replacement may start. swarmkit
 * manager/orchestrator/restart. The history that limits are counted against is in the tasks:
 * `restarts` in each, creation times for a window.
 *
 * DEVIATION: only a task's own end uses up an attempt or is followed by the delay. SwarmKit also
 * counts drains, lost nodes and restarts of the engine. */
#include <string.h>

#include "common/model/reason.h"
#include "managerd/model/failed_start.h"
#include "managerd/model/spec.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

#define STOP_WAIT_NS ((int64_t)ORCHESTRATOR_STOP_WAIT_MS * 1000000)

const Skep__RestartPolicy *restart_policy(const struct pass *p, uint64_t version)
{
    static const Skep__RestartPolicy fallback = SKEP__RESTART_POLICY__INIT;
    const Skep__Revision *r = version != p->service->meta->spec_version
                                  ? store_revision(p->env->store, p->service->id, version)
                                  : NULL;
    const Skep__TaskSpec *t = (r != NULL ? r->spec : p->service->spec)->task;

    return t != NULL && t->restart != NULL ? t->restart : &fallback;
}

uint64_t restart_total(const Skep__Task *t, uint64_t version)
{
    return t->spec_version == version ? t->restarts + t->status->local_restarts : 0;
}

/* Restarts whose time is within the window before the failure. */
static uint64_t restarts_within(const struct pass *p, const struct slot *s, const Skep__Task *t,
                                uint64_t version)
{
    int64_t failed_at = task_has_ended(t) ? t->status->applied_at : p->env->wall_ns;
    uint64_t count = 0;

    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__Task *r = s->tasks[i];

        count += r->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED && !r->resumes &&
                 r->spec_version == version &&
                 r->meta->created_at > failed_at - restart_policy(p, version)->window;
    }
    return count;
}

/* Tells whether t ended although its process did not exit by itself. Compose would have left such a
 * container running, so a service with `restart: "no"` gets another. */
static bool interrupted(const Skep__Task *t)
{
    if (!task_ended_itself(t))
        return true;
    /* A replacement that could not be prepared or started, as while the registry is away or the
     * engine is overloaded. */
    if (t->status->state == SKEP__TASK_STATE__TASK_REJECTED ||
        (t->running_at == 0 && task_reason(t) == REASON(START_FAILED)))
        return t->cause == SKEP__TASK_CAUSE__CAUSE_EVICTED ||
               t->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED;
    return t->running_at != 0 && task_reason(t) == REASON(STOPPED_UNHEALTHY);
}

bool restart_is_at_most_once(const struct pass *p, uint64_t version)
{
    const Skep__RestartPolicy *r = restart_policy(p, version);

    return r->condition == SKEP__RESTART_CONDITION__RESTART_NONE && !r->may_exit;
}

bool restart_is_excused(const struct pass *p, const struct slot *s, const Skep__Task *t)
{
    if (task_is_placeholder(t) || t == s->excused)
        return true;
    if (t->running_at != 0 || task_completed(t) || !task_is_wanted(t))
        return false;
    return shared_network_changed(p, t) || start_was_passed_on(t) ||
           (t->desired_state == SKEP__TASK_STATE__TASK_READY && !task_ended_itself(t));
}

bool restart_allowed_under(const struct pass *p, const struct slot *s, const Skep__Task *t,
                           uint64_t version)
{
    const Skep__RestartPolicy *r = restart_policy(p, version);
    bool completed = t->status->state == SKEP__TASK_STATE__TASK_COMPLETE;

    if (restart_is_excused(p, s, t))
        return true;
    if (r->condition == SKEP__RESTART_CONDITION__RESTART_NONE && r->may_exit)
        return interrupted(t);
    /* "none" promises that a replica is started at most once. A node of a global service gets a
     * task whenever it becomes usable. */
    if (r->condition == SKEP__RESTART_CONDITION__RESTART_NONE)
        return s->node_id != NULL && t->status->evicted;
    if (!task_ended_itself(t))
        return true;
    /* "any" means "on-failure" for jobs: what completed is done. */
    if (completed && (r->condition == SKEP__RESTART_CONDITION__RESTART_ON_FAILURE ||
                      service_is_job(p->service->spec)))
        return false;
    if (r->max_attempts == 0)
        return true;
    return (r->window == 0 ? restart_total(t, version) : restarts_within(p, s, t, version)) <
           r->max_attempts;
}

bool restart_allowed(const struct pass *p, const struct slot *s, const Skep__Task *t)
{
    return restart_allowed_under(p, s, t, p->service->meta->spec_version);
}

bool restart_finished(struct pass *p, const struct slot *s, const Skep__Task *t)
{
    return !restart_allowed(p, s, t) ||
           (service_task_stale(p, t) && !restart_allowed_under(p, s, t, t->spec_version));
}

/* ---- held-back starts ---- */

/* Tells whether an older task was told to stop and may still run; its replacement waits for it. */
static bool still_stopping(struct pass *p, const Skep__Task *old)
{
    return !task_is_wanted(old) && !task_has_ended(old) && task_is_assigned(old) &&
           !lost_host(p, old);
}

bool restart_stopping(struct pass *p, const struct slot *s)
{
    for (size_t i = 0; i < s->task_count; i++) {
        if (still_stopping(p, s->tasks[i]))
            return true;
    }
    return false;
}

/* The delay keeps a failing task from restarting in a tight loop. */
int64_t restart_delay_of(const struct pass *p, const Skep__Task *t)
{
    if (t->cause != SKEP__TASK_CAUSE__CAUSE_RESTARTED)
        return 0;
    int64_t delay = backoff_delay(p, t, restart_policy(p, t->spec_version)->delay);

    /* A policy that restarts nothing may have no delay. */
    return t->resumes && delay == 0 ? DEFAULT_RESTART_DELAY_NS : delay;
}

bool restart_hold_over(struct pass *p, const struct slot *s, const Skep__Task *t)
{
    if (t->desired_state > SKEP__TASK_STATE__TASK_READY)
        return true;
    if (t != s->prompt && !pass_elapsed(p, t->meta->created_at, restart_delay_of(p, t)))
        return false;
    int64_t wait_ns = STOP_WAIT_NS + service_request_wait_ns(p->service->spec);
    const Skep__Schedule *schedule = p->service->spec->schedule;

    if (schedule != NULL && schedule->overlap != SKEP__SCHEDULE__OVERLAP__ALLOW)
        return !restart_stopping(p, s); /* as the next run would wait */
    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__Task *old = s->tasks[i];

        if (task_is_assigned(t) && strcmp(t->node_id, old->node_id) != 0 && unfit_lets_go(p, old))
            continue; /* its engine may never confirm the stop */
        /* The old task may have been told to stop long after t was created: after a slow pull. */
        if (old->attempt < t->attempt && still_stopping(p, old) &&
            !(pass_waited(p, t->meta->created_at, wait_ns) &&
              pass_waited(p, old->meta->updated_at, wait_ns)))
            return false;
    }
    return true;
}
