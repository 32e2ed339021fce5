#include "common/rpc/rpc_conn.h"

#include <string.h>

#include "common/assert.h"
#include "common/rpc/rpc_keepalive.h"
#include "common/rpc/rpc_stream.h"

struct rpc_conn {
    struct rpc *rpc;
    struct rpc_stream *stream;
    struct rpc_keepalive *keepalive; /* NULL: none */
    struct rpc_conn_options o;
    bool dead;    /* freed; memory still there for the callers on the stack */
    bool closing; /* on_closed was called */
    bool ready;
    uint64_t received_ms;
    struct buf in, out;
    struct loop_deferred flush;
    struct loop_timer delayed;
    struct loop_timer more; /* armed while whole frames in `in` wait for their turn */
    uint32_t turn_count;    /* frames handed on in this turn, which may span several reads */
    uint32_t delayed_count; /* frames in out that have time */
    uint32_t large;         /* size of the large message being received; 0: none */
    size_t skip;            /* bytes of a refused message still to be discarded */
};

enum { AWAITED_BYTES_MAX = 128 << 10 }; /* limited, so that a slow peer shows progress */

/* A full output buffer still has room for a heartbeat or a refusal for each open call. */
enum { SMALL_FRAME_BYTES = 256, RESERVED_BYTES = SMALL_FRAME_BYTES * RPC_CLIENT_CALLS_MAX };

static const uint8_t preface[RPC_PREFACE_BYTES] = { 'S', 'K', 'E', 'P', 0, 0, 0, 1 };

static void put_u32(uint8_t *at, uint32_t value)
{
    at[0] = (uint8_t)(value >> 24);
    at[1] = (uint8_t)(value >> 16);
    at[2] = (uint8_t)(value >> 8);
    at[3] = (uint8_t)value;
}

static uint32_t get_u32(const uint8_t *at)
{
    return (uint32_t)at[0] << 24 | (uint32_t)at[1] << 16 | (uint32_t)at[2] << 8 | at[3];
}

static size_t frame_bytes_max(const struct rpc_conn *c)
{
    return RPC_HEADER_BYTES + c->o.message_bytes_max;
}

/* ---- ending ---- */

static void close_with(struct rpc_conn *c, const struct err *why)
{
    if (c->dead || c->closing)
        return;
    c->closing = true;
    c->o.ops->on_closed(c->o.ctx, why);
}

void rpc_conn_free(struct rpc_conn *c)
{
    if (c == NULL)
        return;
    ASSERT(!c->dead);
    c->dead = true;
    rpc_keepalive_free(c->keepalive);
    rpc_stream_free(c->stream);
    loop_defer_cancel(c->rpc->loop, &c->flush);
    loop_timer_cancel(c->rpc->loop, &c->delayed);
    loop_timer_cancel(c->rpc->loop, &c->more);
    buf_deinit(&c->out);
    buf_deinit(&c->in);
    rpc_bury(c->rpc, c);
}

void rpc_conn_set_ops(struct rpc_conn *c, const struct rpc_conn_ops *ops)
{
    c->o.ops = ops;
}

/* ---- sending ---- */

static void flush(void *ctx, uint64_t now_ms)
{
    struct rpc_conn *c = ctx;

    (void)now_ms;
    if (!c->closing && c->out.size > 0 && rpc_stream_send(c->stream, &c->out))
        c->delayed_count = 0;
}

static void on_room(void *ctx)
{
    flush(ctx, 0);
}

/* Appends a frame whose body packs to size bytes. Returns false if out has no room. */
static bool pack_frame(struct buf *out, enum rpc_frame_kind kind, uint32_t call,
                       const ProtobufCMessage *body, size_t size)
{
    uint8_t *at = buf_reserve(out, RPC_HEADER_BYTES + size);

    if (at == NULL)
        return false;
    memset(at, 0, RPC_HEADER_BYTES);
    put_u32(at, (uint32_t)size);
    put_u32(at + 4, call);
    at[8] = (uint8_t)kind;
    if (body != NULL)
        (void)protobuf_c_message_pack(body, at + RPC_HEADER_BYTES); /* returns size */
    buf_commit(out, RPC_HEADER_BYTES + size);
    return true;
}

static int add_frame(struct rpc_conn *c, enum rpc_frame_kind kind, uint32_t call,
                     const ProtobufCMessage *body, struct err *e)
{
    size_t size = body != NULL ? protobuf_c_message_get_packed_size(body) : 0;
    size_t reserved = RPC_HEADER_BYTES + size > SMALL_FRAME_BYTES ? RESERVED_BYTES : 0;

    if (size > c->o.message_bytes_max)
        return err_set(e, ERR_TOO_BIG, "message of %zu bytes, at most %zu fit", size,
                       c->o.message_bytes_max);
    if (c->out.size + RPC_HEADER_BYTES + size + reserved > c->out.size_max ||
        !pack_frame(&c->out, kind, call, body, size))
        return err_set(e, ERR_BUSY, "the other side does not read its messages");
    return 0;
}

