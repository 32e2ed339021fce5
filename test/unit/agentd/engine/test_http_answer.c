/* An engine's answer from bytes as they come: agentd/engine/docker/http_answer.c. Every text is fed
 * whole, in two parts cut at every place, and byte by byte. */
#include "agentd/engine/docker/http_answer.h"

#include <stdlib.h>
#include <string.h>

#include "test/lib/unit.h"

struct seen {
    unsigned heads, status;
    char headers[512], body[512];
};

static void on_head(void *ctx, unsigned status, const struct http_header *headers, size_t count)
{
    struct seen *s = ctx;

    s->heads++;
    s->status = status;
    for (size_t i = 0; i < count; i++) {
        size_t used = strlen(s->headers);

        (void)snprintf(s->headers + used, sizeof(s->headers) - used, "%s=%s;", headers[i].name,
                       headers[i].value);
    }
}

static void on_body(void *ctx, const char *data, size_t size)
{
    struct seen *s = ctx;

    ck_assert_uint_lt(strlen(s->body) + size, sizeof(s->body));
    (void)strncat(s->body, data, size);
}

static const struct http_answer_ops ops = { .on_head = on_head, .on_body = on_body };

static const struct {
    const char *why, *text;
    bool no_body;
    unsigned status;
    const char *headers, *body; /* body NULL: the engine closed too early, or said no HTTP */
} cases[] = {
    { "a length", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\nA: b\r\n\r\nhello", false, 200,
      "Content-Length=5;A=b;", "hello" },
    { "more than the length", "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhello", false, 200,
      "Content-Length=2;", "he" },
    { "chunks",
      "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nhel\r\n2;x=y\r\nlo\r\n0\r\nX: "
      "y\r\n\r\n",
      false, 200, "", "hello" },
    { "to the end", "HTTP/1.0 200 OK\r\nContent-Type:text/plain\r\n\r\nhello", false, 200,
      "Content-Type=text/plain;", "hello" },
    { "an upgrade", "HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\nraw",
      false, 101, "", "raw" },
    { "none for HEAD", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n", true, 200,
      "Content-Length=5;", "" },
    { "none by its status", "HTTP/1.1 204 No Content\r\n\r\n", false, 204, "", "" },
    { "a head before the head",
      "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 201 Created\r\nContent-Length: 1\r\n\r\nx", false, 201,
      "Content-Length=1;", "x" },
    { "closed in the head", "HTTP/1.1 200 OK\r\nA: b\r\n", false, 0, "", NULL },
    { "closed in the body", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhell", false, 200,
      "Content-Length=5;", NULL },
    { "closed in the chunks", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nhel\r\n",
      false, 200, "", NULL },
    { "no HTTP", "SSH-2.0-OpenSSH\r\n\r\n", false, 0, "", NULL },
    { "no status", "HTTP/1.1 2x0 OK\r\n\r\n", false, 0, "", NULL },
    { "no header", "HTTP/1.1 200 OK\r\nA\r\n\r\n", false, 0, "", NULL },
    { "no length", "HTTP/1.1 200 OK\r\nContent-Length: -5\r\n\r\n", false, 0, "", NULL },
    { "no chunk", "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nxyz\r\n", false, 200, "",
      NULL },
};

/* Feeds pieces of the sizes first, then step. */
static void try(int i, size_t first, size_t step)
{
    const char *text = cases[i].text;
    size_t size = strlen(text);
    struct http_answer a;
    struct seen s = { 0 };
    struct err e = { 0 };
    int rc = 0;

    http_answer_init(&a, cases[i].no_body, &ops, &s);
    for (size_t at = 0; rc == 0 && at < size;) {
        size_t piece = at == 0 ? first : step;

        piece = piece < size - at ? piece : size - at;
        rc = http_answer_feed(&a, text + at, piece, &e);
        at += piece;
    }
    if (rc == 0)
        rc = http_answer_end(&a, &e);
    ck_assert_msg((rc == 0) == (cases[i].body != NULL), "%s (%zu, %zu): %d %s", cases[i].why, first,
                  step, rc, e.message);
    ck_assert_msg(rc == 0 || rc == -ERR_PROTO, "%s: %d", cases[i].why, rc);
    ck_assert_uint_eq(s.status, cases[i].status);
    ck_assert_uint_le(s.heads, 1);
    ck_assert_str_eq(s.headers, cases[i].headers);
    if (cases[i].body != NULL)
        ck_assert_str_eq(s.body, cases[i].body);
    http_answer_deinit(&a);
}

TEST_LOOP(answers, 0, sizeof(cases) / sizeof(cases[0]))
{
    size_t size = strlen(cases[_i].text);

    for (size_t first = 1; first <= size; first++)
        try(_i, first, size);
    try(_i, 1, 1);
}

TEST(a_head_has_a_limit)
{
    static char line[1000];
    struct http_answer a;
    struct seen s = { 0 };
    struct err e = { 0 };
    int rc;

    memset(line, 'a', sizeof(line));
    http_answer_init(&a, false, &ops, &s);
    rc = http_answer_feed(&a, "HTTP/1.1 200 OK\r\nA: ", 20, &e);
    for (int i = 0; rc == 0 && i < 1000; i++)
        rc = http_answer_feed(&a, line, sizeof(line), &e);
    ck_assert_int_eq(rc, -ERR_PROTO);
    ck_assert_uint_le(a.line.size, HTTP_ANSWER_HEAD_BYTES_MAX);
    http_answer_deinit(&a);
}
