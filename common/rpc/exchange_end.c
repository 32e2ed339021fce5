#include "common/rpc/exchange_end.h"

#include "common/assert.h"
#include "common/backoff.h"
#include "common/buf.h"
#include "common/rpc/exchange_local.h"
#include "common/id.h"
#include "common/message.h"

enum {
    READ_WAIT_MS = 30 * 1000,
    CALL_MS = 10 * 1000,
    WRITE_MS = RPC_DEADLINE_MS_MAX, /* the reader at the other end may be slow */
    BUSY_RETRY_MS = 20,
    BUSY_RETRY_MS_MAX = 500,
    CLOSE_MS_MAX = 60 * 1000, /* a manager drops a client that it has not heard for this long */
    PROBE_MS = 5 * 1000,
};

struct exchange_end {
    struct exchange_local *local; /* handles everything for a socket; else NULL */
    struct exchange_end_options o;
    char id[ID_CHARS + 1];
    struct buf out;
    size_t sending;               /* bytes of out in the call in flight */
    Skep__ExchangeAnswer *answer; /* owned block; to be sent */
    bool answer_sending;
    bool finished, finish_sent; /* the owner writes no more; the manager knows that */
    bool reading, writing;      /* a call is in flight */
    bool read_end;              /* the other end writes no more */
    uint64_t read_bytes;        /* total so far */
    uint64_t busy_since_ms;     /* the first refusal since the last success; 0: none */
    bool paused, failed;
    bool closed; /* freed when its calls have ended */
    uint64_t closed_ms;
    int code;
    char reason[ERR_MESSAGE_BYTES_MAX];
    unsigned held;           /* running callbacks, and a pending close, that use this end */
    struct err why;          /* the failure to report to the owner */
    struct loop_timer timer; /* retries a call, or reports a failure */
    struct loop_timer probe_timer;
};

static void start_write(struct exchange_end *x);

static void fail(struct exchange_end *x, int rc, const struct err *why)
{
    bool told = x->failed;

    x->failed = true;
    if (!told && !x->closed)
        x->o.ops->on_failed(x->o.ctx, rc, why);
}

static void failure_fired(void *ctx, uint64_t now_ms)
{
    struct exchange_end *x = ctx;

    (void)now_ms;
    x->o.ops->on_failed(x->o.ctx, -x->why.code, &x->why);
}

/* Reports from a timer that a call could not be started: the owner may be on the stack now. */
static void fail_soon(struct exchange_end *x, int rc, const struct err *why)
{
    if (x->failed)
        return;
    x->failed = true;
    x->why = *why;
    x->why.code = -rc;
    if (!x->closed)
        loop_timer_set(x->o.loop, &x->timer, loop_now_ms(x->o.loop), failure_fired, x);
}

/* ---- closing ---- */

static void release(struct exchange_end *x);
static void send_close(struct exchange_end *x);

static void close_fired(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    send_close(ctx);
    release(ctx);
}

/* Repeats an operator's CLOSE that may not have arrived: the manager keeps an exchange while its
 * client's process attends, and an API server may do that for ever. */
static void close_again(struct exchange_end *x, int rc)
{
    if (x->o.agent || (rc != -ERR_BUSY && rc != -ERR_UNAVAILABLE && rc != -ERR_TIMEOUT))
        return;
    uint64_t now_ms = loop_now_ms(x->o.loop), elapsed_ms = now_ms - x->closed_ms;

    if (elapsed_ms >= CLOSE_MS_MAX)
        return;
    x->held++;
    loop_timer_set(x->o.loop, &x->timer,
                   now_ms + backoff_elapsed_ms(elapsed_ms, BUSY_RETRY_MS, BUSY_RETRY_MS_MAX),
                   close_fired, x);
}

static void on_closed(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    (void)response, (void)e;
    if (ctx == NULL)
        return;
    close_again(ctx, rc);
    release(ctx);
}

static void send_close(struct exchange_end *x)
{
    Skep__ExchangeCloseRequest m = SKEP__EXCHANGE_CLOSE_REQUEST__INIT;
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_EXCHANGE_CLOSE,
                             .body = &m.base,
                             .deadline_ms = CALL_MS };

    m.exchange_id = (char *)x->id; /* only read for packing, like the reason */
    m.agent = x->o.agent;
    m.code = (uint32_t)x->code;
    m.reason = (char *)x->reason;
    int rc = rpc_call_start(x->o.client, &r, on_closed, x->o.agent ? NULL : x, NULL);

    if (rc < 0)
        close_again(x, rc);
    else if (!x->o.agent)
        x->held++;
}

