/* Serves `ctl api`: HTTP/1.1 with libmicrohttpd, a thread per connection, on every listening socket
 * until SIGTERM. A request is read here and costs the managers nothing until it is complete. */
#ifndef SKEP_CTL_API_SERVER_H
#define SKEP_CTL_API_SERVER_H

#include "ctl/cli/cli.h"

enum {
    SERVER_CONNECTIONS_MAX = 512,         /* per socket; more are closed at once */
    SERVER_SPARE = 16,                    /* slots kept free by closing the longest idle client */
    SERVER_HEAD_BYTES_MAX = 64 << 10,     /* request head, with libmicrohttpd's bookkeeping */
    SERVER_HEADERS_MAX = 64,              /* request headers that are passed to an engine */
    SERVER_UNWANTED_BYTES_MAX = 16 << 20, /* discarded body, read only for the client's sake */
    SERVER_SILENCE_S = 30,                /* idle timeout, within or between requests */
    SERVER_STACK_BYTES = 1 << 20,
    SERVER_HEAP_STEP_BYTES = 4 << 20,
    SERVER_BLOCK_BYTES = 128 << 10, /* block size of a streamed answer */
};

/* cmd.h declares the entry point, api_serve(). */

#endif
