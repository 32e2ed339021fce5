#include "ctl/api/http/daemon.h"

#include <microhttpd.h>
#include <poll.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/assert.h"
#include "common/clock.h"
#include "common/fd.h"
#include "common/json_member.h"
#include "common/text.h"
#include "common/thread.h"
#include "ctl/api/http/hangup.h"
#include "ctl/api/http/idle_tracker.h"
#include "ctl/api/http/limits.h"
#include "ctl/api/http/splice.h"

enum {
    SPARE_CONNECTIONS = 16,    /* kept free by closing the longest idle client */
    HEAD_BYTES_MAX = 64 << 10, /* request head, with libmicrohttpd's bookkeeping */
    READ_RATE_MIN = 16 << 10,  /* bytes per second at which a client reads an answer */
    STACK_BYTES = 1 << 20,
    BLOCK_BYTES = 128 << 10, /* of a streamed answer */
    DESCRIPTORS = 8192,      /* as in the systemd units */
    ARRIVALS_MAX = 128,      /* connections that are silent so far, or speak HTTP/2 */
    ARRIVAL_MS = 1000,       /* a client that is silent for longer must speak HTTP/1.1 */
    RETRY_MS = 20,
};

static int fd_of(struct MHD_Connection *connection)
{
    const union MHD_ConnectionInfo *i =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);

    return i != NULL ? i->connect_fd : -1;
}

static void set_timer(const struct http_call *w, int64_t since_ns)
{
    if (w->connection == NULL)
        return;
    const union MHD_ConnectionInfo *i =
        MHD_get_connection_info(w->connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT);

    if (i != NULL && i->socket_context != NULL)
        idle_entry_waits(i->socket_context, since_ns);
}

void http_call_stop_timer(const struct http_call *w)
{
    set_timer(w, 0);
}

/* ---- answers ---- */

/* A browser sends nothing during an answer, so any input is the end of its connection. */
static bool reader_gone(const struct http_call *w)
{
    struct pollfd p = { .fd = w->request.fd, .events = POLLIN };

    return w->daemon->service->streams_expire ? poll(&p, 1, 0) > 0 : hangup_happened(p.fd);
}

/* The next call comes when the client has read these bytes, so the timer runs between the calls. */
static ssize_t read_stream(void *ctx, uint64_t at, char *data, size_t size)
{
    struct http_call *w = ctx;
    ssize_t got;

    (void)at;
    http_call_stop_timer(w);
    do
        got = w->answer.stream->read(w->answer.stream, data, size);
    while (got == 0 && !reader_gone(w));
    if (w->daemon->service->streams_expire)
        set_timer(w, clock_wall_ns());
    if (got > 0)
        return got;
    return got == API_STREAM_END ? MHD_CONTENT_READER_END_OF_STREAM
                                 : MHD_CONTENT_READER_END_WITH_ERROR;
}

static void on_gone(void *ctx)
{
    struct http_call *w = ctx;

    w->answer.stream->cancel(w->answer.stream);
}

/* Relays an upgraded connection; blocks the connection's thread until the session ends. */
static void on_upgrade(void *ctx, struct MHD_Connection *connection, void *context,
                       const char *early, size_t size, MHD_socket fd,
                       struct MHD_UpgradeResponseHandle *handle)
{
    struct http_call *w = context;

    (void)ctx;
    (void)connection;
    splice_both(fd, early, size, TAKE_PTR(w->request.exchange));
    (void)MHD_upgrade_action(handle, MHD_UPGRADE_ACTION_CLOSE);
}

/* Returns the protocol of an upgraded connection, which the agent has asked the engine for. */
static const char *new_protocol(const struct http_call *w)
{
    const char *asked = http_call_header(w, "Upgrade");

    return strcasecmp(asked, "h2c") == 0         ? "h2c"
           : strcasecmp(asked, "websocket") == 0 ? "websocket"
                                                 : "tcp";
}

