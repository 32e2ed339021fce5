/* Handles agents' registration and heartbeats. */
#include "managerd/tasks/core/dispatcher/dispatcher.h"

#include <inttypes.h>
#include <string.h>

#include "common/assert.h"
#include "common/hash.h"
#include "common/message.h"
#include "common/model/node.h"
#include "managerd/model/machines.h"
#include "managerd/tasks/core/dispatcher/clones.h"
#include "managerd/tasks/core/dispatcher/internal.h"

enum { HEARTBEAT_DEFAULT_MS = 5000, HEARTBEAT_MIN_MS = 100 };

static bool session_match(const void *value, const void *key)
{
    return strcmp(((const struct session *)value)->node_id, key) == 0;
}

struct session *session_find(const struct dispatcher *d, const char *node_id)
{
    return map_find(&d->by_node, hash_str(node_id, 0), session_match, node_id);
}

void session_queue(struct dispatcher *d, struct session *s)
{
    if (s->queued)
        return;
    s->queued = true;
    s->queue_next = d->queue;
    d->queue = s;
}

static void unqueue(struct session **at, const struct session *s)
{
    while (s->queued && *at != NULL) {
        if (*at == s) {
            *at = s->queue_next;
            break;
        }
        at = &(*at)->queue_next;
    }
}

void session_drop(struct dispatcher *d, struct session *s)
{
    unqueue(&d->queue, s);
    unqueue(&d->wave, s);
    DL_DELETE(d->sessions, s);
    map_remove(&d->by_node, hash_str(s->node_id, 0), s);
    if (d->taken == s)
        d->taken = NULL;
    free(s->held);
    free(s->health);
    assign_forget(s);
    networks_forget(d, s);
    free(s);
}

static void return_call(struct dispatcher *d, void **parked, bool dismissed)
{
    if (*parked == NULL)
        return;
    d->returned = xrealloc_array(d->returned, d->returned_count + 1, sizeof(*d->returned));
    d->returned[d->returned_count++] = (struct returned_call){ TAKE_PTR(*parked), dismissed };
}

void session_return_call(struct dispatcher *d, void **parked)
{
    return_call(d, parked, false);
}

void session_dismiss(struct dispatcher *d, struct session *s)
{
    return_call(d, &s->net_parked, false);
    return_call(d, &s->parked, true); /* answered first: the other one ends the session */
}

void session_return_calls(struct dispatcher *d, struct session *s)
{
    session_return_call(d, &s->parked);
    session_return_call(d, &s->net_parked);
}

uint64_t heartbeat_period_ms(const struct core_env *env)
{
    const Skep__Cluster *cluster = store_cluster(env->store);
    int64_t ns = cluster != NULL && cluster->spec != NULL ? cluster->spec->heartbeat_period : 0;

    if (ns <= 0)
        return HEARTBEAT_DEFAULT_MS;
    return MAX((uint64_t)ns / 1000000u, (uint64_t)HEARTBEAT_MIN_MS);
}

/* Chooses the time until an agent's next heartbeat. Heartbeats also tell an agent that its leader
 * is gone, so small clusters send more of them than the period asks for, and clusters of thousands
 * slightly fewer. A jitter of a tenth spreads them out; those due at about the same time share a
 * slot, because waking a manager costs more than a heartbeat. */
static uint32_t next_beat_ms(const struct dispatcher *d, const struct core_env *env)
{
    uint64_t period = heartbeat_period_ms(env);
    uint64_t often = MAX(period / 5, (uint64_t)DISPATCHER_BEAT_MS_MIN);
    uint64_t affordable = d->by_node.count * UINT64_C(1000) / DISPATCHER_BEATS_PER_S;
    uint64_t beat = MIN(period, MAX(often, affordable));
    /* Shifts the range above the period when there are thousands of nodes. */
    uint64_t low = affordable < period ? beat - beat / 10 : beat + beat / 10;

    uint64_t ms = prng_range(env->prng, low, low + beat / 5);

    return (uint32_t)(ms - (env->now_ms + ms) % DISPATCHER_BEAT_SLOT_MS);
}

uint32_t dispatcher_return_ms(const struct store *s)
{
    size_t nodes = MIN(store_count(s, SKEP__KIND__KIND_NODE), (size_t)DISPATCHER_SESSIONS_MAX);

    return nodes > DISPATCHER_RETURNS_PER_S ? (uint32_t)(nodes * 1000 / DISPATCHER_RETURNS_PER_S)
                                            : 0;
}

static void note_heard(struct dispatcher *d, struct session *s, const struct core_env *env)
{
    s->heard = true;
    s->heard_ms = env->now_ms;
    s->period_ms = heartbeat_period_ms(env);
    if (s->missed) {
        node_connected(d, s->node_id);
        d->managers_told = false;
    }
    s->late = s->missed = false;
}

