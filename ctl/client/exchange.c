#include "ctl/client/exchange.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/fd.h"
#include "common/rpc/exchange_local.h"
#include "common/text.h"
#include "ctl/client/client.h"
#include "ctl/client/exchange_hub.h"
#include "ctl/client/silence.h"

enum { BUFFER_BYTES = 1 << 20 }; /* per direction; a full buffer blocks the writer */

struct exchange {
    struct exchange_hub *hub;
    struct arena arena; /* holds `place` and the response headers */
    Skep__ExchangeOpenResponse *place;
    int socket;               /* to the local agent; 0: the hub's manager relays */
    struct exchange_end *end; /* used by the hub's thread only */
    pthread_cond_t changed;
    /* Protected by the hub's lock: */
    struct buf in, out;
    size_t in_start;
    bool in_ended, out_ended, out_told; /* out_told: the hub's thread has seen the end */
    bool paused;                        /* `in` is full */
    bool poked;                         /* a wakeup is queued for the hub's thread */
    bool canceled;
    int64_t until_ns;               /* 0: no limit */
    int64_t silent_ns;              /* when a wait for the answer is mentioned; 0: not chosen yet */
    struct exchange_answer *answer; /* NULL until the headers arrive */
    struct err why;                 /* code 0: no error */
    void (*heard)(void *ctx);
    void *heard_ctx;
};

static void lock(const struct exchange *x)
{
    (void)pthread_mutex_lock(&x->hub->lock);
}

static void unlock(const struct exchange *x)
{
    (void)pthread_mutex_unlock(&x->hub->lock);
}

/* ---- in the hub's thread ---- */

/* Under the lock. */
static void tell(struct exchange *x)
{
    (void)pthread_cond_broadcast(&x->changed);
    if (x->heard != NULL)
        x->heard(x->heard_ctx);
}

static void take_answer(struct exchange *x, const Skep__ExchangeAnswer *m)
{
    struct exchange_answer *a = ARENA_NEW(&x->arena, struct exchange_answer);
    struct exchange_header *headers = arena_array(&x->arena, m->n_headers, sizeof(*headers));

    for (size_t i = 0; i < m->n_headers; i++)
        headers[i] = (struct exchange_header){ arena_strdup(&x->arena, m->headers[i]->name),
                                               arena_strdup(&x->arena, m->headers[i]->value) };
    *a = (struct exchange_answer){ .status = (int)m->status,
                                   .headers = headers,
                                   .header_count = m->n_headers,
                                   .upgraded = m->upgraded };
    x->answer = a;
}

static void on_read(void *ctx, const Skep__ExchangeReadResponse *r)
{
    struct exchange *x = ctx;

    lock(x);
    if (r->answer != NULL && x->answer == NULL)
        take_answer(x, r->answer);
    if (x->in_start > 0) {
        buf_consume(&x->in, x->in_start);
        x->in_start = 0;
    }
    if (buf_append(&x->in, r->data.data, r->data.len) < 0)
        (void)err_set(&x->why, ERR_PROTO, "the manager sent more than was asked for");
    x->in_ended = r->end;
    x->paused = x->in.size >= BUFFER_BYTES;
    tell(x);
    bool paused = x->paused;
    unlock(x);
    exchange_end_pause(x->end, paused);
}

static void pump(struct exchange *x)
{
    if (x->end == NULL)
        return;
    lock(x);
    if (x->out.size > 0 && exchange_end_unsent(x->end) < EXCHANGE_END_BYTES) {
        exchange_end_write(x->end, x->out.data, x->out.size);
        buf_clear(&x->out);
        (void)pthread_cond_broadcast(&x->changed);
    }
    bool ended = x->out_ended && x->out.size == 0 && !x->out_told;
    x->out_told = x->out_told || ended;
    bool paused = x->paused;
    unlock(x);
    if (ended)
        exchange_end_finish(x->end);
    exchange_end_pause(x->end, paused);
}

