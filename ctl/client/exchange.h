/* Runs an HTTP exchange with a node's engine, relayed by the managers: a request, its response, and
 * after an upgrade a raw stream both ways. Calls block; one thread may write while another reads.
 * All exchanges with a manager share one connection and one thread of this process. */
#ifndef SKEP_CTL_CLIENT_EXCHANGE_H
#define SKEP_CTL_CLIENT_EXCHANGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/err.h"
#include "proto/exchange.pb-c.h"

struct client;
struct exchange;

struct exchange_header {
    const char *name, *value;
};
struct exchange_request {
    const char *node;      /* id or host name; NULL or "": the node of `container` */
    const char *container; /* NULL, or a task's id, its name (web.1), or a container's id */
    const char *method;    /* HTTP method */
    /* A path like /containers/json?all=1, with or without the API version. "{container}" in the
     * path stands for the id of the container that was found. */
    const char *path;
    const struct exchange_header *headers;
    size_t header_count;
    bool has_body; /* exchange_write() calls follow, then exchange_end() */
    /* Asks for a raw stream (exec start, attach). With has_body and a Content-Length, the caller
     * writes the body, calls exchange_answer(), then uses the stream. */
    bool upgrade;
    const Skep__ExchangeArchive *archive; /* NULL: the request is for the engine */
    const char *lookup_image;             /* NULL, or as in ExchangeOpenRequest */
};
struct exchange_answer {
    int status;
    const struct exchange_header *headers;
    size_t header_count;
    bool upgraded;
};
/* The node and container that an exchange resolved to; container_id and task_id are "" without a
 * container. The strings live as long as the exchange. */
struct exchange_place {
    const char *node_id, *node_name, *container_id, *task_id;
};

/* Opens an exchange. Errors name the node and the reason: -ERR_NOT_FOUND for an unknown node or
 * container, -ERR_UNAVAILABLE for a node that is gone or too old, -ERR_PERMISSION when the host's
 * policy refuses. c is not used after this call returns. */
int exchange_open(struct client *c, const struct exchange_request *r, struct exchange **ret,
                  struct err *e) MUST_CHECK;
/* Opens an exchange with the local engine through the agent that listens at `socket`; for hosts
 * that are not managers. Ignores r->node and r->container. Returns -ERR_UNAVAILABLE without an
 * agent. */
int exchange_open_here(const char *socket, const struct exchange_request *r, struct exchange **ret,
                       struct err *e) MUST_CHECK;
void exchange_place(const struct exchange *x, struct exchange_place *ret);
/* Sends bytes to the engine; blocks while the buffer is full. */
int exchange_write(struct exchange *x, const void *data, size_t size, struct err *e) MUST_CHECK;
/* Sets a deadline ms from now, after which waiting calls fail with -ERR_TIMEOUT: an engine may
 * hang. 0 means no deadline, the default. */
void exchange_limit(struct exchange *x, uint32_t ms);
/* Closes the sending direction. */
int exchange_end(struct exchange *x, struct err *e) MUST_CHECK;
/* Waits for the response headers; *ret lives as long as the exchange. */
int exchange_answer(struct exchange *x, const struct exchange_answer **ret,
                    struct err *e) MUST_CHECK;
/* Reads the response body or stream. Returns the number of bytes, 0 at the end, or -ERR_*. */
ssize_t exchange_read(struct exchange *x, void *data, size_t size, struct err *e) MUST_CHECK;
/* Registers heard(), which another thread calls when there is something to read; for callers that
 * read several exchanges. heard() must not block or call these functions, and is never called after
 * exchange_free(). */
void exchange_listen(struct exchange *x, void (*heard)(void *ctx), void *ctx);
/* Tells whether exchange_answer() and one exchange_read() would return without blocking. */
bool exchange_ready(struct exchange *x);
/* Makes the other calls on x return -ERR_CANCELED. Any thread may call this. */
void exchange_cancel(struct exchange *x);
/* Frees x, which may be NULL. No other thread may be in a call on x. */
void exchange_free(struct exchange *x);

#endif
