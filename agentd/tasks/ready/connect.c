/* Makes HTTP and TCP checks. The socket is created in the container's network namespace. Redirects
 * are not followed.
 *
 * A task that can have clients is checked at its own address. If that refuses, 127.0.0.1 counts
 * only for a health port beside a port that clients can reach. Other tasks are checked at
 * 127.0.0.1. Where the namespace is the host's or another task's, the listening socket must belong
 * to the container. */
#include "agentd/tasks/ready/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agentd/networks/linux/dial.h"
#include "agentd/networks/linux/netns.h"
#include "agentd/tasks/sockets.h"

enum { RESPONSE_BYTES_MAX = 64 << 10 };

struct search {
    struct checker *checker; /* NULL: nobody waits for the result any more */
    int proc_fd;
    uint16_t port;
    bool shared, published;
    enum port_reach reach;
};

static const struct ip loopback = { .family = IP_V4, .bytes = { 127, 0, 0, 1 } };

static void begin(struct checker *c, bool refused);

void connect_cancel(struct checker *c)
{
    if (c->search != NULL)
        c->search->checker = NULL;
    c->search = NULL;
    if (c->fd < 0)
        return;
    loop_unwatch_fd(c->ready->o.loop, c->fd);
    (void)close(c->fd);
    c->fd = -1;
}

/* Ends the check by the response's status, or with `otherwise` if there is none. */
static void conclude(struct checker *c, const char *otherwise)
{
    if (c->status >= 200 && c->status < 400)
        checker_pass(c);
    else if (c->status > 0)
        checker_fail(c, "HTTP status %d from %u%s", c->status, c->check.port, c->check.path);
    else
        checker_fail(c, "%s on port %u", otherwise, c->check.port);
}

static void conclude_errno(struct checker *c, int error)
{
    struct err e = { 0 };

    if (error == ECONNREFUSED && c->as_client) {
        connect_cancel(c);
        loop_timer_cancel(c->ready->o.loop, &c->timer);
        begin(c, true);
        return;
    }
    if (error == ECONNREFUSED || error == ECONNRESET) {
        conclude(c, error == ECONNRESET ? "connection reset" : "connection refused");
        return;
    }
    (void)err_errno(&e, error, "connection");
    conclude(c, e.message);
}

static void timed_out(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    conclude(ctx, "no answer in time");
}

/* Reads on after the status, because servers log an error when a client leaves early. */
static void readable(void *ctx, int fd, uint32_t events)
{
    struct checker *c = ctx;
    char data[16 << 10];
    ssize_t got = recv(fd, data, sizeof(data), 0);

    (void)events;
    if (got < 0) {
        if (errno != EAGAIN && errno != EINTR)
            conclude_errno(c, errno);
        return;
    }
    size_t kept = MIN((size_t)got, sizeof(c->text) - c->text_size);

    memcpy(c->text + c->text_size, data, kept);
    c->text_size += kept;
    c->received += (size_t)got;
    c->status = readiness_http_status(c->text, c->text_size);
    if (got == 0 || c->status < 0 || c->received >= RESPONSE_BYTES_MAX)
        conclude(c, "no HTTP response");
}

static void send_request(struct checker *c)
{
    char request[READY_HTTP_BYTES_MAX + 256];
    int size = snprintf(request, sizeof(request),
                        "GET %s HTTP/1.1\r\nHost: localhost:%u\r\nUser-Agent: skep-ready\r\n"
                        "Accept: */*\r\nConnection: close\r\n\r\n",
                        c->check.path, c->check.port);
    ssize_t sent = send(c->fd, request, (size_t)size, MSG_NOSIGNAL);

    if (sent != size) /* a new socket has room for all of it */
        conclude_errno(c, sent < 0 ? errno : ENOBUFS);
    else if (loop_watch_fd(c->ready->o.loop, c->fd, EPOLLIN, readable, c) < 0)
        checker_skip(c);
}

static void connected(void *ctx, int fd, uint32_t events)
{
    struct checker *c = ctx;
    int error = dial_result(fd);

    (void)events;
    if (error != 0)
        conclude_errno(c, error);
    else if (c->check.path != NULL)
        send_request(c);
    else
        checker_pass(c);
}