/* Limits how long a client may take to read a buffered answer. */
static struct MHD_Response *respond_with(struct http_call *w, const void *data, size_t size,
                                         enum MHD_ResponseMemoryMode mode)
{
    set_timer(w, clock_wall_ns() + (int64_t)(size / READ_RATE_MIN) * TEXT_NS_PER_S);
    return MHD_create_response_from_buffer(size, (void *)data, mode);
}

static struct MHD_Response *make_response(struct http_call *w, const char **ret_type)
{
    struct api_answer *a = &w->answer;
    char *text;

    *ret_type = a->upgraded ? NULL : a->type;
    if (a->upgraded)
        return MHD_create_response_for_upgrade(on_upgrade, NULL);
    if (a->stream != NULL) {
        if (a->stream->cancel != NULL)
            w->hangup = hangup_watch(w->request.fd, on_gone, w);
        if (w->daemon->service->streams_expire)
            set_timer(w, clock_wall_ns());
        return MHD_create_response_from_callback(a->size != 0 ? a->size : MHD_SIZE_UNKNOWN,
                                                 BLOCK_BYTES, read_stream, w, NULL);
    }
    if (a->file != NULL)
        return respond_with(w, a->file, a->size, MHD_RESPMEM_PERSISTENT);
    *ret_type = "application/json"; /* no charset: Go's client compares exactly */
    if (a->shared != NULL)          /* the answer keeps its reference until the request has ended */
        return respond_with(w, a->shared->text.data, a->shared->text.size, MHD_RESPMEM_PERSISTENT);
    if (a->list.size > 0) {
        if (buf_append_str(&a->list, "\n") < 0)
            return NULL;
        struct buf list = a->list;

        a->list = (struct buf){ 0 };
        return respond_with(w, list.data, list.size, MHD_RESPMEM_MUST_FREE);
    }
    if (a->json == NULL) {
        *ret_type = a->text != NULL ? "text/plain; charset=utf-8" : NULL;
        text = xstrdup(a->text != NULL ? a->text : "");
    } else {
        CLEANUP_FREE char *json = json_dumps(a->json, JSON_COMPACT | JSON_ENCODE_ANY);

        text = json != NULL ? xasprintf("%s\n", json) : NULL; /* scripts read whole lines */
        json_decref(TAKE_PTR(a->json));
    }
    return text != NULL ? respond_with(w, text, strlen(text), MHD_RESPMEM_MUST_FREE) : NULL;
}

static void add_headers(struct MHD_Response *response, const struct api_header *h, size_t count)
{
    for (size_t i = 0; i < count; i++)
        (void)MHD_add_response_header(response, h[i].name, h[i].value);
}

bool http_call_send(struct http_call *w)
{
    const char *type = NULL;

    if (w->connection == NULL)
        return true; /* serve_http2() does it */
    struct MHD_Response *response = make_response(w, &type);

    if (response == NULL)
        return false;
    add_headers(response, w->daemon->service->headers, w->daemon->service->header_count);
    if (type != NULL)
        (void)MHD_add_response_header(response, "Content-Type", type);
    if (w->answer.upgraded)
        (void)MHD_add_response_header(response, "Upgrade", new_protocol(w));
    add_headers(response, w->answer.headers, w->answer.header_count);
    bool queued =
        MHD_queue_response(w->connection, (unsigned)w->answer.status, response) == MHD_YES;

    MHD_destroy_response(response);
    return queued;
}

/* ---- requests ---- */

static const struct exchange_header http2_header = { "Upgrade", "h2c" };

bool http_call_user(const struct http_call *w, struct remote_user *ret)
{
    struct http_daemon *d = w->daemon;

    if (!d->handed_over)
        return false;
    (void)pthread_mutex_lock(&d->users_lock);
    ASSERT((size_t)w->request.fd < d->user_count);
    *ret = d->users[w->request.fd];
    (void)pthread_mutex_unlock(&d->users_lock);
    return true;
}

