/* Decides which revision a new task gets: a slot keeps its revision until an update or a rollback
 * moves it. Crashes, drains, lost hosts, rebalancing and scaling therefore never change the version
 * that serves. A new slot gets the last proven revision while the current one must not spread.
 *
 * DEVIATION: SwarmKit gives every new task the current spec, also after that has failed. */
#include "common/model/reason.h"
#include "common/model/shared_files.h"
#include "managerd/model/way_back.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

static bool is_held(const struct pass *p)
{
    return p->update_paused || release_is_held(p->service);
}

/* Returns NULL in a pass whose update waits, which has the proven revision as its current one. */
static const Skep__Revision *proven_revision(const struct pass *p)
{
    const Skep__Revision *r = release_proven(p->env->store, p->service);

    return r != NULL && release_can_run(p->env->store, r->spec) ? r : NULL;
}

/* A rollback under way takes a slot that needs a task at once: what it leaves has usually failed.
 */
static bool rollback_takes_slot(const struct pass *p)
{
    return !is_held(p) && p->service->update_status != NULL &&
           p->service->update_status->state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED &&
           (p->service->previous_spec == NULL ||
            release_has_completed(p->env->store, p->service, p->service->spec));
}

uint64_t revision_after(struct pass *p, const Skep__Task *t)
{
    uint64_t current = p->service->meta->spec_version;

    if (t->spec_version == current || service_is_job(p->service->spec) || rollback_takes_slot(p))
        return current;
    /* A task stays through a change of placement or credentials, but its successor needs them. */
    bool same_tasks = service_task_same_body(p, t);
    if (same_tasks && !is_held(p))
        return current;
    const Skep__Revision *own = store_task_revision(p->env->store, t), *proven = proven_revision(p);
    if (own != NULL && proven != NULL && own->spec_version <= proven->spec_version &&
        release_same_tasks(own->spec, proven->spec))
        return proven->spec_version;
    if (same_tasks)
        return current;
    if (own != NULL && release_can_run(p->env->store, own->spec))
        return own->spec_version;
    return proven != NULL ? proven->spec_version : current;
}

uint64_t revision_for_empty(struct pass *p, const struct slot *s)
{
    uint64_t proven = revision_last_proven(p);

    /* The update may have moved the slot before its service was stopped or its node went away. */
    for (size_t i = s->task_count; i-- > 0;) {
        const Skep__Task *t = s->tasks[i];

        if ((t->running_at != 0 || t == s->excused) &&
            t->desired_state < SKEP__TASK_STATE__TASK_REMOVE)
            return t->spec_version > proven ? revision_after(p, t) : proven;
    }
    return proven;
}

/* The judge's reason outlasts the tasks that have written. */
static bool may_have_newer_data(const struct pass *p)
{
    const Skep__Service *s = p->service;

    if (update_reason(s->update_status) == REASON(RELEASE_FAILED))
        return shared_files_lacking_in(s) != NULL || way_back_data_path(s->spec) != NULL;
    return service_update_has_failed(s) && way_back_is_closed(p->env->store, s);
}

uint64_t revision_last_proven(const struct pass *p)
{
    const Skep__Revision *proven =
        is_held(p) && !may_have_newer_data(p) ? proven_revision(p) : NULL;

    return proven != NULL ? proven->spec_version : p->service->meta->spec_version;
}

void revision_withdraw_trial(struct pass *p, struct slot *s)
{
    size_t at = 0;

    if (s->wanted_count < 2 || s->touched || service_is_updating(p->service))
        return;
    while (!task_is_wanted(s->tasks[at]))
        at++;
    const Skep__Task *old = s->tasks[at];
    bool ended = service_is_paused(p->service) && (task_has_ended(old) || task_lost(p, old));
    if (old->running_at == 0 || (!ended && !drain_keeps(p, old) && !unfit_hands_over(p, old)))
        return;
    while (++at < s->task_count) {
        const Skep__Task *t = s->tasks[at];

        if (task_is_wanted(t) && !task_serves(t) &&
            revision_after(p, t) != revision_after(p, old)) {
            pass_desire(p, t, SKEP__TASK_STATE__TASK_SHUTDOWN);
            s->touched = true;
        }
    }
}

static bool has_begun(const Skep__Task *t)
{
    return t->running_at != 0 || task_started(t) ||
           (task_ended_itself(t) && way_back_may_have_started(t));
}

/* Tells whether the slot would only get t's version again, as it can in a paused rollback. */
static bool keeps_version(struct pass *p, const struct slot *s, const Skep__Task *t)
{
    if (rollback_takes_slot(p))
        return false;
    for (size_t i = 0; i < s->task_count; i++) {
        if (has_begun(s->tasks[i]) &&
            way_back_same_version(service_spec_of(p, s->tasks[i]), service_spec_of(p, t)))
            return true;
    }
    return t->spec_version == revision_for_empty(p, s);
}

bool revision_withdraw_abandoned(struct pass *p, const struct slot *s)
{
    bool any = false;

    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__Task *t = s->tasks[i];

        if (task_is_wanted(t) && !has_begun(t) && !service_task_same_body(p, t) &&
            way_back_task_path(service_spec_of(p, t), t) != NULL && !keeps_version(p, s, t)) {
            pass_desire(p, t, SKEP__TASK_STATE__TASK_SHUTDOWN);
            any = true;
        }
    }
    return any;
}
