#include "ctl/api/server.h"

#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/model/level.h"
#include "common/os.h"
#include "common/random.h"
#include "ctl/api/cache/response_cache.h"
#include "ctl/api/clients.h"
#include "ctl/api/http/hangup.h"
#include "ctl/api/http/limits.h"
#include "ctl/api/http/splice.h"
#include "ctl/api/routes.h"
#include "ctl/client/objects.h"

struct call {
    struct http_call http;
    bool streamed; /* the body is streamed to an engine, or dropped if already answered */
    bool too_big;
    size_t unwanted;         /* body bytes that were discarded */
    bool failed;             /* the manager connection may be in the middle of a call */
    struct remote_user user; /* has no name on a Unix socket */
    Skep__Caller caller;
    bool has_caller; /* the managers are called in that caller's name */
};

static struct call *call_of(struct http_call *w)
{
    return CONTAINER_OF(w, struct call, http);
}

static const struct http_server *listener_of(const struct http_call *w)
{
    return CONTAINER_OF(w->daemon, struct http_server, daemon);
}

/* Returns the name of a viewer or deployer, or NULL for other clients. */
static const char *sharing_user(struct http_call *w)
{
    const struct tls_user *user = &call_of(w)->user.certificate;

    return user->read_only || user->deployer ? user->name : NULL;
}

/* Releases the manager connection and the request's memory once the answer is known: sending it to
 * a slow client may take long. */
static void call_release(struct http_call *w)
{
    if (w->c.client != NULL)
        clients_give(listener_of(w)->server->clients, sharing_user(w), w->c.client,
                     call_of(w)->failed);
    w->c.client = NULL;
    buf_deinit(&w->body);
    arena_deinit(&w->arena);
}

/* Sends a raw stream after a plain 200 response to a client that did not ask for an upgrade, as
 * dockerd does, then closes the connection. libmicrohttpd supports raw streams only as upgrades. */
static void stream_plainly(struct http_call *w)
{
    const struct api_answer *a = &w->answer;
    const char *type = "application/vnd.docker.raw-stream";

    for (size_t i = 0; i < a->header_count; i++) {
        if (strcasecmp(a->headers[i].name, "Content-Type") == 0)
            type = a->headers[i].value;
    }
    CLEANUP_FREE char *head = xasprintf("HTTP/1.1 200 OK\r\nContent-Type: %s\r\n\r\n", type);

    call_release(w);
    if (send(w->request.fd, head, strlen(head), MSG_NOSIGNAL) == (ssize_t)strlen(head))
        splice_both(w->request.fd, NULL, 0, TAKE_PTR(w->request.exchange));
}

/* Tells the history who makes a change. Docker's command-line client deploys a stack with many
 * requests on one connection, so that connection is one batch. Other clients keep theirs for long.
 */
static void set_origin(struct http_call *w)
{
    static const char docker_cli[] = "Docker-Client/";
    uid_t uid;
    struct stat socket_file;

    w->c.author = "";
    if (call_of(w)->user.certificate.name[0] != '\0')
        w->c.author = call_of(w)->user.certificate.name;
    else if (os_peer(w->request.fd, &uid, &(pid_t){ 0 }))
        w->c.author = context_author(&w->arena, uid);
    if (strncmp(http_call_header(w, "User-Agent"), docker_cli, strlen(docker_cli)) == 0 &&
        fstat(w->request.fd, &socket_file) == 0)
        w->c.batch = listener_of(w)->batch_seed + socket_file.st_ino;
}

/* Leaves it to the managers what a remote user may see and do. The request therefore gets neither
 * the answers that were cached for others nor the direct way to this host's agent. */
static void act_for_user(struct http_call *w)
{
    struct call *call = call_of(w);
    struct tls_user *user = &call->user.certificate;

    /* Older managers refuse a local call that names a user, and they have no deployers. */
    if (!user->deployer && listener_of(w)->server->feature_level < LEVEL_5)
        return;
    call->has_caller = true;
    skep__caller__init(&call->caller);
    call->caller.user = user->name;
    call->caller.issued_at = user->issued_ns;
    call->caller.read_only = user->read_only;
    call->caller.address = call->user.address;
    w->request.deployer = user->deployer;
    w->request.json_cache = NULL;
    w->request.responses = NULL;
    w->request.agent_socket = NULL;
    w->request.host_only = false;
}

