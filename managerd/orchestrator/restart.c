/* Decides whether a task that ended may be replaced, and when the replacement may start. swarmkit
 * manager/orchestrator/restart. The history that limits are counted against is in the tasks:
 * `restarts` in each, creation times for a window.
 *
 * DEVIATION: only a task's own end uses up an attempt or is followed by the delay. SwarmKit also
 * counts drains, lost nodes and restarts of the engine. */
#include "managerd/orchestrator/order.h"

#include <string.h>

#include "managerd/store/spec.h"

#define STOP_WAIT_NS ((int64_t)ORCHESTRATOR_STOP_WAIT_MS * 1000000)

static const Skep__RestartPolicy *policy(const struct pass *p)
{
    static const Skep__RestartPolicy fallback = SKEP__RESTART_POLICY__INIT;
    const Skep__TaskSpec *t = p->service->spec->task;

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
    int64_t failed_at = task_dead(t) ? t->status->applied_at : p->env->wall_ns;
    uint64_t count = 0;

    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__Task *r = s->tasks[i];

        count += r->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED && r->spec_version == version &&
                 r->meta->created_at > failed_at - policy(p)->window;
    }
    return count;
}

/* Tells whether t ended although its process did not exit by itself. Compose would have left such a
 * container running, so a service with `restart: "no"` gets another. */
static bool interrupted(const Skep__Task *t)
{
    if (!task_ended_itself(t))
        return true;
    /* A replacement that could not be prepared, e.g. during an outage of the registry. */
    if (t->status->state == SKEP__TASK_STATE__TASK_REJECTED)
        return t->cause == SKEP__TASK_CAUSE__CAUSE_EVICTED ||
               t->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED;
    return t->running_at != 0 && strstr(t->status->error, "unhealthy container") != NULL;
}

static bool allowed(const struct pass *p, const struct slot *s, const Skep__Task *t,
                    uint64_t version)
{
    const Skep__RestartPolicy *r = policy(p);
    bool completed = t->status->state == SKEP__TASK_STATE__TASK_COMPLETE;

    /* The task never ran, and the network that it was to join has changed. */
    if (task_is_placeholder(t) ||
        (t->running_at == 0 && !completed && task_wanted(t) && shared_network_changed(p, t)))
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
                      service_spec_is_job(p->service->spec)))
        return false;
    if (r->max_attempts == 0)
        return true;
    return (r->window == 0 ? restart_total(t, version) : restarts_within(p, s, t, version)) <
           r->max_attempts;
}

bool restart_allowed(const struct pass *p, const struct slot *s, const Skep__Task *t)
{
    return allowed(p, s, t, p->service->meta->spec_version);
}

bool restart_finished(struct pass *p, const struct slot *s, const Skep__Task *t)
{
    return !restart_allowed(p, s, t) ||
           (service_task_stale(p, t) && !allowed(p, s, t, t->spec_version));
}

/* ---- held-back starts ---- */

bool restart_host_lost(struct pass *p, const Skep__Task *t)
{
    const Skep__Node *node = store_node(p->env->store, t->node_id);

    return node == NULL || task_undelivered(p, t) ||
           (node->status != NULL && node->status->state == SKEP__NODE_STATE__NODE_DOWN &&
            !handover_waits_for_data(p, t));
}

/* Tells whether an older task was told to stop and may still run; its replacement waits for it. */
static bool still_stopping(struct pass *p, const Skep__Task *old)
{
    return !task_wanted(old) && !task_dead(old) && !task_unassigned(old) &&
           !restart_host_lost(p, old);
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
    return t->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED ? backoff_delay(p, t, policy(p)->delay)
                                                         : 0;
}

bool restart_hold_over(struct pass *p, const struct slot *s, const Skep__Task *t)
{
    if (t->desired_state > SKEP__TASK_STATE__TASK_READY)
        return true;
    if (!pass_elapsed(p, t->meta->created_at, restart_delay_of(p, t)))
        return false;
    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__Task *old = s->tasks[i];

        /* The old task may have been told to stop long after t was created: after a slow pull. */
        if (old->attempt < t->attempt && still_stopping(p, old) &&
            !(pass_waited(p, t->meta->created_at, STOP_WAIT_NS) &&
              pass_waited(p, old->meta->updated_at, STOP_WAIT_NS)))
            return false;
    }
    return true;
}