static int register_allowed(struct session *s, const struct core_env *env, struct err *e)
{
    if (env->now_ms - s->register_window_ms >= DISPATCHER_REGISTER_WINDOW_MS) {
        s->register_window_ms = env->now_ms;
        s->register_count = 0;
    }
    if (s->register_count >= DISPATCHER_REGISTER_MAX)
        return err_set(e, ERR_RATE, "node %s registers more than %d times in %d s", s->node_id,
                       DISPATCHER_REGISTER_MAX, DISPATCHER_REGISTER_WINDOW_MS / 1000);
    s->register_count++;
    return 0;
}

static struct session *session_of_node(struct dispatcher *d, const char *node_id)
{
    struct session *s = session_find(d, node_id);

    if (s == NULL) {
        s = xcalloc(1, sizeof(*s));
        memcpy(s->node_id, node_id, strlen(node_id) + 1);
        s->closed = true;
        DL_APPEND(d->sessions, s);
        map_add(&d->by_node, hash_str(node_id, 0), s);
    }
    return s;
}

static void queue_ready(struct dispatcher *d, const struct dispatcher_call *call,
                        const Skep__NodeDescription *description)
{
    struct session *s = session_find(d, call->node_id);
    struct node_change *c = xcalloc(1, sizeof(*c));

    memcpy(c->node_id, call->node_id, strlen(call->node_id) + 1);
    c->state = SKEP__NODE_STATE__NODE_READY;
    (void)snprintf(c->address, sizeof(c->address), "%s", call->address);
    c->description = (Skep__NodeDescription *)message_clone(&description->base);
    if (!s->awaits_engine) {
        s->engine_ms = call->env->now_ms;
        s->engine_overdue = false;
    }
    s->awaits_engine = description->engine == NULL && description->agent_version[0] != '\0';
    node_change_add(d, c);
}

/* Returns the cluster's generation; 1 if a new cluster was never forced. */
static uint64_t generation_of(const struct store *s)
{
    const Skep__Cluster *cluster = store_cluster(s);

    return cluster != NULL ? MAX(cluster->generation, (uint64_t)1) : 1;
}

/* Is this the node's host, started again before its old session has ended, or a clone of it? The
 * host as it was before cannot answer any more. */
static int take_over(struct dispatcher *d, struct session *s, const struct core_env *env,
                     const char *boot_id, struct err *e)
{
    (void)dispatcher_note_lag(d, env);
    if (s->closed || strncmp(s->boot_id, boot_id, sizeof(s->boot_id) - 1) == 0)
        return 0;
    if (s->rival_ms == 0 || strncmp(s->rival, boot_id, sizeof(s->rival) - 1) != 0) {
        (void)snprintf(s->rival, sizeof(s->rival), "%s", boot_id);
        s->rival_ms = env->now_ms;
        s->heard = false;
        assign_want_beat(d, s);
    }
    if (s->heard)
        return err_set(e, ERR_CONFLICT,
                       "another machine is connected as node %s; is this host a clone? "
                       "leave and join again here, or wait until the other one is gone",
                       s->node_id);
    if (lag_counted_ms(&d->input_lag, (int64_t)s->rival_ms) < DISPATCHER_RIVAL_MS)
        return err_set(e, ERR_BUSY,
                       "node %s was connected a moment ago, before its host started again or from "
                       "another machine: asking whether that is still there",
                       s->node_id);
    return 0;
}

