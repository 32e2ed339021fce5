/* Reconciles global services: a task on every node that can take one. swarmkit
 * manager/orchestrator/global. DEVIATION: a node that becomes eligible with an outdated task goes
 * through the rolling update as any other, so the change is paced and shows in the update
 * status. */
#include <string.h>

#include "managerd/tasks/core/orchestrator/modes/modes.h"

/* What the service wants on a node. */
enum claim {
    CLAIM_NONE, /* no task */
    CLAIM_KEEP, /* what is there stays, nothing new (PAUSE) */
    CLAIM_RUN,
};

static enum claim claim_of(const struct pass *p, const Skep__Node *node)
{
    if (!node_usable(node) || !service_fits_node(p, node))
        return CLAIM_NONE;
    return node->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE ? CLAIM_RUN
                                                                                    : CLAIM_KEEP;
}

/* Stops the slot's tasks, but for one that may come back with its host: no other node replaces it.
 * On a drained node they stop last. */
static void stop_slot(struct pass *p, const struct slot *s, const Skep__Node *node)
{
    bool fits = service_fits_node(p, node);

    for (size_t i = 0; i < s->task_count && pass_room(p); i++) {
        const Skep__Task *t = s->tasks[i];

        if (task_is_wanted(t) &&
            !(fits && (t == s->unreachable || (drain_keeps(p, t) && !task_lost(p, t)))))
            pass_desire(p, t, SKEP__TASK_STATE__TASK_SHUTDOWN);
    }
}

static void add_task(struct pass *p, struct slot *s)
{
    struct task_plan plan = { .cause = SKEP__TASK_CAUSE__CAUSE_CREATED,
                              .desired = SKEP__TASK_STATE__TASK_RUNNING };

    if (restart_stopping(p, s))
        plan.desired = SKEP__TASK_STATE__TASK_READY; /* until the node's former task is gone */
    if (pass_room(p) && pace_admit(p))
        new_task(p, s, &plan);
}

/* Walks nodes and slots together, both in the order of node ids. */
static void walk(struct pass *p)
{
    const struct store *s = p->env->store;
    const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE);
    size_t at = 0;

    while ((o != NULL || at < p->slot_count) && pass_room(p)) {
        struct slot *slot = at < p->slot_count ? &p->slots[at] : NULL;
        int order = o == NULL ? -1 : slot == NULL ? 1 : strcmp(slot->node_id, object_id(o));
        if (order < 0) { /* the node is gone, and its tasks with it */
            reaper_discard_slot(p, slot);
            at++;
            continue;
        }
        struct slot fresh = { .node_id = object_id(o) };
        enum claim claim = claim_of(p, (const Skep__Node *)o);
        if (order > 0)
            slot = &fresh;
        else
            at++;
        /* A task that died on a paused node is not replaced until the node accepts tasks again. */
        bool idle = slot->clean == NULL && slot->stale_count == 0;
        if (claim == CLAIM_NONE || (claim == CLAIM_KEEP && idle))
            stop_slot(p, slot, (const Skep__Node *)o);
        else if (slot_live(slot))
            replace_ended(p, slot);
        else if (claim == CLAIM_RUN)
            add_task(p, slot);
        o = store_next(s, o);
    }
}

/* Collects the slots that a rolling update may touch, and those of nodes that went out of use,
 * where the update may have begun. */
static size_t collect(struct pass *p, struct slot **update)
{
    size_t count = 0;

    for (size_t i = 0; i < p->slot_count; i++) {
        struct slot *s = &p->slots[i];
        const Skep__Node *node = store_node(p->env->store, s->node_id);

        s->away = node != NULL && claim_of(p, node) != CLAIM_RUN;
        if (node != NULL && (s->away || slot_live(s)))
            update[count++] = s;
    }
    return count;
}

void global_pass(struct pass *p)
{
    slots_gather(p, true);
    struct slot **update = arena_array(&p->o->scratch, p->slot_count + 1, sizeof(struct slot *));
    for (size_t i = 0; i < p->slot_count; i++)
        slot_judge(p, &p->slots[i]);
    size_t count = collect(p, update);
    if (update_judge(p, update, count))
        return;
    update_slots(p, update, count);
    walk(p);
    update_end(p);
    reaper_slots(p);
}
