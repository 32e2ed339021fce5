#include "agentd/https/routes.h"

#include <stdlib.h>

#include "agentd/https/core/backends.h"
#include "agentd/https/proxy/proxy.h"
#include "agentd/https/reporter.h"
#include "agentd/networks/core/plan.h"
#include "common/backoff.h"
#include "common/log.h"
#include "common/message.h"
#include "common/model/level.h"

enum { FETCH_CALL_MS = 30 * 1000, BACKOFF_MS_FIRST = 100, BACKOFF_MS_MAX = 5000 };

#define SOURCES ((struct proxy_sources){ PLAN_PROXY_SOURCE, PLAN_TUNNEL_SOURCE })

struct routes {
    struct routes_options o;
    struct inbox *inbox;
    struct proxy *proxy;
    struct reporter reporter;
    uint64_t announced;      /* the digest in the last answer to NETWORKS */
    bool cleared;            /* the proxy knows that there are no routes */
    uint64_t tables_version; /* of the proxy's backends; 0 = it has none */
    bool confirmation_waits, shut_down;
    struct loop_timer fetch_timer;
    bool fetching;
    uint32_t attempts;
    ProtobufCMessage *health; /* as of the proxy's last change */
};

/* ---- the proxy's state ---- */

/* After a restart of the agent, the proxy keeps its former backends until the routes arrive. */
static bool is_applied(const struct routes *r)
{
    return r->announced == 0 || (proxy_routes_digest(r->proxy) != 0 && proxy_settled(r->proxy));
}

/* A host without overlay networks runs no proxy, and must not keep the others from having one. */
static void describe(const struct routes *r)
{
    if (networks_net(r->o.networks) != NULL)
        description_set_no_proxy(r->o.description, proxy_blocker(r->proxy));
}

static void on_proxy_changed(void *ctx)
{
    struct routes *r = ctx;
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__ProxyHealth *proxy = proxy_health(r->proxy, &a);
    const ProtobufCMessage *health = (const ProtobufCMessage *)proxy;

    describe(r);
    description_set_proxy_fails(r->o.description, proxy != NULL && proxy->error[0] != '\0');
    if (r->confirmation_waits && is_applied(r)) {
        r->confirmation_waits = false;
        link_confirm_networks(r->o.link);
    }
    if (message_equal(health, r->health))
        return;
    free(r->health);
    r->health = health != NULL ? message_clone(health) : NULL;
    link_describe(r->o.link); /* sends a heartbeat now, because a deployment may wait for it */
}

static void on_request(void *ctx, const struct proxy_request *request)
{
    struct routes *r = ctx;

    reporter_count(&r->reporter, request);
}

Skep__ProxyHealth *routes_health(const struct routes *r, struct arena *a)
{
    return proxy_health(r->proxy, a);
}

/* ---- fetching ---- */

static void fetch(void *ctx, uint64_t now_ms);

static bool is_outdated(const struct routes *r)
{
    return r->announced != 0 && r->announced != proxy_routes_digest(r->proxy);
}

static void plan_fetch(struct routes *r)
{
    if (r->fetching || !is_outdated(r))
        return;
    uint32_t pause_ms =
        r->attempts == 0 ? 0 : backoff_ms(r->attempts - 1, BACKOFF_MS_FIRST, BACKOFF_MS_MAX);

    loop_timer_set(r->o.loop, &r->fetch_timer, loop_now_ms(r->o.loop) + pause_ms, fetch, r);
    r->attempts++;
}

static void take_routes(struct routes *r, const Skep__RoutesResponse *routes)
{
    if (r->announced == 0 || routes->digest == 0)
        return; /* only routes_clear() ends the proxy, and a late answer must not revive it */
    if (!proxy_set_routes(r->proxy, routes) && routes->more)
        r->attempts = 0;
}

