/* Serves HTTP/1.1 with libmicrohttpd and a thread per connection, and takes each request from its
 * first line to the end of its response. A request costs the managers nothing until it is complete.
 */
#ifndef SKEP_CTL_API_SERVER_H
#define SKEP_CTL_API_SERVER_H

#include "common/err.h"
#include "ctl/client/client.h"

enum {
    SERVER_CONNECTIONS_MAX = 512,         /* per socket; more are closed at once */
    SERVER_SPARE = 16,                    /* slots kept free by closing the longest idle client */
    SERVER_HEAD_BYTES_MAX = 64 << 10,     /* request head, with libmicrohttpd's bookkeeping */
    SERVER_HEADERS_MAX = 64,              /* request headers that are passed to an engine */
    SERVER_UNWANTED_BYTES_MAX = 16 << 20, /* discarded body, read only for the client's sake */
    SERVER_READ_RATE_MIN = 16 << 10,      /* bytes per second at which a client reads an answer */
    SERVER_STACK_BYTES = 1 << 20,
    SERVER_BLOCK_BYTES = 128 << 10, /* block size of a streamed answer */
};

/* What all requests share. */
struct server {
    const struct client_options *managers;
    const char *agent_socket;
    const char *node; /* requests go to this node's engine, as with /node/NAME; or NULL */
    struct json_cache *json_cache;
    struct response_cache *responses;
    struct clients *clients;
};

/* An HTTP server for a listening socket, or for the connections that a TLS terminator accepts. */
struct http_server {
    struct server *server;
    bool read_only, host_only;
    struct MHD_Daemon *daemon;
    bool handed_over;    /* its connections come from http_server_add() */
    uint64_t batch_seed; /* random */
};

/* Starts an HTTP server. fd is a listening socket, or -1 when connections are handed over. */
int http_server_start(struct http_server *l, int fd, struct err *e) MUST_CHECK;
/* Hands over a connected socket of this user, which the server then owns. */
void http_server_add(struct http_server *l, int fd, const char *user);

#endif
