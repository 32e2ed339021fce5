#include "ctl/client/engine.h"

#include <string.h>

#include "common/arena.h"
#include "common/buf.h"
#include "common/model/engine_text.h"

static int read_all(struct exchange *x, struct buf *b, struct err *e)
{
    char data[16 << 10];
    ssize_t n;

    while ((n = exchange_read(x, data, sizeof(data), e)) > 0) {
        if (buf_append(b, data, (size_t)n) < 0)
            return err_set(e, ERR_TOO_BIG, "the engine's answer has more than %zu bytes",
                           b->size_max);
    }
    return (int)n;
}

static enum err_code code_of(int status)
{
    switch (status) {
    case 400:
        return ERR_INVALID;
    case 403:
        return ERR_PERMISSION;
    case 404:
        return ERR_NOT_FOUND;
    case 409:
        return ERR_PRECONDITION;
    default:
        return ERR_INTERNAL;
    }
}

int engine_check(struct exchange *x, struct err *e)
{
    CLEANUP_BUF struct buf b = BUF_INIT(ENGINE_ERROR_BYTES_MAX);
    const struct exchange_answer *a = NULL;
    int rc = exchange_answer(x, &a, e);

    if (rc < 0 || a->status < 400)
        return rc;
    json_t *answer =
        read_all(x, &b, NULL) == 0 ? json_loadb(buf_str(&b), b.size, JSON_ALLOW_NUL, NULL) : NULL;
    const char *message = json_string_value(json_object_get(answer, "message"));

    if (message == NULL)
        message = "the engine gave no reason";
    rc = err_relay(e, code_of(a->status), engine_text_reason(message), message);
    json_decref(answer);
    return rc;
}

int engine_open(struct client *c, const struct engine_request *r, bool upgrade,
                struct exchange **ret, struct err *e)
{
    char *body = r->body != NULL ? json_dumps(r->body, JSON_COMPACT) : NULL;
    char length[24];
    struct exchange_header headers[3];
    struct exchange_request xr = { .node = r->node,
                                   .container = r->container,
                                   .method = r->method,
                                   .path = r->path,
                                   .headers = headers,
                                   .lookup_image = r->lookup_image,
                                   .has_body = body != NULL,
                                   .upgrade = upgrade };
    struct exchange *x = NULL;

    (void)snprintf(length, sizeof(length), "%zu", body != NULL ? strlen(body) : 0);
    json_decref(r->body);
    if (body != NULL) {
        headers[xr.header_count++] = (struct exchange_header){ "Content-Type", "application/json" };
        headers[xr.header_count++] = (struct exchange_header){ "Content-Length", length };
    }
    if (r->registry_auth != NULL && r->registry_auth[0] != '\0')
        headers[xr.header_count++] =
            (struct exchange_header){ "X-Registry-Auth", r->registry_auth };
    int rc = exchange_open(c, &xr, &x, e);

    if (rc == 0 && r->limit_ms > 0)
        exchange_limit(x, r->limit_ms);
    if (rc == 0 && body != NULL)
        rc = exchange_write(x, body, strlen(body), e);
    if (rc == 0 && !upgrade)
        rc = exchange_end(x, e);
    free(body);
    if (rc == 0)
        rc = engine_check(x, e);
    if (rc < 0) {
        exchange_free(x);
        return rc;
    }
    *ret = x;
    return 0;
}

int engine_take_json(struct exchange *x, json_t **ret, struct err *e)
{
    CLEANUP_BUF struct buf b = BUF_INIT(ENGINE_JSON_BYTES_MAX);
    int rc = read_all(x, &b, e);

    exchange_free(x);
    if (rc < 0 || ret == NULL)
        return rc;
    *ret =
        b.size > 0 ? json_loadb(buf_str(&b), b.size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL) : NULL;
    return *ret != NULL || b.size == 0 ? 0
                                       : err_set(e, ERR_PROTO, "the engine's answer is not JSON");
}

int engine_json(struct client *c, const struct engine_request *r, json_t **ret, struct err *e)
{
    struct exchange *x = NULL;
    int rc = engine_open(c, r, false, &x, e);

    return rc < 0 ? rc : engine_take_json(x, ret, e);
}

const char *engine_quote(struct arena *a, const char *text)
{
    static const char digits[] = "0123456789ABCDEF";
    char *quoted = arena_alloc(a, 3 * strlen(text) + 1), *to = quoted;

    for (const char *c = text; *c != '\0'; c++) {
        bool plain = (*c >= 'a' && *c <= 'z') || (*c >= 'A' && *c <= 'Z') ||
                     (*c >= '0' && *c <= '9') || strchr("-._~/", *c) != NULL;

        if (plain) {
            *to++ = *c;
        } else {
            *to++ = '%';
            *to++ = digits[(unsigned char)*c >> 4];
            *to++ = digits[(unsigned char)*c & 15];
        }
    }
    return quoted;
}

/* Reads a pull's progress, one JSON object a line, to its end. Only such a line tells of a failure:
 * the status has been 200 by then. */
static int await_pull(struct exchange *x, struct err *e)
{
    CLEANUP_BUF struct buf text = BUF_INIT(ENGINE_JSON_BYTES_MAX);
    char data[4096];
    const uint8_t *end;
    ssize_t n = 0;
    int rc = 0;

    while (rc == 0 && (n = exchange_read(x, data, sizeof(data), e)) > 0) {
        if (buf_append(&text, data, (size_t)n) < 0)
            return err_set(e, ERR_PROTO, "the engine's report of the pull has no end of line");
        while (rc == 0 && (end = memchr(text.data, '\n', text.size)) != NULL) {
            size_t size = (size_t)(end - text.data) + 1;
            json_t *line = json_loadb((const char *)text.data, size, JSON_ALLOW_NUL, NULL);
            const char *error = json_string_value(json_object_get(line, "error"));

            if (error != NULL)
                rc = err_set(e, ERR_NOT_FOUND, "%.200s", error);
            json_decref(line);
            buf_consume(&text, size);
        }
    }
    return n < 0 ? (int)n : rc;
}

static int transfer(struct client *c, const char *node, const char *path, const char *registry_auth,
                    struct err *e)
{
    const struct engine_request q = {
        .node = node, .method = "POST", .path = path, .registry_auth = registry_auth
    };
    struct exchange *x = NULL;
    int rc = engine_open(c, &q, false, &x, e);

    if (rc == 0)
        rc = await_pull(x, e);
    exchange_free(x);
    return rc;
}

int engine_pull(struct client *c, const char *node, const char *image, const char *registry_auth,
                struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };

    return transfer(c, node,
                    arena_printf(&a, "/images/create?fromImage=%s", engine_quote(&a, image)),
                    registry_auth, e);
}

int engine_push(struct client *c, const char *node, const char *image, const char *registry_auth,
                struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };

    /* Engines demand the header; "e30=" is an empty JSON object. */
    return transfer(c, node, arena_printf(&a, "/images/%s/push", engine_quote(&a, image)),
                    registry_auth[0] != '\0' ? registry_auth : "e30=", e);
}
