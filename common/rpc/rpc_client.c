/* Implements the RPC client: one connection, kept up while it is wanted, and the calls on it. */
#include "common/rpc/rpc_client.h"

#include <stdlib.h>
#include <string.h>

#include "common/assert.h"
#include "common/backoff.h"
#include "common/model/legacy_text.h"
#include "common/model/level.h"
#include "common/message.h"
#include "common/random.h"
#include "common/rpc/rpc_conn.h"
#include "common/rpc/rpc_dial.h"
#include "common/rpc/rpc_keepalive.h"

/* A call's number on the wire: its slot, and above it a count that makes late answers to a former
 * call of the slot recognisable. */
enum { SLOT_BITS = 10, SLOTS_FIRST = 8 };
static_assert(RPC_CLIENT_CALLS_MAX == 1 << SLOT_BITS, "a slot is part of a call's number");

enum client_state {
    CLIENT_IDLE,      /* no connection; maybe backing off */
    CLIENT_DIALING,   /* TCP */
    CLIENT_HANDSHAKE, /* TLS */
    CLIENT_READY,
};

struct call {
    struct call *next; /* in failing */
    struct rpc_client *client;
    uint32_t number;
    uint32_t deadline_ms; /* as asked for */
    uint64_t end_ms;      /* loop time */
    bool sent;
    bool former;       /* … over the connection of that name */
    Skep__Request req; /* waits for the connection; its pointers are owned until sent */
    struct loop_timer timer;
    rpc_done_fn *done;
    void *ctx;
};

struct rpc_client {
    struct rpc *rpc;
    char *url;
    struct tls_context *tls;
    enum tls_role server_role;
    struct id server_node;
    void (*closed)(void *ctx);
    void *ctx;
    struct rpc_dial *dial;
    struct rpc_conn *conn;
    /* Stands for its calls in flight only: our certificate or roots were others when it was made.
     */
    struct rpc_conn *former;
    uint32_t former_count; /* of these calls */
    enum client_state state;
    bool dead, reached;
    struct call **slots;
    uint32_t slot_capacity, call_count, next_slot, generation;
    struct call *failing;    /* taken out of slots, waiting for their callbacks */
    struct loop_timer timer; /* CLIENT_HANDSHAKE: its deadline; CLIENT_READY: pings */
    uint64_t ping_at_ms;     /* an unanswered ping was sent then; 0 = none */
    bool proved;             /* the connection brought at least one answer */
    uint64_t retry_at_ms;    /* no attempt to connect before */
    uint32_t backoff_ms;
    uint32_t handshake_ms, pong_ms; /* how long each may take */
    struct err last_failure;
};

/* ---- calls ---- */

static void request_free(Skep__Request *req)
{
    if (req->body.data != NULL)
        xfree_secret(req->body.data, req->body.len);
    free(req->request_id.data);
    free(req->on_behalf_of);
    if (req->address != protobuf_c_empty_string)
        free(req->address);
    req->address = (char *)protobuf_c_empty_string;
    req->body.data = NULL;
    req->request_id.data = NULL;
    req->on_behalf_of = NULL;
    free(req->origin);
    req->origin = NULL;
}

/* Takes the call out of its slot; its number means nothing any more. A former connection ends with
 * its last call. */
static void call_detach(struct call *call)
{
    struct rpc_client *c = call->client;

    c->slots[call->number & (RPC_CLIENT_CALLS_MAX - 1)] = NULL;
    c->call_count--;
    loop_timer_cancel(c->rpc->loop, &call->timer);
    if (call->former && --c->former_count == 0)
        rpc_conn_free(TAKE_PTR(c->former));
}

/* done may free the client, whose memory stays until the loop's turn. */
static void call_complete(struct call *call, int rc, const Skep__Response *response,
                          const struct err *e)
{
    rpc_done_fn *done = call->done;
    void *ctx = call->ctx;

    request_free(&call->req);
    free(call);
    done(ctx, rc, response, e);
}

static void call_finish(struct call *call, int rc, const Skep__Response *response,
                        const struct err *e)
{
    call_detach(call);
    call_complete(call, rc, response, e);
}

