/* Makes one call to the engine's socket: sends the request from the manager as HTTP/1.1 and returns
 * the response. A slow side stalls the other: bytes wait in two small buffers here, and then in the
 * sockets. */
#include "agentd/exchange/internal.h"

#include <errno.h>
#include <string.h>
#include <strings.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agentd/engine/docker/http_answer.h"
#include "agentd/exchange/core/engine_bodies.h"
#include "agentd/exchange/core/engine_calls.h"
#include "agentd/exchange/core/engine_images.h"
#include "common/assert.h"
#include "common/fd.h"
#include "common/model/image_name.h"
#include "common/rpc/exchange_local.h"

struct exchange_call {
    struct exchange_call_options o; /* o.offer is NULL */
    struct exchange_end *end;
    struct http_answer answer;
    struct buf out; /* bytes to send to the engine */
    size_t sent;    /* bytes of `out` already sent */
    int fd;         /* the engine's socket; -1: none */
    uint32_t events;
    bool chunked; /* the request's body has no length */
    bool upgrade;
    bool finished, shut; /* the operator's input has ended; shutdown(SHUT_WR) is done */
    struct loop_timer start_timer;
    struct err refused;
    bool only_attached; /* only attached containers are allowed; others get `refused` */
    char *network; /* the network to connect a container to, or disconnect it from; else NULL */
    bool leaves;
    char *stack;     /* of a deployer's call; else NULL */
    char *exec_in;   /* the container of a new exec, until its pause allows the response */
    bool execs;      /* creates an exec whose body the policy judges */
    bool creating;   /* that, create, connect or disconnect: the body is checked first */
    bool plain;      /* a network's create: only the API version is checked in the body */
    struct buf body; /* the body so far, while `creating` */
    struct attached_create *create; /* set once the body is complete */
    struct attached_start *start;   /* set for a container's start */
    struct exchange_filter *filter; /* filters the response; NULL: it passes unchanged */
    struct sharing_wait *fetch;     /* set while an image is fetched for the operator */
    struct sharing_sync *sync;      /* set while the call waits for the disk */
    bool stores;                    /* its response ends when what the engine wrote is on disk */
    struct reach *reach;            /* set while a service is tested for the operator */
    struct volumes_job *removal;    /* set while a volume is removed from its mirror */
    bool held;                      /* the start's response waits until the program runs */
    /* BuildKit's calls ask for an upgrade, and connect again if the engine lacks that. */
    enum { BUILDER_NONE, BUILDER_ASKS, BUILDER_LACKS, BUILDER_DIRECT } builder;
};

static void on_socket(void *ctx, int fd, uint32_t events);
static int connect_directly(struct exchange_call *c, struct err *e);

/* ---- life ---- */

static void close_engine(struct exchange_call *c)
{
    if (c->fd < 0)
        return;
    loop_unwatch_fd(c->o.x->ag->loop, c->fd);
    (void)close(c->fd);
    c->fd = -1;
}

void exchange_call_free(struct exchange_call *c)
{
    if (c == NULL)
        return;
    loop_timer_cancel(c->o.x->ag->loop, &c->start_timer);
    close_engine(c);
    attached_create_free(c->create);
    attached_start_free(c->start);
    sharing_cancel(c->fetch);
    volumes_cancel(c->removal);
    sharing_sync_cancel(c->sync);
    exchange_reach_free(c->o.x, c->reach);
    exchange_filter_free(c->filter);
    buf_deinit(&c->body);
    free(c->network);
    free(c->stack);
    free(c->exec_in);
    exchange_end_close(c->end, ERR_CANCELED, "the agent has ended the call");
    http_answer_deinit(&c->answer);
    buf_deinit(&c->out);
    free(c);
}

/* Ends and frees the call, then runs done(). rc is 0 when the exchange is complete. */
static void finish(struct exchange_call *c, int rc, const struct err *why)
{
    void (*done)(void *) = c->o.done;
    void *ctx = c->o.ctx;

    exchange_end_close(TAKE_PTR(c->end), rc, rc < 0 ? err_message(why, rc) : "");
    exchange_call_free(c);
    done(ctx);
}

