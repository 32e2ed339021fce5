/* Keeps a task on a drained node while a task that it follows by a hard affinity has yet to leave.
 * Until then its successor finds no node, and the drain would give up and stop it. */
#include <string.h>

#include "managerd/model/placement.h"
#include "managerd/model/volume_moves.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/each.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

/* A new task gets so long to find its node, because its mirror may be failing over. */
#define PLACING_NS (INT64_C(5) * 1000000000)

enum { CHAIN_MAX = 64 }; /* services that are searched along affinities */

/* other NULL: any service. */
static bool follows(const Skep__ServiceSpec *spec, const Skep__ServiceSpec *other)
{
    struct affinity rules[AFFINITIES_MAX];
    size_t count = placement_affinities(spec, rules);

    for (size_t i = 0; i < count; i++) {
        if (!rules[i].apart && rules[i].weight == 0 &&
            (other == NULL || placement_names(&rules[i], other)))
            return true;
    }
    return false;
}

bool neighbour_is_needed(const struct pass *p, const Skep__Task *t)
{
    return follows(service_spec_of(p, t), NULL);
}

/* Tells whether `first` follows t in turn, through tasks of their node. None of a cycle may wait.
 */
static bool follows_back(const struct pass *p, const Skep__Task *first, const Skep__Task *t)
{
    const Skep__ServiceSpec *chain[CHAIN_MAX] = { service_spec_of(p, first) };
    struct store_iter it;

    for (size_t i = 0, count = 1; i < count; i++) {
        for (const Skep__Task *o = store_node_tasks(p->env->store, t->node_id, &it); o != NULL;
             o = store_iter_next(&it)) {
            const Skep__Revision *r = store_task_revision(p->env->store, o);
            size_t at = 0;

            if (r == NULL || !task_is_wanted(o) || !follows(chain[i], r->spec))
                continue;
            if (o == t || count == CHAIN_MAX)
                return true;
            while (at < count && chain[at] != r->spec)
                at++;
            if (at == count)
                chain[count++] = r->spec;
        }
    }
    return false;
}

/* Lists the other services that t follows, also through each other, and returns their number. */
static size_t find_followed(const struct pass *p, const Skep__Task *t,
                            const Skep__Service *ret[CHAIN_MAX])
{
    size_t count = 0;

    for (size_t i = 0; i <= count; i++) {
        const Skep__ServiceSpec *spec = i == 0 ? service_spec_of(p, t) : ret[i - 1]->spec;

        if (!follows(spec, NULL))
            continue;
        EACH_OBJECT (Skep__Service, other, p->env->store, SKEP__KIND__KIND_SERVICE) {
            size_t at = 0;

            while (at < count && ret[at] != other)
                at++;
            if (at == count && count < CHAIN_MAX && strcmp(other->id, p->service_id) != 0 &&
                follows(spec, other->spec))
                ret[count++] = other;
        }
    }
    return count;
}

/* Tells whether a volume of `other` has yet to leave that task's node. */
static bool volume_is_leaving(const struct pass *p, const Skep__Task *other)
{
    const struct store *s = p->env->store;
    CLEANUP_ARENA struct arena a = { 0 };
    const struct volume_uses uses = volume_uses_of_task(&a, s, other);

    for (size_t i = 0; i < uses.count; i++) {
        const Skep__Volume *v = volume_on_node(s, uses.items[i].name, other->node_id);

        if (v != NULL && v->operation != NULL &&
            v->operation->type == SKEP__VOLUME_OPERATION__TYPE__MOVE)
            return true;
    }
    return task_is_wanted(other) && !task_has_ended(other) && task_awaits_volume_move(s, other);
}

/* Tells whether t directly follows `other`, a task on its node that the drain has yet to move. */
static bool goes_first(const struct pass *p, const Skep__Service *of, const Skep__Task *other,
                       const Skep__Task *t)
{
    return task_is_wanted(other) && !task_has_ended(other) && other->network_owner == NULL &&
           follows(service_spec_of(p, t), of->spec) && !follows_back(p, other, t);
}

bool neighbour_is_awaited(const struct pass *p, const Skep__Task *t)
{
    const Skep__Service *followed[CHAIN_MAX];
    size_t count = find_followed(p, t, followed);
    struct store_iter it;

    for (size_t i = 0; i < count; i++) {
        /* A global task stops last, and a job is not moved. */
        if (followed[i]->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
            continue;
        for (const Skep__Task *o = store_node_tasks(p->env->store, t->node_id, &it); o != NULL;
             o = store_iter_next(&it)) {
            if (strcmp(o->service_id, followed[i]->id) == 0 &&
                (volume_is_leaving(p, o) || goes_first(p, followed[i], o, t)))
                return true;
        }
    }
    return false;
}

bool neighbour_has_left(const struct pass *p, const Skep__Task *t)
{
    const struct store *s = p->env->store;
    bool left = false;
    struct store_iter it;

    if (!neighbour_is_needed(p, t))
        return false;
    EACH_OBJECT (Skep__Service, other, s, SKEP__KIND__KIND_SERVICE) {
        if (!follows(service_spec_of(p, t), other->spec))
            continue;
        for (const Skep__Task *o = store_service_tasks(s, other->id, &it); o != NULL;
             o = store_iter_next(&it)) {
            if (!task_is_wanted(o))
                continue;
            if (strcmp(o->node_id, t->node_id) == 0)
                return false;
            left |= nodes_is_well(p->o, o->node_id) && !nodes_is_unfit(p->o, o->node_id);
        }
    }
    return left;
}

/* Tells whether a task of the service waits for its volume's move, or is about to start. */
static bool is_in_transit(struct pass *p, const Skep__Service *service)
{
    const struct store *s = p->env->store;
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (!task_is_wanted(t) || task_has_ended(t))
            continue;
        if (task_awaits_volume_move(s, t) ||
            (t->running_at == 0 && (task_is_assigned(t) || volume_moves_for(s, t) ||
                                    !pass_waited(p, t->meta->created_at, PLACING_NS))))
            return true;
    }
    return false;
}

bool neighbour_is_in_transit(struct pass *p, const Skep__Task *t)
{
    const Skep__Service *followed[CHAIN_MAX];
    size_t count = find_followed(p, t, followed);

    for (size_t i = 0; i < count; i++) {
        if (volume_service_may_bind(followed[i]) && is_in_transit(p, followed[i])) {
            (void)pass_watch(p, object_name(&followed[i]->base));
            return true;
        }
    }
    return false;
}
