/* Makes a blocking HTTP call to a Docker Engine's Unix socket, with bodies of any size in both
 * directions. Any thread. */
#ifndef SKEP_COMMON_LINUX_ENGINE_CLIENT_H
#define SKEP_COMMON_LINUX_ENGINE_CLIENT_H

#include <stdbool.h>
#include <sys/types.h>

#include "common/buf.h"

/* Members that are NULL or 0 are not used, except socket, method and path. */
struct engine_client_request {
    const char *socket, *method, *path;
    const char *header;     /* "Name: value" */
    const char *json;       /* the request's body */
    const struct buf *grpc; /* a body for containerd, which is sent with HTTP/2 */
    struct buf *headers;    /* takes the lines of the answer's header and trailer */
    /* Supplies another body: returns a size, 0 at its end, or -ERR_*. */
    ssize_t (*produce)(void *ctx, char *data, size_t size, struct err *e);
    /* Takes the body of a successful answer in place of `answer`. */
    int (*consume)(void *ctx, const char *data, size_t size, struct err *e);
    void *ctx;
    struct buf *answer;
    struct buf *refusal; /* takes the body in place of `answer` if the status is 300 or more */
    long limit_ms;       /* for the whole call */
    long silence_s;      /* for a time in which no byte moves */
    /* Is asked at least once a second. */
    bool (*is_canceled)(void *owner);
    void *owner;
};

/* Returns the HTTP status, or an error of produce() or consume(), or
 *   -ERR_UNAVAILABLE  nothing listens at the socket
 *   -ERR_TOO_BIG      the answer does not fit into its buffer
 *   -ERR_CANCELED
 *   -ERR_IO           all else, also a time limit. */
int engine_client_call(const struct engine_client_request *c, struct err *e) MUST_CHECK;

#endif
