/* Runs the tasks of a service with network_of in the network namespace of another service's tasks,
 * their owners. Such a task is created on its owner's node, and is replaced when the owner ends.
 * While there is no owner, the slot has a placeholder: a task that gets no node and only says what
 * it waits for. */
#include <string.h>

#include "managerd/tasks/core/orchestrator/rules/rules.h"

/* Returns the slot of the first wanted task from this slot on, or 0. */
static uint64_t first_live_slot(const struct store *s, const Skep__Service *service, uint64_t from)
{
    struct store_iter it;

    for (const Skep__Task *t = store_slot_tasks(s, service->id, from, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (task_is_wanted(t))
            return t->slot;
    }
    return 0;
}

/* Scaling down may remove a low slot and keep a high one, which then stands in for it. */
static uint64_t owner_slot(const struct store *s, const Skep__Service *service, uint64_t slot)
{
    uint64_t replicas = service->spec->replicated->replicas;
    uint64_t same = (MAX(slot, (uint64_t)1) - 1) % replicas + 1;
    uint64_t high =
        first_live_slot(s, service, same) != same ? first_live_slot(s, service, replicas + 1) : 0;

    return high != 0 ? high : same;
}

static bool owner_has_ended(const struct store *s, const Skep__Task *t)
{
    if (t->network_owner == NULL)
        return false;
    const Skep__Task *owner = store_task(s, t->network_owner->task_id);

    /* A container that its agent has restarted has a new namespace. */
    return owner == NULL || !task_is_wanted(owner) || task_has_ended(owner) ||
           owner->status->local_restarts != t->network_owner->local_restarts;
}

/* Finds the owner for a task: on its node if the service is global, else in the slot with its
 * number. Surplus slots begin again with the owner's first. */
static const Skep__Task *find_owner(const struct pass *p, const Skep__Task *t)
{
    const struct store *s = p->env->store;
    const Skep__Service *service = store_service_named(s, p->service->spec->task->network_of);
    const Skep__Task *best = NULL;
    struct store_iter it;
    uint64_t slot = 0; /* 0: any */

    if (service == NULL)
        return NULL;
    bool per_node = service_is_global(p->service->spec);

    if (!per_node && service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED &&
        service->spec->replicated->replicas > 0)
        slot = owner_slot(s, service, t->slot);
    for (const Skep__Task *o = per_node ? store_node_tasks(s, t->node_id, &it)
                                        : store_slot_tasks(s, service->id, slot, &it);
         o != NULL && (slot == 0 || o->slot == slot); o = store_iter_next(&it)) {
        if (strcmp(o->service_id, service->id) == 0 && task_is_wanted(o) && task_started(o) &&
            !lost_with_node(p, o) && !owner_has_ended(s, o) &&
            !nodes_is_drained(p->o, o->node_id) && (best == NULL || o->attempt > best->attempt))
            best = o;
    }
    return best;
}

void shared_network_fit_task(struct pass *p, Skep__Task *t)
{
    const char *name = p->service->spec->task->network_of;
    struct arena *a = &p->o->scratch;

    if (name[0] == '\0')
        return;
    const Skep__Task *owner = find_owner(p, t);

    if (owner == NULL) {
        t->desired_state = t->status->state = SKEP__TASK_STATE__TASK_NEW;
        t->status->message = (char *)"created";
        t->status->error = arena_printf(a, "waiting for service %s to start", name);
        t->status->reason = REASON(DEPENDENCY_AWAITED);
    }
    t->network_owner = MESSAGE_NEW(a, network_owner);
    if (owner == NULL)
        return;
    t->node_id = owner->node_id;
    t->network_owner->task_id = owner->id;
    t->network_owner->local_restarts = owner->status->local_restarts;
    if (owner->status->container != NULL)
        t->network_owner->container_id = owner->status->container->container_id;
}

bool shared_network_changed(const struct pass *p, const Skep__Task *t)
{
    return task_is_placeholder(t) ? find_owner(p, t) != NULL : owner_has_ended(p->env->store, t);
}
