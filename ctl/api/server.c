#include "ctl/api/server.h"

#include <errno.h>
#include <microhttpd.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/random.h"
#include "common/text.h"
#include "ctl/api/http/api.h"
#include "ctl/api/clients.h"
#include "ctl/api/http/hangup.h"
#include "ctl/api/cache/response_cache.h"
#include "ctl/api/http/limits.h"
#include "ctl/api/http/splice.h"
#include "ctl/api/cache/json_cache.h"
#include "ctl/api/http/idle_tracker.h"
#include "ctl/api/routes.h"

/* The state of a request, from its request line to the last byte of the response. */
struct http_call {
    struct http_server *listener;
    struct MHD_Connection *connection;
    char *uri;
    bool begun;
    bool streamed; /* the body is streamed to an engine, or dropped if already answered */
    bool too_big;
    size_t unwanted; /* body bytes that were discarded */
    bool failed;     /* the manager connection may be in the middle of a call */
    struct buf body;
    struct arena arena;
    struct context c;
    struct api_request request;
    struct api_answer answer;
    struct exchange_header headers[SERVER_HEADERS_MAX];
    struct hangup *hangup; /* set while an answer is streamed */
};

static struct idle_entry *idle_entry_of(struct MHD_Connection *connection)
{
    const union MHD_ConnectionInfo *i =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT);

    return i != NULL ? i->socket_context : NULL;
}

static void *call_new(void *cls, const char *uri, struct MHD_Connection *connection)
{
    struct http_call *w = xcalloc(1, sizeof(*w));

    w->listener = cls;
    w->connection = connection;
    w->uri = xstrdup(uri);
    buf_init(&w->body, API_BODY_BYTES_MAX);
    return w;
}

/* Releases the manager connection and the request's memory once the answer is known: sending it to
 * a slow client may take long. */
static void call_release(struct http_call *w)
{
    if (w->c.client != NULL)
        clients_give(w->listener->server->clients, w->c.client, w->failed);
    w->c.client = NULL;
    buf_deinit(&w->body);
    arena_deinit(&w->arena);
}

static void call_free(void *cls, struct MHD_Connection *connection, void **context,
                      enum MHD_RequestTerminationCode why)
{
    struct http_call *w = *context;

    (void)cls;
    (void)why;
    if (w == NULL)
        return;
    if (idle_entry_of(connection) != NULL)
        idle_entry_waits(idle_entry_of(connection), clock_wall_ns());
    hangup_end(w->hangup);
    api_answer_deinit(&w->answer);
    api_request_deinit(&w->request);
    call_release(w);
    free(w->uri);
    free(w);
    *context = NULL;
}

/* ---- answers ---- */

static int fd_of(struct MHD_Connection *connection)
{
    const union MHD_ConnectionInfo *i =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);

    return i != NULL ? i->connect_fd : -1;
}

static int connection_fd(const struct http_call *w)
{
    return fd_of(w->connection);
}

/* Tells whether the client has disconnected. A half-closed client still reads. */
static bool reader_gone(const struct http_call *w)
{
    struct pollfd p = { .fd = connection_fd(w), .events = 0 };

    return poll(&p, 1, 0) > 0 && (p.revents & (POLLHUP | POLLERR)) != 0;
}

