/* Builds answers and errors with dockerd's statuses and messages, which scripts search for. */
#include "ctl/api/http/api.h"

#include <stdarg.h>
#include <stdio.h>

static const struct {
    int code, status;
    const char *grpc; /* gRPC code to put before a manager's message; NULL: none */
} errors[] = {
    { ERR_INVALID, 400, "InvalidArgument" },
    { ERR_NOT_FOUND, 404, NULL },
    { ERR_EXISTS, 409, "AlreadyExists" },
    { ERR_CONFLICT, 500, "Unknown" },
    { ERR_PERMISSION, 403, NULL },
    { ERR_UNAUTHENTICATED, 401, NULL },
    { ERR_TOO_BIG, 413, NULL },
    { ERR_PRECONDITION, 400, "FailedPrecondition" },
    { ERR_UNSUPPORTED, 501, "Unimplemented" },
    { ERR_UNAVAILABLE, 503, NULL },
    { ERR_NOT_LEADER, 503, NULL },
    { ERR_BUSY, 503, NULL },
    { ERR_RATE, 429, NULL },
};

void api_answer_error(struct api_answer *a, struct arena *arena, int rc, const struct err *e)
{
    const char *message = err_bare_message(e, rc);
    bool said = e != NULL && e->relayed;
    const char *grpc = NULL;

    a->status = 500;
    for (size_t i = 0; i < ARRAY_LEN(errors); i++) {
        if (errors[i].code == -rc) {
            a->status = errors[i].status;
            grpc = errors[i].grpc;
        }
    }
    if (e != NULL && (e->reason == REASON(NOT_MANAGER) || e->reason == REASON(LOCKED))) {
        a->status = 503;
        grpc = NULL;
    }
    if (rc == -ERR_CONFLICT) /* clients compare the whole message */
        message = "update out of sequence";
    if (grpc != NULL && (said || rc == -ERR_CONFLICT))
        message = arena_printf(arena, "rpc error: code = %s desc = %s", grpc, message);
    json_decref(a->json);
    a->json = json_pack("{ss}", "message", message);
    if (a->json == NULL) /* the message was cut inside a UTF-8 character */
        a->json = json_pack("{ss}", "message", err_str(rc));
}

int api_answer_message(struct api_answer *a, int status, const char *format, ...)
{
    char text[1024];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    a->status = status;
    json_decref(a->json);
    a->json = json_pack("{ss}", "message", text);
    return 0;
}

int api_answer_json(struct api_answer *a, int status, json_t *body)
{
    a->status = status;
    a->json = body;
    return 0;
}

static int add_text(const char *text, size_t size, void *ctx)
{
    return buf_append(ctx, text, size) < 0 ? -1 : 0;
}

void api_list_add(struct api_answer *a, json_t *item)
{
    size_t before = a->list.size;

    a->list.size_max = API_LIST_BYTES_MAX;
    if (add_text(before == 0 ? "[" : ",", 1, &a->list) < 0 ||
        json_dump_callback(item, add_text, &a->list, JSON_COMPACT) < 0)
        a->list.size = before; /* drops the item: invalid UTF-8, or the list is too long */
    json_decref(item);
}

int api_list_next(struct api_answer *a)
{
    a->list.size_max = API_LIST_BYTES_MAX;
    return buf_append_str(&a->list, a->list.size == 0 ? "[" : ",");
}

int api_list_end(struct api_answer *a)
{
    a->list.size_max = API_LIST_BYTES_MAX;
    a->status = 200;
    return buf_append_str(&a->list, a->list.size == 0 ? "[]" : "]");
}

void api_answer_header(struct api_answer *a, const char *name, const char *value)
{
    if (a->header_count < API_HEADERS_MAX)
        a->headers[a->header_count++] = (struct api_header){ name, value };
}

void api_shared_unref(struct api_shared *s)
{
    if (s == NULL || --s->refs > 0)
        return;
    buf_deinit(&s->text);
    free(s);
}

void api_answer_deinit(struct api_answer *a)
{
    api_shared_unref(TAKE_PTR(a->shared));
    json_decref(a->json);
    a->json = NULL;
    buf_deinit(&a->list);
    if (a->stream != NULL)
        a->stream->free(a->stream);
    a->stream = NULL;
}

void api_request_deinit(struct api_request *r)
{
    if (r->exchange != NULL)
        exchange_free(r->exchange);
    r->exchange = NULL;
}
