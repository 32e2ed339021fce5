/* Detects failed nodes: one that falls silent is DISCONNECTED and then DOWN. The leader's own
 * lateness does not count as silence (managerd/model/lag.h). */

#include "common/model/node.h"
#include "managerd/tasks/core/dispatcher/internal.h"

static void close_session(struct dispatcher *d, struct session *s)
{
    s->closed = true;
    d->absent_judged = false;
    session_return_calls(d, s);
    networks_forget(d, s);
    check_session_gone(d, s->node_id);
    (void)node_mark(d, s->node_id, SKEP__NODE_STATE__NODE_DOWN);
}

void dispatcher_left(struct dispatcher *d, const char *node_id)
{
    struct session *s = session_find(d, node_id);

    if (s != NULL && !s->closed)
        close_session(d, s);
    node_mark(d, node_id, SKEP__NODE_STATE__NODE_DOWN)->left = true;
}

static bool change_waits(const struct dispatcher *d, const char *node_id)
{
    struct node_change *waiting = NULL, *flying = NULL;

    HASH_FIND_STR(d->changes, node_id, waiting);
    HASH_FIND_STR(d->changes_flying, node_id, flying);
    return waiting != NULL || flying != NULL;
}

/* Returns how long the kernel of the node's host has been silent, not only its agent; 0 when the
 * operator has switched fast failover off. */
static uint64_t host_silent_ms(const struct core_env *env, const Skep__Node *node)
{
    const Skep__Cluster *cluster = store_cluster(env->store);

    if (cluster != NULL && cluster->spec != NULL && cluster->spec->no_fast_failover)
        return 0;
    if (env->host_silent_ms == NULL || node == NULL || node->status == NULL)
        return 0;
    return env->host_silent_ms(env->host_ctx, node->status->address, env->now_ms);
}

/* Returns how much time an agent has had to reach this leader, even over a new connection. */
static uint64_t reachable_ms(const struct dispatcher *d, uint64_t since_ms)
{
    return lag_counted_ms(&d->connect_lag, (int64_t)since_ms);
}

/* Returns the state for a node that has not connected to this leader. Thousands of agents take time
 * to reconnect: while they keep coming, only nodes whose hosts are silent are given up, such as a
 * former leader that lost power. DEVIATION: SwarmKit gives all nodes twice the time. */
static Skep__NodeState absent_state(const struct dispatcher *d, const struct core_env *env,
                                    const Skep__Node *node)
{
    uint64_t period_ms = heartbeat_period_ms(env);
    uint64_t return_ms = dispatcher_return_ms(env->store);
    /* Counts from the last return in a large cluster: its leader was too busy to answer until then,
     * and an agent that was turned away has yet to back off and try the other managers. */
    uint64_t since_ms = return_ms > 0 ? MAX(d->returned_ms, d->started_ms) : d->started_ms;
    const struct session *s = session_find(d, node->id);
    uint64_t host_ms = host_silent_ms(env, node);

    if (s != NULL)
        since_ms = MAX(since_ms, s->heard_ms);
    /* A pause of this whole machine makes other hosts look silent. */
    if (host_ms > 0 &&
        lag_counted_ms(&d->input_lag, (int64_t)env->now_ms - (int64_t)host_ms) >= period_ms)
        return SKEP__NODE_STATE__NODE_DOWN;
    if (reachable_ms(d, d->started_ms) < DISPATCHER_MISS_BEATS * period_ms ||
        reachable_ms(d, d->returned_ms) < period_ms)
        return node->status->state;
    return reachable_ms(d, since_ms) >= 2 * return_ms + DISPATCHER_TTL_BEATS * period_ms
               ? SKEP__NODE_STATE__NODE_DOWN
               : SKEP__NODE_STATE__NODE_DISCONNECTED;
}

static bool is_absent(const struct dispatcher *d, const Skep__Node *node)
{
    const struct session *s = session_find(d, node->id);

    if (node->status == NULL || node_is_down(node) || (s != NULL && !s->closed))
        return false;
    /* A node that has never run an agent stays UNKNOWN. */
    return node->description != NULL && node->description->resources != NULL;
}