/* ---- to the engine ---- */

static void watch(struct exchange_call *c)
{
    bool room = exchange_end_unsent(c->end) < EXCHANGE_END_BYTES;
    uint32_t events = (room ? EPOLLIN : 0u) | (c->sent < c->out.size ? EPOLLOUT : 0u);

    if (events == c->events)
        return;
    if (loop_watch_fd(c->o.x->ag->loop, c->fd, events, on_socket, c) == 0)
        c->events = events;
}

/* Sends what waits for the engine. What cannot be sent any more is dropped: the engine may have
 * answered before it has read everything, and its answer counts then. */
static void flush(struct exchange_call *c)
{
    while (c->sent < c->out.size) {
        ssize_t n = send(c->fd, c->out.data + c->sent, c->out.size - c->sent, MSG_NOSIGNAL);

        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && errno == EAGAIN)
            return;
        if (n < 0) {
            c->sent = c->out.size;
            break;
        }
        c->sent += (size_t)n;
    }
    buf_clear(&c->out);
    c->sent = 0;
    if (c->finished && c->upgrade && !c->shut) {
        c->shut = true;
        (void)shutdown(c->fd, SHUT_WR); /* a dead engine is noticed when reading */
    }
    exchange_end_pause(c->end, false);
}

static void put(struct exchange_call *c, const void *data, size_t size)
{
    ASSERT(buf_append(&c->out, data, size) == 0); /* reading pauses long before `out` is full */
}

static void put_body(struct exchange_call *c, const void *data, size_t size)
{
    char line[32];

    if (size > 0 && c->chunked) {
        int n = snprintf(line, sizeof(line), "%zx\r\n", size);

        put(c, line, (size_t)n);
    }
    put(c, data, size);
    if (size > 0 && c->chunked)
        put(c, "\r\n", 2);
}

static void collect_body(struct exchange_call *c, const Skep__ExchangeReadResponse *r);

static void on_read(void *ctx, const Skep__ExchangeReadResponse *r)
{
    struct exchange_call *c = ctx;

    if (c->creating) {
        collect_body(c, r);
        return;
    }
    if (c->fd < 0)
        return; /* the engine's response is complete */
    put_body(c, r->data.data, r->data.len);
    if (r->end && !c->finished && c->chunked)
        put(c, "0\r\n\r\n", 5);
    c->finished = c->finished || r->end;
    exchange_end_pause(c->end, true);
    flush(c);
    watch(c);
}

/* ---- from the engine ---- */

static void on_head(void *ctx, unsigned status, const struct http_header *headers, size_t count)
{
    struct exchange_call *c = ctx;
    size_t kept = 0;
    Skep__ExchangeAnswer m = SKEP__EXCHANGE_ANSWER__INIT;
    Skep__ExchangeHeader items[HTTP_ANSWER_HEADERS_MAX], *pointers[HTTP_ANSWER_HEADERS_MAX];

    c->held = c->start != NULL && status == 204;
    if (c->builder == BUILDER_ASKS && status == 404)
        c->builder = BUILDER_LACKS;
    if (c->held || c->builder == BUILDER_LACKS)
        return;
    for (size_t i = 0; i < count; i++) {
        if (c->filter != NULL && strcasecmp(headers[i].name, "content-length") == 0)
            continue; /* the filter changes the length */
        skep__exchange_header__init(&items[kept]);
        items[kept].name = (char *)headers[i].name; /* name and value are copied later */
        items[kept].value = (char *)headers[i].value;
        pointers[kept] = &items[kept];
        kept++;
    }
    m.status = status;
    m.headers = pointers;
    m.n_headers = kept;
    m.upgraded = c->answer.upgraded;
    exchange_end_answer(c->end, &m);
}

static void on_body(void *ctx, const char *data, size_t size)
{
    struct exchange_call *c = ctx;

    if (c->execs && c->stack != NULL && buf_append(&c->body, data, size) == 0)
        execs_add(&c->o.x->execs, c->stack, buf_str(&c->body));
    if (c->filter != NULL)
        exchange_filter_feed(c->filter, data, size);
    else if (c->builder != BUILDER_LACKS)
        exchange_end_write(c->end, data, size);
}