/* Every call that was there when it began, of the former connection or all others. A callback may
 * start others, or free the client, which then completes the rest of the list itself. */
static void fail_calls(struct rpc_client *c, bool former, const struct err *why)
{
    for (uint32_t i = 0; i < c->slot_capacity; i++) {
        struct call *call = c->slots[i];

        if (call == NULL || call->former != former)
            continue;
        call_detach(call);
        ASSERT(c->slots[i] == NULL);
        call->next = c->failing;
        c->failing = call;
    }
    for (struct call *call; (call = c->failing) != NULL;) {
        c->failing = call->next;
        call_complete(call, -why->code, NULL, why);
    }
}

static void on_deadline(void *ctx, uint64_t now_ms)
{
    struct call *call = ctx;
    struct rpc_client *c = call->client;
    const char *address = rpc_address_of(c->url);
    struct err e = { 0 };

    (void)now_ms;
    if (call->sent) {
        (void)err_set(&e, ERR_TIMEOUT, "%s: no answer within %u ms", address, call->deadline_ms);
        if (call->former)
            rpc_conn_notify(c->former, RPC_FRAME_CANCEL, call->number);
        else if (c->state == CLIENT_READY)
            rpc_conn_notify(c->conn, RPC_FRAME_CANCEL, call->number);
    } else {
        (void)err_set(&e, ERR_TIMEOUT, "%s: no connection within %u ms", address,
                      call->deadline_ms);
    }
    call_finish(call, -ERR_TIMEOUT, NULL, &e);
}

static int call_send(struct call *call, struct err *e)
{
    struct rpc_client *c = call->client;
    uint64_t now_ms = loop_now_ms(c->rpc->loop), end_ms = call->end_ms;

    call->req.deadline_ms = end_ms > now_ms ? (uint32_t)(end_ms - now_ms) : 1;
    int rc = rpc_conn_send(c->conn, RPC_FRAME_REQUEST, call->number, &call->req.base, e);

    if (rc == 0) {
        call->sent = true;
        request_free(&call->req);
    }
    return rc < 0 ? err_wrap(e, rc, "%s", rpc_address_of(c->url)) : 0;
}

/* ---- connection ---- */

static void connection_close(struct rpc_client *c)
{
    loop_timer_cancel(c->rpc->loop, &c->timer);
    rpc_conn_free(c->conn);
    c->conn = NULL;
    c->state = CLIENT_IDLE;
}

/* The attempt or the connection failed: everybody waiting learns why. Later calls learn it too,
 * until the next attempt is due. */
static void connection_failed(struct rpc_client *c, const struct err *why)
{
    uint64_t now_ms = loop_now_ms(c->rpc->loop);
    struct err e;

    connection_close(c);
    (void)err_set(&e, (enum err_code)why->code, "%s: %s", rpc_address_of(c->url), why->message);
    if (c->proved) {
        c->backoff_ms = 0; /* a cut, not a failed attempt: try again at once */
        c->retry_at_ms = now_ms;
    } else {
        c->backoff_ms =
            MIN(MAX(2 * c->backoff_ms, (uint32_t)RPC_BACKOFF_MS_MIN), (uint32_t)RPC_BACKOFF_MS_MAX);
        c->retry_at_ms = now_ms + backoff_jitter_ms(c->backoff_ms, random_u64());
    }
    c->last_failure = e;
    fail_calls(c, false, &e);
}

/* Tries the name's next address after a failed handshake: this one is not a Skep server. */
static void handshake_failed(struct rpc_client *c, const struct err *why)
{
    connection_close(c);
    if (rpc_dial_next(c->dial))
        c->state = CLIENT_DIALING;
    else
        connection_failed(c, why);
}

static void on_handshake_late(void *ctx, uint64_t now_ms)
{
    struct rpc_client *c = ctx;
    struct err e = { 0 };

    (void)now_ms;
    (void)err_set(&e, ERR_UNAVAILABLE, "TLS handshake not finished within %u ms", c->handshake_ms);
    handshake_failed(c, &e);
}