void rpc_conn_keep_alive(struct rpc_conn *c, uint32_t call, const ProtobufCMessage *request,
                         uint32_t period_ms)
{
    struct buf frame = BUF_INIT(frame_bytes_max(c));
    size_t size = protobuf_c_message_get_packed_size(request);

    if (c->keepalive == NULL)
        c->keepalive = rpc_keepalive_new(c->rpc->loop, c->stream);
    if (c->keepalive != NULL && pack_frame(&frame, RPC_FRAME_REQUEST, call, request, size))
        rpc_keepalive_set(c->keepalive, frame, period_ms);
}

int rpc_conn_send(struct rpc_conn *c, enum rpc_frame_kind kind, uint32_t call,
                  const ProtobufCMessage *body, struct err *e)
{
    int rc = add_frame(c, kind, call, body, e);

    if (rc == 0)
        loop_defer(c->rpc->loop, &c->flush, flush, c);
    return rc;
}

int rpc_conn_send_delayed(struct rpc_conn *c, enum rpc_frame_kind kind, uint32_t call,
                          const ProtobufCMessage *body, struct err *e)
{
    int rc = add_frame(c, kind, call, body, e);

    if (rc < 0)
        return rc;
    if (++c->delayed_count >= RPC_DELAYED_FRAMES_MAX)
        loop_defer(c->rpc->loop, &c->flush, flush, c);
    else if (!loop_timer_armed(&c->delayed))
        loop_timer_set(c->rpc->loop, &c->delayed, loop_now_ms(c->rpc->loop) + RPC_DELAY_MS, flush,
                       c);
    return 0;
}

void rpc_conn_notify(struct rpc_conn *c, enum rpc_frame_kind kind, uint32_t call)
{
    int rc = rpc_conn_send(c, kind, call, NULL, NULL);

    (void)rc;
}

/* ---- receiving ---- */

/* Tells whether the connection has priority: its peer is a manager or on the local socket. */
static bool goes_first(const struct rpc_conn *c)
{
    struct tls_peer peer;

    return !rpc_stream_peer(c->stream, &peer) || peer.identity.role == TLS_ROLE_MANAGER;
}

static int take_preface(struct rpc_conn *c, size_t *at, struct err *e)
{
    if (c->in.size < RPC_PREFACE_BYTES)
        return 0;
    if (memcmp(c->in.data, preface, 4) != 0)
        return err_set(e, ERR_PROTO, "does not speak this protocol");
    if (memcmp(c->in.data, preface, RPC_PREFACE_BYTES) != 0)
        return err_set(e, ERR_UNSUPPORTED, "speaks another version of this protocol");
    *at = RPC_PREFACE_BYTES;
    c->ready = true;
    if (goes_first(c))
        rpc_stream_go_first(c->stream);
    return c->o.ops->on_ready(c->o.ctx, e);
}

static int check_header(const struct rpc_conn *c, const uint8_t *header, struct err *e)
{
    uint32_t size = get_u32(header);
    bool has_body = header[8] == RPC_FRAME_REQUEST || header[8] == RPC_FRAME_RESPONSE;

    if (header[8] < RPC_FRAME_REQUEST || header[8] > RPC_FRAME_PONG || header[9] != 0 ||
        header[10] != 0 || header[11] != 0)
        return err_set(e, ERR_PROTO, "malformed frame");
    if (size > c->o.message_bytes_max)
        return err_set(e, ERR_TOO_BIG, "message of %u bytes, at most %zu are allowed", size,
                       c->o.message_bytes_max);
    if (!has_body && size > 0)
        return err_set(e, ERR_PROTO, "malformed frame");
    return 0;
}

/* Handles the incomplete message at *at. Asks the owner once whether it accepts a large message. */
static void expect_rest(struct rpc_conn *c, size_t *at)
{
    uint32_t size = get_u32(c->in.data + *at), call = get_u32(c->in.data + *at + 4);

    if (size <= RPC_LARGE_BYTES || c->large != 0 || c->o.ops->on_large == NULL)
        return;
    size_t here = c->in.size - *at;
    if (c->o.ops->on_large(c->o.ctx, call, size)) {
        c->large = size;
    } else {
        c->skip = RPC_HEADER_BYTES + size - here;
        *at += here;
    }
}

static bool is_open(const struct rpc_conn *c)
{
    return !c->dead && !c->closing;
}

/* Hands on the whole frames that have arrived, as many as a turn has. Returns 1 when some are
 * left. */
