/* Decides which tasks leave a node that is unfit for tasks: replicas that have no data there.
 * Unlike a drain, this need not empty the node, so a task that may serve stays until its successor
 * does. */
#include "managerd/model/fitness.h"
#include "managerd/model/volume_moves.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

static bool may_leave(const struct pass *p, const Skep__Task *t)
{
    return nodes_is_unfit(p->o, t->node_id) && p->service != NULL &&
           p->service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED &&
           !fitness_has_data(p->env->store, t) &&
           !volume_any_sidecar(p->env->store, t, fitness_has_data);
}

static const Skep__Fitness *fitness_of(const struct pass *p, const Skep__Task *t)
{
    return store_node(p->env->store, t->node_id)->fitness;
}

static bool can_stop(const Skep__Fitness *f)
{
    return f->fault != HOST_CHECK(ENGINE) && f->fault != HOST_CHECK(DISK);
}

/* A task that normally stops first may overlap only with a working engine, which ends it as soon as
 * its successor serves. */
bool unfit_lets_go(const struct pass *p, const Skep__Task *t)
{
    return may_leave(p, t) && !settings_forbid_overlap(p) &&
           (settings_allow_overlap(p) ||
            (can_stop(fitness_of(p, t)) &&
             !fitness_writes_remotely(p->env->store, service_spec_of(p, t), t->node_id)));
}

bool unfit_hands_over(const struct pass *p, const Skep__Task *t)
{
    return unfit_lets_go(p, t) && t->network_owner == NULL && !fitness_of(p, t)->recovering;
}

bool unfit_loses(const struct pass *p, const Skep__Task *t)
{
    if (task_serves(t) || !task_is_on_node(t) || t->network_owner != NULL || !may_leave(p, t))
        return false;
    const Skep__RestartPolicy *r = service_spec_of(p, t)->task->restart;
    const Skep__Fitness *f = fitness_of(p, t);

    /* A task that came after the verdict found no other node, and neither would its replacement,
     * unless it came only for its neighbour. */
    if (f->recovering || (t->meta->created_at >= f->since && !neighbour_has_left(p, t)) ||
        f->since > p->env->wall_ns ||
        (r != NULL && r->condition == SKEP__RESTART_CONDITION__RESTART_NONE && !r->may_exit))
        return false;
    return !task_may_answer(t) || (!t->status->last_resort && !unfit_lets_go(p, t) && can_stop(f));
}
