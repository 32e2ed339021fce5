/* Deletes tasks that are no longer needed as history. swarmkit manager/orchestrator/taskreaper.
 *
 * DEVIATION: failed tasks of jobs are trimmed as well, or a job that fails for ever grows for ever;
 * completed ones stay until the next iteration, because they are counted.
 * DEVIATION: the newest task of a slot without a wanted one stays whatever the limit says, because
 * it is what tells that the slot is done. */
#include "common/model/compose_rules.h"

#include "common/model/task.h"
#include "managerd/model/protected.h"
#include "managerd/model/spec.h"
#include "managerd/model/way_back.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

void reaper_remove(struct pass *p, const Skep__Task *t)
{
    if (p->single_writer && lost_lease_runs(p, t))
        return; /* its successor has to see it */
    store_tx_remove(p->tx, SKEP__KIND__KIND_TASK, t->id, 0);
    p->changed = true;
}

void reaper_discard(struct pass *p, const Skep__Task *t)
{
    /* A task that waits for a node may just be given one: REMOVE first, so that the scheduler and
     * the agent see it, then deletion. */
    if (task_has_ended(t) ||
        (!task_is_assigned(t) && t->desired_state >= SKEP__TASK_STATE__TASK_SHUTDOWN) ||
        (t->node_id[0] != '\0' && store_node(p->env->store, t->node_id) == NULL))
        reaper_remove(p, t);
    else
        pass_desire(p, t, SKEP__TASK_STATE__TASK_REMOVE);
}

void reaper_discard_slot(struct pass *p, struct slot *s)
{
    s->touched = true;
    for (size_t i = 0; i < s->task_count && pass_room(p); i++)
        reaper_discard(p, s->tasks[i]);
}

size_t reaper_limit(const struct pass *p)
{
    const Skep__Cluster *c = store_cluster(p->env->store);
    const Skep__RestartPolicy *r = p->service->spec->task->restart;
    int64_t limit = c != NULL ? c->spec->task_history_limit : ORCHESTRATOR_HISTORY_DEFAULT;

    if (limit == 0 && compose_keeps_replicas(p->service->spec))
        limit = 1; /* the next task inherits the container of the last */
                   /* Restarts within a window are counted in the history. */
    if (r != NULL && r->max_attempts > 0)
        return MIN((size_t)r->max_attempts, (size_t)ORCHESTRATOR_ATTEMPTS_KEPT_MAX) + 1;
    return limit < 0 ? SIZE_MAX : (size_t)limit;
}

/* A running update counts the failures of its tasks. One that ended beside an old task tells that
 * the slot had its turn, or the update would begin again. */
static bool still_counted(struct pass *p, const struct slot *s, const Skep__Task *t)
{
    return (service_is_updating(p->service) || s->stale_count > 0) &&
           service_task_in_update(p, t) && t->cause == SKEP__TASK_CAUSE__CAUSE_UPDATED;
}

static bool to_be_removed(const Skep__Task *t)
{
    return t->desired_state >= SKEP__TASK_STATE__TASK_REMOVE;
}

static bool node_gone(const struct pass *p, const Skep__Task *t)
{
    return t->node_id[0] != '\0' && store_node(p->env->store, t->node_id) == NULL;
}

/* Only this task tells that a version has started on a protected service's data, until a later one
 * has run. Without it, a rollback would start the former version there. */
static const Skep__Task *last_writer(const struct pass *p, const struct slot *s)
{
    for (size_t i = s->task_count; i-- > 0;) {
        const Skep__Task *t = s->tasks[i];

        if (t->running_at != 0 || (task_over(t) && way_back_may_have_started(t)))
            return task_over(t) && protected_service(p->env->store, p->service->spec) != NULL
                       ? t
                       : NULL;
    }
    return NULL;
}

/* If the service is awaited, only its last completion may tell that its dependents have ever got
 * past it. One of the current version must go, or it would count for a run that is repeated.
 *
 * Otherwise only that task tells way_back_runs_once() that a protected service is a migration,
 * until a later task has shown that it is a server. */
static bool is_last_completion(struct pass *p, const struct slot *s, size_t at)
{
    bool served = false;

    if (!task_completed(s->tasks[at]))
        return false;
    for (size_t i = at + 1; i < s->task_count; i++) {
        const Skep__Task *t = s->tasks[i];

        if (task_completed(t))
            return false;
        served |= task_over(t) && way_back_shows_server(p->service, t);
    }
    if (dependency_must_complete(p))
        return !service_task_same_body(p, s->tasks[at]);
    return !served && (s->tasks[at]->running_at == 0 || task_ended_itself(s->tasks[at])) &&
           service_may_complete(p->service->spec) &&
           protected_service(p->env->store, p->service->spec) != NULL;
}

static void reap_slot(struct pass *p, const struct slot *s, size_t limit)
{
    bool newest = true, job = service_is_job(p->service->spec);
    const Skep__RestartPolicy *policy = p->service->spec->task->restart;
    bool windowed = policy != NULL && policy->max_attempts > 0 && policy->window > 0;
    const struct comeback former = comeback_find(p, s);
    const Skep__Task *writer = last_writer(p, s);
    size_t kept = 0, restart_count = 0;

    for (size_t i = s->task_count; i-- > 0 && pass_room(p);) {
        const Skep__Task *t = s->tasks[i];

        if (to_be_removed(t)) {
            if (task_over(t) || node_gone(p, t))
                reaper_remove(p, t);
            continue;
        }
        bool tells = newest && s->wanted_count == 0;
        newest = false;
        if (task_is_wanted(t) || !task_over(t) || (job && task_completed(t)))
            continue;
        /* Evictions must not push the restarts that a window counts out of the history. */
        bool counted =
            windowed && t->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED && restart_count++ < limit;
        if (kept < limit || tells || counted || still_counted(p, s, t) || t == former.proof ||
            t == former.owner || t == writer || is_last_completion(p, s, i))
            kept++;
        else
            reaper_remove(p, t);
    }
}

void reaper_slots(struct pass *p)
{
    size_t limit = reaper_limit(p);

    for (size_t i = 0; i < p->slot_count && pass_room(p); i++) {
        if (!p->slots[i].touched)
            reap_slot(p, &p->slots[i], limit);
    }
}

/* Works in batches: a hundred thousand tasks end one by one, and scanning all of them each time
 * would keep the leader from all other work. */
bool reaper_orphans(struct pass *p, uint64_t *slot)
{
    struct store_iter it;
    size_t seen = 0;

    for (const Skep__Task *t = store_slot_tasks(p->env->store, p->service_id, *slot, &it);
         t != NULL; t = store_iter_next(&it), seen++) {
        bool enough = seen >= ORCHESTRATOR_SWEEP_TASKS && t->slot != *slot;

        *slot = t->slot;
        if (enough || !pass_room(p))
            return true;
        reaper_discard(p, t);
    }
    return false;
}
