/* Finds room for a start-first update's new task on the node of the task that it replaces. If the
 * cluster has room for only one of them, the new task may exceed a limit of the service for a
 * while; for what a node really has only once (a port, a reserved resource), the old task stops
 * first. DEVIATION: SwarmKit waits for other room, for ever. */
#include <string.h>

#include "managerd/scheduler/internal.h"
#include "managerd/store/spec.h"

bool group_is_updating(const struct scheduler *s, const struct group *g)
{
    const Skep__Service *service = store_service(s->store, g->service->id);

    return service != NULL && service_is_updating(service);
}

bool group_replaces(const struct scheduler *s, const struct group *g)
{
    return g->needs.bounded && group_is_updating(s, g);
}

static bool is_predecessor(const struct group *g, const Skep__Task *t)
{
    return task_is_active(t) && t->spec_version != g->spec_version &&
           strcmp(t->service_id, g->service->id) == 0;
}

void predecessors_leave(const struct scheduler *s, const struct group *g, uint64_t slot)
{
    struct store_iter it;

    for (const Skep__Task *t = store_slot_tasks(s->store, g->service->id, slot, &it);
         t != NULL && t->slot == slot; t = store_iter_next(&it)) {
        struct snode *n = is_predecessor(g, t) ? nodeset_find(&s->nodes, t->node_id) : NULL;

        if (n != NULL && remaining_count(g->service, n) > 0)
            n->leaving++;
    }
}

void predecessors_stay(struct scheduler *s)
{
    for (size_t i = 0; i < s->nodes.capacity; i++) {
        if (s->nodes.nodes[i] != NULL)
            s->nodes.nodes[i]->leaving = 0;
    }
}

struct snode *predecessor_beside(const struct scheduler *s, const struct item *item)
{
    const struct group *g = item->group;
    struct store_iter it, other;

    if (g->needs.max_replicas == 0)
        return NULL;
    for (const Skep__Task *t = store_slot_tasks(s->store, g->service->id, item->slot, &it);
         t != NULL && t->slot == item->slot; t = store_iter_next(&it)) {
        struct snode *n = nodeset_find(&s->nodes, t->node_id);
        uint32_t allowance = 0;

        if (n == NULL || !is_predecessor(g, t))
            continue;
        for (const Skep__Task *u = store_slot_tasks(s->store, g->service->id, item->slot, &other);
             u != NULL && u->slot == item->slot; u = store_iter_next(&other))
            allowance += task_is_active(u) && strcmp(u->node_id, t->node_id) == 0;
        if (filter_all(s, g, n, allowance) == SCHEDULER_PASS)
            return n;
    }
    return NULL;
}

/* Tells whether a task of g would fit on t's node without t. */
static bool fits_without(const struct scheduler *s, const struct group *g, const Skep__Task *t)
{
    struct group *old = group_find(s, t->service_id, t->spec_version);
    struct snode *n = nodeset_find(&s->nodes, t->node_id);

    if (old == NULL || n == NULL)
        return false;
    snode_release(n, old, task_is_active(t));
    bool fits = filter_all(s, g, n, 0) == SCHEDULER_PASS;
    snode_use(n, old, task_is_active(t));
    return fits;
}

/* Tells whether a stopping task of the service, such as the one that the update replaced last, will
 * leave room. Then no other task has to stop. */
static bool room_is_coming(const struct scheduler *s, const struct group *g)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s->store, g->service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (task_uses_node(t) && !task_is_active(t) && fits_without(s, g, t))
            return true;
    }
    return false;
}

const Skep__Task *predecessor_in_the_way(const struct scheduler *s, const struct item *item,
                                         const char *node_id)
{
    const struct group *g = item->group;
    bool bound = node_id[0] != '\0';
    struct store_iter it;

    if (!group_replaces(s, g))
        return NULL;
    for (const Skep__Task *t = bound ? store_node_tasks(s->store, node_id, &it)
                                     : store_slot_tasks(s->store, g->service->id, item->slot, &it);
         t != NULL && (bound || t->slot == item->slot); t = store_iter_next(&it)) {
        if (is_predecessor(g, t) && fits_without(s, g, t))
            return bound || !room_is_coming(s, g) ? t : NULL;
    }
    return NULL;
}
