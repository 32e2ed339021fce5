/* Handles reads and writes at both ends of an exchange, and decides when they are answered. */
#include "managerd/streams/core/proxied/internal.h"

#include "common/message.h"

/* Returns how many bytes may wait in one direction: fewer, the more exchanges are open. */
static size_t window(const struct exchanges *x)
{
    size_t share = EXCHANGE_BYTES_MAX / (WAYS * (size_t)MAX(x->stats.count, 1));

    return MIN(MAX(share, (size_t)EXCHANGE_WINDOW_BYTES_MIN), (size_t)EXCHANGE_WINDOW_BYTES_MAX);
}

static size_t waiting(const struct way *w)
{
    return w->bytes.size - w->start;
}

/* Drops the bytes up to offset, which the reader has received. */
static int way_acknowledge(struct exchanges *x, struct way *w, uint64_t offset, struct err *e)
{
    size_t size = (size_t)(offset - w->offset);

    if (offset < w->offset || size > w->told)
        return err_set(e, ERR_INVALID, "offset: not where this direction is");
    w->start += size;
    w->offset = offset;
    w->told = 0;
    x->stats.bytes -= size;
    if (waiting(w) > 0)
        return 0;
    w->start = 0;
    if (w->bytes.capacity > EXCHANGE_WINDOW_BYTES_MIN && x->stats.count > EXCHANGES_MAX / 16)
        buf_deinit(&w->bytes);
    buf_clear(&w->bytes);
    return 0;
}

int exchanges_read(struct exchanges *x, const struct exchange_call *c,
                   const Skep__ExchangeReadRequest *req, struct err *e)
{
    struct exchange *ex = exchange_get(x, c, req->exchange_id, req->agent, e);
    struct err why = { 0 };

    if (ex == NULL)
        return -ERR_CANCELED;
    struct way *w = &ex->ways[req->agent ? TO_AGENT : TO_CLIENT];

    if (way_acknowledge(x, w, req->offset, e) < 0)
        return -ERR_INVALID;
    (void)err_set(&why, ERR_STALE, "replaced by a newer call");
    exchanges_return(x, w->reader, &why);
    w->reader = c->call;
    w->until_ms = c->env->now_ms + MIN(req->wait_ms, (uint32_t)EXCHANGE_WAIT_MS_MAX);
    w->bytes_max = MIN(MAX(req->bytes_max, 1), (uint32_t)EXCHANGE_WINDOW_BYTES_MAX);
    exchange_mark(x, ex);
    return 0;
}

static int way_append(struct exchanges *x, struct way *w, const ProtobufCBinaryData *data,
                      struct err *e)
{
    if (w->start > 0) {
        buf_consume(&w->bytes, w->start);
        w->start = 0;
    }
    if (data->len > EXCHANGE_WRITE_BYTES_MAX || w->writer != NULL ||
        buf_append(&w->bytes, data->data, data->len) < 0)
        return err_set(e, ERR_TOO_BIG, "more than %d bytes at once", EXCHANGE_WRITE_BYTES_MAX);
    x->stats.bytes += data->len;
    return 0;
}

int exchanges_write(struct exchanges *x, const struct exchange_call *c,
                    const Skep__ExchangeWriteRequest *req, struct err *e)
{
    struct exchange *ex = exchange_get(x, c, req->exchange_id, req->agent, e);

    if (ex == NULL)
        return -ERR_CANCELED;
    struct way *w = &ex->ways[req->agent ? TO_CLIENT : TO_AGENT];

    if (req->agent && req->answer != NULL && ex->answer == NULL) {
        if (protobuf_c_message_get_packed_size(&req->answer->base) > EXCHANGE_HEAD_BYTES_MAX)
            return err_set(e, ERR_TOO_BIG, "the answer's headers have more than %d bytes",
                           EXCHANGE_HEAD_BYTES_MAX);
        ex->answer = (Skep__ExchangeAnswer *)message_clone(&req->answer->base);
    }
    /* Discards data for an engine that has already answered: its answer tells the client why. */
    if (!w->ended && !ex->over) {
        int rc = way_append(x, w, &req->data, e);

        if (rc < 0)
            return rc;
    }
    w->ended = w->ended || req->end;
    w->writer = c->call;
    exchange_mark(x, ex);
    return 0;
}

static Skep__ExchangeReadResponse *read_answer(struct way *w, struct arena *a)
{
    Skep__ExchangeReadResponse *r = MESSAGE_NEW(a, exchange_read_response);
    size_t size = MIN(waiting(w), w->bytes_max);

    if (size > 0)
        r->data = (ProtobufCBinaryData){ .len = size, .data = w->bytes.data + w->start };
    w->told = size;
    r->end = w->ended && waiting(w) == size;
    return r;
}

static bool answer_reader(struct exchanges *x, struct exchange *ex, enum exchange_way way,
                          struct arena *a, struct exchange_due *ret)
{
    struct way *w = &ex->ways[way];
    bool head = way == TO_CLIENT && ex->answer != NULL && !ex->answer_told;

    if (w->reader == NULL || !(head || waiting(w) > 0 || w->ended || x->now_ms >= w->until_ms))
        return false;
    if (way == TO_CLIENT && !head && waiting(w) == 0 && ex->why.code != 0) {
        *ret = (struct exchange_due){ TAKE_PTR(w->reader), -ex->why.code, ex->why, NULL };
        ex->why_told = true;
        return true;
    }
    Skep__ExchangeReadResponse *r = read_answer(w, a);

    if (head) {
        r->answer = ex->answer;
        ex->answer_told = true;
    }
    r->end = r->end && (way == TO_AGENT || ex->why.code == 0);
    *ret = (struct exchange_due){ .call = TAKE_PTR(w->reader), .answer = &r->base };
    return true;
}

static bool answer_writer(const struct exchanges *x, struct exchange *ex, enum exchange_way way,
                          struct arena *a, struct exchange_due *ret)
{
    struct way *w = &ex->ways[way];

    if (w->writer == NULL || (waiting(w) > window(x) && !ex->over))
        return false;
    Skep__ExchangeWriteResponse *r = MESSAGE_NEW(a, exchange_write_response);

    *ret = (struct exchange_due){ .call = TAKE_PTR(w->writer), .answer = &r->base };
    return true;
}

bool exchange_next_answer(struct exchanges *x, struct exchange *ex, struct arena *a,
                          struct exchange_due *ret)
{
    for (enum exchange_way way = TO_AGENT; way < WAYS; way++) {
        if (answer_reader(x, ex, way, a, ret) || answer_writer(x, ex, way, a, ret))
            return true;
    }
    return false;
}
