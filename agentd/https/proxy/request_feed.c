#include "agentd/https/proxy/request_feed.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "agentd/https/core/config.h"
#include "agentd/https/core/request_line.h"

enum {
    TAPS_MAX = 48, /* more than there are workers */
    READ_BYTES = 64 << 10,
    READS_MAX = 16, /* before the loop gets its turn */
    GATHER_MS = 20, /* a wake-up for each line would cost more than the request */
};

#define COMMAND "set timeout cli 1000000;show info;show events " REQUEST_RING " -w\n"

/* A tap is the connection to one worker. */
struct tap {
    struct request_feed *feed;
    int fd;
    int pid;       /* 0 until the worker has said it */
    bool finished; /* it is closed as soon as it has no more lines */
    int64_t newest_ns, known_until_ns;
    struct loop_timer timer;
    size_t size;
    char unread[REQUEST_LINE_BYTES_MAX + 1]; /* the start of a line */
};

struct request_feed {
    struct request_feed_options o;
    struct tap *taps[TAPS_MAX];
    size_t tap_count;
    int worker;
    int64_t worker_read_ns; /* its newest line, if its connection has ended */

    /* These belong to the proxy's thread during a pass. */
    struct {
        int pid;
        bool idle;
    } asked[TAPS_MAX];
    size_t asked_count;
};

static struct tap *find_tap(const struct request_feed *f, int pid)
{
    for (size_t i = 0; i < f->tap_count; i++) {
        if (f->taps[i]->pid == pid)
            return f->taps[i];
    }
    return NULL;
}

static void close_tap(struct tap *t)
{
    struct request_feed *f = t->feed;

    for (size_t i = 0; i < f->tap_count; i++) {
        if (f->taps[i] == t)
            f->taps[i] = f->taps[--f->tap_count];
    }
    if (t->pid == f->worker)
        f->worker_read_ns = MAX(f->worker_read_ns, t->newest_ns);
    loop_timer_cancel(f->o.loop, &t->timer);
    loop_unwatch_fd(f->o.loop, t->fd);
    (void)close(t->fd);
    free(t);
}

/* ---- reading ---- */

/* Returns false if another tap has this worker. Two workers share the socket during a reload. */
static bool take_line(struct tap *t, const char *text)
{
    const struct request_feed *f = t->feed;
    struct request_line line;

    if (t->pid == 0) {
        int pid = strncmp(text, "Pid: ", 5) == 0 ? (int)strtol(text + 5, NULL, 10) : 0;

        if (pid != 0 && find_tap(f, pid) != NULL)
            return false;
        t->pid = pid;
        t->known_until_ns = pid == f->worker ? f->worker_read_ns : 0;
    } else if (request_line_parse(text, &line)) {
        if (t->newest_ns == 0 && line.request.time_ns <= t->known_until_ns)
            return true;
        t->newest_ns = MAX(t->newest_ns, line.request.time_ns);
        f->o.request(f->o.ctx, &line.request);
    } else if (request_line_dropped(text) > 0 && (t->newest_ns != 0 || t->known_until_ns == 0)) {
        f->o.dropped(f->o.ctx, request_line_dropped(text));
    }
    return true;
}

/* Returns the number of bytes, or -1 when the connection is over. */
static ssize_t read_lines(struct tap *t)
{
    char bytes[sizeof(t->unread) + READ_BYTES];
    ssize_t got = recv(t->fd, bytes + t->size, READ_BYTES, 0);

    if (got <= 0)
        return got < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : -1;
    char *at = memcpy(bytes, t->unread, t->size);
    char *end = bytes + t->size + got;

    for (char *next; (next = memchr(at, '\n', (size_t)(end - at))) != NULL; at = next + 1) {
        *next = '\0';
        if (!take_line(t, at))
            return -1;
    }
    t->size = MIN((size_t)(end - at), sizeof(t->unread));
    memcpy(t->unread, at, t->size);
    return got;
}

static void on_readable(void *ctx, int fd, uint32_t events);

