/* Stores the changes of nodes' status. Marks tasks ORPHANED when their node stays DOWN for a day.
 */
#include "managerd/tasks/core/dispatcher/internal.h"

#include <string.h>

#include "common/assert.h"
#include "common/message.h"
#include "common/model/node.h"
#include "common/model/reason.h"
#include "managerd/model/host_name.h"
#include "managerd/model/spec.h"
#include "managerd/store/levels.h"

#define ORPHAN_AFTER_NS ((int64_t)24 * 3600 * 1000000000)
#define AWAITS_ENGINE_TEXT "the Docker engine has not answered yet"

void node_change_add(struct dispatcher *d, struct node_change *c)
{
    struct node_change *old;

    HASH_FIND_STR(d->changes, c->node_id, old);
    if (old != NULL) {
        if (c->description == NULL)
            c->description = TAKE_PTR(old->description);
        if (c->address[0] == '\0')
            memcpy(c->address, old->address, sizeof(c->address));
        HASH_DEL(d->changes, old);
        free(old->description);
        free(old);
    }
    HASH_ADD_STR(d->changes, node_id, c);
}

struct node_change *node_mark(struct dispatcher *d, const char *node_id, Skep__NodeState state)
{
    struct node_change *c = xcalloc(1, sizeof(*c));

    memcpy(c->node_id, node_id, strlen(node_id) + 1);
    c->state = state;
    node_change_add(d, c);
    return c;
}

void node_connected(struct dispatcher *d, const char *node_id)
{
    (void)node_mark(d, node_id, SKEP__NODE_STATE__NODE_READY);
}

void node_withdraw_down(struct dispatcher *d, struct session *s, uint64_t now_ms)
{
    struct node_change *c = NULL;

    HASH_FIND_STR(d->changes, s->node_id, c);
    if (c == NULL || c->state != SKEP__NODE_STATE__NODE_DOWN || c->left || s->reprieved)
        return;
    c->state = SKEP__NODE_STATE__NODE_DISCONNECTED;
    s->heard_ms = now_ms;
    s->reprieved = true;
}

void node_first_contact(struct dispatcher *d, const struct core_env *env, const Skep__Node *node,
                        bool booted)
{
    bool returns = node->status != NULL && node->status->state != SKEP__NODE_STATE__NODE_UNKNOWN;

    if (returns)
        d->returned_ms = env->now_ms;
    /* An agent that was running before this leader took over shows that not all hosts have booted.
     * A new node ends the wait too: it may be the replacement for hosts that are gone. */
    d->booting &= booted && returns;
}

void node_changes_clear(struct node_change **set)
{
    struct node_change *c, *next;

    HASH_ITER(hh, *set, c, next)
    {
        HASH_DEL(*set, c);
        free(c->description);
        free(c);
    }
}

/* Removes the node's attached containers from their networks: only its agent would do so
 * otherwise. */
static void remove_attached(const struct core_env *env, const char *node_id, struct store_tx *tx)
{
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(env->store, node_id, &it);
         t != NULL && !store_tx_full(tx); t = store_iter_next(&it)) {
        if (task_is_attached(t))
            store_tx_remove(tx, SKEP__KIND__KIND_TASK, t->id, 0);
    }
}

static void set_reason(Skep__NodeStatus *status, Skep__Reason reason, const char *message)
{
    status->reason = reason;
    status->message = (char *)message;
}

/* Makes a READY node DISCONNECTED while its host, which has booted, has no engine yet. Its tasks
 * have ended, and only the stored state tells a later leader so. */
static void withdraw_ready(const struct session *s, const Skep__Node *old, int64_t wall_ns,
                           Skep__NodeStatus *status)
{
    if (s == NULL || !s->booted || !s->awaits_engine || !node_is_ready(old) ||
        status->state != SKEP__NODE_STATE__NODE_READY)
        return;
    status->state = SKEP__NODE_STATE__NODE_DISCONNECTED;
    status->since = wall_ns;
    set_reason(status, REASON(AWAITS_ENGINE), AWAITS_ENGINE_TEXT);
}

/* Keeps a node from becoming READY before its engine has answered, or during a reunion. One that is
 * READY stays so while its agent restarts. */
static void delay_ready(const struct session *s, const Skep__NodeStatus *old,
                        Skep__NodeStatus *status)
{
    if (s == NULL || (!s->awaits_engine && s->reunion != REUNION_WAITS) || old == NULL ||
        status->state != SKEP__NODE_STATE__NODE_READY || old->state == status->state)
        return;
    status->state = old->state;
    status->since = old->since;
    if (s->awaits_engine)
        set_reason(status, REASON(AWAITS_ENGINE), AWAITS_ENGINE_TEXT);
    else
        set_reason(status, REASON(AWAITS_NODES), "waiting for the nodes that fell silent with it");
}

