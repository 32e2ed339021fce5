#include "ctl/api/engine/engine.h"

#include <inttypes.h>
#include <string.h>

#include "common/buf.h"
#include "common/rpc/exchange_local.h"
#include "common/text.h"
#include "ctl/api/http/hangup.h"
#include "ctl/api/http/limits.h"
#include "ctl/api/engine/handlers.h"

/* ---- where to ---- */

int engine_node(struct api_request *r, const char **ret, struct err *e)
{
    Skep__InfoResponse *info = NULL;
    int rc = r->node != NULL ? 0 : manager_info(r->c, &info, e);

    if (rc == 0)
        *ret = r->node != NULL ? r->node : info->node_id;
    return rc;
}

int engine_start(struct api_request *r, const struct exchange_request *q, struct exchange **ret,
                 struct err *e)
{
    struct exchange_header *headers =
        arena_array(r->c->arena, q->header_count + 1, sizeof(*headers));
    struct exchange_request versioned = *q;

    headers[0] = (struct exchange_header){ EXCHANGE_VERSION_HEADER,
                                           arena_printf(r->c->arena, "1.%" PRIu32, r->version) };
    versioned.headers = headers;
    versioned.header_count = 1;
    for (size_t i = 0; i < q->header_count; i++) {
        if (strcasecmp(q->headers[i].name, "Host") != 0) /* the agent sets its own */
            headers[versioned.header_count++] = q->headers[i];
    }
    return r->of_host ? exchange_open_here(r->agent_socket, &versioned, ret, e)
                      : exchange_open(r->c->client, &versioned, ret, e);
}

int engine_open_for(struct api_request *r, const char *node, const char *container,
                    const char *path, struct err *e)
{
    struct exchange_request x = {
        .node = node,
        .container = container,
        .method = r->method,
        .path = path,
        .headers = r->headers,
        .header_count = r->header_count,
        .has_body = r->has_body,
        .upgrade = r->upgrade,
    };

    return engine_start(r, &x, &r->exchange, e);
}

/* ---- answers ---- */

struct body {
    struct api_stream stream;
    struct exchange *x;
};

static ssize_t read_body(struct api_stream *s, void *data, size_t size)
{
    ssize_t got = exchange_read(CONTAINER_OF(s, struct body, stream)->x, data, size, NULL);

    return got > 0 ? got : got == 0 ? API_STREAM_END : API_STREAM_BROKEN;
}

static void cancel_body(struct api_stream *s)
{
    exchange_cancel(CONTAINER_OF(s, struct body, stream)->x);
}

static void free_body(struct api_stream *s)
{
    struct body *b = CONTAINER_OF(s, struct body, stream);

    exchange_free(b->x);
    free(b);
}

int engine_answer(struct api_request *r, struct api_answer *a, struct err *e)
{
    /* Drops the headers that this server sets itself, and the hop-by-hop headers. */
    static const char *const own[] = { "Api-Version", "Ostype",        "Server",
                                       "Date",        "Connection",    "Transfer-Encoding",
                                       "Upgrade",     "Content-Length" };
    const struct exchange_answer *head = NULL;
    bool empty = strcmp(r->method, "HEAD") == 0;
    struct body *b;
    int rc = exchange_answer(r->exchange, &head, e);

    if (rc < 0)
        return rc;
    a->status = head->status;
    for (size_t i = 0; i < head->header_count; i++) {
        bool ours = false;

        for (size_t k = 0; k < ARRAY_LEN(own); k++)
            ours |= strcasecmp(own[k], head->headers[i].name) == 0;
        if (!ours)
            api_answer_header(a, head->headers[i].name, head->headers[i].value);
        if (strcasecmp(head->headers[i].name, "Content-Length") == 0 &&
            text_parse_u64(head->headers[i].value, &a->size, NULL) == 0)
            empty |= a->size == 0;
    }
    a->upgraded = head->upgraded;
    if (head->upgraded || empty || head->status == 204 || head->status == 304)
        return 0;
    b = xcalloc(1, sizeof(*b));
    *b = (struct body){ .stream = { read_body, free_body, cancel_body }, .x = r->exchange };
    r->exchange = NULL;
    a->stream = &b->stream;
    return 0;
}

