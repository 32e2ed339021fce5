/* Starts a version of a service only when its dependencies are ready. Once a task of that version
 * was let through, its restarts and further replicas do not wait, and nothing is stopped because
 * a dependency fails. resume.c has the starts that Skep causes.
 *
 * - At the first start, and in each run of a job, the tasks are created but held back, so that
 * their images are pulled meanwhile. They are marked with awaits_dependencies.
 * - In an update, the pass is frozen: it sees the last proven version as the current one. No task
 * of the new version exists that could take an old task's place, and an old task that crashes is
 *   replaced by one of its own version. */

#include "common/model/reason.h"
#include "managerd/model/restores.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

/* ---- which version was let through ---- */

static bool let_through(const Skep__Task *t)
{
    Skep__TaskState state = t->status->state;

    return !t->awaits_dependencies || t->running_at != 0 ||
           (task_is_wanted(t) && t->desired_state >= SKEP__TASK_STATE__TASK_RUNNING) ||
           (state >= SKEP__TASK_STATE__TASK_STARTING && state <= SKEP__TASK_STATE__TASK_COMPLETE) ||
           (state == SKEP__TASK_STATE__TASK_FAILED && !t->status->evicted);
}

/* A service that is started after a stop waits as it did at its first start. */
static bool counts(const struct pass *p, const Skep__Task *t)
{
    return t->desired_state < SKEP__TASK_STATE__TASK_REMOVE && !task_stopped_before_start(p, t) &&
           t->job_iteration == p->service->job_iteration;
}

/* Tells whether a stands for the version that runs rather than b. */
static bool outranks(const Skep__Task *a, const Skep__Task *b)
{
    if (b == NULL)
        return true;
    if (task_is_wanted(a) != task_is_wanted(b))
        return task_is_wanted(a);
    if (task_is_wanted(a) && (a->running_at != 0) != (b->running_at != 0))
        return a->running_at != 0;
    return a->spec_version > b->spec_version;
}

/* Tells whether the current spec was let through. If not, *ret_base is a task of the version that
 * was, or NULL. */
static bool is_released(struct pass *p, const Skep__Task **ret_base)
{
    const Skep__Task *base = NULL;

    for (size_t i = 0; i < p->slot_count; i++) {
        bool newest = true;

        for (size_t k = p->slots[i].task_count; k-- > 0;) {
            const Skep__Task *t = p->slots[i].tasks[k];

            if (!counts(p, t) || !let_through(t))
                continue;
            if (service_task_in_update(p, t) || (task_is_wanted(t) && service_task_same_body(p, t)))
                return true;
            if ((newest || task_is_wanted(t)) && outranks(t, base) &&
                store_task_revision(p->env->store, t) != NULL)
                base = t;
            newest = false;
        }
    }
    *ret_base = base;
    /* Another attempt after a failure waits like a new version. */
    return base != NULL && service_task_same_body(p, base) &&
           (!task_ended_itself(base) || base->status->state == SKEP__TASK_STATE__TASK_COMPLETE);
}

/* Discards the held-back tasks of a version that was replaced before it started. */
static void discard_overtaken(struct pass *p)
{
    for (size_t i = 0; i < p->slot_count; i++) {
        for (size_t k = 0; k < p->slots[i].task_count; k++) {
            const Skep__Task *t = p->slots[i].tasks[k];

            if (!counts(p, t) || let_through(t) || !service_task_stale(p, t))
                continue;
            /* While an update is held, the slot would only get the same version again. */
            if (t->spec_version != revision_for_empty(p, &p->slots[i]) && pass_room(p))
                reaper_discard(p, t);
        }
    }
}

/* ---- waiting ---- */

/* Sets the message of an update that is under way. awaited NULL: the update goes on. Returns true
 * if that changed the service. */
static bool tell_update(struct pass *p, const struct dependency_wait *awaited)
{
    Skep__Service service = *p->service;

    if (!service_is_updating(&service))
        return false;
    Skep__UpdateStatus status = *service.update_status;

    if (awaited != NULL ? dependency_is_told(p, awaited, status.message, status.reason)
                        : !reason_is_dependency(update_reason(&status)))
        return false;
    status.message = awaited != NULL ? awaited->text : (char *)"update in progress";
    status.reason = awaited != NULL ? awaited->reason : REASON(NONE);
    status.awaited = awaited != NULL ? awaited->on : NULL;
    service.update_status = &status;
    store_tx_update(p->tx, &service.base, service.meta->version, 0);
    p->changed = true;
    return true;
}

