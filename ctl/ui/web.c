#include "ctl/ui/web.h"

#include <microhttpd.h>
#include <poll.h>
#include <string.h>

#include "common/clock.h"
#include "ctl/api/http/idle_tracker.h"
#include "ctl/ui/files.h"

enum { STACK_BYTES = 1 << 20, BLOCK_BYTES = 32 << 10, UNWANTED_BYTES_MAX = 1 << 20 };

static const struct api_header security_headers[] = {
    { "Content-Security-Policy",
      "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
      "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
      "require-trusted-types-for 'script'; trusted-types 'none'" },
    { "X-Content-Type-Options", "nosniff" },
    { "X-Frame-Options", "DENY" },
    /* With no-referrer, some browsers send "Origin: null" in the page's own POST requests. */
    { "Referrer-Policy", "strict-origin" },
    { "Cross-Origin-Opener-Policy", "same-origin" },
    { "Cross-Origin-Resource-Policy", "same-origin" },
    { "Cache-Control", "no-store" },
};

struct ui_web {
    struct ui_web_options o;
    struct MHD_Daemon *daemon;
    unsigned connection_count; /* used by the daemon's thread only */
};

/* The state of a request, from its request line to the last byte of the response. */
struct call {
    struct ui_web *web;
    struct MHD_Connection *connection;
    const char *uri;
    bool begun;
    size_t received; /* bytes of the body, including discarded ones */
    struct buf body;
    struct arena arena;
    struct context c;
    struct api_request request;
    struct api_answer answer;
    const struct ui_file *file;   /* the answer, if it is a static file */
    const struct ui_route *route; /* NULL if the request needs no handler */
};

static int fd_of(struct MHD_Connection *connection)
{
    const union MHD_ConnectionInfo *i =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);

    return i != NULL ? i->connect_fd : -1;
}

/* Starts or stops the timer that closes a connection whose client neither sends nor reads. */
static void wait_for_client(const struct call *w, bool waits)
{
    const union MHD_ConnectionInfo *i =
        MHD_get_connection_info(w->connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT);

    if (i == NULL || i->socket_context == NULL)
        return;
    if (waits)
        idle_entry_waits(i->socket_context, clock_wall_ns());
    else
        idle_entry_served(i->socket_context);
}

static void *call_new(void *ctx, const char *uri, struct MHD_Connection *connection)
{
    struct call *w = xcalloc(1, sizeof(*w));

    w->web = ctx;
    w->connection = connection;
    w->uri = arena_strdup(&w->arena, uri);
    buf_init(&w->body, UI_BODY_BYTES_MAX);
    return w;
}

static void give_client(struct call *w)
{
    if (w->c.client != NULL)
        w->web->o.give_client(w->web->o.ctx, TAKE_PTR(w->c.client), w->answer.status >= 500);
}

static void call_free(void *ctx, struct MHD_Connection *connection, void **context,
                      enum MHD_RequestTerminationCode why)
{
    struct call *w = TAKE_PTR(*context);

    (void)ctx;
    (void)connection;
    (void)why;
    if (w == NULL)
        return;
    wait_for_client(w, true);
    api_answer_deinit(&w->answer);
    api_request_deinit(&w->request);
    give_client(w);
    buf_deinit(&w->body);
    arena_deinit(&w->arena);
    free(w);
}

/* ---- answers ---- */

static bool reader_gone(const struct call *w)
{
    struct pollfd p = { .fd = fd_of(w->connection), .events = POLLRDHUP };

    return poll(&p, 1, 0) > 0;
}

/* The next call comes when the client has read these bytes, so the timer runs between the calls. */
static ssize_t read_stream(void *ctx, uint64_t at, char *data, size_t size)
{
    struct call *w = ctx;
    ssize_t got;

    (void)at;
    wait_for_client(w, false);
    do
        got = w->answer.stream->read(w->answer.stream, data, size);
    while (got == 0 && !reader_gone(w));
    wait_for_client(w, true);
    if (got > 0)
        return got;
    return got == API_STREAM_END ? MHD_CONTENT_READER_END_OF_STREAM
                                 : MHD_CONTENT_READER_END_WITH_ERROR;
}

static struct MHD_Response *make_response(struct call *w)
{
    struct api_answer *a = &w->answer;