static void dial(struct checker *c, const struct ip *address)
{
    struct loop *l = c->ready->o.loop;
    int error =
        dial_from(c->fd, &loopback); /* a server may allow its health page only from there */

    if (error == 0)
        error = dial_start(c->fd, address, c->check.port);
    loop_timer_set(l, &c->timer, loop_now_ms(l) + c->check.timeout_ms, timed_out, c);
    if (error != 0)
        conclude_errno(c, error);
    else if (loop_watch_fd(l, c->fd, EPOLLOUT, connected, c) < 0)
        checker_skip(c);
}

/* ---- listening sockets ---- */

static bool is_published(const struct checker *c)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__PortConfig *ports;
    size_t count = sockets_expected(&a, c->entry->assignment->spec, &ports);

    for (size_t i = 0; i < count; i++) {
        if (ports[i].target_port == c->check.port &&
            ports[i].protocol == SKEP__PROTOCOL__PROTOCOL_TCP)
            return true;
    }
    return false;
}

static void search_run(void *job)
{
    struct search *s = job;

    if (s->shared)
        s->reach = processes_listen(s->proc_fd, s->port) ? PORT_USABLE : PORT_CLOSED;
    else
        s->reach = processes_reach(s->proc_fd, s->port, s->published);
}

static void search_free(void *job)
{
    struct search *s = job;

    if (s->proc_fd >= 0)
        (void)close(s->proc_fd);
    free(s);
}

static void search_done(void *ctx, void *job)
{
    const struct search *s = job;
    struct checker *c = s->checker;
    enum port_reach reach = s->reach;
    bool shared = s->shared;

    (void)ctx;
    search_free(job);
    if (c == NULL)
        return;
    c->search = NULL;
    if (reach == PORT_USABLE)
        dial(c, &loopback);
    else if (shared)
        checker_fail(c, "the container does not listen on port %u", c->check.port);
    else if (reach == PORT_CLOSED) /* another attempt could find a socket that nobody has judged */
        conclude(c, "connection refused");
    else
        checker_fail(c,
                     "port %u is open only on 127.0.0.1, which no client can reach; listen on "
                     "0.0.0.0, or use --ready-cmd",
                     c->check.port);
}

static bool have_worker(struct ready *r)
{
    if (r->worker == NULL && ready_have_inbox(r)) {
        r->worker = worker_new("ready", r->inbox, READY_SEARCHES_MAX, NULL);
        if (r->worker != NULL)
            worker_set_drop(r->worker, search_free);
    }
    return r->worker != NULL;
}

static void search_start(struct checker *c, bool shared)
{
    struct search *s = xcalloc(1, sizeof(*s));

    *s = (struct search){ .checker = c,
                          .proc_fd = fcntl(c->proc_fd, F_DUPFD_CLOEXEC, 0),
                          .port = c->check.port,
                          .shared = shared,
                          .published = is_published(c) };
    if (s->proc_fd >= 0 && have_worker(c->ready) &&
        worker_submit(c->ready->worker, search_run, search_done, NULL, s) == 0) {
        c->search = s;
        return;
    }
    search_free(s);
    checker_skip(c);
}

/* ---- choosing the address ---- */

static void dial_task(struct checker *c)
{
    const Skep__EndpointSpec *endpoint = c->entry->assignment->spec->endpoint;
    struct ip address = loopback;

    if (c->entry->task.networks || (endpoint != NULL && endpoint->n_ports > 0))
        c->as_client = dial_own_address(c->fd, &address);
    dial(c, &address);
}

/* refused: the task's own address has refused this check. The sockets of a task that has been ready
 * are not searched again, also not if an older agent found it ready. */
static void begin(struct checker *c, bool refused)
{
    CLEANUP_CLOSE int own = -1;
    CLEANUP_CLOSE int ns = openat(c->proc_fd, "ns/net", O_RDONLY | O_CLOEXEC);
    struct err e = { 0 };

    c->status = 0;
    c->as_client = false;
    if (ns < 0 && errno != EMFILE && errno != ENFILE)
        checker_fail(c, "the container's process cannot be found");
    else if (ns < 0 || netns_open_own(&own, &e) < 0)
        checker_skip(c);
    else if (dial_socket(ns, SOCK_STREAM, &c->fd, &e) < 0)
        checker_fail(c, "%s", e.message);
    else if (netns_same(ns, own) || c->entry->assignment->spec->task->network_of[0] != '\0')
        search_start(c, true);
    else if (!refused)
        dial_task(c);
    else if (c->entry->task.readiness.was_ready)
        dial(c, &loopback);
    else
        search_start(c, false);
}

void connect_start(struct checker *c)
{
    begin(c, false);
}