static bool wants_no_replica(const struct pass *p)
{
    return p->service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED &&
           p->service->spec->replicated->replicas == 0;
}

/* Tells whether an update has to wait although the service has no replica. It would count as proven
 * otherwise, and the next replica would get it. */
static bool waits_while_empty(struct pass *p)
{
    for (size_t i = 0; i < p->slot_count; i++) {
        if (slot_newest(&p->slots[i])->desired_state < SKEP__TASK_STATE__TASK_REMOVE)
            return false;
    }
    bool scaled = p->service->deployed_version != 0;
    bool none = wants_no_replica(p);

    /* The first version counts as proven although it may never have been let through. */
    if (!none && !release_was_updated(p->env->store, p->service) && dependency_never_worked(p))
        return false;
    return service_is_updating(p->service) && (scaled || (none && dependency_is_unsettled(p)));
}

/* Returns the revision that serves while an update waits, or NULL at a first start. That of base,
 * which may be NULL, is the second choice: it may be a canary's, or may have failed. A restore is
 * what follows a failed migration, so the revision that it has stopped comes back. */
static const Skep__Revision *serving_revision(struct pass *p, const Skep__Task *base)
{
    const Skep__Revision *r = release_proven(p->env->store, p->service);

    if (r != NULL &&
        (base != NULL || waits_while_empty(p) ||
         restore_has_restarted(p->env->store, p->service, release_deployed_version(p->service))) &&
        (wants_no_replica(p) || release_can_run(p->env->store, r->spec)) &&
        !release_same_tasks(r->spec, p->service->spec))
        return r;
    if (base == NULL)
        return NULL;
    r = store_task_revision(p->env->store, base);
    /* Once no task needs it, an operator may have removed that revision's secret. */
    return task_is_wanted(base) || release_can_run(p->env->store, r->spec) ? r : NULL;
}

/* Shows the rest of the pass the service with the tasks of r, and its current scale. */
static void freeze(struct pass *p, const Skep__Revision *r)
{
    p->service = service_at_revision(p, r);
    p->diff_count = 0;
    p->frozen = true;
}

/* A service whose dependencies were just removed may still have tasks that waited for them. */
static bool has_order(const struct pass *p)
{
    const Skep__ServiceSpec *spec = p->service->spec;
    struct store_iter it;

    if (spec->n_depends_on > 0 || spec->task->network_of[0] != '\0')
        return true;
    const Skep__Task *first = store_service_tasks(p->env->store, p->service_id, &it);

    return first != NULL && !let_through(first);
}

bool order_begin(struct pass *p)
{
    const Skep__Task *base = NULL;
    const struct dependency_wait *awaited = NULL;

    if (!has_order(p))
        return true;
    slots_gather(p, service_is_global(p->service->spec));
    discard_overtaken(p);
    if (p->changed || p->full)
        return false;
    /* A rollback is often made because a dependency is broken, so it must not wait for that. */
    if (!is_released(p, &base) &&
        (base == NULL || !release_returns_to_proven(p->env->store, p->service))) {
        awaited = dependency_awaited(p);
        if (awaited == NULL)
            awaited = resume_awaited_by_migration(p);
    }
    const Skep__Revision *serving = awaited != NULL ? serving_revision(p, base) : NULL;
    if (tell_update(p, serving != NULL ? awaited : NULL))
        return false;
    if (serving != NULL)
        freeze(p, serving);
    else
        p->awaited = awaited;
    if (p->service->spec->task->network_of[0] != '\0')
        (void)pass_watch(p, p->service->spec->task->network_of);
    return true;
}

void order_fit_task(struct pass *p, Skep__Task *t)
{
    if (p->awaited != NULL) {
        t->awaits_dependencies = true;
        t->desired_state = SKEP__TASK_STATE__TASK_READY;
    }
    shared_network_fit_task(p, t);
}

void order_end(struct pass *p)
{
    for (size_t i = 0; p->awaited != NULL && i < p->slot_count; i++) {
        for (size_t k = 0; k < p->slots[i].task_count; k++)
            dependency_tell(p, p->slots[i].tasks[k], p->awaited);
    }
}