static void on_sent(void *ctx)
{
    pump(ctx);
}

static void on_failed(void *ctx, int rc, const struct err *why)
{
    struct exchange *x = ctx;

    lock(x);
    x->why = *why;
    x->why.code = -rc;
    if (x->why.message[0] == '\0')
        (void)err_set(&x->why, (enum err_code) - rc, "%s", err_str(rc));
    tell(x);
    unlock(x);
}

static const struct exchange_end_ops end_ops = { .on_read = on_read,
                                                 .on_sent = on_sent,
                                                 .on_failed = on_failed };

static void start_in_thread(void *ctx, void *arg)
{
    struct exchange *x = ctx;
    struct exchange_end_options o = { .loop = x->hub->loop,
                                      .client = x->hub->client,
                                      .id = x->place->exchange_id,
                                      .socket = x->socket,
                                      .ops = &end_ops,
                                      .ctx = x };

    (void)arg;
    exchange_hub_count(x->hub, 1);
    x->end = exchange_end_new(&o);
}

static void look_in_thread(void *ctx, void *arg)
{
    struct exchange *x = ctx;

    (void)arg;
    lock(x);
    x->poked = false;
    unlock(x);
    pump(x);
}

static void free_in_thread(void *ctx, void *arg)
{
    struct exchange *x = ctx;

    (void)arg;
    exchange_end_close(x->end, 0, NULL);
    exchange_hub_count(x->hub, -1);
    (void)pthread_cond_destroy(&x->changed);
    buf_deinit(&x->in);
    buf_deinit(&x->out);
    arena_deinit(&x->arena);
    free(x);
}

/* ---- in the caller's ---- */

/* Wakes the hub's thread to process this exchange. The caller holds the lock. */
static void poke(struct exchange *x)
{
    if (x->poked)
        return;
    x->poked = true;
    inbox_post(x->hub->inbox, look_in_thread, x, NULL);
}

/* Under the lock. */
static int trouble(const struct exchange *x, struct err *e)
{
    if (x->canceled)
        return err_set(e, ERR_CANCELED, "canceled");
    if (x->why.code != 0 && e != NULL)
        *e = x->why;
    return -x->why.code;
}

/* Waits for a change, with the lock held. Sets x->why on timeout. A stream that has been answered
 * may be quiet for ever. */
static void wait_change(struct exchange *x)
{
    if (x->silent_ns == 0)
        x->silent_ns = clock_wall_ns() + SILENCE_MS * TEXT_NS_PER_MS;
    const int64_t ns = x->until_ns != 0 ? MIN(x->until_ns, x->silent_ns) : x->silent_ns;
    const struct timespec until = { .tv_sec = ns / TEXT_NS_PER_S, .tv_nsec = ns % TEXT_NS_PER_S };

    if (pthread_cond_timedwait(&x->changed, &x->hub->lock, &until) != ETIMEDOUT || x->why.code != 0)
        return;
    x->silent_ns = 0;
    if (ns == x->until_ns)
        (void)err_set(&x->why, ERR_TIMEOUT, "node %s: its engine does not answer",
                      x->place->node_name);
    else if (x->answer == NULL)
        silence_break("an answer from the engine on ", x->place->node_name);
}

static void fill(Skep__ExchangeRequest *to, const struct exchange_request *r, struct arena *a)
{
    to->method = (char *)r->method; /* these strings are only packed, never changed */
    to->path = (char *)r->path;
    to->has_body = r->has_body;
    to->upgrade = r->upgrade;
    to->archive = (Skep__ExchangeArchive *)r->archive;
    to->headers = arena_array(a, r->header_count, sizeof(*to->headers));
    to->n_headers = r->header_count;
    for (size_t i = 0; i < r->header_count; i++) {
        to->headers[i] = MESSAGE_NEW(a, exchange_header);
        to->headers[i]->name = (char *)r->headers[i].name;
        to->headers[i]->value = (char *)r->headers[i].value;
    }
}