static void read_tap(void *ctx, uint64_t now_ms)
{
    struct tap *t = ctx;
    struct loop *loop = t->feed->o.loop;
    size_t total = 0;
    ssize_t got = 1;

    for (int i = 0; i < READS_MAX && got > 0; i++) {
        got = read_lines(t);
        total += got > 0 ? (size_t)got : 0;
    }
    if (got >= 0 && total > 0)
        loop_timer_set(loop, &t->timer, now_ms + (total >= 2 * READ_BYTES ? 1 : GATHER_MS),
                       read_tap, t);
    else if (got < 0 || t->finished || loop_watch_fd(loop, t->fd, EPOLLIN, on_readable, t) < 0)
        close_tap(t);
}

static void on_readable(void *ctx, int fd, uint32_t events)
{
    struct tap *t = ctx;

    (void)events;
    loop_unwatch_fd(t->feed->o.loop, fd);
    read_tap(t, loop_now_ms(t->feed->o.loop));
}

static void read_soon(struct tap *t)
{
    struct loop *loop = t->feed->o.loop;

    loop_unwatch_fd(loop, t->fd);
    loop_timer_set(loop, &t->timer, loop_now_ms(loop) + GATHER_MS, read_tap, t);
}

/* ---- workers ---- */

/* After a failure, the next pass tries again, and the ring keeps the lines until then. */
static void open_tap(struct request_feed *f)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return;
    (void)snprintf(address.sun_path, sizeof(address.sun_path), "%s/" PROXY_ADMIN_SOCKET,
                   f->o.haproxy->folder);
    if (connect(fd, (const struct sockaddr *)&address, sizeof(address)) < 0 ||
        send(fd, COMMAND, strlen(COMMAND), MSG_NOSIGNAL) != (ssize_t)strlen(COMMAND)) {
        (void)close(fd);
        return;
    }
    struct tap *t = xcalloc(1, sizeof(*t));

    t->feed = f;
    t->fd = fd;
    f->taps[f->tap_count++] = t;
    read_soon(t);
}

static void finish_tap(struct tap *t)
{
    t->finished = true;
    read_soon(t);
}

void request_feed_begin_pass(struct request_feed *f)
{
    f->asked_count = f->tap_count;
    for (size_t i = 0; i < f->tap_count; i++)
        f->asked[i].pid = f->taps[i]->pid;
}

void request_feed_ask_workers(struct request_feed *f, int worker)
{
    bool answers = worker != 0;

    for (size_t i = 0; i < f->asked_count; i++) {
        CLEANUP_ARENA struct arena a = { 0 };
        const char *info = "";

        if (answers && f->asked[i].pid != 0 && f->asked[i].pid != worker) {
            info = haproxy_ask(f->o.haproxy, &a, HAPROXY_MASTER_SOCKET,
                               arena_printf(&a, "@!%d show info", f->asked[i].pid));
            answers = info[0] != '\0';
        }
        f->asked[i].idle =
            strstr(info, "\nStopping: 1\n") != NULL && strstr(info, "\nCurrConns: 0\n") != NULL;
    }
}

void request_feed_end_pass(struct request_feed *f, int worker)
{
    for (size_t i = 0; i < f->asked_count; i++) {
        struct tap *t = f->asked[i].idle ? find_tap(f, f->asked[i].pid) : NULL;

        if (t != NULL && !t->finished)
            finish_tap(t);
    }
    if (worker == 0)
        return;
    if (worker != f->worker)
        f->worker_read_ns = 0;
    f->worker = worker;
    if (find_tap(f, worker) == NULL && find_tap(f, 0) == NULL && f->tap_count < TAPS_MAX)
        open_tap(f);
}

void request_feed_release(struct request_feed *f)
{
    for (size_t i = 0; i < f->tap_count; i++)
        finish_tap(f->taps[i]);
}

struct request_feed *request_feed_new(const struct request_feed_options *o)
{
    struct request_feed *f = xcalloc(1, sizeof(*f));

    f->o = *o;
    return f;
}

void request_feed_free(struct request_feed *f)
{
    for (size_t i = f->tap_count; i-- > 0;)
        close_tap(f->taps[i]);
    free(f);
}
