/* Decides which tasks keep running on a drained node, and moves those of replicated services when
 * it is their turn (move.h). Every other task there is lost, and is replaced at once.
 *
 * DEVIATION: SwarmKit stops all tasks of a drained node at once. */
#include "managerd/orchestrator/move.h"

#include "managerd/store/spec.h"

#define NS_PER_MS INT64_C(1000000)

static const Skep__Node *drained_node(const struct pass *p, const Skep__Task *t)
{
    return orchestrator_node_drained(p->o, t->node_id) ? store_node(p->env->store, t->node_id)
                                                       : NULL;
}

/* ---- the deadline ---- */

static int64_t deadline_ns(const struct pass *p, const Skep__Task *t)
{
    const Skep__Node *node = drained_node(p, t);

    return node != NULL ? node->drain_deadline : 0;
}

bool drain_has_deadline(const struct pass *p, const Skep__Task *t)
{
    return deadline_ns(p, t) != 0;
}

bool drain_is_overdue(const struct pass *p, const Skep__Task *t)
{
    return drain_has_deadline(p, t) && p->env->wall_ns >= deadline_ns(p, t);
}

void drain_watch(struct pass *p, const Skep__Task *t)
{
    if (!drain_has_deadline(p, t) || drain_is_overdue(p, t))
        return;
    uint64_t left_ms = (uint64_t)((deadline_ns(p, t) - p->env->wall_ns - 1) / NS_PER_MS) + 1;

    p->wake_ms = MIN(p->wake_ms, p->env->now_ms + left_ms);
}

/* ---- who stays ---- */

/* Tells whether a task that global services should outlast may still run on the node. Tasks that
 * share another's network do not count, because their owner may be a global task. */
static bool has_other_work(const struct store *s, const Skep__Node *node)
{
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(s, node->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (task_over(t) || t->network_owner != NULL)
            continue;
        const Skep__Service *service = store_service(s, t->service_id);

        if (service != NULL && service->spec->mode_case != SKEP__SERVICE_SPEC__MODE_GLOBAL)
            return true;
    }
    return false;
}

/* A node that is only DISCONNECTED probably still runs its tasks. */
static bool is_down(const Skep__Node *node)
{
    return node->status != NULL && node->status->state == SKEP__NODE_STATE__NODE_DOWN;
}

bool drain_keeps(const struct pass *p, const Skep__Task *t)
{
    const Skep__Node *node = drained_node(p, t);

    if (node == NULL || is_down(node) || !handover_enabled(p) || drain_is_overdue(p, t) ||
        t->status->state != SKEP__TASK_STATE__TASK_RUNNING)
        return false;
    const Skep__Service *service = store_service(p->env->store, t->service_id);

    if (service == NULL)
        return false;
    if (t->network_owner != NULL)
        return true; /* it stops with its owner */
    if (service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL)
        return has_other_work(p->env->store, node);
    /* Nothing tells how long a job takes, so only a deadline makes it safe to wait for one. */
    if (service_spec_is_job(service->spec))
        return node->drain_deadline != 0;
    return task_serves(t);
}

/* ---- moving ---- */

/* Returns the slot's task that waits for the drain to move it, or NULL. */
static const Skep__Task *waiting_task(const struct pass *p, const struct slot *s)
{
    for (size_t i = 0; i < s->task_count && !s->touched && s->successor == NULL; i++) {
        const Skep__Task *t = s->tasks[i];

        if (task_wanted(t) && t->network_owner == NULL && drain_keeps(p, t) && !task_lost(p, t) &&
            !task_awaits_volume_move(p->env->store, t))
            return t;
    }
    return NULL;
}

void drain_slots(struct pass *p, struct slot **slots, size_t count)
{
    bool updating = service_is_updating(p->service), counted = false;
    uint64_t places = 0;

    for (size_t i = 0; p->o->drained_count > 0 && i < count && pass_room(p); i++) {
        struct slot *s = slots[i];
        const Skep__Task *t = waiting_task(p, s);

        if (t == NULL)
            continue;
        /* No move can help: the restart policy forbids a successor, or a failed update has left
         * one that does not take over. */
        if (!restart_allowed(p, s, t) || (s->wanted_count > 1 && !updating)) {
            pass_desire(p, t, SKEP__TASK_STATE__TASK_SHUTDOWN);
            s->touched = true;
            continue;
        }
        if (!counted)
            places = move_places(p, slots, count);
        counted = true;
        /* A running update already takes away as many tasks as the service allows. */
        if (places > 0 && move_candidate(p, s) == t && (!updating || move_may_overlap(p))) {
            move_start(p, s, t, NULL);
            places--;
        }
    }
}