static void start(struct exchange *x, struct exchange_hub *h, const struct exchange_request *r)
{
    x->hub = h;
    x->out_ended = x->out_told = !r->has_body && !r->upgrade;
    buf_init(&x->in, BUFFER_BYTES + EXCHANGE_END_CALL_BYTES);
    buf_init(&x->out, BUFFER_BYTES);
    (void)pthread_cond_init(&x->changed, NULL); /* cannot fail */
    inbox_post(h->inbox, start_in_thread, x, NULL);
}

int exchange_open(struct client *c, const struct exchange_request *r, struct exchange **ret,
                  struct err *e)
{
    Skep__ExchangeOpenRequest m = SKEP__EXCHANGE_OPEN_REQUEST__INIT;
    Skep__ExchangeRequest request = SKEP__EXCHANGE_REQUEST__INIT;
    struct client_request cr = { .method = METHOD(EXCHANGE_OPEN), .body = &m.base };
    struct err own = { 0 };
    struct exchange_hub *h = exchange_hub_get(c, e != NULL ? e : &own);
    ProtobufCMessage *answer = NULL;

    if (h == NULL)
        return -(e != NULL ? e : &own)->code;
    struct exchange *x = xcalloc(1, sizeof(*x));

    fill(&request, r, &x->arena);
    m.client_id = h->id.s;
    m.node = (char *)(r->node != NULL ? r->node : "");
    m.container = (char *)(r->container != NULL ? r->container : "");
    m.lookup_image = (char *)(r->lookup_image != NULL ? r->lookup_image : "");
    m.request = &request;
    int rc = client_call(c, &cr, &x->arena, &answer, e);
    if (rc < 0) {
        arena_deinit(&x->arena);
        free(x);
        return rc == -ERR_UNSUPPORTED
                   ? err_set(e, ERR_UNAVAILABLE,
                             "the manager at %.100s is too old for calls to engines; upgrade it",
                             client_name(c))
                   : rc;
    }
    x->place = (Skep__ExchangeOpenResponse *)answer;
    start(x, h, r);
    *ret = x;
    return 0;
}

static int connect_agent(const char *path, struct err *e)
{
    int fd = fd_connect_unix(path, false);

    if (fd < 0 && errno == ENAMETOOLONG)
        return err_set(e, ERR_INVALID, "%.100s: too long for a socket", path);
    if (fd < 0)
        return err_set(e, ERR_UNAVAILABLE,
                       "this host's agent does not answer at %.100s (%s); see systemctl status "
                       "skep-agentd",
                       path, strerror(errno));
    return fd;
}

/* Sends the request to the local agent. Blocking is harmless: the agent reads it at once. */
static int send_request(int fd, const struct exchange_request *r, struct err *e)
{
    CLEANUP_BUF struct buf b = BUF_INIT(EXCHANGE_FRAME_HEAD_BYTES + EXCHANGE_FRAME_BYTES_MAX);
    CLEANUP_ARENA struct arena arena = { 0 };
    Skep__ExchangeRequest request = SKEP__EXCHANGE_REQUEST__INIT;
    Skep__ExchangeFrame f = SKEP__EXCHANGE_FRAME__INIT;

    fill(&request, r, &arena);
    f.request = &request;
    int rc = exchange_frame_put(&b, &f, e);
    if (rc == 0 && (!fd_send_all(fd, b.data, b.size) || fcntl(fd, F_SETFL, O_NONBLOCK) < 0))
        rc = err_errno(e, errno, "this host's agent");
    return rc;
}

int exchange_open_here(const char *socket, const struct exchange_request *r, struct exchange **ret,
                       struct err *e)
{
    struct exchange_hub *h = exchange_hub_get(NULL, e);