static bool has_output(const struct exchange_end *x)
{
    return x->out.size > 0 || x->answer != NULL || (x->finished && !x->finish_sent);
}

/* Frees a closed end once its calls have ended. */
static void settle(struct exchange_end *x)
{
    if (!x->closed || x->held > 0 || x->writing || x->reading)
        return;
    buf_deinit(&x->out);
    free(x->answer);
    free(x);
}

static void release(struct exchange_end *x)
{
    x->held--;
    settle(x);
}

void exchange_end_close(struct exchange_end *x, int code, const char *reason)
{
    if (x == NULL)
        return;
    if (x->local != NULL) {
        exchange_local_close(x->local, code, reason);
        free(x);
        return;
    }
    ASSERT(!x->closed);
    x->closed = true;
    x->closed_ms = loop_now_ms(x->o.loop);
    x->code = code < 0 ? -code : code;
    (void)snprintf(x->reason, sizeof(x->reason), "%s", reason != NULL ? reason : "");
    loop_timer_cancel(x->o.loop, &x->timer);
    loop_timer_cancel(x->o.loop, &x->probe_timer);
    if (!x->failed || !x->o.agent)
        send_close(x); /* ends the calls in flight */
    settle(x);
}

/* ---- reading ---- */

static void start_read(struct exchange_end *x);
static void probe_fired(void *ctx, uint64_t now_ms);

static void retry_fired(void *ctx, uint64_t now_ms)
{
    struct exchange_end *x = ctx;

    (void)now_ms;
    x->held++;
    start_write(x);
    start_read(x);
    release(x);
}

/* Retries after the manager refused because too many bytes of this node are in transit. No data is
 * lost: what the manager did not take is still here, and what it could not send is still there. */
static void retry_later(struct exchange_end *x)
{
    if (x->closed || x->failed) /* the timer may be about to report the failure */
        return;
    uint64_t now_ms = loop_now_ms(x->o.loop);

    if (x->busy_since_ms == 0)
        x->busy_since_ms = now_ms;
    uint32_t pause_ms =
        backoff_elapsed_ms(now_ms - x->busy_since_ms, BUSY_RETRY_MS, BUSY_RETRY_MS_MAX);

    loop_timer_set(x->o.loop, &x->timer, now_ms + pause_ms, retry_fired, x);
}

static void take(struct exchange_end *x, const Skep__ExchangeReadResponse *r)
{
    x->busy_since_ms = 0;
    x->read_end = r->end;
    x->read_bytes += r->data.len;
    if (r->end && x->o.probes)
        loop_timer_set(x->o.loop, &x->probe_timer, loop_now_ms(x->o.loop) + PROBE_MS, probe_fired,
                       x);
    if (r->end || r->data.len > 0 || r->answer != NULL)
        x->o.ops->on_read(x->o.ctx, r);
    start_read(x);
}

static void on_read(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct exchange_end *x = ctx;
    ProtobufCMessage *m = NULL;
    struct err why = *e;

    x->held++;
    x->reading = false;
    if (rc == -ERR_BUSY) {
        retry_later(x);
        release(x);
        return;
    }
    if (rc == 0 && !x->closed)
        rc = rpc_decode(&response->body, &skep__exchange_read_response__descriptor, &m, &why);
    if (rc < 0)
        fail(x, rc, &why);
    else if (m != NULL)
        take(x, (const Skep__ExchangeReadResponse *)m);
    message_free(m);
    release(x);
}

static int send_read(struct exchange_end *x, rpc_done_fn *done, struct err *e)
{
    Skep__ExchangeReadRequest m = SKEP__EXCHANGE_READ_REQUEST__INIT;
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_EXCHANGE_READ,
                             .body = &m.base,
                             .deadline_ms = READ_WAIT_MS + CALL_MS };

    m.exchange_id = x->id;
    m.agent = x->o.agent;
    m.wait_ms = READ_WAIT_MS;
    m.bytes_max = EXCHANGE_END_CALL_BYTES;
    m.offset = x->read_bytes;
    int rc = rpc_call_start(x->o.client, &r, done, x, e);

    x->reading = rc == 0;
    return rc;
}

static void start_read(struct exchange_end *x)
{
    struct err e = { 0 };

    if (x->reading || x->read_end || x->paused || x->failed || x->closed)
        return;
    int rc = send_read(x, on_read, &e);

    if (rc < 0)
        fail_soon(x, rc, &e);
}

