/* Replaces the tasks that have ended or lost their node, and lets held-back tasks start. */
#include "managerd/model/failed_start.h"
#include "managerd/model/protected.h"
#include "managerd/model/spec.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

/* The wanted task that has to be replaced: it is dead or its node is. The newest counts. */
static const Skep__Task *stop_failed(struct pass *p, struct slot *s)
{
    const Skep__Task *failed = NULL;

    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__Task *t = s->tasks[i];

        if (!task_is_wanted(t) || t == s->parked || (!task_has_ended(t) && !task_lost(p, t)))
            continue;
        if (service_is_job(p->service->spec) && t->status->state == SKEP__TASK_STATE__TASK_COMPLETE)
            continue;
        if (handover_keeps(p, s, t))
            continue;
        pass_desire(p, t, SKEP__TASK_STATE__TASK_SHUTDOWN);
        s->touched = true;
        failed = t;
    }
    return failed;
}

/* A task that only tries another host stands for the one before it, as in an update. */
static Skep__TaskCause cause_after(const struct pass *p, const Skep__Task *failed, uint64_t version)
{
    if (start_was_passed_on(failed) && failed->cause != SKEP__TASK_CAUSE__CAUSE_RESTARTED &&
        version == p->service->meta->spec_version)
        return failed->cause;
    return task_ended_itself(failed) ? SKEP__TASK_CAUSE__CAUSE_RESTARTED
                                     : SKEP__TASK_CAUSE__CAUSE_EVICTED;
}

static void replace(struct pass *p, struct slot *s, const Skep__Task *failed)
{
    uint64_t version = revision_after(p, failed);
    /* A rollback may take the slot, and its version has not failed there. */
    bool anew = version == p->service->meta->spec_version && !service_task_same_body(p, failed);
    bool own = task_ended_itself(failed);
    struct task_plan plan = {
        .cause = cause_after(p, failed, version),
        .replaces = failed,
        .desired = SKEP__TASK_STATE__TASK_READY,
        .restarts = restart_total(failed, version) + (own && !restart_is_excused(p, s, failed)),
        .failures = anew ? 0 : backoff_failures(p, failed),
    };
    bool alone = s->unreachable == NULL && (s->stale_count == 0 || !settings_hold_back(p));

    if ((!own || restart_policy(p, version)->delay == 0) && alone && !restart_stopping(p, s) &&
        (task_has_ended(failed) || lost_host(p, failed)))
        plan.desired = service_goal(p->service);
    new_task(p, s, &plan);
}

/* Something newer than t is wanted and alive. */
static bool outlived(const struct pass *p, const struct slot *s, const Skep__Task *t)
{
    for (size_t i = s->task_count; i-- > 0 && s->tasks[i]->attempt > t->attempt;) {
        if (task_is_wanted(s->tasks[i]) && !task_has_ended(s->tasks[i]) &&
            !task_lost(p, s->tasks[i]))
            return true;
    }
    return false;
}

/* Starts the former container in place of a failed replacement, whatever the restart policy says:
 * under Compose it would never have been replaced. */
static void return_to_former(struct pass *p, struct slot *s)
{
    const Skep__Task *former = comeback_due(p, s), *newest = slot_newest(s);

    if (former == NULL)
        return;
    uint64_t version = revision_after(p, newest);
    const struct task_plan plan = {
        .cause = SKEP__TASK_CAUSE__CAUSE_EVICTED,
        .replaces = newest,
        .desired = SKEP__TASK_STATE__TASK_READY,
        .restarts = restart_total(newest, version),
        .failures = newest->failures,
        .former = former,
    };

    if (version != former->spec_version &&
        (version != p->service->meta->spec_version || !inherit_container_fits(p, former)))
        return;
    for (size_t i = 0; i < s->task_count; i++)
        pass_desire(p, s->tasks[i], SKEP__TASK_STATE__TASK_SHUTDOWN);
    new_task(p, s, &plan);
}

/* The move of a volume ends with a start, whatever the restart policy says. Only a protected job
 * that must not be repeated keeps to its policy, because it may have done half of its work. */
static bool starts_after_move(struct pass *p, const Skep__Task *t)
{
    if (task_has_ended(t) || !task_follows_volume(p, t))
        return false;
    return !service_is_job(p->service->spec) ||
           protected_service(p->env->store, p->service->spec) == NULL ||
           t->status->state < SKEP__TASK_STATE__TASK_STARTING ||
           !restart_is_at_most_once(p, revision_after(p, t));
}

void replace_ended(struct pass *p, struct slot *s)
{
    if (!s->touched && s->successor == NULL && pass_room(p))
        return_to_former(p, s);
    if (s->wanted_count == 0 || s->touched || s->successor != NULL || !pass_room(p))
        return;
    handover_withdraw(p, s);
    if (s->touched)
        return;
    const Skep__Task *failed = stop_failed(p, s);

    if (s->unreachable != NULL && s->wanted_count == 1 && !lost_waits_for_data(p, s->unreachable))
        failed = s->unreachable; /* it stays wanted while handover_keeps() says so */
    /* Beside a living task of the current spec no other is needed; beside a stale one, which the
     * update is about to replace, only when the new one failed: not when the stale one is the newer
     * of the two, of an update that was taken back. */
    bool covered = s->clean != NULL || s->parked != NULL ||
                   (s->stale_count > 0 && failed != NULL &&
                    ((!settings_start_first(p) && !settings_allow_handover(p)) ||
                     service_task_stale(p, failed) || outlived(p, s, failed)));

    if (failed != NULL && !covered &&
        (starts_after_move(p, failed) ||
         restart_allowed_under(p, s, failed, revision_after(p, failed))))
        replace(p, s, failed);
    for (size_t i = 0; p->awaited == NULL && i < s->task_count; i++) {
        const Skep__Task *t = s->tasks[i];

        if (t->desired_state != SKEP__TASK_STATE__TASK_READY || task_has_ended(t) ||
            task_lost(p, t) || (s->clean != NULL && t != s->clean))
            continue;
        if (restart_hold_over(p, s, t) && !resume_waits(p, s, t) && handover_to(p, s, t) &&
            !writer_must_wait(p, s)) {
            pass_desire(p, t, service_goal(p->service));
            s->touched = true;
        }
    }
}
