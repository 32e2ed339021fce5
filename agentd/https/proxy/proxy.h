/* Keeps this host's HAProxy in line with the cluster's routes and their tasks (README.md). A thread
 * of its own does everything that blocks. Loop thread only. */
#ifndef SKEP_AGENTD_HTTPS_PROXY_PROXY_H
#define SKEP_AGENTD_HTTPS_PROXY_PROXY_H

#include "agentd/https/core/backend.h"
#include "agentd/https/core/request_log.h"
#include "common/inbox.h"
#include "common/loop.h"
#include "proto/fitness.pb-c.h"

struct proxy;

struct proxy_options {
    struct loop *loop;
    struct inbox *inbox;          /* the proxy needs one place in it */
    const char *run_dir;          /* the files are in its folder "proxy" */
    struct request_log *requests; /* gets the finished requests */
    /* Is called from the loop when proxy_settled(), proxy_health() or proxy_blocker() may have
     * changed, and never from within a function of this header. */
    void (*changed)(void *ctx);
    /* Is called once for each request that ends while this agent runs. It may be NULL. */
    void (*finished)(void *ctx, const struct proxy_request *r);
    void *ctx;
};

/* A running HAProxy stays untouched until both the routes and the backends have been set. */
struct proxy *proxy_new(const struct proxy_options *options, struct err *e);
/* Leaves HAProxy running. NULL is allowed. */
void proxy_free(struct proxy *p);

/* Copies the routes. NULL means that there are none, or that the host has left the cluster, and
 * stops HAProxy. Returns false if certificates are missing: the caller then asks again. */
bool proxy_set_routes(struct proxy *p, const Skep__RoutesResponse *routes);
/* Returns the digest of the last complete routes, or 0. */
uint64_t proxy_routes_digest(const struct proxy *p);
/* Lists the digests for RoutesRequest.certificates. */
size_t proxy_certificates(const struct proxy *p, struct arena *a, uint64_t **ret_digests);

/* Copies the complete list of backends. `sources` may be NULL. Setting the same again is cheap. */
void proxy_set_backends(struct proxy *p, const struct proxy_sources *sources,
                        const struct proxy_backend *backends, size_t count);
/* Returns false while the last backends have yet to take effect, but for at most 2 s. */
bool proxy_settled(const struct proxy *p);
/* Makes the health address fail, so that outer balancers turn to other hosts. */
void proxy_announce_shutdown(struct proxy *p);
/* Does the same while the host is unfit. */
void proxy_set_unfit(struct proxy *p, bool unfit);
/* Continues the test of pulse.h; call it every 2 s. */
Skep__Symptom__Cause proxy_check_tick(struct proxy *p, bool may_restart);
/* Tells whether there are no routes, and HAProxy has finished its requests and ended. */
bool proxy_has_stopped(const struct proxy *p);

/* Returns NULL while the host has no routes. */
Skep__ProxyHealth *proxy_health(const struct proxy *p, struct arena *a);
/* Returns "" or the text for NodeDescription.no_proxy, as found in the last few seconds. */
const char *proxy_blocker(const struct proxy *p);

#endif