const char *http_call_header(const struct http_call *w, const char *name)
{
    if (w->connection == NULL)
        return strcmp(name, http2_header.name) == 0 ? http2_header.value : "";
    const char *value = MHD_lookup_connection_value(w->connection, MHD_HEADER_KIND, name);

    return value != NULL ? value : "";
}

static enum MHD_Result list_header(void *ctx, enum MHD_ValueKind kind, const char *name,
                                   const char *value)
{
    struct exchange_header **next = ctx;

    (void)kind;
    *(*next)++ = (struct exchange_header){ name, value != NULL ? value : "" };
    return MHD_YES;
}

bool http_call_list_headers(struct http_call *w, size_t count_max)
{
    if (w->connection == NULL) {
        w->request.headers = &http2_header;
        w->request.header_count = 1;
        return true;
    }
    size_t count = (size_t)MHD_get_connection_values(w->connection, MHD_HEADER_KIND, NULL, NULL);
    struct exchange_header *next = arena_array(&w->arena, count, sizeof(*next));

    w->request.headers = next;
    w->request.header_count = MIN(count, count_max);
    (void)MHD_get_connection_values(w->connection, MHD_HEADER_KIND, list_header, &next);
    return count <= count_max;
}

static void *call_new(void *ctx, const char *uri, struct MHD_Connection *connection)
{
    struct http_daemon *d = ctx;
    struct http_call *w = xcalloc(1, d->service->call_bytes);

    w->daemon = d;
    w->connection = connection;
    w->uri = xstrdup(uri);
    w->c = (struct context){ .arena = &w->arena, .warnings = stderr };
    w->request = (struct api_request){ .c = &w->c, .registry_auth = "" };
    w->request.fd = connection != NULL ? fd_of(connection) : -1;
    return w;
}

static void call_free(void *ctx, struct MHD_Connection *connection, void **context,
                      enum MHD_RequestTerminationCode why)
{
    const struct http_daemon *d = ctx;
    struct http_call *w = TAKE_PTR(*context);

    (void)connection;
    (void)why;
    if (w == NULL)
        return;
    set_timer(w, clock_wall_ns());
    hangup_end(w->hangup);
    api_answer_deinit(&w->answer);
    api_request_deinit(&w->request);
    d->service->end(w);
    buf_deinit(&w->body);
    arena_deinit(&w->arena);
    free(w->uri);
    free(w);
}

static enum MHD_Result on_request(void *ctx, struct MHD_Connection *connection, const char *path,
                                  const char *method, const char *version, const char *data,
                                  size_t *size, void **context)
{
    const struct http_daemon *d = ctx;
    struct http_call *w = *context;
    bool stays_open = true;

    (void)connection;
    (void)version;
    if (!w->begun) {
        w->begun = true;
        w->request.method = method;
        w->c.now_ns = clock_wall_ns();
        d->service->begin(w, path);
    } else if (*size > 0) {
        stays_open = d->service->take_body(w, data, *size);
        *size = 0;
    } else {
        http_call_stop_timer(w);
        stays_open = d->service->answer(w);
    }
    return stays_open ? MHD_YES : MHD_NO;
}

/* ---- connections ---- */

/* Tracks connections, and closes an idle one near the limit, so that idle clients lock nobody out:
 * libmicrohttpd silently closes new connections beyond its limit. */
static void on_connection(void *ctx, struct MHD_Connection *connection, void **idle,
                          enum MHD_ConnectionNotificationCode what)
{
    struct http_daemon *d = ctx;

    if (what == MHD_CONNECTION_NOTIFY_CLOSED) {
        d->connection_count--;
        d->added_count -= !d->listens;
        idle_entry_free(*idle);
        if (d->service->on_closed != NULL)
            d->service->on_closed(d, connection);
        return;
    }
    if (++d->connection_count >= d->service->connections_max - SPARE_CONNECTIONS) {
        limit_reached(LIMIT_CONNECTIONS);
        (void)idle_tracker_make_room(d);
    }
    *idle = idle_entry_new(d, fd_of(connection), clock_wall_ns());
}