static int parse(struct rpc_conn *c, struct err *e)
{
    size_t at = 0;
    int rc = c->ready ? 0 : take_preface(c, &at, e);

    if (c->skip > 0) {
        at = MIN(c->skip, c->in.size);
        c->skip -= at;
    }
    while (rc == 0 && is_open(c) && c->ready && c->in.size - at >= RPC_HEADER_BYTES) {
        const uint8_t *header = c->in.data + at;
        uint32_t size = get_u32(header);

        rc = check_header(c, header, e);
        if (rc == 0 && c->in.size - at < RPC_HEADER_BYTES + size) {
            expect_rest(c, &at);
            break;
        }
        if (rc < 0)
            break;
        if (c->turn_count++ == RPC_FRAMES_PER_TURN) {
            c->turn_count = 0;
            rc = 1;
            break;
        }
        at += RPC_HEADER_BYTES + size;
        c->large = 0;
        rc = c->o.ops->on_frame(c->o.ctx, (enum rpc_frame_kind)header[8], get_u32(header + 4),
                                header + RPC_HEADER_BYTES, size, e);
    }
    if (!c->dead)
        buf_consume(&c->in, at);
    return rc;
}

/* Starts the next receive. Waits for much of a partial message at once, because each turn of the
 * loop costs as much as copying some ten thousand bytes. Reserves all memory for a large message
 * that the owner has accepted. */
static void receive(struct rpc_conn *c)
{
    size_t size = c->ready && c->skip == 0 && c->in.size >= RPC_HEADER_BYTES
                      ? RPC_HEADER_BYTES + get_u32(c->in.data)
                      : 0;
    size_t rest = size > c->in.size ? size - c->in.size : 1;

    if (rest > 1 && size > RPC_LARGE_BYTES)
        (void)buf_reserve(&c->in, MIN(rest + RPC_STREAM_ROOM_BYTES, c->in.size_max - c->in.size));
    rpc_stream_receive(c->stream, &c->in, MIN(rest, (size_t)AWAITED_BYTES_MAX));
}

static void take_turn(void *ctx, uint64_t now_ms)
{
    struct rpc_conn *c = ctx;
    struct err e = { 0 };
    int rc = parse(c, &e);

    if (rc < 0)
        close_with(c, &e);
    else if (rc > 0 && is_open(c))
        loop_timer_set(c->rpc->loop, &c->more, now_ms, take_turn, c);
    else if (is_open(c))
        receive(c);
}

static void on_received(void *ctx, int rc, const struct err *why)
{
    struct rpc_conn *c = ctx;

    if (rc < 0) {
        close_with(c, why);
        return;
    }
    if (c->received_ms != loop_now_ms(c->rpc->loop))
        c->turn_count = 0;
    c->received_ms = loop_now_ms(c->rpc->loop);
    take_turn(c, c->received_ms);
}

/* ---- beginning ---- */

static const struct rpc_stream_ops stream_ops = { .on_received = on_received, .on_room = on_room };

struct rpc_conn *rpc_conn_new(struct rpc *rpc, nng_stream *stream, const struct rpc_conn_options *o)
{
    struct rpc_conn *c = xcalloc(1, sizeof(*c));
    struct rpc_stream_options so = {
        .tls = o->tls, .server = o->server, .address = o->address, .ops = &stream_ops, .ctx = c
    };

    c->rpc = rpc;
    c->o = *o;
    c->received_ms = loop_now_ms(rpc->loop);
    buf_init(&c->in, frame_bytes_max(c)); /* whole ones are taken out before more is read */
    buf_init(&c->out, RPC_UNSENT_MESSAGES_MAX * frame_bytes_max(c) + RESERVED_BYTES);
    c->stream = rpc_stream_new(rpc, stream, &so);
    ASSERT(buf_append(&c->out, preface, sizeof(preface)) == 0);
    flush(c, 0);
    rpc_stream_receive(c->stream, &c->in, 1);
    return c;
}

uint64_t rpc_conn_received_ms(const struct rpc_conn *c)
{
    return c->received_ms;
}

bool rpc_conn_ready(const struct rpc_conn *c)
{
    return c->ready;
}

size_t rpc_conn_held(const struct rpc_conn *c)
{
    return c->large + c->out.size + rpc_stream_unsent(c->stream);
}

int rpc_conn_check(struct rpc_conn *c, struct err *e)
{
    return rpc_stream_check(c->stream, e);
}

bool rpc_conn_outdated(const struct rpc_conn *c)
{
    return rpc_stream_outdated(c->stream);
}

bool rpc_conn_peer(const struct rpc_conn *c, struct tls_peer *ret)
{
    return rpc_stream_peer(c->stream, ret);
}

void rpc_conn_address(const struct rpc_conn *c, char *ret_text, size_t size)
{
    rpc_stream_address(c->stream, ret_text, size);
}