static const struct http_answer_ops answer_ops = { .on_head = on_head, .on_body = on_body };

static void on_synced(void *ctx, int rc, const struct err *why)
{
    struct exchange_call *c = ctx;

    c->sync = NULL;
    if (rc < 0)
        finish(c, rc, why);
    else
        exchange_end_finish(c->end); /* on_sent() ends the call */
}

/* Reads from the engine and feeds the parser. Returns false when the response has ended or failed;
 * c may be freed then. */
static bool receive(struct exchange_call *c)
{
    char data[EXCHANGE_ENGINE_READ];
    struct err e = { 0 };
    ssize_t n = recv(c->fd, data, sizeof(data), 0);
    int rc;

    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return true;
    if (n < 0)
        rc = err_errno(&e, errno, "its engine's socket");
    else if (n == 0)
        rc = http_answer_end(&c->answer, &e);
    else
        rc = http_answer_feed(&c->answer, data, (size_t)n, &e);
    if (rc == 0 && c->builder == BUILDER_LACKS)
        rc = connect_directly(c, &e);
    if (rc == 0 && c->answer.state != HTTP_DONE)
        return true;
    if (rc < 0) {
        finish(c, rc, &e);
        return false;
    }
    close_engine(c);
    exchange_filter_finish(c->filter);
    exchange_end_pause(c->end, true);
    if (c->stores)
        c->sync = sharing_sync(c->o.x->ag->sharing, on_synced, c);
    if (c->held)
        attached_start_wait(c->start);
    else if (c->sync == NULL)
        exchange_end_finish(c->end); /* on_sent() ends the call */
    return false;
}

static void watch_again(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    watch(ctx);
}

/* An exec cannot start in a frozen container, so its caller gets its id only after the pause. */
static bool waits_for_pause(struct exchange_call *c)
{
    const struct agent *ag = c->o.x->ag;

    if (c->exec_in == NULL)
        return false;
    if (pauses_admit_exec(ag->pauses, c->exec_in)) {
        free(TAKE_PTR(c->exec_in));
        loop_timer_cancel(ag->loop, &c->start_timer);
        return false;
    }
    loop_unwatch_fd(ag->loop, c->fd);
    c->events = 0;
    loop_timer_set(ag->loop, &c->start_timer, loop_now_ms(ag->loop) + EXCHANGE_PAUSED_MS,
                   watch_again, c);
    return true;
}

static void on_socket(void *ctx, int fd, uint32_t events)
{
    struct exchange_call *c = ctx;

    (void)fd;
    if ((events & (EPOLLIN | EPOLLHUP | EPOLLERR)) != 0 && (waits_for_pause(c) || !receive(c)))
        return;
    if ((events & EPOLLOUT) != 0)
        flush(c);
    watch(c);
}

static void on_sent(void *ctx)
{
    struct exchange_call *c = ctx;

    if (c->fd >= 0)
        watch(c);
    else if (c->sync == NULL && exchange_end_settled(c->end))
        finish(c, 0, NULL);
}

static void on_failed(void *ctx, int rc, const struct err *why)
{
    finish(ctx, rc, why);
}

static const struct exchange_end_ops end_ops = { .on_read = on_read,
                                                 .on_sent = on_sent,
                                                 .on_failed = on_failed };

/* ---- reaching the engine ---- */

static int connect_engine(struct exchange_call *c, struct err *e)
{
    const char *path = c->o.x->ag->o.engine_socket;

    c->fd = fd_connect_unix(path, true);
    if (c->fd < 0)
        return errno == EAGAIN
                   ? err_set(e, ERR_UNAVAILABLE, "its engine has too many callers waiting")
                   : err_errno(e, errno, "its engine at %s", path);
    return 0;
}

/* Engine 30 lacks /grpc, and speaks HTTP/2 on its socket instead. That reaches its
 * whole API, past the checks of an image policy. */
