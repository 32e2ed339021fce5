/* Lets local programs call this host's engine as operators do through a manager. `ctl api` on a
 * worker uses this, so that the host's policy and attachable networks apply there too. Only root
 * can use the socket. */
#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include <utlist.h>

#include "agentd/exchange/internal.h"
#include "common/rpc/exchange_local.h"
#include "common/message.h"

enum { BACKLOG = 128, REQUEST_MS_MAX = 5000 };

struct local_call {
    struct local_call *prev, *next;
    struct exchange *x;
    int fd;         /* owned here until the request has arrived */
    struct buf in;  /* the request's frame, and nothing after it */
    size_t missing; /* bytes of the frame still to read */
    struct loop_timer timer;
    struct exchange_call *call;
};

static void call_free(struct local_call *d)
{
    DL_DELETE(d->x->local_calls, d);
    d->x->call_count--;
    loop_timer_cancel(d->x->ag->loop, &d->timer);
    if (d->fd > 0) {
        loop_unwatch_fd(d->x->ag->loop, d->fd);
        (void)close(d->fd);
    }
    buf_deinit(&d->in);
    exchange_call_free(d->call);
    free(d);
}

static void on_late(void *ctx, uint64_t now_ms)
{
    (void)now_ms;
    call_free(ctx);
}

static void on_call_done(void *ctx)
{
    struct local_call *d = ctx;

    d->call = NULL; /* the call frees itself */
    call_free(d);
}

static void begin(struct local_call *d, Skep__ExchangeRequest *request)
{
    Skep__ExchangeOffer offer = SKEP__EXCHANGE_OFFER__INIT;
    struct exchange_call_options o = { .x = d->x,
                                       .socket = d->fd,
                                       .offer = &offer,
                                       .full = d->x->call_count > EXCHANGE_CALLS_MAX,
                                       .done = on_call_done,
                                       .ctx = d };

    offer.request = request;
    loop_timer_cancel(d->x->ag->loop, &d->timer);
    loop_unwatch_fd(d->x->ag->loop, d->fd);
    d->fd = 0;
    d->call = exchange_call_start(&o);
}

/* Decodes the first frame and starts its call. Returns false when the frame holds no request. */
static bool take_request(struct local_call *d)
{
    ProtobufCBinaryData body = { d->in.size - EXCHANGE_FRAME_HEAD_BYTES,
                                 d->in.data + EXCHANGE_FRAME_HEAD_BYTES };
    ProtobufCMessage *m = NULL;

    if (rpc_decode(&body, &skep__exchange_frame__descriptor, &m, NULL) < 0)
        return false;
    Skep__ExchangeRequest *request = ((Skep__ExchangeFrame *)m)->request;
    bool ok = request != NULL;

    if (ok)
        begin(d, request);
    message_free(m);
    return ok;
}

/* Reads exactly the first frame: later bytes belong to the call itself. */
static void on_readable(void *ctx, int fd, uint32_t events)
{
    struct local_call *d = ctx;
    uint8_t *at = buf_reserve(&d->in, d->missing);
    ssize_t n = at != NULL ? recv(fd, at, d->missing, 0) : 0;
    bool ok = n > 0;

    (void)events;
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (ok) {
        buf_commit(&d->in, (size_t)n);
        d->missing -= (size_t)n;
    }
    if (ok && d->missing == 0 && d->in.size == EXCHANGE_FRAME_HEAD_BYTES)
        ok = exchange_frame_size(d->in.data, &d->missing, NULL) == 0 && d->missing > 0;
    else if (ok && d->missing == 0)
        ok = take_request(d);
    if (!ok)
        call_free(d);
}

static void on_connection(void *ctx, int fd, uint32_t events)
{
    struct exchange *x = ctx;
    int own = accept4(fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

    (void)events;
    if (own < 0)
        return;
    struct local_call *d = xcalloc(1, sizeof(*d));

    d->x = x;
    d->fd = own;
    d->missing = EXCHANGE_FRAME_HEAD_BYTES;
    buf_init(&d->in, EXCHANGE_FRAME_HEAD_BYTES + EXCHANGE_FRAME_BYTES_MAX);
    DL_APPEND(x->local_calls, d);
    x->call_count++;
    loop_timer_set(x->ag->loop, &d->timer, loop_now_ms(x->ag->loop) + REQUEST_MS_MAX, on_late, d);
    if (loop_watch_fd(x->ag->loop, own, EPOLLIN, on_readable, d) < 0)
        call_free(d);
}

int exchange_listener_open(struct exchange *x, struct err *e)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };

    x->listener_path = xasprintf("%s/agentd.sock", x->ag->o.run_dir);
    if (strlen(x->listener_path) >= sizeof(address.sun_path))
        return err_set(e, ERR_INVALID, "%s: too long for a socket", x->listener_path);
    memcpy(address.sun_path, x->listener_path, strlen(x->listener_path) + 1);
    x->listener_fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (x->listener_fd < 0 || (unlink(x->listener_path) < 0 && errno != ENOENT) ||
        bind(x->listener_fd, (const struct sockaddr *)&address, sizeof(address)) < 0 ||
        chmod(x->listener_path, 0600) < 0 || listen(x->listener_fd, BACKLOG) < 0)
        return err_errno(e, errno, "listen at %s", x->listener_path);
    return loop_watch_fd(x->ag->loop, x->listener_fd, EPOLLIN, on_connection, x);
}

void exchange_listener_close(struct exchange *x)
{
    struct local_call *d, *next;

    DL_FOREACH_SAFE(x->local_calls, d, next)
    {
        call_free(d);
    }
    if (x->listener_fd > 0) {
        loop_unwatch_fd(x->ag->loop, x->listener_fd);
        (void)close(x->listener_fd);
        (void)unlink(x->listener_path);
    }
    free(x->listener_path);
}