static bool has_started_successor(const struct store *s, const Skep__Task *t)
{
    struct store_iter it;

    for (const Skep__Task *next = store_slot_tasks(s, t->service_id, t->slot, &it);
         next != NULL && next->slot == t->slot; next = store_iter_next(&it)) {
        if (next->attempt > t->attempt && next->desired_state == SKEP__TASK_STATE__TASK_RUNNING &&
            next->status->state >= SKEP__TASK_STATE__TASK_ASSIGNED &&
            next->status->state <= SKEP__TASK_STATE__TASK_RUNNING)
            return true;
    }
    return false;
}

/* Gives up the tasks of a booted host whose replacements are starting. They ended with the host,
 * but its agent reports that only after the node is READY, when they would have won their slots
 * back. */
static void give_up_replaced(struct session *s, const Skep__Node *node, const struct core_env *env,
                             struct store_tx *tx)
{
    struct store_iter it;

    if (s == NULL || node->status == NULL)
        return;
    bool down = node->status->state == SKEP__NODE_STATE__NODE_DOWN;

    s->booted &= down || s->awaits_engine;
    for (const Skep__Task *t = s->booted && down ? store_node_tasks(env->store, node->id, &it)
                                                 : NULL;
         t != NULL && !store_tx_full(tx); t = store_iter_next(&it)) {
        Skep__TaskDelta delta = SKEP__TASK_DELTA__INIT;

        if (t->slot == 0 || t->desired_state != SKEP__TASK_STATE__TASK_RUNNING ||
            !has_started_successor(env->store, t))
            continue;
        delta.task_id = t->id;
        delta.desired_state = SKEP__TASK_STATE__TASK_SHUTDOWN;
        store_tx_task(tx, &delta);
    }
}

/* Tells whether the node's engine may still come: a host whose agent is early must not lose its
 * tasks sooner than one that is missing altogether. */
static bool engine_may_be_booting(const struct dispatcher *d, const Skep__Node *node)
{
    const struct session *s = session_find(d, node->id);

    return d->booting && s != NULL && s->awaits_engine && !node_is_down(node);
}

static void update_node(struct dispatcher *d, const Skep__Node *old, struct node_change *c,
                        const struct core_env *env, struct store_tx *tx)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__Node node = *old;
    Skep__NodeStatus status = SKEP__NODE_STATUS__INIT;

    if (old->status != NULL)
        status = *old->status;
    c->problem = NULL;
    if (c->description != NULL)
        node.description = describe_node(d, env, old, c, &a);
    /* Whose engine is gone runs no task, however well its agent is. */
    bool ready = c->state == SKEP__NODE_STATE__NODE_READY;
    bool engine_absent = node.description != NULL && node.description->engine_down;
    bool engine_down = c->no_engine || engine_absent;
    Skep__NodeState state =
        engine_down && !engine_may_be_booting(d, old) ? SKEP__NODE_STATE__NODE_DOWN : c->state;
    bool shutdown = node.description != NULL && node.description->shutting_down;
    const char *shutdown_text = state == SKEP__NODE_STATE__NODE_DOWN ? "the host was shut down"
                                                                     : "the host is shutting down";

    if (shutdown && state == SKEP__NODE_STATE__NODE_READY)
        state = SKEP__NODE_STATE__NODE_DISCONNECTED;
    if (status.state != state || status.since == 0)
        status.since = c->since_ns != 0 ? c->since_ns : env->wall_ns;
    status.state = state;
    if (c->left)
        set_reason(&status, REASON(NODE_LEFT), "left the swarm");
    else if (shutdown)
        set_reason(&status, REASON(NODE_SHUT_DOWN), shutdown_text);
    else if (c->in_outage && !engine_down)
        set_reason(&status, REASON(AWAITS_NODES), "fell silent together with many other nodes");
    else if (!ready && !c->no_engine)
        set_reason(&status, REASON(NODE_DOWN), "heartbeat failure");
    else if (engine_absent)
        set_reason(&status, REASON(ENGINE_DOWN), "no Docker engine runs on this node");
    else if (engine_down)
        set_reason(&status, REASON(AWAITS_ENGINE), AWAITS_ENGINE_TEXT);
    else if (c->problem != NULL)
        set_reason(&status, REASON(OTHER), c->problem);
    else
        set_reason(&status, REASON(NONE), protobuf_c_empty_string);
    if (c->address[0] != '\0')
        status.address = (char *)c->address;
    delay_ready(session_find(d, node.id), old->status, &status);
    withdraw_ready(session_find(d, node.id), old, env->wall_ns, &status);
    if (level_of_cluster(env->store) < LEVEL_5) /* it is omitted, and would count as a change */
        status.reason = REASON(NONE);
    /* Tasks with data go on waiting for a rebooted host until it can run them. */
    if ((engine_down || status.state != state) && old->description != NULL &&
        old->description->shutting_down) {
        node.description = arena_dup(&a, node.description, sizeof(*node.description));
        node.description->shutting_down = true;
    }
    node.status = &status;
    /* Expecting the version keeps a spec that changed meanwhile from being put back; a refused
     * transaction is filled again from the new object. A change of leaders changes no node. */
    if (!message_equal(&node.base, &old->base))
        store_tx_update(tx, &node.base, old->meta->version, 0);
    /* These come last, because they may fill the transaction. */
    if (c->left)
        remove_attached(env, node.id, tx);
    give_up_replaced(session_find(d, node.id), old, env, tx);
}