static void on_response(struct call *call, const uint8_t *body, size_t size, struct err *e)
{
    struct rpc_client *c = call->client;
    ProtobufCBinaryData data = { .len = size, .data = (uint8_t *)body };
    ProtobufCMessage *message;
    int rc = rpc_decode(&data, &skep__response__descriptor, &message, e);

    if (rc < 0) {
        (void)err_wrap(e, rc, "%s: bad answer", rpc_address_of(c->url));
        call_finish(call, rc, NULL, e);
        return;
    }
    Skep__Response *response = (Skep__Response *)message;
    struct err why = { 0 };
    if (response->code != 0) {
        rc = response->code <= ERR_INTERNAL ? -(int)response->code : -ERR_INTERNAL;
        (void)err_set(&why, (enum err_code) - rc, "%s",
                      response->message[0] != '\0' ? response->message : err_str(rc));
        why.reason = response->reason != 0 ? (Skep__Reason)response->reason
                                           : legacy_error_reason(response->message);
    }
    call_finish(call, rc, response, &why);
    message_free(&response->base);
}

static int client_on_frame(void *ctx, enum rpc_frame_kind kind, uint32_t number,
                           const uint8_t *body, size_t size, struct err *e)
{
    struct rpc_client *c = ctx;
    uint32_t slot = number & (RPC_CLIENT_CALLS_MAX - 1);

    c->proved |= c->state == CLIENT_READY;
    if (kind == RPC_FRAME_PONG)
        return 0;
    if (kind != RPC_FRAME_RESPONSE)
        return err_set(e, ERR_PROTO, "unexpected frame");
    struct call *call = slot < c->slot_capacity ? c->slots[slot] : NULL;
    if (call != NULL && call->number == number && call->sent)
        on_response(call, body, size, e);
    return 0; /* else the answer to a call that timed out */
}

static void connect_now(struct rpc_client *c)
{
    c->state = CLIENT_DIALING;
    c->proved = c->reached = false;
    rpc_dial_start(c->dial);
}

/* ---- a connection whose time is over ---- */

static void on_former_closed(void *ctx, const struct err *why)
{
    struct rpc_client *c = ctx;
    struct err e;

    (void)err_set(&e, (enum err_code)why->code, "%s: %s", rpc_address_of(c->url), why->message);
    fail_calls(c, true, &e); /* it ends with the last of them */
}

static const struct rpc_conn_ops former_ops = { .on_frame = client_on_frame,
                                                .on_closed = on_former_closed };

/* The server knows us by a certificate that was replaced. Calls in flight end where they are,
 * others go over a new connection. */
static void leave_connection(struct rpc_client *c)
{
    struct rpc_conn *conn = TAKE_PTR(c->conn);

    c->state = CLIENT_IDLE;
    for (uint32_t i = 0; i < c->slot_capacity; i++) {
        if (c->slots[i] != NULL && c->slots[i]->sent) {
            c->slots[i]->former = true;
            c->former_count++;
        }
    }
    if (c->former_count == 0) {
        rpc_conn_free(conn);
        return;
    }
    c->former = conn;
    rpc_conn_set_ops(conn, &former_ops);
    connect_now(c);
}

/* Would a handshake of now accept this server? Calls that are cut here may be tried again. */
static bool still_trusted(struct rpc_conn *conn, struct err *e)
{
    struct err why = { 0 };

    if (rpc_conn_check(conn, &why) >= 0)
        return true;
    (void)err_set(e, ERR_UNAVAILABLE, "connection closed: %s", why.message);
    return false;
}

/* Our certificate and our roots are replaced while connections stand. True when c->conn is over. */
static bool follow_credentials(struct rpc_client *c)
{
    struct err e;

    if (c->former != NULL && !still_trusted(c->former, &e))
        on_former_closed(c, &e);
    if (c->dead)
        return true;
    if (!still_trusted(c->conn, &e)) {
        connection_failed(c, &e);
        return true;
    }
    if (!rpc_conn_outdated(c->conn))
        return false;
    if (c->former != NULL) {
        (void)err_set(&e, ERR_UNAVAILABLE, "connection closed: the certificate was replaced twice");
        on_former_closed(c, &e);
    }
    if (!c->dead)
        leave_connection(c);
    return true;
}

