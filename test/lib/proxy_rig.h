/* Runs agentd's proxy with the real HAProxy, in a network namespace of its own. The rig starts
 * HAProxy as skep-proxy.path does. Tasks answer at 127.0.1.1 to 127.0.1.3 (proxy_tasks.js). */
#ifndef SKEP_TEST_LIB_PROXY_RIG_H
#define SKEP_TEST_LIB_PROXY_RIG_H

#include <curl/curl.h>

#include "agentd/https/core/runtime.h"
#include "agentd/https/proxy/proxy.h"
#include "common/spawn.h"

enum { PROXY_RIG_ITEMS_MAX = 1100 };

struct proxy_rig {
    struct arena arena;
    struct proxy_options options;
    struct proxy *proxy;
    struct child haproxy, tasks;
    int former_namespace;
    char *dir;
    Skep__RoutesResponse routes;
    struct proxy_backend backends[PROXY_RIG_ITEMS_MAX];
    size_t backend_count;
};

/* Returns false without root's rights or HAProxy. */
bool proxy_rig_init(struct proxy_rig *r);
void proxy_rig_deinit(struct proxy_rig *r);
/* Empties the routes and backends that the next proxy_rig_apply() sets, and forgets an error. */
void proxy_rig_clear(struct proxy_rig *r);
/* Splits a text at its commas. */
size_t proxy_rig_list(struct proxy_rig *r, const char *text, char ***ret_list);
/* Adds a service with a list of routes, and with one task at 127.0.1.TASK. */
Skep__ProxyService *proxy_rig_service(struct proxy_rig *r, const char *routes, uint8_t task);
struct proxy_backend *proxy_rig_task(struct proxy_rig *r, const Skep__ProxyService *s,
                                     uint8_t task);
/* Adds a new certificate for a list of names, and returns the entry of the last. */
Skep__ProxyCertificate *proxy_rig_certificate(struct proxy_rig *r, const char *names);

void proxy_rig_turn(struct proxy_rig *r);
/* Sets the routes and backends, and returns the health once they are served or have failed. */
const Skep__ProxyHealth *proxy_rig_apply(struct proxy_rig *r);
struct proxy_processes proxy_rig_processes(struct proxy_rig *r);
/* Turns until a worker serves whose pid is not `former`, which may be 0. */
void proxy_rig_await_worker(struct proxy_rig *r, int former);

struct proxy_request {
    const char *url, *user, *body;
    const char *from; /* an address on loopback */
    const char *headers[10];
    bool http1, proxy_protocol;
    CURL *client; /* keeps its connection; may be NULL */
};

/* Returns the response with its head, or "failed: WHY". Any thread. */
const char *proxy_rig_request(struct arena *a, const struct proxy_request *request);
/* Opens a TLS connection without a request. */
CURL *proxy_rig_connect(const char *url);
/* Sends a text over such a connection. Returns false if that ends before the awaited text came. */
bool proxy_rig_exchange(CURL *client, const char *sent, const char *awaited);

#endif
