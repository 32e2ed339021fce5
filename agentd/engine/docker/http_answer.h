/* Parses an HTTP/1.1 response incrementally: the head, then the body without its framing, or the
 * raw stream after an upgrade. Serves calls that others make through the agent
 * (agentd/exchange/exchange.c); the agent's own go through libcurl (engine.h). Pure. */
#ifndef SKEP_AGENTD_ENGINE_DOCKER_HTTP_ANSWER_H
#define SKEP_AGENTD_ENGINE_DOCKER_HTTP_ANSWER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"

enum { HTTP_ANSWER_HEAD_BYTES_MAX = 64 << 10, HTTP_ANSWER_HEADERS_MAX = 128 };

struct http_header {
    const char *name, *value;
};

struct http_answer_ops {
    /* Called once per response. headers are borrowed and exclude the hop-by-hop ones. */
    void (*on_head)(void *ctx, unsigned status, const struct http_header *headers, size_t count);
    void (*on_body)(void *ctx, const char *data, size_t size);
};

enum http_answer_state {
    HTTP_HEAD,
    HTTP_BYTES, /* `left` more bytes of the body follow */
    HTTP_CHUNK, /* a chunk-size line, collected in `line` */
    HTTP_CHUNK_END,
    HTTP_TRAILER,
    HTTP_TO_END, /* the body lasts until the connection closes */
    HTTP_DONE,
};

struct http_answer {
    enum http_answer_state state;
    const struct http_answer_ops *ops;
    void *ctx;
    bool no_body; /* the request was HEAD */
    bool chunked, upgraded;
    uint64_t left;
    struct buf line; /* the head, or a line of the chunked framing, so far */
};
void http_answer_init(struct http_answer *a, bool no_body, const struct http_answer_ops *ops,
                      void *ctx);
void http_answer_deinit(struct http_answer *a);
/* Parses the next bytes. Returns -ERR_PROTO for a malformed response. Ignores input after
 * HTTP_DONE. */
int http_answer_feed(struct http_answer *a, const char *data, size_t size,
                     struct err *e) MUST_CHECK;
/* Tells the parser that the connection was closed. Returns -ERR_PROTO if the response is
 * incomplete. */
int http_answer_end(struct http_answer *a, struct err *e) MUST_CHECK;

#endif