static void judge_absent(struct dispatcher *d, const struct core_env *env, const Skep__Node *node)
{
    if (!is_absent(d, node))
        return;
    d->absent_judged = false;
    if (change_waits(d, node->id))
        return;
    Skep__NodeState state = absent_state(d, env, node);

    if (state == SKEP__NODE_STATE__NODE_DOWN &&
        (d->booting || !outage_allows_down(&d->outage, node, env->now_ms)))
        state = SKEP__NODE_STATE__NODE_DISCONNECTED;
    if (node->status->state != state)
        node_mark(d, node->id, state)->in_outage =
            state == SKEP__NODE_STATE__NODE_DISCONNECTED && outage_covers(&d->outage, node);
}

static void scan_absent(struct dispatcher *d, const struct core_env *env)
{
    const ProtobufCMessage *o = NULL;

    if (d->absent_judged)
        return;
    d->absent_judged = true;
    for (o = store_first(env->store, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(env->store, o))
        judge_absent(d, env, (const Skep__Node *)o);
}

static void admit_reunited(struct dispatcher *d)
{
    for (struct session *s = d->sessions; s != NULL; s = s->next) {
        if (s->reunion != REUNION_WAITS)
            continue;
        s->reunion = REUNION_ENDS;
        if (!s->closed && !s->missed)
            node_connected(d, s->node_id);
    }
}

/* Returns how long both the agent and its host's kernel have been silent. The kernel had to
 * acknowledge at least the request for a heartbeat. */
static uint64_t lost_ms(const struct dispatcher *d, const struct core_env *env,
                        const struct session *s, const Skep__Node *node)
{
    if (2 * d->late_count > d->open_count)
        return 0;
    return MIN(lag_counted_ms(&d->input_lag, (int64_t)s->heard_ms), host_silent_ms(env, node));
}

/* Returns how long the agent has been silent of its own accord. One that a late leader kept waiting
 * may have dropped its connection, and then backs off in a large cluster. */
static uint64_t agent_silent_ms(const struct dispatcher *d, const struct core_env *env,
                                const struct session *s)
{
    uint64_t silent_ms = reachable_ms(d, s->heard_ms);
    uint64_t excused_ms = d->connect_lag.now_ms - s->heard_ms - silent_ms;
    uint64_t backoff_ms = 2 * (uint64_t)dispatcher_return_ms(env->store);

    return excused_ms >= LAG_PAUSE_MS ? silent_ms - MIN(silent_ms, backoff_ms) : silent_ms;
}

static void judge_late(struct dispatcher *d, const struct core_env *env, struct session *s)
{
    const Skep__Node *node = store_node(env->store, s->node_id);
    uint64_t silent_ms = agent_silent_ms(d, env, s);
    uint64_t lost = lost_ms(d, env, s, node);
    bool in_outage = outage_covers(&d->outage, node);

    /* The size of an outage is known only when every node's heartbeat has been due since. */
    if (outage_may_begin(&d->outage) && silent_ms < 2 * (uint64_t)s->beat_ms + DISPATCHER_LATE_MS)
        return;
    if ((silent_ms >= DISPATCHER_TTL_BEATS * s->period_ms ||
         (lost >= s->period_ms && !in_outage)) &&
        outage_allows_down(&d->outage, node, env->now_ms)) {
        close_session(d, s);
    } else if (!s->missed &&
               (silent_ms >= DISPATCHER_MISS_BEATS * s->period_ms || lost >= s->period_ms / 2)) {
        struct node_change *c = node_mark(d, s->node_id, SKEP__NODE_STATE__NODE_DISCONNECTED);

        s->missed = true;
        drain_forgive(d, s);
        c->in_outage = in_outage;
        /* Tasks that were assigned after since_ns are replaced at once. */
        if (!in_outage)
            c->since_ns = env->wall_ns - (int64_t)(env->now_ms - s->heard_ms) * 1000000;
    }
}

/* Gives up a node whose agent answers, but whose engine has not come. A READY node whose host has
 * not booted stays so, because an engine that hangs may still have its containers. */
static void judge_engine(struct dispatcher *d, const struct core_env *env, struct session *s)
{
    const Skep__Node *node = store_node(env->store, s->node_id);

    s->engine_overdue = !d->booting && reachable_ms(d, s->engine_ms) >= DISPATCHER_ENGINE_MS;
    if (d->booting || node_is_down(node))
        return;
    /* A change that waits may have a newer description. */
    bool gone =
        node->description != NULL && node->description->engine_down && !change_waits(d, s->node_id);

    if (gone || (s->engine_overdue && (s->booted || node_is_disconnected(node))))
        node_mark(d, s->node_id, SKEP__NODE_STATE__NODE_DOWN)->no_engine = true;
}

/* Notes when the store no longer shows tasks as running that ended with their host. The wait is
 * limited, because an agent whose run directory was emptied tells of a boot that did not happen. */
static void await_ends(const struct core_env *env, struct session *s)
{
    int64_t wait_ns = (int64_t)(DISPATCHER_TTL_BEATS * s->period_ms) * 1000000;
    struct store_iter it;

    if (s->awaits_engine)
        s->unreported_ns = env->wall_ns;
    for (const Skep__Task *t = store_node_tasks(env->store, s->node_id, &it);
         t != NULL && env->wall_ns - s->unreported_ns < wait_ns; t = store_iter_next(&it)) {
        /* A time in the future is from before the boot too: the clock may have fallen behind. */
        if (t->status->state == SKEP__TASK_STATE__TASK_RUNNING &&
            (t->status->applied_at < s->unreported_ns || t->status->applied_at > env->wall_ns))
            return;
    }
    s->unreported_ns = 0;
}

/* Asks overdue agents for a heartbeat, and counts the silent nodes before any is judged. */
static void find_silent(struct dispatcher *d, const struct core_env *env)
{
    const ProtobufCMessage *o = NULL;
    size_t absent_count = 0;

    d->open_count = d->late_count = 0;
    d->outage.silent_count = d->outage.held_count = 0;
    for (struct session *s = d->sessions; s != NULL; s = s->next) {
        if (s->closed)
            continue;
        uint64_t allowed_ms =
            MIN((uint64_t)s->beat_ms + DISPATCHER_LATE_MS, DISPATCHER_MISS_BEATS * s->period_ms);

        if (!s->late && lag_counted_ms(&d->input_lag, (int64_t)s->heard_ms) >= allowed_ms) {
            s->late = true;
            assign_want_beat(d, s);
        }
        d->open_count++;
        d->late_count += s->late;
        if (s->late)
            outage_count_silent(&d->outage, store_node(env->store, s->node_id));
    }
    if (!d->absent_judged)
        o = store_first(env->store, SKEP__KIND__KIND_NODE);
    for (; o != NULL; o = store_next(env->store, o)) {
        const Skep__Node *node = (const Skep__Node *)o;

        if (!is_absent(d, node))
            continue;
        absent_count++;
        if (absent_state(d, env, node) != SKEP__NODE_STATE__NODE_READY)
            outage_count_silent(&d->outage, node);
    }
    outage_decide(d, env, heartbeat_period_ms(env), d->open_count + absent_count);
}

void node_scan(struct dispatcher *d, const struct core_env *env)
{
    struct session *s = NULL, *next = NULL;

    /* While no agent has connected, waiting delays nothing, because no node could take a task. */
    d->booting &= reachable_ms(d, d->started_ms) < DISPATCHER_BOOT_BEATS * heartbeat_period_ms(env);
    find_silent(d, env);
    DL_FOREACH_SAFE(d->sessions, s, next)
    {
        if (s->parked != NULL && env->now_ms >= s->parked_until_ms)
            session_queue(d, s);
        if (s->net_parked != NULL && env->now_ms >= s->net_until_ms)
            networks_wake_session(d, s);
        if (s->reunion == REUNION_ENDS && !change_waits(d, s->node_id)) {
            s->reunion = REUNION_NONE;
            networks_wake_session(d, s);
        }
        if (!s->closed && s->late)
            judge_late(d, env, s);
        if (!s->closed && !s->missed && s->awaits_engine)
            judge_engine(d, env, s);
        if (!s->closed && s->unreported_ns != 0)
            await_ends(env, s);
        describe_again(d, s, env->now_ms);
    }
    if (reunion_ends(d))
        admit_reunited(d);
    news_spread(d);
    scan_absent(d, env);
}
