/* Keeps the offers, the listening socket and the streams. A stream is freed when both its thread
 * and its user are done with it. */
#include "agentd/transfer/internal.h"

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>
#include <utlist.h>

#include "common/assert.h"
#include "common/ip.h"
#include "common/log.h"
#include "common/text.h"
#include "common/thread.h"

enum {
    CONNECT_MS_DEFAULT = 15 * 1000,
    SILENCE_MS_DEFAULT = 15 * 1000,
    IDLE_MS_DEFAULT = 10 * 60 * 1000,
    LISTEN_BACKLOG = 64,
    LISTEN_PAUSE_MS = 100,
};

static void lock(struct transfer *t)
{
    (void)pthread_mutex_lock(&t->lock);
}

static void unlock(struct transfer *t)
{
    (void)pthread_mutex_unlock(&t->lock);
}

/* ---- streams ---- */

/* Under the lock. */
static void stream_free_if_unused(struct transfer_stream *s)
{
    if (s->has_thread || s->has_user)
        return;
    DL_DELETE(s->t->streams, s);
    (void)pthread_cond_broadcast(&s->t->stream_gone);
    mem_cleanup_close(&s->user_fd);
    mem_cleanup_close(&s->local_fd);
    mem_cleanup_close(&s->abort_fd);
    mem_cleanup_close(&s->wire_fd);
    tls_context_unref(s->tls);
    free(s);
}

/* Under the lock. */
static void stream_break(struct transfer_stream *s, const char *why)
{
    if (s->why.code == 0 && s->has_thread)
        (void)err_set(&s->why, ERR_CANCELED, "%s", why);
    (void)eventfd_write(s->abort_fd, 1); /* the counter cannot overflow */
}

static void *stream_main(void *arg)
{
    struct transfer_stream *s = arg;
    struct transfer *t = s->t;
    struct err e = { 0 };
    int rc = s->incoming ? wire_answer(s, &e) : wire_dial(s, &e);

    if (rc < 0 && s->incoming)
        log_debug("transfer.refused", "error=\"%s\"", e.message);
    if (rc == 0)
        rc = pump_run(s, &e);
    wire_close(s);
    lock(t);
    if (rc < 0 && s->why.code == 0)
        s->why = e;
    (void)shutdown(s->local_fd, SHUT_RDWR);
    s->has_thread = false;
    stream_free_if_unused(s);
    unlock(t);
    return NULL;
}

static bool has_room(const struct transfer *t, bool incoming)
{
    unsigned count = 0;

    for (const struct transfer_stream *s = t->streams; s != NULL; s = s->next)
        count += s->incoming == incoming;
    return count < TRANSFER_STREAMS_MAX;
}

/* Starts a stream that is a copy of `init`, and takes its connection. Under the lock. */
static struct transfer_stream *stream_start(struct transfer *t, const struct transfer_stream *init,
                                            struct err *e)
{
    struct transfer_stream *s = xmemdup(init, sizeof(*init));
    int pair[2] = { -1, -1 };

    s->t = t;
    s->tls = t->tls;
    tls_context_ref(s->tls);
    DL_APPEND(t->streams, s);
    s->abort_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    bool ready = s->abort_fd >= 0 && socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) == 0;
    s->user_fd = pair[0];
    s->local_fd = pair[1];
    int rc = ready ? thread_start(stream_main, s, NULL, e)
                   : err_errno(e, errno, "cannot start a transfer");
    if (rc < 0) {
        stream_free_if_unused(s);
        return NULL;
    }
    s->has_thread = true;
    s->has_user = !s->incoming;
    return s;
}

int transfer_fd(const struct transfer_stream *s)
{
    return s->user_fd;
}

int transfer_error(struct transfer_stream *s, struct err *e)
{
    lock(s->t);
    int rc = s->why.code == 0 ? 0 : err_set(e, (enum err_code)s->why.code, "%s", s->why.message);
    unlock(s->t);
    return rc;
}

void transfer_abort(struct transfer_stream *s)
{
    lock(s->t);
    stream_break(s, "the transfer was canceled");
    unlock(s->t);
}

/* Under the lock. */
static void stream_give_up(struct transfer_stream *s)
{
    /* A broken stream must not look complete: its thread could take the close for the end of the
     * data. The socket is then closed with the stream. */
    if (s->why.code == 0) {
        mem_cleanup_close(&s->user_fd);
        s->user_fd = -1;
    }
    s->has_user = false;
    stream_free_if_unused(s);
}

void transfer_close(struct transfer_stream *s)
{
    if (s == NULL)
        return;
    struct transfer *t = s->t;

    lock(t);
    stream_give_up(s);
    unlock(t);
}

/* ---- grants ---- */