static int connect_directly(struct exchange_call *c, struct err *e)
{
    static const char head[] = "HTTP/1.1 101 Switching Protocols\r\n\r\n";

    if (image_policy_restricts(&c->o.x->image_policy))
        return err_set(e, ERR_PERMISSION,
                       "with this engine, BuildKit would bypass the image policy in agentd.conf; "
                       "build on another node, or with DOCKER_BUILDKIT=0");
    close_engine(c);
    buf_clear(&c->out);
    c->sent = c->events = 0;
    c->builder = BUILDER_DIRECT;
    http_answer_deinit(&c->answer);
    http_answer_init(&c->answer, false, &answer_ops, c);
    int rc = connect_engine(c, e);

    return rc < 0 ? rc : http_answer_feed(&c->answer, head, strlen(head), e);
}

/* ---- a container that may want to be in networks of the cluster ---- */

static void refuse_later(struct exchange_call *c);

static void on_planned(void *ctx, const char *text, size_t size, const struct err *why)
{
    struct exchange_call *c = ctx;

    if (why == NULL && text == NULL) {
        on_head(c, 200, NULL, 0);
        exchange_end_pause(c->end, true);
        exchange_end_finish(c->end); /* on_sent() ends the call */
        return;
    }
    if (why != NULL)
        c->refused = *why;
    if (why != NULL || connect_engine(c, &c->refused) < 0) {
        refuse_later(c);
        return;
    }
    put_body(c, text, size);
    put(c, "0\r\n\r\n", 5);
    if (c->execs)
        buf_clear(&c->body); /* makes room for the answer */
    c->creating = false;
    c->finished = true;
    flush(c);
    watch(c);
}

/* Replaces the body by what the host's policy allows of it. Returns false after a refusal. */
static bool judge_body(struct exchange_call *c)
{
    enum engine_body kind = c->execs ? ENGINE_BODY_EXEC : ENGINE_BODY_CREATE;
    bool judged = c->execs || (c->only_attached && c->network == NULL);
    bool container = !c->execs && !c->plain && c->network == NULL;

    if (container && engine_images_check_create(&c->o.x->image_policy, buf_str(&c->body),
                                                c->body.size, &c->refused) < 0)
        return false;
    int rc = judged ? engine_body_rebuild(kind, &c->body, &c->refused) : 0;

    if (rc == -ERR_PERMISSION && c->stack != NULL)
        rc = err_set(&c->refused, ERR_PERMISSION,
                     "a deployer's exec may not be privileged or have unknown options");
    return rc == 0;
}

static void collect_body(struct exchange_call *c, const Skep__ExchangeReadResponse *r)
{
    if (c->create != NULL)
        return; /* the body is complete already */
    if (buf_append(&c->body, r->data.data, r->data.len) < 0) {
        (void)err_set(&c->refused, ERR_TOO_BIG, "a container's description has at most %d bytes",
                      ATTACHED_BODY_BYTES_MAX);
        exchange_end_pause(c->end, true);
        refuse_later(c);
    } else if (r->end &&
               (!judge_body(c) || exchange_range_body(c->o.x, &c->body, &c->refused) < 0)) {
        exchange_end_pause(c->end, true);
        refuse_later(c);
    } else if (r->end && (c->execs || c->plain)) {
        on_planned(c, buf_str(&c->body), c->body.size, NULL);
    } else if (r->end) {
        const struct attached_reply to = { on_planned, c };

        c->create = c->network == NULL ? attached_create_start(c->o.x->ag->attached, &c->body, &to)
                                       : attached_connect_start(c->o.x->ag->attached, c->network,
                                                                c->leaves, &c->body, &to);
        if (c->only_attached)
            attached_create_limit(c->create, &c->refused);
    }
}

/* ---- a container that starts ---- */

static void on_start_ready(void *ctx)
{
    struct exchange_call *c = ctx;

    if (connect_engine(c, &c->refused) < 0) {
        refuse_later(c);
        return;
    }
    flush(c);
    watch(c);
}

static void on_checked(void *ctx, int rc, const struct err *why)
{
    struct exchange_call *c = ctx;

    (void)rc, (void)why; /* the sync after the call fails likewise */
    c->sync = NULL;
    on_start_ready(c);
}