int dispatcher_open(struct dispatcher *d, const struct dispatcher_call *c,
                    const Skep__SessionRequest *req, Skep__SessionResponse *ret, struct err *e)
{
    const Skep__Node *node = store_node(c->env->store, c->node_id);

    ASSERT(d->leading);
    if (node == NULL)
        return err_set(e, ERR_NOT_FOUND,
                       "node %s is not part of this cluster: it was removed; leave and join again",
                       c->node_id);
    if (node_has_left(d, node))
        return err_set(e, ERR_PERMISSION, "node %s has left this swarm: let it join again",
                       c->node_id);
    if (req->generation > generation_of(c->env->store))
        return err_set(e, ERR_PERMISSION,
                       "this manager is of generation %" PRIu64 " of the cluster, node %s has "
                       "served %" PRIu64 ": --force-new-cluster left it behind; let it leave and "
                       "join again",
                       generation_of(c->env->store), c->node_id, req->generation);
    if (req->description == NULL || req->description->resources == NULL)
        return err_set(e, ERR_INVALID, "description: missing");
    if (d->by_node.count >= DISPATCHER_SESSIONS_MAX)
        return err_set(e, ERR_TOO_BIG, "more than %d sessions", DISPATCHER_SESSIONS_MAX);

    struct session *s = session_of_node(d, c->node_id);
    const Skep__Machine caller = clones_caller(c, req);

    if (!machines_admit(node, &caller))
        return machines_explain(node, c->address, ERR_CONFLICT, e);
    if (s->id.s[0] == '\0')
        node_first_contact(d, c->env, node, req->booted);
    /* A holder that an operator has decided against is not asked. */
    int rc = machines_refuse_boot(node, s->boot_id) ? 0 : take_over(d, s, c->env, req->boot_id, e);
    if (rc == 0)
        rc = register_allowed(s, c->env, e); /* of which a clone takes none */
    if (rc < 0)
        return rc;

    /* An agent tells of the boot only in its first session. It counts until the node is READY. */
    s->booted &= s->awaits_engine || !node_is_ready(node);
    s->booted = req->booted || (s->booted && strcmp(s->boot_id, req->boot_id) == 0);
    if (req->booted)
        s->unreported_ns = c->env->wall_ns;
    s->awaits_engine &= !req->booted; /* each boot gets the whole wait */
    reunion_join(d, s, c->env->now_ms);
    session_return_calls(d, s);
    assign_forget(s);
    free(TAKE_PTR(s->health));
    s->id = id_from_prng(c->env->prng);
    (void)snprintf(s->boot_id, sizeof(s->boot_id), "%s", req->boot_id);
    s->fingerprint = req->fingerprint;
    s->closed = s->missed = s->reprieved = false;
    note_heard(d, s, c->env);
    s->rival_ms = 0;
    s->beat_due = false;
    s->token = 0;
    s->resume_after[0] = '\0';
    s->net_asked = false;
    s->net_token = 0;
    networks_reset(d, s); /* what others wait for stays owed until it asks on */
    s->managers_told = d->managers_version;
    queue_ready(d, c, req->description);

    skep__session_response__init(ret);
    ret->session_id = arena_strdup(c->arena, s->id.s);
    ret->heartbeat_ms = s->beat_ms = next_beat_ms(d, c->env);
    ret->return_ms = dispatcher_return_ms(c->env->store);
    ret->generation = generation_of(c->env->store);
    ret->node = (Skep__Node *)node; /* borrowed: the answer is packed before the next apply */
    return 0;
}

struct session *session_check(struct dispatcher *d, const struct dispatcher_call *c,
                              const char *session_id, struct err *e)
{
    struct session *s = session_find(d, c->node_id);
    const Skep__Node *node = store_node(c->env->store, c->node_id);

    if (s != NULL && s->closed && strcmp(s->id.s, session_id) == 0)
        node_withdraw_down(d, s, c->env->now_ms);
    /* An operator may have chosen another machine since the session began. */
    if (s == NULL || s->closed || strcmp(s->id.s, session_id) != 0 ||
        (node != NULL && machines_refuse_boot(node, s->boot_id))) {
        (void)err_set(e, ERR_STALE, "session invalid: register again"); /* NULL says so */
        return NULL;
    }
    note_heard(d, s, c->env);
    return s;
}

int dispatcher_beat(struct dispatcher *d, const struct dispatcher_call *c,
                    const Skep__HeartbeatRequest *req, uint32_t *ret_beat_ms, struct err *e)
{
    struct session *s = session_check(d, c, req->session_id, e);

    if (s == NULL)
        return -ERR_STALE;
    s->managers_told = d->managers_version;
    health_take(d, c->env->store, s, req->health);
    if (req->description != NULL)
        queue_ready(d, c, req->description);
    *ret_beat_ms = s->beat_ms = next_beat_ms(d, c->env);
    return 0;
}

/* ---- managers that come and go ---- */

static bool is_behind(const struct dispatcher *d, const struct session *s)
{
    return !s->closed && !s->missed && s->managers_told != d->managers_version;
}

void news_spread(struct dispatcher *d)
{
    size_t asked = 0;

    d->managers_told = dispatcher_managers_told(d);
    for (struct session *s = d->managers_told ? NULL : d->sessions;
         s != NULL && asked < DISPATCHER_NEWS_PER_SCAN; s = s->next) {
        if (!is_behind(d, s) || s->beat_due)
            continue;
        assign_want_beat(d, s);
        asked++;
    }
}

void dispatcher_managers_changed(struct dispatcher *d)
{
    d->managers_version++;
    d->managers_told = false;
    news_spread(d);
}

bool dispatcher_managers_told(const struct dispatcher *d)
{
    for (const struct session *s = d->managers_told ? NULL : d->sessions; s != NULL; s = s->next) {
        if (is_behind(d, s))
            return false;
    }
    return true;
}

bool dispatcher_session_valid(const struct dispatcher *d, const char *node_id,
                              const char *session_id)
{
    const struct session *s = session_find(d, node_id);

    return s != NULL && !s->closed && strcmp(s->id.s, session_id) == 0;
}