int engine_read_json(struct exchange *x, json_t **ret, struct err *e)
{
    CLEANUP_BUF struct buf b = BUF_INIT(ENGINE_LIST_BYTES_MAX);
    char data[16 << 10];
    json_error_t where;
    ssize_t n;

    while ((n = exchange_read(x, data, sizeof(data), e)) > 0) {
        if (buf_append(&b, data, (size_t)n) < 0) {
            limit_reached(LIMIT_ENGINE_LIST);
            return err_set(e, ERR_TOO_BIG, "the engine's answer has more than %d bytes",
                           ENGINE_LIST_BYTES_MAX);
        }
    }
    if (n < 0)
        return (int)n;
    if (b.size == 0) {
        *ret = NULL;
        return 0;
    }
    /* The output of a health check may contain NUL bytes. */
    *ret = json_loadb((const char *)b.data, b.size, JSON_ALLOW_NUL, &where);
    return *ret != NULL ? 0
                        : err_set(e, ERR_PROTO, "the engine's answer is no JSON: %s", where.text);
}

json_t *engine_take_info(struct exchange *x)
{
    const struct exchange_answer *head = NULL;
    json_t *info = NULL;
    struct err e = { 0 };

    exchange_limit(x, ENGINE_LIMIT_MS);
    bool answered = exchange_answer(x, &head, &e) == 0 && head->status == 200 &&
                    engine_read_json(x, &info, &e) == 0;
    exchange_free(x);
    return answered ? info : NULL;
}

/* ---- handlers ---- */

int api_engine(struct api_request *r, struct api_answer *a, struct err *e)
{
    const char *node = NULL;
    int rc = r->of_host ? 0 : engine_node(r, &node, e);

    (void)a; /* filled after the engine has answered */
    return rc < 0 ? rc : engine_open_for(r, node, NULL, r->tail, e);
}

static void cancel_exchange(void *ctx)
{
    exchange_cancel(ctx);
}

int engine_pass(struct api_request *r, struct api_answer *a, struct err *e)
{
    int rc = api_engine(r, a, e);

    if (rc == 0 && r->has_body)
        rc = exchange_write(r->exchange, r->body, r->body_size, e);
    if (rc == 0 && r->has_body)
        rc = exchange_end(r->exchange, e);
    if (rc < 0)
        return rc;
    /* Cancels the request if the client disconnects: the engine may hang. */
    struct hangup *h = r->fd > 0 ? hangup_watch(r->fd, cancel_exchange, r->exchange) : NULL;

    rc = engine_answer(r, a, e);
    hangup_end(h);
    return rc;
}

/* Adds VirtualSize to images for clients before API 1.44, which an engine that no longer speaks
 * their version leaves out. */
int api_images_shown(struct api_request *r, struct api_answer *a, struct err *e)
{
    const struct exchange_answer *head = NULL;
    json_t *body = NULL;
    int rc = exchange_answer(r->exchange, &head, e);

    if (rc < 0 || head->status != 200 || r->version >= 44)
        return rc < 0 ? rc : engine_answer(r, a, e);
    rc = engine_read_json(r->exchange, &body, e);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < MAX(json_array_size(body), (size_t)1); i++) {
        json_t *image = json_is_array(body) ? json_array_get(body, i) : body;

        if (json_object_get(image, "VirtualSize") == NULL)
            (void)json_object_set(image, "VirtualSize", json_object_get(image, "Size"));
    }
    return api_answer_json(a, 200, body);
}

/* ---- exec: the engine's id and behind it the node's, so that no process has to remember ---- */

int api_exec(struct api_request *r, struct api_answer *a, struct err *e)
{
    const char *id = r->names.items[0];
    const char *rest = r->tail + strlen("/exec/");

    if (r->node != NULL || strlen(id) <= ENGINE_EXEC_ID_CHARS)
        return api_engine(r, a, e);
    return engine_open_for(r, id + ENGINE_EXEC_ID_CHARS, NULL,
                           arena_printf(r->c->arena, "/exec/%.*s%s", ENGINE_EXEC_ID_CHARS, id,
                                        rest + strcspn(rest, "/?")),
                           e);
}

/* Appends the node's id to the exec id in the engine's answer to POST /containers/X/exec. */
int api_exec_created(struct api_request *r, struct api_answer *a, struct err *e)
{
    const struct exchange_answer *head = NULL;
    struct exchange_place place;
    json_t *body = NULL;
    int rc = exchange_answer(r->exchange, &head, e);

    if (rc < 0 || head->status != 201 || r->node != NULL || r->of_host)
        return rc < 0 ? rc : engine_answer(r, a, e);
    exchange_place(r->exchange, &place);
    rc = engine_read_json(r->exchange, &body, e);
    if (rc < 0)
        return rc;
    const char *id = json_string_value(json_object_get(body, "Id"));
    if (id != NULL && strlen(id) == ENGINE_EXEC_ID_CHARS)
        (void)json_object_set_new(body, "Id", json_sprintf("%s%s", id, place.node_id));
    return api_answer_json(a, 201, body);
}