/* Treats the connection as a request for an upgrade, so that the same rules apply. A refusal is an
 * empty SETTINGS frame, and a GOAWAY frame with the reason. */
static void serve_http2(struct http_daemon *d, int fd)
{
    struct http_call *w = call_new(d, d->service->http2_path, NULL);
    uint8_t refusal[256] = { [3] = 4, [12] = 7, [25] = 7 };
    enum { LENGTH_AT = 11, PAYLOAD_AT = 18, REASON_AT = 26 };

    w->request.method = "POST";
    w->request.fd = fd;
    w->c.now_ns = clock_wall_ns();
    d->service->begin(w, w->uri);
    (void)d->service->answer(w);
    (void)snprintf((char *)refusal + REASON_AT, sizeof(refusal) - REASON_AT, "%s",
                   json_member_text(w->answer.json, "message"));
    size_t size = REASON_AT + strlen((char *)refusal + REASON_AT);

    refusal[LENGTH_AT] = (uint8_t)(size - PAYLOAD_AT);
    if (w->answer.upgraded)
        splice_both(fd, NULL, 0, TAKE_PTR(w->request.exchange));
    else
        (void)fd_send_all(fd, refusal, size);
    call_free(d, NULL, &(void *){ w }, MHD_REQUEST_TERMINATED_COMPLETED_OK);
    (void)close(fd);
}

/* Enforces the limit of connections, because libmicrohttpd 0.9.75 deadlocks when added ones reach
 * its own. A full server gets a moment to close an idle connection. */
static void serve_http1(struct http_daemon *d, int fd)
{
    struct sockaddr_un from = { .sun_family = AF_UNIX };

    for (int waited_ms = 0; ++d->added_count > d->service->connections_max; waited_ms += RETRY_MS) {
        d->added_count--;
        if (waited_ms >= ARRIVAL_MS) {
            (void)close(fd);
            return;
        }
        (void)poll(NULL, 0, RETRY_MS);
    }
    /* libmicrohttpd closes fd on failure. */
    if (MHD_add_connection(d->mhd, fd, (const struct sockaddr *)&from, sizeof(from)) != MHD_YES)
        d->added_count--;
}

struct arrival {
    struct http_daemon *daemon;
    int fd;
};

/* libmicrohttpd would refuse HTTP/2, so the first bytes are looked at before it gets them. */
static void *sort_arrival(void *ctx)
{
    CLEANUP_FREE struct arrival *a = ctx;
    struct pollfd p = { .fd = a->fd, .events = POLLIN };
    char first[5] = "";

    if (poll(&p, 1, ARRIVAL_MS) > 0 && recv(a->fd, first, 4, MSG_PEEK) > 0 &&
        strcmp(first, "PRI ") == 0)
        serve_http2(a->daemon, a->fd);
    else
        serve_http1(a->daemon, a->fd);
    a->daemon->arrival_count--;
    return NULL;
}

static void *accept_arrivals(void *ctx)
{
    struct http_daemon *d = ctx;

    (void)fd_set_blocking(d->listener_fd, true);
    for (;;) {
        struct arrival *a = xcalloc(1, sizeof(*a));

        *a = (struct arrival){ d, fd_accept(d->listener_fd) };
        if (++d->arrival_count <= ARRIVALS_MAX && a->fd >= 0 &&
            thread_start(sort_arrival, a, NULL, NULL) == 0)
            continue;
        d->arrival_count--;
        if (a->fd >= 0)
            serve_http1(d, a->fd);
        else
            (void)poll(NULL, 0, RETRY_MS); /* most likely out of descriptors */
        free(a);
    }
    return NULL;
}

/* Raises a shell's usual limit of 256 or 1024, with which a few hundred requests would leave no
 * descriptor for hangup_watch(). */