/* A dead peer answers no pings; without calls in flight there is no hurry to know. */
static void on_ping_timer(void *ctx, uint64_t now_ms)
{
    struct rpc_client *c = ctx;
    struct err e = { 0 };

    if (follow_credentials(c))
        return;
    uint64_t received_ms = rpc_conn_received_ms(c->conn), silent_ms = now_ms - received_ms;

    if (received_ms >= c->ping_at_ms)
        c->ping_at_ms = 0;
    if (c->ping_at_ms != 0 && now_ms - c->ping_at_ms >= c->pong_ms) {
        (void)err_set(&e, ERR_UNAVAILABLE, "no sign of life for %u ms", (unsigned)silent_ms);
        connection_failed(c, &e);
        return;
    }
    if (c->ping_at_ms == 0 &&
        silent_ms >= (c->call_count > 0 ? (uint64_t)RPC_PING_MS : (uint64_t)RPC_IDLE_PING_MS)) {
        rpc_conn_notify(c->conn, RPC_FRAME_PING, 0);
        c->ping_at_ms = now_ms;
    }
    loop_timer_set(c->rpc->loop, &c->timer, now_ms + RPC_PING_MS / 2, on_ping_timer, c);
}

static int check_server(struct rpc_client *c, struct err *e)
{
    struct tls_peer peer;

    if (c->tls == NULL)
        return 0;
    if (!rpc_conn_peer(c->conn, &peer) || !peer.handshake_done)
        return err_set(e, ERR_UNAUTHENTICATED, "no TLS handshake");
    if (c->server_role != TLS_ROLE_NONE &&
        (!peer.has_identity || peer.identity.role != c->server_role))
        return err_set(e, ERR_UNAUTHENTICATED, "the server has another role than expected");
    if (c->server_node.s[0] != '\0' &&
        (!peer.has_identity || !id_equal(&peer.identity.node, &c->server_node)))
        return err_set(e, ERR_UNAUTHENTICATED, "this is node %s, not node %s",
                       peer.has_identity ? peer.identity.node.s : "?", c->server_node.s);
    return 0;
}

static int client_on_ready(void *ctx, struct err *e)
{
    struct rpc_client *c = ctx;
    int rc = check_server(c, e);

    if (rc < 0)
        return rc;
    c->state = CLIENT_READY;
    c->proved = false;
    c->ping_at_ms = 0;
    loop_timer_set(c->rpc->loop, &c->timer, loop_now_ms(c->rpc->loop) + RPC_PING_MS / 2,
                   on_ping_timer, c);
    for (uint32_t i = 0; i < c->slot_capacity; i++) {
        struct call *call = c->slots[i];
        struct err why = { 0 };

        if (call == NULL || call->sent)
            continue;
        rc = call_send(call, &why);
        if (rc < 0)
            call_finish(call, rc, NULL, &why);
        if (c->dead)
            return 0;
    }
    return 0;
}

static void client_on_closed(void *ctx, const struct err *why)
{
    struct rpc_client *c = ctx;
    struct tls_peer peer;

    /* This ends, because each such attempt uses up one of the few stored tickets. */
    if (c->state == CLIENT_HANDSHAKE && rpc_conn_peer(c->conn, &peer) && peer.try_again) {
        connection_close(c);
        connect_now(c);
        return;
    }
    if (c->state == CLIENT_HANDSHAKE) {
        handshake_failed(c, why);
        return;
    }
    if (c->closed != NULL)
        c->closed(c->ctx);
    connection_failed(c, why);
}

static const struct rpc_conn_ops client_ops = { .on_ready = client_on_ready,
                                                .on_frame = client_on_frame,
                                                .on_closed = client_on_closed };

static void on_dialed(void *ctx, nng_stream *stream, const struct err *why)
{
    struct rpc_client *c = ctx;
    struct rpc_conn_options o = { .tls = c->tls,
                                  .address = rpc_address_of(c->url),
                                  .message_bytes_max = RPC_MESSAGE_BYTES_MAX,
                                  .ops = &client_ops,
                                  .ctx = c };

    ASSERT(c->state == CLIENT_DIALING);
    if (stream == NULL) {
        connection_failed(c, why);
        return;
    }
    c->conn = rpc_conn_new(c->rpc, stream, &o);
    c->state = CLIENT_HANDSHAKE;
    c->reached = true;
    loop_timer_set(c->rpc->loop, &c->timer, loop_now_ms(c->rpc->loop) + c->handshake_ms,
                   on_handshake_late, c);
}

