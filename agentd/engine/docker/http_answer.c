#include "agentd/engine/docker/http_answer.h"

#include <string.h>
#include <strings.h>

#include "common/text.h"

enum { LINE_BYTES_MAX = 4096 }; /* limit of a chunk-size line with extensions, or a trailer */

void http_answer_init(struct http_answer *a, bool no_body, const struct http_answer_ops *ops,
                      void *ctx)
{
    *a = (struct http_answer){ .ops = ops, .ctx = ctx, .no_body = no_body };
    buf_init(&a->line, HTTP_ANSWER_HEAD_BYTES_MAX);
}

void http_answer_deinit(struct http_answer *a)
{
    buf_deinit(&a->line);
}

/* ---- the head ---- */

static bool is_of_connection(const char *name)
{
    static const char *const names[] = { "connection", "transfer-encoding", "upgrade", "keep-alive",
                                         "trailer" };

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        if (strcasecmp(name, names[i]) == 0)
            return true;
    }
    return false;
}

static int take_header(struct http_answer *a, const struct http_header *h, bool *ret_length,
                       struct err *e)
{
    if (strcasecmp(h->name, "content-length") == 0) {
        *ret_length = true;
        if (text_parse_u64(h->value, &a->left, NULL) < 0)
            return err_set(e, ERR_PROTO, "the engine's Content-Length is no number");
    }
    if (strcasecmp(h->name, "transfer-encoding") == 0)
        a->chunked = strcasecmp(h->value, "chunked") == 0;
    return 0;
}

/* Chooses how the end of the body is found, from the status and the headers. */
static void choose_state(struct http_answer *a, unsigned status, bool has_length)
{
    a->upgraded = status == 101;
    if (a->upgraded)
        a->state = HTTP_TO_END;
    else if (a->no_body || status == 204 || status == 304)
        a->state = HTTP_DONE;
    else if (a->chunked)
        a->state = HTTP_CHUNK;
    else if (has_length)
        a->state = a->left > 0 ? HTTP_BYTES : HTTP_DONE;
    else
        a->state = HTTP_TO_END;
}

static int parse_status(const char *line, unsigned *ret, struct err *e)
{
    if (strncmp(line, "HTTP/1.", 7) != 0 || strlen(line) < 12 || line[8] != ' ' ||
        strspn(line + 9, "0123456789") != 3)
        return err_set(e, ERR_PROTO, "the engine's answer is not HTTP: %.40s", line);
    *ret = (unsigned)((line[9] - '0') * 100 + (line[10] - '0') * 10 + (line[11] - '0'));
    return 0;
}

static int parse_head(struct http_answer *a, struct err *e)
{
    struct http_header headers[HTTP_ANSWER_HEADERS_MAX];
    char *rest = (char *)a->line.data, *line = strsep(&rest, "\n");
    size_t count = 0;
    bool has_length = false;
    unsigned status = 0;
    int rc = parse_status(line, &status, e);

    while (rc == 0 && (line = strsep(&rest, "\n")) != NULL) {
        line[strcspn(line, "\r")] = '\0';
        char *value = strchr(line, ':');

        if (line[0] == '\0')
            break;
        if (value == NULL || count == ARRAY_LEN(headers))
            return err_set(e, ERR_PROTO, "the engine's answer has a malformed head");
        *value++ = '\0';
        headers[count] = (struct http_header){ line, value + strspn(value, " \t") };
        rc = take_header(a, &headers[count], &has_length, e);
        count += !is_of_connection(line);
    }
    if (rc < 0)
        return rc;
    if (status < 200 && status != 101) { /* 100 Continue: another head follows */
        a->chunked = false;
        return 0;
    }
    choose_state(a, status, has_length);
    a->ops->on_head(a->ctx, status, headers, count);
    return 0;
}

/* ---- lines ---- */

static int take_line(struct http_answer *a, struct err *e)
{
    const char *line = buf_str(&a->line);
    char *end = NULL;

    switch (a->state) {
    case HTTP_HEAD:
        return parse_head(a, e);
    case HTTP_CHUNK:
        if (strspn(line, "0123456789abcdefABCDEF") == 0 || strspn(line, "0") > 15)
            return err_set(e, ERR_PROTO, "the engine's answer has a malformed chunk");
        a->left = strtoull(line, &end, 16);
        a->state = a->left > 0 ? HTTP_BYTES : HTTP_TRAILER;
        return 0;
    case HTTP_CHUNK_END:
        a->state = HTTP_CHUNK;
        return 0;
    case HTTP_TRAILER:
        if (line[0] == '\r' || line[0] == '\n')
            a->state = HTTP_DONE;
        return 0;
    case HTTP_BYTES:
    case HTTP_TO_END:
    case HTTP_DONE:
        break;
    }
    return 0;
}

/* Returns whether `line` is complete: a head ends with an empty line, all else with a newline. */
static bool is_whole(const struct http_answer *a)
{
    const char *s = buf_str(&a->line);
    size_t n = a->line.size;

    if (n == 0 || s[n - 1] != '\n')
        return false;
    return a->state != HTTP_HEAD || (n >= 4 && memcmp(s + n - 4, "\r\n\r\n", 4) == 0);
}

static int feed_line(struct http_answer *a, const char **at, const char *end, struct err *e)
{
    const char *newline = memchr(*at, '\n', (size_t)(end - *at));
    size_t size = newline != NULL ? (size_t)(newline + 1 - *at) : (size_t)(end - *at);
    size_t size_max = a->state == HTTP_HEAD ? HTTP_ANSWER_HEAD_BYTES_MAX : LINE_BYTES_MAX;
    int rc = 0;

    if (a->line.size + size > size_max || buf_append(&a->line, *at, size) < 0)
        return err_set(e, ERR_PROTO,
                       "the engine's answer has a line or head of more than %zu bytes", size_max);
    *at += size;
    if (is_whole(a)) {
        rc = take_line(a, e);
        buf_clear(&a->line);
    }
    return rc;
}

static void feed_bytes(struct http_answer *a, const char **at, const char *end)
{
    size_t size = (size_t)(end - *at);
    const char *data = *at;

    if (a->state == HTTP_BYTES) {
        size = (size_t)MIN((uint64_t)size, a->left);
        a->left -= size;
        if (a->left == 0)
            a->state = a->chunked ? HTTP_CHUNK_END : HTTP_DONE;
    }
    *at += size;
    a->ops->on_body(a->ctx, data, size);
}

int http_answer_feed(struct http_answer *a, const char *data, size_t size, struct err *e)
{
    const char *end = data + size;
    int rc = 0;

    while (rc == 0 && data < end && a->state != HTTP_DONE) {
        if (a->state == HTTP_BYTES || a->state == HTTP_TO_END)
            feed_bytes(a, &data, end);
        else
            rc = feed_line(a, &data, end, e);
    }
    return rc;
}

int http_answer_end(struct http_answer *a, struct err *e)
{
    if (a->state == HTTP_TO_END)
        a->state = HTTP_DONE;
    if (a->state != HTTP_DONE)
        return err_set(e, ERR_PROTO, "the engine closed the connection within its answer");
    return 0;
}