    if (a->stream != NULL)
        return MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, BLOCK_BYTES, read_stream, w,
                                                 NULL);
    if (w->file != NULL) {
        a->type = ui_file_type(w->file);
        return MHD_create_response_from_buffer(w->file->size, (void *)w->file->data,
                                               MHD_RESPMEM_PERSISTENT);
    }
    a->type = "application/json";
    if (a->json == NULL && a->list.size > 0)
        return MHD_create_response_from_buffer(a->list.size, a->list.data, MHD_RESPMEM_MUST_COPY);
    CLEANUP_FREE char *text =
        a->json != NULL ? json_dumps(a->json, JSON_COMPACT | JSON_ENCODE_ANY) : xstrdup("{}");

    return text != NULL ? MHD_create_response_from_buffer(strlen(text), text, MHD_RESPMEM_MUST_COPY)
                        : NULL;
}

static void add_headers(struct MHD_Response *response, const struct api_header *h, size_t count)
{
    for (size_t i = 0; i < count; i++)
        (void)MHD_add_response_header(response, h[i].name, h[i].value);
}

static enum MHD_Result send_answer(struct call *w)
{
    struct MHD_Response *response = make_response(w);
    enum MHD_Result result;

    if (response == NULL)
        return MHD_NO;
    if (w->answer.type != NULL)
        (void)MHD_add_response_header(response, "Content-Type", w->answer.type);
    add_headers(response, security_headers, ARRAY_LEN(security_headers));
    add_headers(response, w->answer.headers, w->answer.header_count);
    result = MHD_queue_response(w->connection, (unsigned)w->answer.status, response);
    MHD_destroy_response(response);
    if (w->answer.stream == NULL)
        give_client(w);
    wait_for_client(w, true);
    return result;
}

/* Takes the status from Docker's API, but not its wording for scripts. */
static void fail(struct call *w, int rc, const struct err *e)
{
    static const char grpc[] = "rpc error: ", description[] = " desc = ";

    api_answer_deinit(&w->answer);
    api_answer_error(&w->answer, &w->arena, rc, e);
    const char *message = json_string_value(json_object_get(w->answer.json, "message"));
    const char *plain = message != NULL ? strstr(message, description) : NULL;

    if (plain != NULL && strncmp(message, grpc, strlen(grpc)) == 0)
        (void)api_answer_message(&w->answer, w->answer.status, "%s", plain + strlen(description));
}

/* ---- requests ---- */

static const char *header(const struct call *w, const char *name)
{
    const char *value = MHD_lookup_connection_value(w->connection, MHD_HEADER_KIND, name);

    return value != NULL ? value : "";
}

/* Decides from the headers what answers the request. */
static int admit(struct call *w, const char *path, struct err *e)
{
    const struct ui_web_options *o = &w->web->o;
    const struct ui_headers h = { .host = header(w, "Host"),
                                  .origin = header(w, "Origin"),
                                  .fetch_site = header(w, "Sec-Fetch-Site"),
                                  .authorization = header(w, "Authorization") };
    bool get = strcmp(w->request.method, "GET") == 0;
    int rc = ui_guard_origin(o->guard, &h, e);

    if (rc < 0)
        return rc;
    if (strncmp(path, "/api/", strlen("/api/")) != 0) {
        w->file = get || strcmp(w->request.method, "HEAD") == 0 ? ui_file_find(path) : NULL;
        w->answer.status = 200;
        return w->file != NULL ? 0 : err_set(e, ERR_NOT_FOUND, "page not found");
    }
    rc = ui_guard_token(o->guard, &h, e);
    if (rc == 0)
        rc = api_request_parse(&w->request, w->uri, e);
    if (rc < 0)
        return rc;
    if (get && strcmp(path, "/api/state") == 0) {
        w->answer.status = 200;
        w->answer.type = "text/event-stream";
        w->answer.stream = o->open_state(o->ctx);
        return 0;
    }
    w->route = ui_guard_route(o->guard, o->routes, &w->request, &w->answer);
    return 0;
}

static int handle(struct call *w, struct err *e)
{
    const struct ui_web_options *o = &w->web->o;

    if (w->received > UI_BODY_BYTES_MAX)
        return err_set(e, ERR_TOO_BIG, "the request's body has more than %d bytes",
                       UI_BODY_BYTES_MAX);
    wait_for_client(w, false);
    w->request.body = w->body.data;
    w->request.body_size = w->body.size;
    w->c.now_ns = clock_wall_ns();
    w->c.client = o->take_client(o->ctx, e);
    if (w->c.client == NULL)
        return -e->code;
    return w->route->handler(&w->request, &w->answer, e);
}