static void on_backing_off(void *ctx, uint64_t now_ms)
{
    struct call *call = ctx;
    struct err why = call->client->last_failure;

    (void)now_ms;
    call_finish(call, -why.code, NULL, &why);
}

/* ---- public ---- */

struct rpc_client *rpc_client_new(struct rpc *rpc, const struct rpc_client_options *o,
                                  struct err *e)
{
    struct rpc_client *c = xcalloc(1, sizeof(*c));

    c->rpc = rpc;
    c->url = xstrdup(o->url);
    c->tls = o->tls;
    if (c->tls != NULL)
        tls_context_ref(c->tls);
    c->server_role = o->server_role;
    c->handshake_ms = TLS_HANDSHAKE_MS_MAX;
    c->pong_ms = RPC_SILENCE_MS_MAX - RPC_PING_MS;
    c->closed = o->closed;
    c->ctx = o->ctx;
    if (o->server_node_id != NULL)
        c->server_node = id_from_str(o->server_node_id);
    if ((strncmp(c->url, "tls+", 4) == 0) == (c->tls != NULL))
        c->dial = rpc_dial_new(rpc, c->url, on_dialed, c, e);
    else
        (void)err_set(e, ERR_INVALID, "TLS context and scheme do not fit");
    if (c->dial != NULL)
        return c;
    (void)err_wrap(e, -e->code, "%s", rpc_address_of(o->url));
    rpc_client_free(c);
    return NULL;
}

void rpc_client_free(struct rpc_client *c)
{
    struct err why = { 0 };

    if (c == NULL)
        return;
    ASSERT(!c->dead);
    c->dead = true;
    connection_close(c);
    rpc_dial_free(c->dial);
    (void)err_set(&why, ERR_CANCELED, "%s: canceled", rpc_address_of(c->url));
    fail_calls(c, false, &why);
    fail_calls(c, true, &why);
    if (c->tls != NULL)
        tls_context_unref(c->tls);
    free(c->url);
    free(c->slots);
    c->slots = NULL;
    c->slot_capacity = 0;
    rpc_bury(c->rpc, c);
}

void rpc_client_set_patience(struct rpc_client *c, uint32_t patience_ms)
{
    c->handshake_ms = c->pong_ms = patience_ms;
}

void rpc_client_require_server(struct rpc_client *c, enum tls_role role)
{
    ASSERT(c->call_count == 0 && role != TLS_ROLE_NONE);
    c->server_role = role; /* also for a handshake that has begun without checks */
    if (c->state == CLIENT_READY && (!still_trusted(c->conn, NULL) || check_server(c, NULL) < 0))
        connection_close(c); /* the next handshake says what is wrong */
}

uint32_t rpc_client_call_count(const struct rpc_client *c)
{
    return c->call_count;
}

bool rpc_client_reached(const struct rpc_client *c)
{
    return c->reached;
}

bool rpc_client_connected(const struct rpc_client *c)
{
    return c->state == CLIENT_READY;
}

/* A slot that is free, preferring one not used lately. */
static uint32_t find_slot(struct rpc_client *c)
{
    if (c->call_count == c->slot_capacity) {
        uint32_t capacity = MAX(2 * c->slot_capacity, (uint32_t)SLOTS_FIRST);

        c->slots = xrealloc_array(c->slots, capacity, sizeof(struct call *));
        for (uint32_t i = c->slot_capacity; i < capacity; i++)
            c->slots[i] = NULL;
        c->next_slot = c->slot_capacity;
        c->slot_capacity = capacity;
    }
    while (c->slots[c->next_slot] != NULL)
        c->next_slot = (c->next_slot + 1) % c->slot_capacity;
    uint32_t slot = c->next_slot;
    c->next_slot = (slot + 1) % c->slot_capacity;
    return slot;
}