static void init_request(struct http_call *w)
{
    const struct server *s = listener_of(w)->server;
    const char *length = http_call_header(w, "Content-Length");
    struct api_request *r = &w->request;

    r->registry_auth = http_call_header(w, "X-Registry-Auth");
    r->read_only = listener_of(w)->read_only;
    r->host_only = listener_of(w)->host_only && s->agent_socket != NULL;
    r->agent_socket = s->agent_socket;
    r->json_cache = s->json_cache;
    r->responses = s->responses;
    r->node = s->node;
    r->requester = w->connection;
    r->upgrade = http_call_header(w, "Upgrade")[0] != '\0';
    r->has_body = http_call_header(w, "Transfer-Encoding")[0] != '\0' ||
                  (length[0] != '\0' && strcmp(length, "0") != 0);
    buf_init(&w->body, API_BODY_BYTES_MAX);
    if (http_call_user(w, &call_of(w)->user))
        act_for_user(w);
    if (strcmp(r->method, "POST") == 0 || strcmp(r->method, "DELETE") == 0)
        set_origin(w);
}

/* Names the account at a Unix socket, so that its actions are not recorded as this server's. */
static void act_for_account(struct http_call *w)
{
    struct call *call = call_of(w);
    Skep__InfoResponse *info = NULL;
    uid_t uid;

    if (w->request.read_only || !os_peer(w->request.fd, &uid, &(pid_t){ 0 }) || uid == geteuid())
        return;
    /* Reads of the store are not recorded, and older managers refuse the name. */
    if ((strcmp(w->request.method, "GET") == 0 && !api_asks_first(&w->request)) ||
        manager_info(&w->c, &info, NULL) < 0 || info->feature_level < LEVEL_5)
        return;
    call->has_caller = true;
    skep__caller__init(&call->caller);
    call->caller.account = arena_strdup(&w->arena, context_author(&w->arena, uid));
}

static int take_client(struct http_call *w, struct err *e)
{
    w->c.client = clients_take(listener_of(w)->server->clients, sharing_user(w), e);
    if (w->c.client == NULL)
        return -e->code;
    if (!w->daemon->handed_over)
        act_for_account(w);
    if (call_of(w)->has_caller)
        client_act_for(w->c.client, &call_of(w)->caller);
    return 0;
}

/* Starts a request once its headers have arrived. A request that a manager answers borrows no
 * manager connection yet: its body may be slow, and other requests need the connections. */
static void begin_request(struct http_call *w, const char *path)
{
    bool headers_fit = http_call_list_headers(w, SERVER_HEADERS_MAX);
    struct err e = { 0 };
    int rc;

    (void)path; /* the raw target is parsed */
    init_request(w);
    rc = api_request_parse(&w->request, w->uri, &e);
    if (rc == 0 && api_asks_first(&w->request))
        rc = take_client(w, &e);
    if (rc < 0)
        api_answer_error(&w->answer, &w->arena, rc, &e);
    if (!headers_fit) {
        limit_reached(LIMIT_HEADERS);
        rc = -ERR_TOO_BIG;
        (void)api_answer_message(&w->answer, 431, "the request has more than %d headers",
                                 SERVER_HEADERS_MAX);
    }
    call_of(w)->streamed = rc < 0 || api_begin_request(&w->request, &w->answer);
    /* An upload may pause for as long as the program that writes it needs. */
    if (w->request.exchange != NULL && !w->request.read_only)
        http_call_stop_timer(w);
    /* Returns the manager connection to the pool early: an engine may take for ever. */
    if (w->request.needs_no_manager && w->c.client != NULL)
        clients_give(listener_of(w)->server->clients, sharing_user(w), TAKE_PTR(w->c.client),
                     false);
}

static void on_gone_early(void *ctx)
{
    exchange_cancel(ctx);
}

/* Tells the audit log of a viewer's request that was refused before any manager saw it. */
static void report_refusal(struct http_call *w)
{
    const struct api_request *r = &w->request;
    struct remote_user *user = &call_of(w)->user;
    Skep__AuditRecord *record = MESSAGE_NEW(&w->arena, audit_record);
    Skep__AuditReport body = SKEP__AUDIT_REPORT__INIT;
    struct err e = { 0 };

    if (w->c.client == NULL && take_client(w, &e) < 0)
        return;
    record->user = user->certificate.name;
    record->source = arena_strdup(&w->arena, user->address);
    char *port = strrchr(record->source, ':');

    if (port != NULL)
        *port = '\0';
    record->action = (char *)"api request";
    record->object =
        arena_printf(&w->arena, "%s %.*s", r->method, (int)strcspn(r->tail, "?"), r->tail);
    record->result = SKEP__AUDIT_RECORD__RESULT__REFUSED;
    body.n_records = 1;
    body.records = &record;
    client_act_for(w->c.client, NULL); /* users may not report */
    call_of(w)->failed |= context_send(&w->c, METHOD(AUDIT_REPORT), &body.base, NULL, &e) < 0;
}