/* Checks a grant that must name this node as its source, or else as its target. Under the lock. */
static int check_grant(struct transfer *t, const Skep__TransferGrant *g, bool source, struct err *e)
{
    struct tls_identity own;

    if (g == NULL || g->id[0] == '\0' || strlen(g->id) > TRANSFER_GRANT_CHARS_MAX ||
        !id_valid(g->source_node_id) || !id_valid(g->target_node_id))
        return err_set(e, ERR_INVALID, "a transfer needs a grant with an id and two nodes");
    if (t->tls == NULL || !tls_context_own(t->tls, &own))
        return err_set(e, ERR_UNAVAILABLE, "this node is not part of a cluster");
    if (strcmp(own.node.s, source ? g->source_node_id : g->target_node_id) != 0)
        return err_set(e, ERR_INVALID, "node %s is not the %s of this transfer", own.node.s,
                       source ? "source" : "target");
    return 0;
}

/* Parses IP, IPV4:PORT, [IPV6] or [IPV6]:PORT. */
static bool parse_address(const char *text, uint16_t default_port, struct transfer_stream *s)
{
    CLEANUP_FREE char *copy = xstrdup(text);
    char *host = copy, *colon = strrchr(copy, ':'), shown[IP_CHARS + 1];
    uint64_t port = default_port;
    struct ip ip;

    if (colon != NULL && colon > copy && (colon[-1] == ']' || colon == strchr(copy, ':'))) {
        *colon = '\0';
        if (text_parse_u64(colon + 1, &port, NULL) < 0 || port == 0 || port > UINT16_MAX)
            return false;
    }
    if (host[0] == '[' && host[strlen(host) - 1] == ']') {
        host[strlen(host) - 1] = '\0';
        host++;
    }
    if (ip_parse(host, &ip, NULL) < 0)
        return false;
    if (ip.family == IP_V4) {
        s->address.v4.sin_family = AF_INET;
        s->address.v4.sin_port = htons((uint16_t)port);
        memcpy(&s->address.v4.sin_addr, ip.bytes, sizeof(s->address.v4.sin_addr));
    } else {
        s->address.v6.sin6_family = AF_INET6;
        s->address.v6.sin6_port = htons((uint16_t)port);
        memcpy(&s->address.v6.sin6_addr, ip.bytes, sizeof(s->address.v6.sin6_addr));
    }
    (void)snprintf(s->peer, sizeof(s->peer), "%s port %u", ip_format(&ip, shown), (unsigned)port);
    return true;
}

struct transfer_stream *transfer_open(struct transfer *t, const Skep__TransferGrant *grant,
                                      struct err *e)
{
    struct transfer_stream init = { .wire_fd = -1 }, *s = NULL;

    lock(t);
    int rc = check_grant(t, grant, false, e);
    if (rc == 0 && !parse_address(grant->source_address, t->o.port, &init))
        rc = err_set(e, ERR_INVALID, "the source's address \"%.64s\" is not an IP address",
                     grant->source_address);
    if (rc == 0 && !has_room(t, false))
        rc = err_set(e, ERR_BUSY, "this node already receives %d transfers", TRANSFER_STREAMS_MAX);
    if (rc == 0) {
        init.source = id_from_str(grant->source_node_id);
        memcpy(init.grant_id, grant->id, strlen(grant->id));
        s = stream_start(t, &init, e);
    }
    unlock(t);
    return s;
}

/* ---- listening ---- */

static void on_admitted(void *ctx, void *arg)
{
    struct transfer *t = ctx;
    struct transfer_stream *s = arg;

    lock(t);
    struct transfer_offer *offer = s->offer;
    s->posted = false;
    unlock(t);
    if (offer != NULL)
        offer->accept(offer->ctx, s);
    else
        transfer_close(s);
}

bool transfer_admit(struct transfer_stream *s, const struct id *peer)
{
    struct transfer *t = s->t;

    lock(t);
    for (struct transfer_offer *offer = t->offers; offer != NULL; offer = offer->next) {
        if (strcmp(offer->grant_id, s->grant_id) == 0 && id_equal(&offer->target, peer))
            s->offer = offer;
    }
    bool admitted = s->offer != NULL;
    s->has_user = s->posted = admitted;
    if (admitted)
        inbox_post(t->inbox, on_admitted, t, s);
    unlock(t);
    return admitted;
}

static void on_connection(void *ctx, int fd, uint32_t events);

static void listen_again(void *ctx, uint64_t now_ms)
{
    struct transfer *t = ctx;

    if (loop_watch_fd(t->o.loop, t->listen_fd, EPOLLIN, on_connection, t) < 0)
        loop_timer_set(t->o.loop, &t->listen_timer, now_ms + LISTEN_PAUSE_MS, listen_again, t);
}