static int fill_body(Skep__Request *req, const struct rpc_request *r, struct err *e)
{
    size_t size = r->raw_body != NULL ? r->raw_body->len
                  : r->body != NULL   ? protobuf_c_message_get_packed_size(r->body)
                                      : 0;

    if (size > RPC_MESSAGE_BYTES_MAX - 1024) /* room for the envelope */
        return err_set(e, ERR_TOO_BIG, "request of %zu bytes, at most %d fit", size,
                       RPC_MESSAGE_BYTES_MAX - 1024);
    req->body.len = size;
    if (size == 0)
        return 0;
    req->body.data = xmalloc(size);
    if (r->raw_body != NULL)
        memcpy(req->body.data, r->raw_body->data, size);
    else
        (void)protobuf_c_message_pack(r->body, req->body.data); /* returns size */
    return 0;
}

static void fill_rest(Skep__Request *req, const struct rpc_request *r)
{
    req->method = r->method;
    req->feature_level = r->client_level;
    if (r->address != NULL) {
        req->address = xstrdup(r->address);
        req->version = (char *)SKEP_VERSION;
        req->feature_level = LEVEL_NEWEST;
    }
    if (r->request_id != NULL) {
        req->request_id.data = xmemdup(r->request_id, 16);
        req->request_id.len = 16;
    }
    if (r->origin != NULL)
        req->origin = (Skep__Origin *)message_clone(&r->origin->base);
    if (r->on_behalf_of != NULL)
        req->on_behalf_of = (Skep__Caller *)message_clone(&r->on_behalf_of->base);
}

static struct call *call_new(struct rpc_client *c, const struct rpc_request *r, struct err *e)
{
    struct call *call = xcalloc(1, sizeof(*call));

    skep__request__init(&call->req);
    if (fill_body(&call->req, r, e) < 0) {
        free(call);
        return NULL;
    }
    fill_rest(&call->req, r);
    call->client = c;
    call->deadline_ms = r->deadline_ms;
    call->end_ms = loop_now_ms(c->rpc->loop) + r->deadline_ms;
    return call;
}

int rpc_call_start(struct rpc_client *c, const struct rpc_request *r, rpc_done_fn *done, void *ctx,
                   struct err *e)
{
    ASSERT(r->deadline_ms > 0);
    ASSERT(r->deadline_ms <= RPC_DEADLINE_MS_MAX);
    if (c->dead)
        return err_set(e, ERR_CANCELED, "the connection was given up");
    if (c->call_count >= RPC_CLIENT_CALLS_MAX)
        return err_set(e, ERR_BUSY, "%s: too many calls at once", rpc_address_of(c->url));
    struct call *call = call_new(c, r, e);
    if (call == NULL)
        return err_wrap(e, -ERR_TOO_BIG, "%s", rpc_address_of(c->url));
    call->done = done;
    call->ctx = ctx;
    uint32_t slot = find_slot(c);
    call->number = ++c->generation << SLOT_BITS | slot;
    int rc = c->state == CLIENT_READY ? call_send(call, e) : 0;
    if (rc < 0) {
        request_free(&call->req);
        free(call);
        return rc;
    }
    c->slots[slot] = call;
    c->call_count++;
    if (c->state == CLIENT_IDLE && loop_now_ms(c->rpc->loop) < c->retry_at_ms) {
        loop_timer_set(c->rpc->loop, &call->timer, 0, on_backing_off, call);
        return 0;
    }
    loop_timer_set(c->rpc->loop, &call->timer, call->end_ms, on_deadline, call);
    if (c->state == CLIENT_IDLE)
        connect_now(c);
    return 0;
}

void rpc_client_keep_alive(struct rpc_client *c, const struct rpc_request *r, uint32_t period_ms)
{
    Skep__Request req = SKEP__REQUEST__INIT;

    if (c->state != CLIENT_READY || fill_body(&req, r, NULL) < 0)
        return;
    fill_rest(&req, r);
    req.deadline_ms = r->deadline_ms;
    /* No call has this number, so the answers are dropped like late ones. */
    rpc_conn_keep_alive(c->conn, ++c->generation << SLOT_BITS, &req.base, period_ms);
    request_free(&req);
}
