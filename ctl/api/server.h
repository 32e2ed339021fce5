/* Takes each request of the Engine API from its headers to its answer. A request costs the managers
 * nothing until it is complete. */
#ifndef SKEP_CTL_API_SERVER_H
#define SKEP_CTL_API_SERVER_H

#include "ctl/api/http/daemon.h"
#include "ctl/client/client.h"

enum {
    SERVER_CONNECTIONS_MAX = 512,         /* per socket; more are closed */
    SERVER_HEADERS_MAX = 64,              /* request headers that are passed to an engine */
    SERVER_UNWANTED_BYTES_MAX = 16 << 20, /* discarded body, read only for the client's sake */
};

/* What all requests share. */
struct server {
    const struct client_options *managers;
    const char *agent_socket;
    const char *node; /* requests go to this node's engine, as with /node/NAME; or NULL */
    struct json_cache *json_cache;
    struct response_cache *responses;
    struct clients *clients;
    _Atomic uint32_t feature_level; /* of the cluster; 0 without a TLS endpoint */
};

/* An HTTP server for a listening socket, or for the connections that a TLS terminator accepts. */
struct http_server {
    struct server *server;
    bool read_only, host_only;
    struct http_daemon daemon;
    uint64_t batch_seed; /* random */
};

/* Starts an HTTP server. fd is a listening socket, or -1 when connections are handed over. */
int http_server_start(struct http_server *l, int fd, struct err *e) MUST_CHECK;

#endif