static void on_start_end(void *ctx, const struct err *why)
{
    struct exchange_call *c = ctx;

    if (why != NULL) {
        finish(c, -why->code, why);
        return;
    }
    attached_start_free(TAKE_PTR(c->start));
    on_head(c, 204, NULL, 0);
    exchange_end_finish(c->end); /* on_sent() ends the call */
}

static const struct attached_start_ops start_ops = { on_start_ready, on_start_end };

/* ---- starting ---- */

static void refused_fired(void *ctx, uint64_t now_ms)
{
    struct exchange_call *c = ctx;
    struct err why = c->refused;

    (void)now_ms;
    finish(c, -why.code, &why);
}

static void refuse_later(struct exchange_call *c)
{
    loop_timer_set(c->o.x->ag->loop, &c->start_timer, 0, refused_fired, c);
}

/* Checks the call against the host's policy. From ENGINE_CALLS_CONTAINERS on, operators may create
 * and remove containers in attachable networks. Only the body tells whether a create is for such a
 * container, so its refusal is deferred. */
static int check_policy(struct exchange_call *c, const Skep__ExchangeRequest *r)
{
    enum engine_calls allowed = c->o.x->ag->o.engine_calls;
    size_t size;
    const char *removed = engine_calls_removed(r->method, r->path, &size);
    int rc = engine_calls_check(allowed, r->method, r->path, &c->refused);

    if (rc == 0 && c->execs && !c->creating)
        return err_set(&c->refused, ERR_INVALID, "the request for an exec has no body");
    if (rc != -ERR_PERMISSION || allowed < ENGINE_CALLS_CONTAINERS)
        return rc;
    c->only_attached = c->creating && !c->plain;
    return c->only_attached || (removed != NULL && attached_is(c->o.x->ag->attached, removed, size))
               ? 0
               : rc;
}

/* Notes whether the call's body has to be read here before the engine gets it. */
static void note_body(struct exchange_call *c, const Skep__ExchangeRequest *r)
{
    size_t size = 0, exec_size = 0;
    const char *exec_in = engine_calls_execs(r->method, r->path, &exec_size);
    const char *network = engine_calls_connected(r->method, r->path, &size, &c->leaves);

    c->plain = strcmp(r->method, "POST") == 0 && strcmp(r->path, "/networks/create") == 0;
    c->exec_in = exec_in != NULL ? xstrndup(exec_in, exec_size) : NULL;
    c->stack = r->n_stacks > 0 ? xstrdup(r->stacks[0]) : NULL;
    c->execs =
        (c->o.x->ag->o.engine_calls < ENGINE_CALLS_ALL || c->stack != NULL) && exec_in != NULL;
    c->creating = r->has_body && (c->execs || c->plain || network != NULL ||
                                  engine_calls_creates(r->method, r->path));
    c->network = network != NULL ? xstrndup(network, size) : NULL;
    c->upgrade = r->upgrade;
    if (r->upgrade && !r->has_body && engine_calls_buildkit(r->method, r->path))
        c->builder = BUILDER_ASKS;
}

/* Checks the call and writes the head of the request for the engine. */
static int prepare(struct exchange_call *c, const Skep__ExchangeRequest *r)
{
    CLEANUP_FREE char *allowed = engine_calls_path(c->o.x->ag->o.engine_calls, r->path);
    CLEANUP_FREE char *path = NULL;
    int rc = check_policy(c, r);

    if (rc == 0)
        rc = execs_check(&c->o.x->execs, r, &c->refused);
    if (rc == 0)
        rc = engine_images_check_call(&c->o.x->image_policy, r->method, r->path, &c->refused);
    /* judge_body() never sees this create, but the engine could take a raw stream for its body. */
    if (rc == 0 && !r->has_body && engine_calls_creates(r->method, r->path))
        rc = engine_images_check_create(&c->o.x->image_policy, "", 0, &c->refused);
    if (rc == 0 && c->o.full)
        rc = err_set(&c->refused, ERR_UNAVAILABLE,
                     "%d calls to its engine are open already, its limit; try again later",
                     EXCHANGE_CALLS_MAX);
    if (rc == 0)
        rc = exchange_range_path(c->o.x, r, allowed, &path, &c->refused);
    if (rc == 0 && exchange_head_write(&c->out, r, path, c->creating, &c->chunked) < 0)
        rc = err_set(&c->refused, ERR_TOO_BIG, "path and headers are too long");
    return rc;
}

