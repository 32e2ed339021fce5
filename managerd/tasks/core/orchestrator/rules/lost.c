/* Tells whether a task has lost its node, and from when on it cannot be running there. */

#include "common/model/reason.h"
#include "common/model/task_lease.h"
#include "managerd/model/lag.h"
#include "managerd/model/volume_moves.h"
#include "managerd/model/volume_use.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

#define NS_PER_MS INT64_C(1000000)

enum {
    /* SwarmKit gives a node up after this many heartbeat periods, each with a random addition. */
    SWARM_BEATS = 3,
    SWARM_BEATS_NEW_LEADER = 6,
    SWARM_JITTER_MS = 500,
};

bool task_follows_volume(const struct pass *p, const Skep__Task *t)
{
    if (p->o->unsettled_count == 0 || !task_is_assigned(t))
        return false;
    /* A sidecar always watches its owner. */
    if (p->o->watching_count > 0 && volume_any_sidecar(p->env->store, t, volume_evicts_task))
        return true;
    if (p->service != NULL && t->spec_version == p->service->meta->spec_version &&
        !volume_service_may_bind(p->service))
        return false;
    return volume_evicts_task(p->env->store, t);
}

bool task_awaits_volume_move(const struct store *s, const Skep__Task *t)
{
    const Skep__Node *node = store_node(s, t->node_id);

    if (node == NULL || store_count(s, SKEP__KIND__KIND_VOLUME) == 0 ||
        node_is_shutting_down(node) ||
        node->spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN)
        return false;
    return volume_keeps_task(s, t) || volume_any_sidecar(s, t, volume_keeps_task);
}

bool lost_with_node(const struct pass *p, const Skep__Task *t)
{
    const struct store *s = p->env->store;

    if (t->node_id[0] == '\0')
        return false;
    if (task_follows_volume(p, t))
        return true;
    if (nodes_is_well(p->o, t->node_id))
        return false;
    if (task_undelivered(p, t) || drain_is_overdue(p, t))
        return true;
    return !node_usable(store_node(s, t->node_id)) && !drain_keeps(p, t) &&
           !task_awaits_volume_move(s, t);
}

uint64_t lost_lease_ms(const struct pass *p, const Skep__Task *t)
{
    const Skep__Revision *r = store_task_revision(p->env->store, t);

    return r != NULL ? task_lease_terms(r->spec).replace_ms : 0;
}

bool lost_lease_runs(struct pass *p, const Skep__Task *t)
{
    uint64_t wait_ms = lost_lease_ms(p, t);

    if (wait_ms == 0 || !task_is_assigned(t))
        return false;
    const Skep__Node *node = store_node(p->env->store, t->node_id);

    /* The managers gave this state to the task of a removed node; its agent may not know yet. */
    if (t->status->state == SKEP__TASK_STATE__TASK_ORPHANED)
        return node == NULL &&
               !pass_overdue(p, t->status->applied_at, (int64_t)wait_ms * NS_PER_MS);
    if (task_has_ended(t))
        return false;
    /* The lease of a task that was told to stop is not renewed. */
    if (node == NULL || !node_is_down(node))
        return task_is_wanted(t) || !volume_fences_task(p->env->store, t) ||
               !pass_overdue(p, t->meta->updated_at, (int64_t)wait_ms * NS_PER_MS);
    /* now_ms stands still during a loop iteration, so a leader that stalled in one may have renewed
     * the lease long after down_ms. The stall must not count. */
    uint64_t down_ms = nodes_down_since_ms(p->o, node->id, p->env->now_ms);
    uint64_t due_ms = lag_due_ms(p->env->lag, (int64_t)down_ms, wait_ms, p->env->now_ms);

    if (p->env->now_ms >= due_ms)
        return false;
    p->wake_ms = MIN(p->wake_ms, due_ms);
    return true;
}

bool lost_waits_for_data(struct pass *p, const Skep__Task *t)
{
    const Skep__Cluster *cluster = store_cluster(p->env->store);
    const Skep__Node *node = store_node(p->env->store, t->node_id);

    if (cluster == NULL || node == NULL || !node_is_down(node))
        return false;
    if (lost_lease_runs(p, t))
        return true;
    if (node_reason(node) == REASON(NODE_LEFT) || !settings_write_volume(service_spec_of(p, t)))
        return false;
    if (task_follows_volume(p, t) && !volume_outruns_fence(p->env->store, t))
        return false; /* a failover has given the host up */
    /* The limit only keeps the products below from overflowing. */
    int64_t period = MIN(cluster->spec->heartbeat_period, INT64_MAX / 16);
    int64_t beat = period + SWARM_JITTER_MS * NS_PER_MS;
    int64_t silent = cluster->spec->no_fast_failover ? SWARM_BEATS * period : period;

    return !pass_elapsed(p, node->status->since, SWARM_BEATS * beat - silent) ||
           !pass_led_for(p, node->status->since, SWARM_BEATS_NEW_LEADER * beat);
}

bool lost_host(struct pass *p, const Skep__Task *t)
{
    const Skep__Node *node = store_node(p->env->store, t->node_id);

    return node == NULL || task_undelivered(p, t) ||
           (node_is_down(node) ? !lost_waits_for_data(p, t)
                               : volume_fences_task(p->env->store, t) && !lost_lease_runs(p, t));
}
