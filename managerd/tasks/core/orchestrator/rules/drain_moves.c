/* Moves the tasks of a replicated service off drained nodes when it is their turn. */
#include "managerd/model/project.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

/* Returns the slot's task that waits for the drain to move it, or NULL. */
static const Skep__Task *waiting_task(const struct pass *p, const struct slot *s)
{
    for (size_t i = 0; i < s->task_count && !s->touched && s->successor == NULL; i++) {
        const Skep__Task *t = s->tasks[i];

        if (task_is_wanted(t) && t->network_owner == NULL && drain_keeps(p, t) &&
            !task_lost(p, t) && !task_awaits_volume_move(p->env->store, t) &&
            drain_moves_first(p, t))
            return t;
    }
    return NULL;
}

/* The store does not show yet the moves that earlier passes have put into the transaction. */
static bool sibling_begins_move(const struct pass *p, struct project_peers peers)
{
    for (size_t i = 0; peers.count > 0 && i < store_tx_action_count(p->tx); i++) {
        const Skep__Task *t = store_tx_created_task(p->tx, i);

        for (size_t k = 0; t != NULL && t->move != NULL && k < peers.count; k++) {
            if (peers.items[k].kinship != KINSHIP_NONE &&
                strcmp(peers.items[k].service->id, t->service_id) == 0)
                return true;
        }
    }
    return false;
}

/* Tells whether t, which stops before its successor starts, has to wait for a sibling's move. */
static bool awaits_sibling(struct pass *p, const Skep__Task *t)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct store *s = p->env->store;

    if (settings_allow_overlap(p))
        return false;
    const struct project_peers peers =
        project_peers(&a, s, p->service, project_list(&a, s, p->service));

    if (!sibling_begins_move(p, peers) &&
        !project_awaits_sibling(s, peers, store_node(s, t->node_id), p->env->wall_ns))
        return false;
    p->wake_ms = MIN(p->wake_ms, p->env->now_ms + PROJECT_POLL_MS);
    return true;
}

void drain_slots(struct pass *p, struct slot **slots, size_t count)
{
    bool updating = service_is_updating(p->service), counted = false, awaits_neighbour = false;
    const Skep__Task *asked = NULL;
    uint64_t places = 0;

    for (size_t i = 0; p->o->drained_count > 0 && i < count && pass_room(p); i++) {
        struct slot *s = slots[i];
        const Skep__Task *t = waiting_task(p, s);

        if (t == NULL)
            continue;
        bool shuts_down = node_is_shutting_down(store_node(p->env->store, t->node_id));
        /* The answer takes a look at all tasks of the node, and is the same for a service's
         * replicas. */
        if (asked == NULL || asked->spec_version != t->spec_version ||
            strcmp(asked->node_id, t->node_id) != 0)
            awaits_neighbour = !shuts_down && (neighbour_is_awaited(p, t) || awaits_sibling(p, t));
        asked = t;
        if (awaits_neighbour)
            continue;
        /* No move can help: the restart policy forbids a successor, or the slot has one already. */
        if (!restart_allowed_under(p, s, t, revision_after(p, t)) ||
            (s->wanted_count > 1 && !updating)) {
            pass_desire(p, t, SKEP__TASK_STATE__TASK_SHUTDOWN);
            s->touched = true;
            continue;
        }
        if (shuts_down) {
            if (move_candidate(p, s) == t)
                move_start(p, s, t, NULL);
            continue;
        }
        if (!counted)
            places = move_places(p, slots, count);
        counted = true;
        /* A running update already takes away as many tasks as the service allows. */
        if (places > 0 && move_candidate(p, s) == t && (!updating || settings_allow_overlap(p))) {
            move_start(p, s, t, NULL);
            places--;
        }
    }
}