static void answer_body(void *ctx, uint64_t now_ms)
{
    struct exchange_call *c = ctx;

    (void)now_ms;
    on_head(c, 200, NULL, 0);
    exchange_end_write(c->end, buf_str(&c->body), c->body.size);
    exchange_end_finish(c->end); /* on_sent() ends the call */
}

static void on_fetched(void *ctx, int rc, const struct err *why)
{
    struct exchange_call *c = ctx;

    c->fetch = NULL;
    if (rc < 0) {
        finish(c, rc, why);
        return;
    }
    on_head(c, 200, NULL, 0);
    exchange_end_finish(c->end); /* on_sent() ends the call */
}

static void answer_probe(void *ctx, uint64_t now_ms)
{
    struct exchange_call *c = ctx;

    if (c->stack != NULL)
        ASSERT(buf_append_str(&c->body, "{\"" IMAGE_RESTRICTED_KEY "\":true}") == 0);
    answer_body(c, now_ms);
}

static void on_reached(void *ctx, const char *json)
{
    struct exchange_call *c = ctx;

    exchange_reach_free(c->o.x, TAKE_PTR(c->reach));
    on_head(c, 200, NULL, 0);
    exchange_end_write(c->end, json, strlen(json));
    exchange_end_finish(c->end); /* on_sent() ends the call */
}

/* Answers as the engine does for a volume that is in use. */
static void answer_conflict(struct exchange_call *c, const char *message)
{
    static const struct http_header type = { "Content-Type", "application/json" };
    json_auto_t *o = json_pack("{s:s}", "message", message);
    CLEANUP_FREE char *body = json_dumps(o, JSON_COMPACT);

    on_head(c, 409, &type, 1);
    exchange_end_write(c->end, body, strlen(body));
    exchange_end_finish(c->end); /* on_sent() ends the call */
}

static void on_removed(void *ctx, const struct volumes_result *r)
{
    struct exchange_call *c = ctx;

    c->removal = NULL;
    if (r->rc == -ERR_BUSY) {
        answer_conflict(c, r->err.message);
    } else if (r->rc < 0) {
        finish(c, r->rc, &r->err);
    } else if (r->removed) {
        on_head(c, 204, NULL, 0);
        exchange_end_finish(c->end); /* on_sent() ends the call */
    } else {
        on_start_ready(c);
    }
}

/* The engine would remove only the stub of a volume on a mirror. */
static bool removes_mirrored(struct exchange_call *c, const Skep__ExchangeRequest *r)
{
    size_t size = 0;
    const char *name = engine_calls_removed_volume(r->method, r->path, &size);

    if (name == NULL || r->has_body || !place_may_have_stubs(c->o.x->ag->mirrors))
        return false;
    CLEANUP_FREE char *volume = xstrndup(name, size);
    const struct volumes_request q = {
        .action = VOLUMES_REMOVE_MIRRORED, .volume = volume, .done = on_removed, .ctx = c
    };

    c->removal = volumes_start(c->o.x->ag->volumes, &q);
    exchange_end_pause(c->end, false); /* a read shows the manager that the call is taken up */
    return true;
}