static enum MHD_Result on_request(void *ctx, struct MHD_Connection *connection, const char *path,
                                  const char *method, const char *version, const char *data,
                                  size_t *size, void **context)
{
    const struct ui_web *s = ctx;
    struct call *w = *context;
    struct err e = { 0 };
    int rc;

    (void)version;
    if (!w->begun) {
        w->begun = true;
        w->c = (struct context){ .arena = &w->arena, .warnings = stderr, .author = s->o.author };
        w->request = (struct api_request){ .c = &w->c,
                                           .method = method,
                                           .registry_auth = "",
                                           .read_only = !s->o.guard->write,
                                           .fd = fd_of(connection) };
        rc = admit(w, path, &e);
        if (rc < 0)
            fail(w, rc, &e);
        return MHD_YES;
    }
    if (*size > 0) {
        w->received += *size;
        if (w->route != NULL && buf_append(&w->body, data, *size) < 0)
            buf_clear(&w->body); /* handle() refuses the request */
        *size = 0;
        return w->received > UNWANTED_BYTES_MAX ? MHD_NO : MHD_YES;
    }
    rc = w->route != NULL ? handle(w, &e) : 0;
    if (rc < 0)
        fail(w, rc, &e);
    return send_answer(w);
}

/* ---- connections ---- */

/* Closes an idle connection near the limit, so that idle clients lock nobody out. */
static void on_connection(void *ctx, struct MHD_Connection *connection, void **idle,
                          enum MHD_ConnectionNotificationCode what)
{
    struct ui_web *s = ctx;

    if (what == MHD_CONNECTION_NOTIFY_CLOSED) {
        s->connection_count--;
        idle_entry_free(*idle);
        return;
    }
    if (++s->connection_count > UI_CONNECTIONS_MAX - UI_CONNECTIONS_SPARE)
        (void)idle_tracker_make_room(s);
    *idle = idle_entry_new(s, fd_of(connection), clock_wall_ns());
}

struct ui_web *ui_web_start(const struct ui_web_options *o, struct err *e)
{
    static char versions[] = "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2";
    struct MHD_OptionItem tls[] = { { MHD_OPTION_HTTPS_MEM_CERT, 0, (void *)o->certificate_pem },
                                    { MHD_OPTION_HTTPS_MEM_KEY, 0, (void *)o->key_pem },
                                    { MHD_OPTION_HTTPS_PRIORITIES, 0, versions },
                                    { MHD_OPTION_END, 0, NULL } };
    struct ui_web *s = xcalloc(1, sizeof(*s));

    s->o = *o;
    s->daemon = MHD_start_daemon(
        MHD_USE_INTERNAL_POLLING_THREAD | MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL |
            MHD_USE_ITC | (o->guard->tls ? MHD_USE_TLS : 0),
        0, NULL, NULL, on_request, s, MHD_OPTION_LISTEN_SOCKET, o->fd, MHD_OPTION_URI_LOG_CALLBACK,
        call_new, s, MHD_OPTION_NOTIFY_COMPLETED, call_free, s, MHD_OPTION_NOTIFY_CONNECTION,
        on_connection, s, MHD_OPTION_CONNECTION_LIMIT, (unsigned)UI_CONNECTIONS_MAX,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)UI_HEAD_BYTES_MAX, MHD_OPTION_THREAD_STACK_SIZE,
        (size_t)STACK_BYTES, MHD_OPTION_ARRAY, o->guard->tls ? tls : &tls[ARRAY_LEN(tls) - 1],
        MHD_OPTION_END);
    if (s->daemon != NULL)
        return s;
    free(s);
    (void)err_set(e, ERR_IO, "%s",
                  o->guard->tls ? "cannot serve HTTPS: --tls-cert and --tls-key must be PEM files "
                                  "that belong together, and the key must have no password"
                                : "cannot serve HTTP");
    return NULL;
}

void ui_web_stop(struct ui_web *s)
{
    MHD_stop_daemon(s->daemon);
    free(s);
}