static bool says_left(const Skep__Node *node)
{
    return node_is_down(node) && node_reason(node) == REASON(NODE_LEFT);
}

bool node_has_left(const struct dispatcher *d, const Skep__Node *node)
{
    const struct node_change *waiting, *flying;

    HASH_FIND_STR(d->changes, node->id, waiting);
    HASH_FIND_STR(d->changes_flying, node->id, flying);
    return says_left(node) || (waiting != NULL && waiting->left) ||
           (flying != NULL && flying->left);
}

void node_note_left(struct dispatcher *d, const Skep__Node *before, const Skep__Node *after)
{
    if (after != NULL && says_left(after))
        known_add(&d->left, after->id);
    else if (before != NULL && says_left(before))
        (void)known_remove(&d->left, before->id);
}

/* Removes the old node of a host that left and joined again: the entry is useless, and would make
 * the hostname ambiguous in every command. */
static void remove_former(const struct dispatcher *d, const char *host_name,
                          const struct core_env *env, struct store_tx *tx)
{
    char name[HOST_NAME_CHARS + 1];

    host_name_clean(host_name, name);
    for (const struct known_id *k = d->left; k != NULL && !store_tx_full(tx); k = k->hh.next) {
        const Skep__Node *node = store_node(env->store, k->id);

        if (node->manager == NULL && node->description != NULL &&
            strcmp(node->description->hostname, name) == 0)
            store_tx_remove(tx, SKEP__KIND__KIND_NODE, node->id, node->meta->version);
    }
}

void node_fill(struct dispatcher *d, const struct core_env *env, struct store_tx *tx)
{
    struct node_change *c, *next;

    HASH_ITER(hh, d->changes, c, next)
    {
        if (store_tx_full(tx))
            return;
        const Skep__Node *node = store_node(env->store, c->node_id);

        HASH_DEL(d->changes, c);
        if (node == NULL) {
            free(c->description);
            free(c);
            continue;
        }
        update_node(d, node, c, env, tx);
        if (c->description != NULL &&
            (node->description == NULL || node->description->resources == NULL))
            remove_former(d, c->description->hostname, env, tx);
        HASH_ADD_STR(d->changes_flying, node_id, c);
    }
}

static void orphan_tasks(const Skep__Node *node, const struct core_env *env, struct store_tx *tx)
{
    struct store_iter it;
    const Skep__Task *t;

    for (t = store_node_tasks(env->store, node->id, &it); t != NULL && !store_tx_full(tx);
         t = store_iter_next(&it)) {
        Skep__TaskStatus status = SKEP__TASK_STATUS__INIT;
        Skep__TaskDelta delta = SKEP__TASK_DELTA__INIT;

        if (t->status->state > SKEP__TASK_STATE__TASK_RUNNING)
            continue;
        status.state = SKEP__TASK_STATE__TASK_ORPHANED;
        status.timestamp = status.applied_at = env->wall_ns;
        status.message = (char *)"task belongs to a node that has been down for a day";
        delta.task_id = t->id;
        delta.status = &status;
        store_tx_task(tx, &delta);
    }
}

void orphan_fill(struct dispatcher *d, const struct core_env *env, struct store_tx *tx)
{
    const ProtobufCMessage *o;

    ASSERT(d->leading);
    for (o = store_first(env->store, SKEP__KIND__KIND_NODE); o != NULL && !store_tx_full(tx);
         o = store_next(env->store, o)) {
        const Skep__Node *node = (const Skep__Node *)o;

        if (node_is_down(node) && env->wall_ns - node->status->since >= ORPHAN_AFTER_NS)
            orphan_tasks(node, env, tx);
    }
}
