/* Keeps a slot's old task until its successor can take over. Desired states only rise, so a task
 * that was told to stop is lost for good. The successor therefore waits beside it, held back
 * (desired READY), and the old task is stopped
 * - in an update: when the successor's image is on its node;
 * - on a host that is down: when the successor serves or, if only one of them may run, when it has
 *   a node. If the host is back before that, the successor is withdrawn and the old task lives on.
 *
 * DEVIATION: SwarmKit stops the old task in the step that creates the new one. */
#include <string.h>

#include "managerd/orchestrator/internal.h"
#include "managerd/orchestrator/move.h"
#include "managerd/store/levels.h"
#include "managerd/store/spec.h"

#define NS_PER_MS INT64_C(1000000)

enum {
    /* SwarmKit gives a node up after this many heartbeat periods, each with a random addition. */
    SWARM_BEATS = 3,
    SWARM_BEATS_NEW_LEADER = 6,
    SWARM_JITTER_MS = 500,
    TOGETHER_BEATS = 2, /* after an outage, agents reconnect within this many periods */
};

/* An older leader would start a held-back successor beside the old task. */
bool handover_enabled(const struct pass *p)
{
    return level_of_cluster(p->env->store) >= LEVEL_4;
}

static const Skep__ServiceSpec *spec_of(const struct pass *p, const Skep__Task *t)
{
    const Skep__Revision *r = store_task_revision(p->env->store, t);

    return r != NULL && r->spec->task != NULL ? r->spec : p->service->spec;
}

/* ---- a host that is down ---- */

bool handover_may_return(const struct pass *p, const Skep__Task *t)
{
    const Skep__Node *node = store_node(p->env->store, t->node_id);

    return handover_enabled(p) && t->status->state >= SKEP__TASK_STATE__TASK_STARTING &&
           node != NULL && node->status != NULL &&
           node->status->state == SKEP__NODE_STATE__NODE_DOWN &&
           strcmp(node->status->message, NODE_LEFT_TEXT) != 0 &&
           node->spec->availability != SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;
}

/* Bind mounts count too: they are the usual way to reach shared storage. */
static bool writes_volume(const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *c = spec->task->container;

    for (size_t i = 0; c != NULL && i < c->n_mounts; i++) {
        if (c->mounts[i]->type != SKEP__MOUNT__TYPE__TMPFS && !c->mounts[i]->read_only)
            return true;
    }
    return false;
}

bool handover_waits_for_data(struct pass *p, const Skep__Task *t)
{
    const Skep__Cluster *cluster = store_cluster(p->env->store);
    const Skep__Node *node = store_node(p->env->store, t->node_id);

    if (cluster == NULL || node == NULL || node->status == NULL ||
        node->status->state != SKEP__NODE_STATE__NODE_DOWN)
        return false;
    if (writer_lease_runs(p, t))
        return true;
    if (strcmp(node->status->message, NODE_LEFT_TEXT) == 0 || !writes_volume(spec_of(p, t)))
        return false;
    if (task_follows_volume(p, t))
        return false; /* a failover has given the host up */
    /* The limit only keeps the products below from overflowing. */
    int64_t period = MIN(cluster->spec->heartbeat_period, INT64_MAX / 16);
    int64_t beat = period + SWARM_JITTER_MS * NS_PER_MS;
    int64_t silent = cluster->spec->no_fast_failover ? SWARM_BEATS * period : period;

    return !pass_elapsed(p, node->status->since, SWARM_BEATS * beat - silent) ||
           !pass_led_for(p, node->status->since, SWARM_BEATS_NEW_LEADER * beat);
}

/* Returns the newest task that has a node and is to replace the unreachable one, or NULL. */
static const Skep__Task *placed_successor(const struct slot *s)
{
    for (size_t i = s->task_count; i-- > 0 && s->tasks[i] != s->unreachable;) {
        if (task_wanted(s->tasks[i]) && !task_unassigned(s->tasks[i]))
            return s->tasks[i];
    }
    return NULL;
}

/* Tells whether the unreachable task can still keep its slot although `next` has a node. It cannot
 * if `next` may have taken its data or its address. */
static bool may_keep_slot(struct pass *p, const struct slot *s, const Skep__Task *next)
{
    const Skep__ServiceSpec *spec = p->service->spec;

    if (spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED || next->move != NULL ||
        service_task_stale(p, s->unreachable) || service_task_stale(p, next) ||
        next->left_volume != NULL || task_follows_volume(p, s->unreachable))
        return false;
    return move_may_overlap(p) ||
           (!writes_volume(spec) && !p->single_writer && !p->stops_first &&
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
    return !pass_elapsed(p, first->status->since,
                         TOGETHER_BEATS * MIN(cluster->spec->heartbeat_period, INT64_MAX / 16));
}

/* Tells whether the successor of the unreachable task may not start yet. */
static bool successor_waits(struct pass *p, const struct slot *s)
{
    const Skep__Task *next = placed_successor(s);

    return handover_waits_for_data(p, s->unreachable) || next == NULL ||
           (may_keep_slot(p, s, next) && may_return_together(p, s->unreachable, next));
}

bool handover_keeps(struct pass *p, const struct slot *s, const Skep__Task *t)
{
    if (t != s->unreachable)
        return false;
    const Skep__Task *next = placed_successor(s);

    if (handover_waits_for_data(p, t) || next == NULL)
        return true;
    /* After the last attempt that the restart policy allows, t would be replaced anew. */
    return may_keep_slot(p, s, next) && !task_serves(next) &&
           (!task_dead(next) || restart_allowed(p, s, next));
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

static bool is_fixed_host_port(const Skep__PortConfig *port)
{
    return port->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_HOST && port->published_port != 0;
}

static bool has_host_port(const Skep__EndpointSpec *ep, const Skep__PortConfig *like)
{
    for (size_t i = 0; ep != NULL && i < ep->n_ports; i++) {
        const Skep__PortConfig *port = ep->ports[i];

        if (is_fixed_host_port(port) &&
            (like == NULL ||
             (port->protocol == like->protocol && port->published_port == like->published_port)))
            return true;
    }
    return false;
}

bool handover_may_collide(const Skep__ServiceSpec *spec)
{
    const Skep__Resources *r =
        spec->task->resources != NULL ? spec->task->resources->reservations : NULL;

    return has_host_port(spec->endpoint, NULL) ||
           (r != NULL && (r->nano_cpus > 0 || r->memory_bytes > 0 || r->n_generic > 0));
}

/* Tells whether the scheduler gave t the place of `old`, so that the two cannot run together. */
static bool collides(const struct pass *p, const Skep__Task *t, const Skep__Task *old)
{
    const Skep__EndpointSpec *ep = spec_of(p, t)->endpoint;

    if (strcmp(t->node_id, old->node_id) != 0 || !handover_may_collide(spec_of(p, t)))
        return false;
    for (size_t i = 0; ep != NULL && i < ep->n_ports; i++) {
        if (is_fixed_host_port(ep->ports[i]) &&
            has_host_port(spec_of(p, old)->endpoint, ep->ports[i]))
            return true;
    }
    return enforcer_overbooked(p->env, t->node_id);
}

const Skep__Task *handover_serving(const struct pass *p, const struct slot *s)
{
    for (size_t i = 0; i < s->task_count; i++) {
        const Skep__Task *t = s->tasks[i];

        if (task_wanted(t) && t->status->state == SKEP__TASK_STATE__TASK_RUNNING &&
            !task_lost(p, t))
            return t;
    }
    return NULL;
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
    bool start_first = update_starts_first(p);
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
