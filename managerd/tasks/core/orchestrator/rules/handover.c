/* Keeps a slot's old task until its successor can take over. Desired states only rise, so a task
 * that was told to stop is lost for good. The successor therefore waits beside it, held back
 * (desired READY), and the old task is stopped
 * - in an update: when the successor's image is on its node;
 * - on a host that is down: when the successor serves or, if only one of them may run, when it has
 *   a node. If the host is back before that, the successor is withdrawn and the old task lives on.
 *
 * DEVIATION: SwarmKit stops the old task in the step that creates the new one. */
#include <string.h>

#include "common/model/reason.h"
#include "managerd/model/spec.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

enum {
    TOGETHER_BEATS = 2, /* after an outage, agents reconnect within this many periods */
};

/* ---- a host that is down ---- */

bool handover_may_return(const struct pass *p, const Skep__Task *t)
{
    const Skep__Node *node = store_node(p->env->store, t->node_id);

    return settings_allow_handover(p) && t->status->state >= SKEP__TASK_STATE__TASK_STARTING &&
           node != NULL && node_is_down(node) && node_reason(node) != REASON(NODE_LEFT) &&
           node->spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;
}

/* Returns the newest task that has a node and is to replace the unreachable one, or NULL. */
static const Skep__Task *placed_successor(const struct slot *s)
{
    for (size_t i = s->task_count; i-- > 0 && s->tasks[i] != s->unreachable;) {
        if (task_is_wanted(s->tasks[i]) && task_is_assigned(s->tasks[i]))
            return s->tasks[i];
    }
    return NULL;
}

/* Tells whether the unreachable task can still keep its slot although `next` has a node. It cannot
 * if `next` is another version, or may have taken its data or its address. */
static bool may_keep_slot(struct pass *p, const struct slot *s, const Skep__Task *next)
{
    const Skep__ServiceSpec *spec = service_spec_of(p, next);

    if (spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED ||
        (next->move != NULL && !next->move->heals) ||
        !service_specs_agree(service_spec_of(p, s->unreachable), spec) ||
        next->left_volume != NULL || task_follows_volume(p, s->unreachable))
        return false;
    return settings_allow_overlap(p) ||
           (!settings_write_volume(spec) && !p->single_writer && !p->stops_first &&
            service_spec_address(spec, NULL) == NULL && spec->task->network_of[0] == '\0');
}

/* Tells whether the node of `next` has only just returned from an outage that it shared with the
 * node of t. That one probably follows; without a wait, the first node would get every task. */
static bool may_return_together(struct pass *p, const Skep__Task *t, const Skep__Task *next)
{
    const Skep__Cluster *cluster = store_cluster(p->env->store);
    const Skep__Node *first = store_node(p->env->store, next->node_id);
    int64_t lost_ns = store_node(p->env->store, t->node_id)->status->since;

    if (first == NULL || first->status == NULL || first->status->since <= lost_ns ||
        first->meta->created_at >= lost_ns)
        return false;
    return !pass_overdue(p, first->status->since,
                         TOGETHER_BEATS * MIN(cluster->spec->heartbeat_period, INT64_MAX / 16));
}

/* Tells whether the successor of the unreachable task may not start yet. */
static bool successor_waits(struct pass *p, const struct slot *s)
{
    const Skep__Task *next = placed_successor(s);

    return lost_waits_for_data(p, s->unreachable) || next == NULL ||
           (may_keep_slot(p, s, next) && may_return_together(p, s->unreachable, next));
}

bool handover_keeps(struct pass *p, const struct slot *s, const Skep__Task *t)
{
    if (t != s->unreachable)
        return false;
    const Skep__Task *next = placed_successor(s);

    if (lost_waits_for_data(p, t) || next == NULL)
        return true;
    /* After the last attempt that the restart policy allows, t would be replaced anew. */
    return may_keep_slot(p, s, next) && !task_serves(next) &&
           (!task_has_ended(next) || restart_allowed(p, s, next));
}

/* Tells whether t was started in place of a task whose host has returned in time. */
static bool started_in_vain(const Skep__Task *t)
{
    return t->desired_state == SKEP__TASK_STATE__TASK_RUNNING && t->move == NULL &&
           t->cause != SKEP__TASK_CAUSE__CAUSE_UPDATED && !task_serves(t);
}

void handover_withdraw(struct pass *p, struct slot *s)
{
    if (s->clean == NULL || s->wanted_count < 2 || s->touched)
        return;
    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__Task *t = s->tasks[i];

        if ((t->desired_state == SKEP__TASK_STATE__TASK_READY || started_in_vain(t)) &&
            t->attempt > s->clean->attempt && !service_task_stale(p, t)) {
            pass_desire(p, t, SKEP__TASK_STATE__TASK_REMOVE);
            s->touched = true;
        }
    }
}

/* ---- an update ---- */

/* Tells whether the scheduler gave t the place of `old`, so that the two cannot run together. */
static bool collides(const struct pass *p, const Skep__Task *t, const Skep__Task *old)
{
    if (strcmp(t->node_id, old->node_id) != 0 || !settings_may_collide(service_spec_of(p, t)))
        return false;
    return settings_share_host_port(service_spec_of(p, t)->endpoint,
                                    service_spec_of(p, old)->endpoint) ||
           enforcer_overbooked(p->env, t->node_id);
}

const Skep__Task *handover_serving(const struct pass *p, const struct slot *s)
{
    const Skep__Task *starting = NULL;

    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__Task *t = s->tasks[i];

        if (!task_is_wanted(t) || !task_may_answer(t) || task_lost(p, t))
            continue;
        if (t->status->state == SKEP__TASK_STATE__TASK_RUNNING)
            return t;
        if (starting == NULL && settings_start_first(p))
            starting = t;
    }
    return starting;
}

bool handover_to(struct pass *p, struct slot *s, const Skep__Task *t)
{
    const Skep__Task *old = handover_serving(p, s);

    if (s->unreachable != NULL && successor_waits(p, s))
        return false;
    if (old == NULL || old == t)
        return true;
    if (t != s->clean)
        return false; /* t is outdated too, and the update replaces it */
    bool start_first = settings_start_first(p);
    /* The old task may have the only address that t can get, and t gets no node without one. */
    bool needs_address = !start_first && task_lacks_address(t);

    if (t->status->state < SKEP__TASK_STATE__TASK_READY && !needs_address)
        return false;
    if (start_first && !collides(p, t, old))
        return true;
    pass_desire(p, old, SKEP__TASK_STATE__TASK_SHUTDOWN);
    s->touched = true;
    return false;
}
