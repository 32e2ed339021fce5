/* Makes HTTP and TCP checks. The socket is created in the container's network namespace and
 * connects to 127.0.0.1 there. Redirects are not followed. Where the namespace is the host's or
 * another task's, the listening socket must belong to the container. */
#include "agentd/ready/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agentd/linux/dial.h"
#include "agentd/linux/netns.h"

enum { RESPONSE_BYTES_MAX = 64 << 10 };

struct search {
    struct checker *checker; /* NULL: nobody waits for the result any more */
    int proc_fd;
    uint16_t port;
    bool found;
};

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

static void dial(struct checker *c)
{
    struct loop *l = c->ready->o.loop;
    const struct ip loopback = { .family = IP_V4, .bytes = { 127, 0, 0, 1 } };
    int error = dial_start(c->fd, &loopback, c->check.port);

    loop_timer_set(l, &c->timer, loop_now_ms(l) + c->check.timeout_ms, timed_out, c);
    if (error != 0)
        conclude_errno(c, error);
    else if (loop_watch_fd(l, c->fd, EPOLLOUT, connected, c) < 0)
        checker_skip(c);
}

/* ---- shared namespaces ---- */

static void search_run(void *job)
{
    struct search *s = job;

    s->found = processes_listen(s->proc_fd, s->port);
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
    bool found = s->found;

    (void)ctx;
    search_free(job);
    if (c == NULL)
        return;
    c->search = NULL;
    if (found)
        dial(c);
    else
        checker_fail(c, "the container does not listen on port %u", c->check.port);
}

static bool have_worker(struct ready *r)
{
    if (r->inbox == NULL)
        r->inbox = inbox_new(r->o.loop, READY_SEARCHES_MAX, NULL);
    if (r->inbox != NULL && r->worker == NULL) {
        r->worker = worker_new("ready", r->inbox, READY_SEARCHES_MAX, NULL);
        if (r->worker != NULL)
            worker_set_drop(r->worker, search_free);
    }
    return r->worker != NULL;
}

static void search_start(struct checker *c)
{
    struct search *s = xcalloc(1, sizeof(*s));

    *s = (struct search){ .checker = c,
                          .proc_fd = fcntl(c->proc_fd, F_DUPFD_CLOEXEC, 0),
                          .port = c->check.port };
    if (s->proc_fd >= 0 && have_worker(c->ready) &&
        worker_submit(c->ready->worker, search_run, search_done, NULL, s) == 0) {
        c->search = s;
        return;
    }
    search_free(s);
    checker_skip(c);
}

void connect_start(struct checker *c)
{
    CLEANUP_CLOSE int own = -1;
    CLEANUP_CLOSE int ns = openat(c->proc_fd, "ns/net", O_RDONLY | O_CLOEXEC);
    struct err e = { 0 };

    c->status = 0;
    if (ns < 0 && errno != EMFILE && errno != ENFILE)
        checker_fail(c, "the container's process cannot be found");
    else if (ns < 0 || netns_open_own(&own, &e) < 0)
        checker_skip(c);
    else if (dial_socket(ns, SOCK_STREAM, &c->fd, &e) < 0)
        checker_fail(c, "%s", e.message);
    else if (netns_same(ns, own) || c->entry->assignment->spec->task->network_of[0] != '\0')
        search_start(c);
    else
        dial(c);
}