/* ---- one slot ---- */

/* The wanted task that has to be replaced: it is dead or its node is. The newest counts. */
static const Skep__Task *stop_failed(struct pass *p, struct slot *s)
{
    const Skep__Task *failed = NULL;

    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__Task *t = s->tasks[i];

        if (!task_wanted(t) || t == s->parked || (!task_dead(t) && !task_lost(p, t)))
            continue;
        if (service_spec_is_job(p->service->spec) &&
            t->status->state == SKEP__TASK_STATE__TASK_COMPLETE)
            continue;
        if (handover_keeps(p, s, t))
            continue;
        pass_desire(p, t, SKEP__TASK_STATE__TASK_SHUTDOWN);
        s->touched = true;
        failed = t;
    }
    return failed;
}

static void replace(struct pass *p, struct slot *s, const Skep__Task *failed)
{
    uint64_t version = canary_version(p, s);
    bool own = task_ended_itself(failed);
    struct task_plan plan = {
        .cause = own ? SKEP__TASK_CAUSE__CAUSE_RESTARTED : SKEP__TASK_CAUSE__CAUSE_EVICTED,
        .desired = SKEP__TASK_STATE__TASK_READY,
        .restarts = restart_total(failed, version) + own,
        .failures = backoff_failures(p, failed),
    };
    bool alone = s->unreachable == NULL && (s->stale_count == 0 || !update_holds_back(p));

    if ((!own || policy(p)->delay == 0) && alone && !restart_stopping(p, s) &&
        (task_dead(failed) || restart_host_lost(p, failed)))
        plan.desired = service_goal(p->service);
    service_add_task(p, s, &plan);
}

/* Something newer than t is wanted and alive. */
static bool outlived(const struct pass *p, const struct slot *s, const Skep__Task *t)
{
    for (size_t i = s->task_count; i-- > 0 && s->tasks[i]->attempt > t->attempt;) {
        if (task_wanted(s->tasks[i]) && !task_dead(s->tasks[i]) && !task_lost(p, s->tasks[i]))
            return true;
    }
    return false;
}

void restart_slot(struct pass *p, struct slot *s)
{
    if (s->wanted_count == 0 || s->touched || s->successor != NULL || !pass_room(p))
        return;
    handover_withdraw(p, s);
    if (s->touched)
        return;
    const Skep__Task *failed = stop_failed(p, s);

    if (s->unreachable != NULL && s->wanted_count == 1 &&
        !handover_waits_for_data(p, s->unreachable))
        failed = s->unreachable; /* it stays wanted while handover_keeps() says so */
    /* Beside a living task of the current spec no other is needed; beside a stale one, which the
     * update is about to replace, only when the new one failed: not when the stale one is the newer
     * of the two, of an update that was taken back. */
    bool covered = s->clean != NULL || s->parked != NULL ||
                   (s->stale_count > 0 && failed != NULL &&
                    ((!update_starts_first(p) && !handover_enabled(p)) ||
                     service_task_stale(p, failed) || outlived(p, s, failed)));
    /* A move ends with a start, whatever the restart policy says. */
    bool moves = failed != NULL && !task_dead(failed) && task_follows_volume(p, failed);

    if (failed != NULL && !covered && (moves || allowed(p, s, failed, canary_version(p, s))))
        replace(p, s, failed);
    for (size_t i = 0; p->awaited == NULL && i < s->task_count; i++) {
        const Skep__Task *t = s->tasks[i];

        if (t->desired_state != SKEP__TASK_STATE__TASK_READY || task_dead(t) || task_lost(p, t) ||
            (s->clean != NULL && t != s->clean))
            continue;
        if (restart_hold_over(p, s, t) && handover_to(p, s, t) && !writer_must_wait(p, s)) {
            pass_desire(p, t, service_goal(p->service));
            s->touched = true;
        }
    }
}