/* Starts the calls that the agent answers itself. Returns false for all others. */
static bool answers_itself(struct exchange_call *c, const Skep__ExchangeRequest *r)
{
    const struct agent *ag = c->o.x->ag;
    size_t prefix = strlen(EXCHANGE_SERVICE_PATH);
    bool service = strncmp(r->path, EXCHANGE_SERVICE_PATH, prefix) == 0;
    bool check = strcmp(r->method, "POST") == 0 &&
                 strncmp(r->path, EXCHANGE_CHECK_PATH, strlen(EXCHANGE_CHECK_PATH)) == 0;

    if (strncmp(r->path, EXCHANGE_REACH_PATH, strlen(EXCHANGE_REACH_PATH)) == 0) {
        c->reach = exchange_reach_start(c->o.x, r->path + strlen(EXCHANGE_REACH_PATH), on_reached,
                                        c, &c->refused);
        if (c->reach == NULL)
            refuse_later(c);
        else /* a read shows the manager that the call is taken up */
            exchange_end_pause(c->end, false);
        return true;
    }
    if (service || check || (c->o.socket != 0 && strcmp(r->path, EXCHANGE_OVERLAYS_PATH) == 0)) {
        int rc = service ? exchange_service(c->o.x, r->path + prefix, &c->body, &c->refused)
                 : check
                     ? exchange_check(c->o.x, r->path + strlen(EXCHANGE_CHECK_PATH), &c->refused)
                     : exchange_overlays(c->o.x, &c->body, &c->refused);

        if (rc < 0)
            refuse_later(c);
        else
            loop_timer_set(ag->loop, &c->start_timer, 0, answer_body, c);
        return true;
    }
    if (strcmp(r->method, "POST") != 0 ||
        strncmp(r->path, IMAGE_FETCH_PATH, strlen(IMAGE_FETCH_PATH)) != 0)
        return false;
    const char *image = r->path + strlen(IMAGE_FETCH_PATH);

    if (image[0] == '\0') /* asks only whether the host's policy allows the call */
        loop_timer_set(ag->loop, &c->start_timer, 0, answer_probe, c);
    else if (image_name_is_cluster(image) && sharing_covers(ag->sharing, image))
        c->fetch = sharing_fetch(ag->sharing, image, on_fetched, c);
    if (c->fetch != NULL) /* a read shows the manager that the call is taken up */
        exchange_end_pause(c->end, false);
    return image[0] == '\0' || c->fetch != NULL;
}

struct exchange_call *exchange_call_start(const struct exchange_call_options *o)
{
    const Skep__ExchangeRequest *r = o->offer->request;
    struct exchange_call *c = xcalloc(1, sizeof(*c));
    struct exchange_end_options eo = { .loop = o->x->ag->loop,
                                       .client = o->client,
                                       .socket = o->socket,
                                       .id = o->offer->exchange_id,
                                       .agent = true,
                                       .paused = true,
                                       .probes = r->upgrade ||
                                                 engine_calls_only_watches(r->method, r->path),
                                       .ops = &end_ops,
                                       .ctx = c };

    const char *started;
    size_t size = 0;

    c->o = *o;
    c->o.offer = NULL;
    c->fd = -1;
    note_body(c, r);
    buf_init(&c->out, c->creating ? 3 * EXCHANGE_ENGINE_BYTES : EXCHANGE_ENGINE_BYTES);
    buf_init(&c->body, ATTACHED_BODY_BYTES_MAX);
    http_answer_init(&c->answer, strcmp(r->method, "HEAD") == 0, &answer_ops, c);
    c->end = exchange_end_new(&eo);
    c->filter = exchange_filter_new(o->x, r->method, r->path, c->end);
    int rc = prepare(c, r);
    if (rc == 0 && (answers_itself(c, r) || removes_mirrored(c, r)))
        return c;
    c->stores = engine_calls_stores(r->method, r->path);
    if (rc == 0 && c->stores) /* the engine would build on damaged layers */
        c->sync = sharing_await_check(o->x->ag->sharing, on_checked, c);
    if (c->sync != NULL)
        return c;
    started = engine_calls_started(r->method, r->path, &size);
    if (rc == 0 && !c->creating && started == NULL)
        rc = connect_engine(c, &c->refused);
    if (rc < 0) {
        refuse_later(c);
        return c;
    }
    if (started != NULL) {
        CLEANUP_FREE char *ref = xstrndup(started, size);

        c->start = attached_start_new(o->x->ag->attached, ref, &start_ops, c);
        return c;
    }
    if (c->creating) {
        exchange_end_pause(c->end, false);
        return c;
    }
    flush(c); /* also resumes reading from the operator */
    watch(c);
    return c;
}