static ssize_t read_stream(void *cls, uint64_t at, char *data, size_t size)
{
    struct http_call *w = cls;
    ssize_t got;

    (void)at;
    do
        got = w->answer.stream->read(w->answer.stream, data, size);
    while (got == 0 && !reader_gone(w));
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

/* Limits how long a client may take to read a buffered answer. Streams have no limit, because logs
 * and events may be silent for days. */
static struct MHD_Response *respond_with(struct http_call *w, void *data, size_t size,
                                         enum MHD_ResponseMemoryMode mode)
{
    struct idle_entry *idle = idle_entry_of(w->connection);
    int64_t extra_ns = (int64_t)(size / SERVER_READ_RATE_MIN) * TEXT_NS_PER_S;

    if (idle != NULL)
        idle_entry_waits(idle, clock_wall_ns() + extra_ns);
    return MHD_create_response_from_buffer(size, data, mode);
}

static struct MHD_Response *make_response(struct http_call *w, const char **ret_type)
{
    struct api_answer *a = &w->answer;
    char *text;

    *ret_type = NULL;
    if (a->upgraded)
        return MHD_create_response_for_upgrade(on_upgrade, NULL);
    if (a->stream != NULL) {
        *ret_type = a->type;
        if (a->stream->cancel != NULL)
            w->hangup = hangup_watch(connection_fd(w), on_gone, w);
        return MHD_create_response_from_callback(a->size != 0 ? a->size : MHD_SIZE_UNKNOWN,
                                                 SERVER_BLOCK_BYTES, read_stream, w, NULL);
    }
    if (a->shared != NULL) { /* the answer keeps its reference until the request has ended */
        *ret_type = "application/json";
        return respond_with(w, a->shared->text.data, a->shared->text.size, MHD_RESPMEM_PERSISTENT);
    }
    if (a->list.size > 0) {
        struct MHD_Response *response;

        *ret_type = "application/json";
        if (buf_append_str(&a->list, "\n") < 0)
            return NULL;
        response = respond_with(w, a->list.data, a->list.size, MHD_RESPMEM_MUST_FREE);
        a->list = (struct buf){ 0 };
        return response;
    }
    if (a->json == NULL) {
        *ret_type = a->text != NULL ? "text/plain; charset=utf-8" : NULL;
        text = xstrdup(a->text != NULL ? a->text : "");
    } else {
        *ret_type = "application/json"; /* no charset: Go's client compares exactly */
        CLEANUP_FREE char *json = json_dumps(a->json, JSON_COMPACT | JSON_ENCODE_ANY);
        text = json != NULL ? xasprintf("%s\n", json) : NULL; /* scripts read whole lines */
        json_decref(a->json);
        a->json = NULL;
    }
    return text != NULL ? respond_with(w, text, strlen(text), MHD_RESPMEM_MUST_FREE) : NULL;
}

static const char *header(const struct http_call *w, const char *name)
{
    const char *value = MHD_lookup_connection_value(w->connection, MHD_HEADER_KIND, name);

    return value != NULL ? value : "";
}

/* Sends a raw stream after a plain 200 response to a client that did not ask for an upgrade, as
 * dockerd does, then closes the connection. libmicrohttpd supports raw streams only as upgrades. */
static enum MHD_Result stream_plainly(struct http_call *w)
{
    const struct api_answer *a = &w->answer;
    const char *type = "application/vnd.docker.raw-stream";

    for (size_t i = 0; i < a->header_count; i++) {
        if (strcasecmp(a->headers[i].name, "Content-Type") == 0)
            type = a->headers[i].value;
    }
    CLEANUP_FREE char *head = xasprintf("HTTP/1.1 200 OK\r\nContent-Type: %s\r\n\r\n", type);

    call_release(w);
    if (send(connection_fd(w), head, strlen(head), MSG_NOSIGNAL) == (ssize_t)strlen(head))
        splice_both(connection_fd(w), NULL, 0, TAKE_PTR(w->request.exchange));
    return MHD_NO;
}

/* Returns the protocol of an upgraded connection, which the agent has asked the engine for. */
static const char *new_protocol(const struct http_call *w)
{
    const char *asked = header(w, "Upgrade");

    return strcasecmp(asked, "h2c") == 0         ? "h2c"
           : strcasecmp(asked, "websocket") == 0 ? "websocket"
                                                 : "tcp";
}

static enum MHD_Result send_answer(struct http_call *w)
{
    if (w->answer.upgraded && header(w, "Upgrade")[0] == '\0')
        return stream_plainly(w);

    const char *type = NULL;
    struct MHD_Response *response = make_response(w, &type);
    enum MHD_Result result;
    char version[8];

    if (response == NULL)
        return MHD_NO;
    (void)snprintf(version, sizeof(version), "1.%d", API_VERSION_MAX);
    (void)MHD_add_response_header(response, "Api-Version", version);
    (void)MHD_add_response_header(response, "Ostype", "linux");
    (void)MHD_add_response_header(response, "Server", "Skep/" SKEP_VERSION " (linux)");
    if (type != NULL)
        (void)MHD_add_response_header(response, "Content-Type", type);
    if (w->answer.upgraded)
        (void)MHD_add_response_header(response, "Upgrade", new_protocol(w));
    for (size_t i = 0; i < w->answer.header_count; i++)
        (void)MHD_add_response_header(response, w->answer.headers[i].name,
                                      w->answer.headers[i].value);
    result = MHD_queue_response(w->connection, (unsigned)w->answer.status, response);
    MHD_destroy_response(response);
    if (w->answer.stream == NULL || w->answer.stream->cancel != NULL)
        call_release(w); /* an engine's answer needs no manager connection */
    return result;
}

/* ---- requests ---- */

static enum MHD_Result add_header(void *ctx, enum MHD_ValueKind kind, const char *name,
                                  const char *value)
{
    struct http_call *w = ctx;

    (void)kind;
    if (w->request.header_count == SERVER_HEADERS_MAX)
        return MHD_NO;
    w->headers[w->request.header_count++] =
        (struct exchange_header){ name, value != NULL ? value : "" };
    return MHD_YES;
}

/* Tells the history who makes a change. Docker's command-line client deploys a stack with many
 * requests on one connection, so that connection is one batch. Other clients keep theirs for long.
 */
static void set_origin(struct http_call *w)
{
    static const char docker_cli[] = "Docker-Client/";
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(w->connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
    struct ucred peer;
    socklen_t size = sizeof(peer);
    struct stat socket_file;

    w->c.author = "";
    if (w->listener->handed_over && info != NULL)
        w->c.author = arena_strdup(
            &w->arena, ((const struct sockaddr_un *)(const void *)info->client_addr)->sun_path);
    else if (getsockopt(connection_fd(w), SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
             peer.uid != (uid_t)-1)
        w->c.author = context_author(&w->arena, peer.uid);
    if (strncmp(header(w, "User-Agent"), docker_cli, strlen(docker_cli)) == 0 &&
        fstat(connection_fd(w), &socket_file) == 0)
        w->c.batch = w->listener->batch_seed + socket_file.st_ino;
}

static void init_request(struct http_call *w, const char *method)
{
    struct server *s = w->listener->server;

    w->c = (struct context){
        .arena = &w->arena,
        .warnings = stderr,
        .now_ns = clock_wall_ns(),
    };
    w->request = (struct api_request){
        .c = &w->c,
        .method = method,
        .registry_auth = header(w, "X-Registry-Auth"),
        .read_only = w->listener->read_only,
        .host_only = w->listener->host_only,
        .agent_socket = s->agent_socket,
        .json_cache = s->json_cache,
        .responses = s->responses,
        .requester = w->connection,
        .headers = w->headers,
        .fd = connection_fd(w),
        .upgrade = header(w, "Upgrade")[0] != '\0',
        .has_body = header(w, "Transfer-Encoding")[0] != '\0' ||
                    (header(w, "Content-Length")[0] != '\0' &&
                     strcmp(header(w, "Content-Length"), "0") != 0),
    };
    (void)MHD_get_connection_values(w->connection, MHD_HEADER_KIND, add_header, w);
    if (strcmp(method, "POST") == 0 || strcmp(method, "DELETE") == 0)
        set_origin(w);
}

static int take_client(struct http_call *w, struct err *e)
{
    w->c.client = clients_take(w->listener->server->clients, e);
    return w->c.client != NULL ? 0 : -e->code;
}

/* Starts a request once its headers have arrived. A request that a manager answers borrows no
 * manager connection yet: its body may be slow, and other requests need the connections. */
static void begin_request(struct http_call *w, const char *method)
{
    struct idle_entry *v = idle_entry_of(w->connection);
    struct err e = { 0 };
    int rc;

    init_request(w, method);
    w->request.node = w->listener->server->node;
    rc = api_request_parse(&w->request, w->uri, &e);
    if (rc == 0 && api_asks_first(&w->request))
        rc = take_client(w, &e);
    if (rc < 0)
        api_answer_error(&w->answer, &w->arena, rc, &e);
    if (MHD_get_connection_values(w->connection, MHD_HEADER_KIND, NULL, NULL) >
        SERVER_HEADERS_MAX) {
        limit_reached(LIMIT_HEADERS);
        rc = -ERR_TOO_BIG;
        (void)api_answer_message(&w->answer, 431, "the request has more than %d headers",
                                 SERVER_HEADERS_MAX);
    }
    w->streamed = rc < 0 || api_begin_request(&w->request, &w->answer);
    /* An upload may pause for as long as the program that writes it needs. */
    if (w->request.exchange != NULL && !w->request.read_only && v != NULL)
        idle_entry_served(v);
    /* Returns the manager connection to the pool early: an engine may take for ever. */
    if (w->request.needs_no_manager && w->c.client != NULL)
        clients_give(w->listener->server->clients, TAKE_PTR(w->c.client), false);
}

static void on_gone_early(void *ctx)
{
    exchange_cancel(ctx);
}

/* Builds the answer once the body has arrived, or as much of it as will be read. */
static void make_answer(struct http_call *w)
{
    struct err e = { 0 };

    w->request.body = w->body.data;
    w->request.body_size = w->body.size;
    if (w->too_big) {
        limit_reached(LIMIT_BODY);
        (void)api_answer_message(&w->answer, 413, "the request's body has more than %d bytes",
                                 API_BODY_BYTES_MAX);
    } else if (w->answer.status == 0 && w->c.client == NULL && !w->request.needs_no_manager &&
               take_client(w, &e) < 0) {
        api_answer_error(&w->answer, &w->arena, -e.code, &e);
    } else if (w->answer.status == 0) {
        struct exchange *x = w->request.exchange;
        struct hangup *h = x != NULL ? hangup_watch(connection_fd(w), on_gone_early, x) : NULL;

        api_answer_request(&w->request, &w->answer);
        hangup_end(h);
    }
    w->failed = w->answer.status >= 500;
}

static enum MHD_Result answer(struct http_call *w)
{
    struct idle_entry *v = idle_entry_of(w->connection);

    if (v != NULL)
        idle_entry_served(v);
    make_answer(w);
    return send_answer(w);
}

/* Sends the error response in the middle of an endless body, which libmicrohttpd cannot do, and
 * closes the connection. */
static enum MHD_Result abort_upload(struct http_call *w)
{
    make_answer(w);
    CLEANUP_FREE char *body =
        w->answer.json != NULL ? json_dumps(w->answer.json, JSON_COMPACT) : xstrdup("");
    CLEANUP_FREE char *text =
        xasprintf("HTTP/1.1 %d Refused\r\nConnection: close\r\nContent-Type: application/json\r\n"
                  "Content-Length: %zu\r\n\r\n%s",
                  w->answer.status, strlen(body), body);

    (void)send(connection_fd(w), text, strlen(text), MSG_NOSIGNAL | MSG_DONTWAIT);
    return MHD_NO;
}

/* Forwards or buffers a piece of the body. Returns false when the piece is discarded. */
static bool take_body(struct http_call *w, const char *data, size_t size)
{
    if (w->streamed)
        return w->answer.status == 0 && api_send_body(&w->request, data, size);
    w->too_big |= buf_append(&w->body, data, size) < 0;
    return !w->too_big;
}

static enum MHD_Result on_request(void *ctx, struct MHD_Connection *connection, const char *url,
                                  const char *method, const char *version, const char *data,
                                  size_t *size, void **context)
{
    struct http_call *w = *context;

    (void)ctx; /* w knows its listener */
    (void)connection;
    (void)url;
    (void)version;
    if (!w->begun) {
        w->begun = true;
        begin_request(w, method);
        return MHD_YES;
    }
    if (*size == 0)
        return answer(w);
    w->unwanted += take_body(w, data, *size) ? 0 : *size;
    *size = 0;
    return w->unwanted > SERVER_UNWANTED_BYTES_MAX ? abort_upload(w) : MHD_YES;
}

/* ---- connections ---- */

/* Tracks connections, and closes an idle one near the limit: libmicrohttpd silently closes new
 * connections beyond its limit. */
static void on_connection(void *ctx, struct MHD_Connection *connection, void **idle,
                          enum MHD_ConnectionNotificationCode what)
{
    struct http_server *l = ctx;
    const union MHD_DaemonInfo *open;

    if (what == MHD_CONNECTION_NOTIFY_CLOSED) {
        idle_entry_free(*idle);
        response_cache_forget_requester(l->server->responses, connection);
    }
    if (what != MHD_CONNECTION_NOTIFY_STARTED)
        return;
    open = l->daemon != NULL ? MHD_get_daemon_info(l->daemon, MHD_DAEMON_INFO_CURRENT_CONNECTIONS)
                             : NULL;
    if (open != NULL && open->num_connections >= SERVER_CONNECTIONS_MAX - SERVER_SPARE) {
        limit_reached(LIMIT_CONNECTIONS);
        (void)idle_tracker_make_room(l);
    }
    *idle = idle_entry_new(l, fd_of(connection), clock_wall_ns());
}

/* The idle tracker closes slow connections. libmicrohttpd's own timeout stays off, because version
 * 1.0 cannot lift it for a single connection that has its own thread. */
int http_server_start(struct http_server *l, int fd, struct err *e)
{
    struct MHD_OptionItem listen_at[] = { { MHD_OPTION_LISTEN_SOCKET, fd, NULL },
                                          { MHD_OPTION_END, 0, NULL } };

    l->handed_over = fd < 0;
    random_bytes(&l->batch_seed, sizeof(l->batch_seed));
    l->daemon = MHD_start_daemon(
        MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL |
            MHD_USE_ITC | MHD_ALLOW_UPGRADE | (fd < 0 ? MHD_USE_NO_LISTEN_SOCKET : 0),
        0, NULL, NULL, on_request, l, MHD_OPTION_URI_LOG_CALLBACK, call_new, l,
        MHD_OPTION_NOTIFY_COMPLETED, call_free, l, MHD_OPTION_NOTIFY_CONNECTION, on_connection, l,
        MHD_OPTION_CONNECTION_LIMIT, (unsigned)SERVER_CONNECTIONS_MAX,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)SERVER_HEAD_BYTES_MAX,
        MHD_OPTION_THREAD_STACK_SIZE, (size_t)SERVER_STACK_BYTES, MHD_OPTION_ARRAY,
        fd < 0 ? listen_at + 1 : listen_at, MHD_OPTION_END);
    return l->daemon != NULL ? 0 : err_set(e, ERR_IO, "cannot serve HTTP");
}

void http_server_add(struct http_server *l, int fd, const char *user)
{
    struct sockaddr_un from = { .sun_family = AF_UNIX };

    /* The address is all that libmicrohttpd keeps with a connection, so it carries the name. */
    (void)snprintf(from.sun_path, sizeof(from.sun_path), "%s", user);
    /* libmicrohttpd closes fd on failure. */
    (void)MHD_add_connection(l->daemon, fd, (const struct sockaddr *)&from, sizeof(from));
}