static void on_probed(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct exchange_end *x = ctx;

    (void)response;
    x->held++;
    x->reading = false;
    if (rc == -ERR_CANCELED)
        fail(x, rc, e);
    release(x);
}

/* Reads past the end of the input: only the answer to a call tells that an exchange is over. */
static void probe_fired(void *ctx, uint64_t now_ms)
{
    struct exchange_end *x = ctx;

    if (!x->reading && !x->writing && !x->failed)
        (void)send_read(x, on_probed, NULL);
    loop_timer_set(x->o.loop, &x->probe_timer, now_ms + PROBE_MS, probe_fired, x);
}

void exchange_end_pause(struct exchange_end *x, bool paused)
{
    if (x->local != NULL) {
        exchange_local_pause(x->local, paused);
        return;
    }
    x->paused = paused;
    start_read(x);
}

/* ---- writing ---- */

static void sent(struct exchange_end *x)
{
    buf_consume(&x->out, x->sending);
    if (x->answer_sending)
        free(TAKE_PTR(x->answer));
    x->sending = 0;
    x->busy_since_ms = 0;
    if (x->closed)
        return;
    start_write(x);
    x->o.ops->on_sent(x->o.ctx);
}

static void on_written(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct exchange_end *x = ctx;

    (void)response;
    x->held++;
    x->writing = false;
    if (rc == -ERR_BUSY) {
        x->finish_sent = false;
        retry_later(x);
    } else if (rc < 0) {
        fail(x, rc, e);
    } else {
        sent(x);
    }
    release(x);
}

static void start_write(struct exchange_end *x)
{
    Skep__ExchangeWriteRequest m = SKEP__EXCHANGE_WRITE_REQUEST__INIT;
    struct rpc_request r = { .method = SKEP__METHOD__METHOD_EXCHANGE_WRITE,
                             .body = &m.base,
                             .deadline_ms = WRITE_MS };
    struct err e = { 0 };

    if (x->writing || x->failed || x->closed || !has_output(x) || loop_timer_armed(&x->timer))
        return;
    x->sending = MIN(x->out.size, (size_t)EXCHANGE_END_CALL_BYTES);
    x->answer_sending = x->answer != NULL;
    m.exchange_id = x->id;
    m.agent = x->o.agent;
    m.answer = x->answer;
    m.data = (ProtobufCBinaryData){ .len = x->sending, .data = x->out.data };
    m.end = x->finish_sent = x->finished && x->sending == x->out.size;
    int rc = rpc_call_start(x->o.client, &r, on_written, x, &e);
    x->writing = rc == 0;
    if (rc < 0)
        fail_soon(x, rc, &e);
}

void exchange_end_answer(struct exchange_end *x, const Skep__ExchangeAnswer *answer)
{
    if (x->local != NULL) {
        exchange_local_send(x->local, answer, NULL, 0, false);
        return;
    }
    ASSERT(x->answer == NULL);
    x->answer = (Skep__ExchangeAnswer *)message_clone(&answer->base);
    start_write(x);
}

void exchange_end_write(struct exchange_end *x, const void *data, size_t size)
{
    if (x->local != NULL) {
        exchange_local_send(x->local, NULL, data, size, false);
        return;
    }
    if (x->failed)
        return;
    ASSERT(!x->finished && buf_append(&x->out, data, size) == 0);
    start_write(x);
}

void exchange_end_finish(struct exchange_end *x)
{
    if (x->local != NULL) {
        exchange_local_send(x->local, NULL, NULL, 0, true);
        return;
    }
    x->finished = true;
    start_write(x);
}

size_t exchange_end_unsent(const struct exchange_end *x)
{
    return x->local != NULL ? exchange_local_unsent(x->local) : x->out.size;
}

bool exchange_end_settled(const struct exchange_end *x)
{
    if (x->local != NULL)
        return exchange_local_unsent(x->local) == 0;
    return !x->writing && !has_output(x);
}

struct exchange_end *exchange_end_new(const struct exchange_end_options *o)
{
    struct exchange_end *x = xcalloc(1, sizeof(*x));

    if (o->socket != 0) {
        x->local = exchange_local_new(o);
        return x;
    }
    x->o = *o;
    x->paused = o->paused;
    (void)snprintf(x->id, sizeof(x->id), "%s", o->id);
    buf_init(&x->out, 3 * EXCHANGE_END_BYTES);
    start_read(x);
    return x;
}