    if (h == NULL)
        return -e->code;
    int fd = connect_agent(socket, e);
    int rc = fd < 0 ? fd : send_request(fd, r, e);
    if (rc < 0) {
        mem_cleanup_close(&fd);
        return rc;
    }
    struct exchange *x = xcalloc(1, sizeof(*x));

    x->socket = fd;
    x->place = MESSAGE_NEW(&x->arena, exchange_open_response);
    x->place->node_name = (char *)"self"; /* only read */
    start(x, h, r);
    *ret = x;
    return 0;
}

void exchange_place(const struct exchange *x, struct exchange_place *ret)
{
    *ret = (struct exchange_place){ .node_id = x->place->node_id,
                                    .node_name = x->place->node_name,
                                    .container_id = x->place->container_id,
                                    .task_id = x->place->task_id };
}

int exchange_write(struct exchange *x, const void *data, size_t size, struct err *e)
{
    const char *at = data;
    int rc = 0;

    lock(x);
    while (size > 0) {
        size_t room = BUFFER_BYTES - x->out.size;

        rc = trouble(x, e);
        if (rc < 0)
            break;
        if (room == 0) {
            wait_change(x);
            continue;
        }
        x->silent_ns = 0;
        room = MIN(room, size);
        rc = buf_append(&x->out, at, room);
        if (rc < 0)
            break;
        at += room;
        size -= room;
        poke(x);
    }
    unlock(x);
    return rc;
}

void exchange_limit(struct exchange *x, uint32_t ms)
{
    lock(x);
    x->until_ns = ms > 0 ? clock_wall_ns() + ms * TEXT_NS_PER_MS : 0;
    unlock(x);
}

int exchange_end(struct exchange *x, struct err *e)
{
    lock(x);
    int rc = trouble(x, e);

    x->out_ended = true;
    poke(x);
    unlock(x);
    return rc;
}

int exchange_answer(struct exchange *x, const struct exchange_answer **ret, struct err *e)
{
    int rc = 0;

    lock(x);
    while (x->answer == NULL && (rc = trouble(x, e)) == 0 && !x->in_ended)
        wait_change(x);
    *ret = x->answer;
    if (rc == 0 && x->answer == NULL)
        rc = err_set(e, ERR_PROTO, "node %s: its engine gave no answer", x->place->node_name);
    unlock(x);
    return x->answer != NULL ? 0 : rc;
}

ssize_t exchange_read(struct exchange *x, void *data, size_t size, struct err *e)
{
    ssize_t rc = 0;

    lock(x);
    while (x->in.size == x->in_start && !x->in_ended && (rc = trouble(x, e)) == 0)
        wait_change(x);
    if (x->canceled)
        rc = trouble(x, e);
    size = rc == 0 ? MIN(size, x->in.size - x->in_start) : 0;
    if (size > 0) {
        memcpy(data, x->in.data + x->in_start, size);
        x->in_start += size;
        rc = (ssize_t)size;
    }
    if (x->paused && x->in.size - x->in_start < BUFFER_BYTES / 2) {
        x->paused = false;
        poke(x);
    }
    unlock(x);
    return rc;
}

void exchange_listen(struct exchange *x, void (*heard)(void *ctx), void *ctx)
{
    lock(x);
    x->heard = heard;
    x->heard_ctx = ctx;
    unlock(x);
}

bool exchange_ready(struct exchange *x)
{
    lock(x);
    bool ready = x->in.size > x->in_start || x->in_ended || x->why.code != 0;
    unlock(x);
    return ready;
}

void exchange_cancel(struct exchange *x)
{
    lock(x);
    x->canceled = true;
    (void)pthread_cond_broadcast(&x->changed);
    unlock(x);
}

void exchange_free(struct exchange *x)
{
    if (x == NULL)
        return;
    exchange_listen(x, NULL, NULL);
    inbox_post(x->hub->inbox, free_in_thread, x, NULL);
}