static void on_fetched(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct routes *r = ctx;
    struct err why = e != NULL ? *e : (struct err){ 0 };
    ProtobufCMessage *m = NULL;

    r->fetching = false;
    if (rc == 0)
        rc = rpc_decode(&response->body, &skep__routes_response__descriptor, &m, &why);
    if (rc == 0)
        take_routes(r, (const Skep__RoutesResponse *)m);
    else if (rc != -ERR_CANCELED)
        log_warn("session.call", "call=routes manager=%s error=\"%s\" next=retry",
                 link_address(r->o.link), err_message(&why, rc));
    message_free(m);
    plan_fetch(r);
}

static void fetch(void *ctx, uint64_t now_ms)
{
    struct routes *r = ctx;
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__RoutesRequest m = SKEP__ROUTES_REQUEST__INIT;
    const struct rpc_request request = { .method = SKEP__METHOD__METHOD_ROUTES,
                                         .body = &m.base,
                                         .client_level = LEVEL_NEWEST,
                                         .deadline_ms = FETCH_CALL_MS };

    (void)now_ms;
    if (!is_outdated(r))
        return;
    m.session_id = link_session_id(r->o.link);
    m.n_certificates = proxy_certificates(r->proxy, &a, &m.certificates);
    r->fetching = link_call(r->o.link, &request, on_fetched, r, NULL) == 0;
    plan_fetch(r);
}

/* ---- events ---- */

void routes_follow_tables(struct routes *r)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct proxy_backend *backends;

    if (r->announced == 0)
        return;
    const struct tables *t = net_tables(networks_net(r->o.networks));

    if (!tables_complete(t) || tables_version(t) == r->tables_version)
        return;
    size_t count = backends_from_tables(t, r->o.ids->node.s, &a, &backends);

    r->tables_version = tables_version(t);
    proxy_set_backends(r->proxy, &SOURCES, backends, count);
}

void routes_clear(struct routes *r)
{
    if (r->cleared)
        return;
    r->cleared = true;
    r->announced = 0;
    r->tables_version = 0;
    proxy_set_backends(r->proxy, &SOURCES, NULL, 0);
    (void)proxy_set_routes(r->proxy, NULL);
}

void routes_announce_shutdown(struct routes *r)
{
    proxy_announce_shutdown(r->proxy);
}

bool routes_shut_down(struct routes *r)
{
    r->shut_down = true;
    routes_clear(r);
    return proxy_has_stopped(r->proxy);
}

bool routes_apply(struct routes *r, const Skep__NetworksResponse *resp)
{
    if (resp->routes_digest == 0 || r->shut_down) {
        routes_clear(r);
    } else if (resp->routes_digest != r->announced) {
        r->announced = resp->routes_digest;
        r->cleared = false;
        r->attempts = 0;
        plan_fetch(r);
    }
    routes_follow_tables(r);
    /* Without complete tables, the proxy itself waits for the next answer. */
    r->confirmation_waits = r->tables_version != 0 && !is_applied(r);
    return !r->confirmation_waits;
}

/* ---- life ---- */

struct routes *routes_new(const struct routes_options *o, struct err *e)
{
    struct routes *r = xcalloc(1, sizeof(*r));

    r->o = *o;
    r->reporter = (struct reporter){ .loop = o->loop, .link = o->link };
    r->inbox = inbox_new(o->loop, 1, e);
    const struct proxy_options options = { .loop = o->loop,
                                           .inbox = r->inbox,
                                           .run_dir = o->run_dir,
                                           .requests = o->requests,
                                           .changed = on_proxy_changed,
                                           .finished = on_request,
                                           .ctx = r };

    if (r->inbox != NULL)
        r->proxy = proxy_new(&options, e);
    if (r->proxy == NULL) {
        routes_free(r);
        return NULL;
    }
    if (networks_net(o->networks) == NULL)
        routes_clear(r);
    describe(r);
    return r;
}

void routes_free(struct routes *r)
{
    if (r == NULL)
        return;
    loop_timer_cancel(r->o.loop, &r->fetch_timer);
    proxy_free(r->proxy);
    reporter_deinit(&r->reporter);
    if (r->inbox != NULL)
        inbox_free(r->inbox);
    free(r->health);
    free(r);
}