/* Builds the answer once the body has arrived, or as much of it as will be read. */
static void make_answer(struct http_call *w)
{
    struct err e = { 0 };

    w->request.body = w->body.data;
    w->request.body_size = w->body.size;
    if (call_of(w)->too_big) {
        limit_reached(LIMIT_BODY);
        (void)api_answer_message(&w->answer, 413, "the request's body has more than %d bytes",
                                 API_BODY_BYTES_MAX);
    } else if (w->answer.status == 0 && w->c.client == NULL && !w->request.needs_no_manager &&
               take_client(w, &e) < 0) {
        api_answer_error(&w->answer, &w->arena, -e.code, &e);
    } else if (w->answer.status == 0) {
        struct exchange *x = w->request.exchange;
        struct hangup *h = x != NULL ? hangup_watch(w->request.fd, on_gone_early, x) : NULL;

        api_answer_request(&w->request, &w->answer);
        hangup_end(h);
    }
    const char *absent = json_string_value(json_object_get(w->answer.json, "message"));

    if (w->answer.status == 404 && w->request.deployer && absent != NULL)
        (void)api_answer_message(&w->answer, 404,
                                 "%s (a deployer may not see what is outside its stacks)", absent);
    call_of(w)->failed = w->answer.status >= 500;
    if (w->request.refused && call_of(w)->has_caller)
        report_refusal(w);
}

static bool answer(struct http_call *w)
{
    make_answer(w);
    if (w->answer.upgraded && http_call_header(w, "Upgrade")[0] == '\0') {
        stream_plainly(w);
        return false;
    }
    bool sent = http_call_send(w);

    if (w->answer.stream == NULL || w->answer.stream->cancel != NULL)
        call_release(w); /* an engine's answer needs no manager connection */
    return sent;
}

/* Sends the error response in the middle of an endless body, which libmicrohttpd cannot do, and
 * closes the connection. */
static void abort_upload(struct http_call *w)
{
    make_answer(w);
    CLEANUP_FREE char *body =
        w->answer.json != NULL ? json_dumps(w->answer.json, JSON_COMPACT) : xstrdup("");
    CLEANUP_FREE char *text =
        xasprintf("HTTP/1.1 %d Refused\r\nConnection: close\r\nContent-Type: application/json\r\n"
                  "Content-Length: %zu\r\n\r\n%s",
                  w->answer.status, strlen(body), body);

    (void)send(w->request.fd, text, strlen(text), MSG_NOSIGNAL | MSG_DONTWAIT);
}

/* Forwards or buffers a piece of the body, or discards it. */
static bool take_body(struct http_call *w, const char *data, size_t size)
{
    struct call *call = call_of(w);
    bool wanted;

    if (call->streamed) {
        wanted = w->answer.status == 0 && api_send_body(&w->request, data, size);
    } else {
        call->too_big |= buf_append(&w->body, data, size) < 0;
        wanted = !call->too_big;
    }
    call->unwanted += wanted ? 0 : size;
    if (call->unwanted <= SERVER_UNWANTED_BYTES_MAX)
        return true;
    abort_upload(w);
    return false;
}

static void on_closed(struct http_daemon *d, const void *connection)
{
    const struct http_server *l = CONTAINER_OF(d, struct http_server, daemon);

    response_cache_forget_requester(l->server->responses, connection);
}

int http_server_start(struct http_server *l, int fd, struct err *e)
{
    static_assert(API_VERSION_MAX == 51, "Api-Version says so");
    static const struct api_header headers[] = { { "Api-Version", "1.51" },
                                                 { "Ostype", "linux" },
                                                 { "Server", "Skep/" SKEP_VERSION " (linux)" } };
    static const struct http_service service = { .connections_max = SERVER_CONNECTIONS_MAX,
                                                 .call_bytes = sizeof(struct call),
                                                 .headers = headers,
                                                 .header_count = ARRAY_LEN(headers),
                                                 .http2_path = "/grpc",
                                                 .begin = begin_request,
                                                 .take_body = take_body,
                                                 .answer = answer,
                                                 .end = call_release,
                                                 .on_closed = on_closed };

    l->daemon.service = &service;
    random_bytes(&l->batch_seed, sizeof(l->batch_seed));
    return http_daemon_start(&l->daemon, fd, e);
}