static void on_connection(void *ctx, int fd, uint32_t events)
{
    struct transfer *t = ctx;
    struct transfer_stream init = { .incoming = true, .wire_fd = -1 };

    (void)events;
    lock(t);
    if (t->tls != NULL && has_room(t, true))
        init.wire_fd = accept4(fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    bool started = init.wire_fd >= 0 && stream_start(t, &init, NULL) != NULL;
    unlock(t);
    if (started)
        return;
    /* Further connections wait in the kernel's queue. */
    loop_unwatch_fd(t->o.loop, fd);
    loop_timer_set(t->o.loop, &t->listen_timer, loop_now_ms(t->o.loop) + LISTEN_PAUSE_MS,
                   listen_again, t);
}

static int listen_start(struct transfer *t, struct err *e)
{
    const int type = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, on = 1, off = 0;
    union socket_address a = { .v6 = { .sin6_family = AF_INET6, .sin6_port = htons(t->o.port) } };
    CLEANUP_CLOSE int fd = socket(AF_INET6, type, 0);

    if (fd >= 0) {
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
    } else { /* a host without IPv6 */
        a.v4 = (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = htons(t->o.port) };
        fd = socket(AF_INET, type, 0);
    }
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) < 0 ||
        bind(fd, &a.any, sizeof(a)) < 0 || listen(fd, LISTEN_BACKLOG) < 0)
        return err_set(e, ERR_UNAVAILABLE,
                       "cannot listen on TCP port %u for transfers: %s; free the port, or set "
                       "another --transfer-port for agentd on all hosts",
                       t->o.port, strerror(errno));
    if (t->inbox == NULL)
        t->inbox = inbox_new(t->o.loop, TRANSFER_STREAMS_MAX, e);
    if (t->inbox == NULL)
        return -ERR_IO;
    t->listen_fd = TAKE_FD(fd);
    listen_again(t, loop_now_ms(t->o.loop));
    return 0;
}

static void listen_stop(struct transfer *t)
{
    loop_timer_cancel(t->o.loop, &t->listen_timer);
    loop_unwatch_fd(t->o.loop, t->listen_fd);
    /* Frees the port even while a child process, between fork and exec, holds the socket. */
    (void)shutdown(t->listen_fd, SHUT_RDWR);
    (void)close(TAKE_FD(t->listen_fd));
}

struct transfer_offer *transfer_offer(struct transfer *t, const Skep__TransferGrant *grant,
                                      transfer_accept_fn *accept, void *ctx, struct err *e)
{
    lock(t);
    int rc = check_grant(t, grant, true, e);
    unlock(t);
    if (rc < 0 || (t->listen_fd < 0 && listen_start(t, e) < 0))
        return NULL;
    struct transfer_offer *offer = xmalloc(sizeof(*offer));

    *offer = (struct transfer_offer){
        .t = t, .target = id_from_str(grant->target_node_id), .accept = accept, .ctx = ctx
    };
    memcpy(offer->grant_id, grant->id, strlen(grant->id));
    lock(t);
    DL_APPEND(t->offers, offer);
    unlock(t);
    return offer;
}

void transfer_withdraw(struct transfer_offer *offer)
{
    if (offer == NULL)
        return;
    struct transfer *t = offer->t;

    lock(t);
    DL_DELETE(t->offers, offer);
    for (struct transfer_stream *s = t->streams; s != NULL; s = s->next) {
        if (s->offer != offer)
            continue;
        s->offer = NULL;
        stream_break(s, "the transfer is no longer allowed");
    }
    bool last = t->offers == NULL;
    unlock(t);
    free(offer);
    if (last)
        listen_stop(t);
}

/* ---- life ---- */

struct transfer *transfer_new(const struct transfer_options *o)
{
    struct transfer *t = xcalloc(1, sizeof(*t));

    t->o = *o;
    t->o.port = o->port != 0 ? o->port : TRANSFER_PORT_DEFAULT;
    t->o.connect_ms = o->connect_ms != 0 ? o->connect_ms : CONNECT_MS_DEFAULT;
    t->o.silence_ms = o->silence_ms != 0 ? o->silence_ms : SILENCE_MS_DEFAULT;
    t->o.idle_ms = o->idle_ms != 0 ? o->idle_ms : IDLE_MS_DEFAULT;
    t->listen_fd = -1;
    ASSERT(pthread_mutex_init(&t->lock, NULL) == 0);
    ASSERT(pthread_cond_init(&t->stream_gone, NULL) == 0);
    return t;
}

void transfer_set_tls(struct transfer *t, struct tls_context *tls)
{
    if (tls != NULL)
        tls_context_ref(tls);
    lock(t);
    struct tls_context *former = t->tls;
    t->tls = tls;
    for (struct transfer_stream *s = t->streams; s != NULL; s = s->next) {
        if (s->tls != tls)
            stream_break(s, "this node has left the cluster");
    }
    unlock(t);
    tls_context_free(former);
}

void transfer_free(struct transfer *t)
{
    struct transfer_stream *s, *next;

    if (t == NULL)
        return;
    ASSERT(t->offers == NULL);
    transfer_set_tls(t, NULL);
    lock(t);
    DL_FOREACH_SAFE(t->streams, s, next)
    {
        ASSERT(s->posted || !s->has_user);
        if (s->posted)
            stream_give_up(s);
    }
    while (t->streams != NULL)
        (void)pthread_cond_wait(&t->stream_gone, &t->lock);
    unlock(t);
    if (t->inbox != NULL)
        inbox_free(t->inbox);
    (void)pthread_cond_destroy(&t->stream_gone);
    (void)pthread_mutex_destroy(&t->lock);
    free(t);
}