static void allow_descriptors(void)
{
    struct rlimit files;

    if (getrlimit(RLIMIT_NOFILE, &files) < 0 || files.rlim_cur >= DESCRIPTORS)
        return;
    files.rlim_cur = MIN(files.rlim_max, (rlim_t)DESCRIPTORS);
    (void)setrlimit(RLIMIT_NOFILE, &files);
}

/* The idle tracker closes slow connections. libmicrohttpd's own timeout stays off, because version
 * 1.0 cannot lift it for a single connection that has its own thread. */
int http_daemon_start(struct http_daemon *d, int fd, struct err *e)
{
    static char versions[] = "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2";
    struct MHD_OptionItem listen_at[] = { { MHD_OPTION_LISTEN_SOCKET, fd, NULL },
                                          { MHD_OPTION_END, 0, NULL } };
    struct MHD_OptionItem tls[] = { { MHD_OPTION_HTTPS_MEM_CERT, 0, (void *)d->certificate_pem },
                                    { MHD_OPTION_HTTPS_MEM_KEY, 0, (void *)d->key_pem },
                                    { MHD_OPTION_HTTPS_PRIORITIES, 0, versions },
                                    { MHD_OPTION_END, 0, NULL } };
    struct MHD_OptionItem *none = &listen_at[1];
    unsigned flags = MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_THREAD_PER_CONNECTION |
                     MHD_USE_POLL | MHD_USE_ITC;

    allow_descriptors();
    d->handed_over = fd < 0;
    (void)pthread_mutex_init(&d->users_lock, NULL);
    d->listener_fd = fd;
    d->listens = fd >= 0 && d->service->http2_path == NULL;
    flags |= d->listens ? 0 : MHD_USE_NO_LISTEN_SOCKET;
    flags |= d->certificate_pem != NULL ? MHD_USE_TLS : MHD_ALLOW_UPGRADE;
    d->mhd = MHD_start_daemon(
        flags, 0, NULL, NULL, on_request, d, MHD_OPTION_URI_LOG_CALLBACK, call_new, d,
        MHD_OPTION_NOTIFY_COMPLETED, call_free, d, MHD_OPTION_NOTIFY_CONNECTION, on_connection, d,
        MHD_OPTION_CONNECTION_LIMIT, d->service->connections_max * (d->listens ? 1 : 2),
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)HEAD_BYTES_MAX, MHD_OPTION_THREAD_STACK_SIZE,
        (size_t)STACK_BYTES, MHD_OPTION_ARRAY, d->listens ? listen_at : none, MHD_OPTION_ARRAY,
        d->certificate_pem != NULL ? tls : none, MHD_OPTION_END);
    if (d->mhd == NULL && d->certificate_pem != NULL)
        return err_set(e, ERR_IO,
                       "cannot serve HTTPS: --tls-cert and --tls-key must be PEM files that belong "
                       "together, and the key must have no password");
    if (d->mhd == NULL)
        return err_set(e, ERR_IO, "cannot serve HTTP");
    return d->listens || d->handed_over ? 0 : thread_start(accept_arrivals, d, NULL, e);
}

void http_daemon_add(struct http_daemon *d, int fd, const struct remote_user *user)
{
    (void)pthread_mutex_lock(&d->users_lock);
    if ((size_t)fd >= d->user_count) {
        d->user_count = (size_t)fd + 1;
        d->users = xrealloc_array(d->users, d->user_count, sizeof(*d->users));
    }
    d->users[fd] = *user;
    (void)pthread_mutex_unlock(&d->users_lock);
    serve_http1(d, fd);
}

void http_daemon_stop(struct http_daemon *d)
{
    MHD_stop_daemon(d->mhd);
    free(d->users);
}

bool http_daemon_has_tls(void)
{
    return MHD_is_feature_supported(MHD_FEATURE_TLS) == MHD_YES;
}
