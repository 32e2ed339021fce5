#include "managerd/model/placement.h"

#include <string.h>

#include "common/model/task.h"
#include "common/text_list.h"
#include "managerd/model/image_use.h"

Skep__Strategy placement_strategy(const struct store *s, const Skep__Placement *p)
{
    if (p != NULL && p->strategy != SKEP__STRATEGY__STRATEGY_UNSET)
        return p->strategy;
    const Skep__Cluster *c = store_cluster(s);

    if (c != NULL && c->spec != NULL && c->spec->strategy != SKEP__STRATEGY__STRATEGY_UNSET)
        return c->spec->strategy;
    return SKEP__STRATEGY__STRATEGY_SPREAD;
}

size_t placement_affinities(const Skep__ServiceSpec *spec, struct affinity ret[AFFINITIES_MAX])
{
    const Skep__Placement *p = spec->task != NULL ? spec->task->placement : NULL;
    size_t count = 0;

    for (size_t i = 0; p != NULL && i < p->n_affinities && count < AFFINITIES_MAX; i++)
        count += affinity_parse(p->affinities[i], &ret[count], NULL) == 0;
    return count;
}

bool placement_names(const struct affinity *rule, const Skep__ServiceSpec *spec)
{
    return affinity_names(rule, spec->annotations->name, image_of_spec(spec));
}

static bool is_active(const Skep__Task *t)
{
    return task_is_on_node(t) && t->desired_state <= SKEP__TASK_STATE__TASK_COMPLETE;
}

/* Tells whether `other`, a task on t's node, counts for a rule of t's service. */
static bool counts(const struct affinity *rule, const Skep__Service *service, const Skep__Task *t,
                   const Skep__Task *other)
{
    /* A task that ended after the rule came still counts, so that a mere restart of the other
     * service does not start an update. */
    if (!rule->apart)
        return is_active(other) || other->meta->version > service->meta->spec_version;
    /* Of the service's own tasks on a node, the one in the lowest slot stays. */
    return is_active(other) &&
           (strcmp(other->service_id, service->id) != 0 || other->slot < t->slot);
}

static bool breaks(const struct store *s, const struct affinity *rule, const Skep__Service *service,
                   const Skep__Task *t)
{
    struct store_iter it;

    for (const Skep__Task *other = store_node_tasks(s, t->node_id, &it); other != NULL;
         other = store_iter_next(&it)) {
        const Skep__Service *of =
            counts(rule, service, t, other) ? store_service(s, other->service_id) : NULL;

        if (of != NULL && placement_names(rule, of->spec))
            return rule->apart;
    }
    return !rule->apart;
}

static bool has_affinity(const Skep__Revision *r, const char *text)
{
    const Skep__Placement *p = r != NULL && r->spec->task != NULL ? r->spec->task->placement : NULL;

    return p != NULL && text_list_has(p->affinities, p->n_affinities, text);
}

bool placement_breaks_new_affinity(const struct store *s, const Skep__Service *service,
                                   const Skep__Task *t)
{
    const Skep__Placement *p = service->spec->task->placement;
    struct affinity rule;

    for (size_t i = 0; p != NULL && i < p->n_affinities; i++) {
        if (!has_affinity(store_task_revision(s, t), p->affinities[i]) &&
            affinity_parse(p->affinities[i], &rule, NULL) == 0 && rule.weight == 0 &&
            breaks(s, &rule, service, t))
            return true;
    }
    return false;
}
