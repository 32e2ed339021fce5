#include "agentd/https/routes.h"

#include <stdlib.h>

#include "agentd/https/core/backends.h"
#include "agentd/https/proxy/proxy.h"
#include "agentd/https/reporter.h"
#include "agentd/networks/core/plan.h"
#include "agentd/networks/networks.h"
#include "common/backoff.h"
#include "common/log.h"
#include "common/message.h"
#include "common/model/level.h"

enum { FETCH_CALL_MS = 30 * 1000, BACKOFF_MS_FIRST = 100, BACKOFF_MS_MAX = 5000 };
enum { VERDICT_TICKS = 30 };

#define SOURCES ((struct proxy_sources){ PLAN_PROXY_SOURCE, PLAN_TUNNEL_SOURCE })

struct routes {
    struct agent *ag;
    struct inbox *inbox;
    struct proxy *proxy;
    struct reporter reporter;
    uint64_t announced;      /* the digest in the last answer to NETWORKS */
    bool cleared;            /* the proxy knows that there are no routes */
    uint64_t tables_version; /* of the proxy's backends; 0 = it has none */
    bool confirmation_waits, shut_down;
    struct loop_timer fetch_timer;
    bool unfit, no_healing; /* as in the last assignments */
    uint32_t leaderless_ticks;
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
    if (networks_net(r->ag->networks) != NULL)
        description_set_no_proxy(r->ag->description, proxy_blocker(r->proxy));
}

static void on_proxy_changed(void *ctx)
{
    struct routes *r = ctx;
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__ProxyHealth *proxy = proxy_health(r->proxy, &a);
    const ProtobufCMessage *health = (const ProtobufCMessage *)proxy;

    describe(r);
    description_set_proxy_fails(r->ag->description, proxy != NULL && proxy->error[0] != '\0');
    if (r->confirmation_waits && is_applied(r)) {
        r->confirmation_waits = false;
        link_confirm_networks(r->ag->link);
    }
    if (message_equal(health, r->health))
        return;
    free(r->health);
    r->health = health != NULL ? message_clone(health) : NULL;
    link_describe(r->ag->link); /* sends a heartbeat now, because a deployment may wait for it */
}

static void on_request(void *ctx, const struct proxy_request *request)
{
    struct routes *r = ctx;

    reporter_count(&r->reporter, request);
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

    loop_timer_set(r->ag->loop, &r->fetch_timer, loop_now_ms(r->ag->loop) + pause_ms, fetch, r);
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
                 link_address(r->ag->link), err_message(&why, rc));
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
    m.session_id = link_session_id(r->ag->link);
    m.n_certificates = proxy_certificates(r->proxy, &a, &m.certificates);
    r->fetching = link_call(r->ag->link, &request, on_fetched, r, NULL) == 0;
    plan_fetch(r);
}

/* ---- events ---- */

/* Gives the proxy the tasks of the tables, if those have changed. */
static void routes_follow_tables(struct agent *ag)
{
    struct routes *r = ag->routes;
    CLEANUP_ARENA struct arena a = { 0 };
    struct proxy_backend *backends;

    if (r->announced == 0)
        return;
    const struct tables *t = net_tables(networks_net(ag->networks));

    if (!tables_complete(t) || tables_version(t) == r->tables_version)
        return;
    size_t count = backends_from_tables(t, ag->ids->node.s, &a, &backends);

    r->tables_version = tables_version(t);
    proxy_set_backends(r->proxy, &SOURCES, backends, count);
}

/* Stops the proxy and removes its keys, because the host is in no cluster. */
static void routes_clear(struct agent *ag)
{
    struct routes *r = ag->routes;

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
    routes_clear(r->ag);
    return proxy_has_stopped(r->proxy);
}

/* Follows an answer to NETWORKS, which the tables have already. */
static void routes_apply(struct agent *ag, const Skep__NetworksResponse *resp, bool *applying)
{
    struct routes *r = ag->routes;

    if (resp->routes_digest == 0 || r->shut_down) {
        routes_clear(ag);
    } else if (resp->routes_digest != r->announced) {
        r->announced = resp->routes_digest;
        r->cleared = false;
        r->attempts = 0;
        plan_fetch(r);
    }
    routes_follow_tables(ag);
    /* Without complete tables, the proxy itself waits for the next answer. */
    r->confirmation_waits = r->tables_version != 0 && !is_applied(r);
    *applying |= r->confirmation_waits;
}

static void on_assignments(struct agent *ag, const Skep__AssignmentsResponse *resp)
{
    ag->routes->unfit = resp->unfit;
    ag->routes->no_healing = resp->no_healing;
    proxy_set_unfit(ag->routes->proxy, resp->unfit);
}

/* A verdict outlasts an election. Then it lapses, because nobody could lift it, and the fit hosts
 * may have gone with the leader. */
Skep__Symptom__Cause routes_check_tick(struct routes *r)
{
    r->leaderless_ticks = link_is_live(r->ag->link) ? 0 : r->leaderless_ticks + 1;
    proxy_set_unfit(r->proxy, r->unfit && r->leaderless_ticks < VERDICT_TICKS);
    return proxy_check_tick(r->proxy, !r->no_healing);
}

/* ---- life ---- */

static int start(struct agent *ag, struct err *e)
{
    struct routes *r = xcalloc(1, sizeof(*r));

    r->ag = ag;
    ag->routes = r;
    r->reporter = (struct reporter){ .loop = ag->loop, .link = ag->link };
    r->inbox = inbox_new(ag->loop, 1, e);
    const struct proxy_options options = { .loop = ag->loop,
                                           .inbox = r->inbox,
                                           .run_dir = ag->o.run_dir,
                                           .requests = ag->requests,
                                           .changed = on_proxy_changed,
                                           .finished = on_request,
                                           .ctx = r };

    if (r->inbox != NULL)
        r->proxy = proxy_new(&options, e);
    if (r->proxy == NULL)
        return -ERR_IO;
    if (networks_net(ag->networks) == NULL)
        routes_clear(r->ag);
    describe(r);
    return 0;
}

/* Leaves the proxy running. */
static void routes_free(struct agent *ag)
{
    struct routes *r = ag->routes;

    loop_timer_cancel(ag->loop, &r->fetch_timer);
    proxy_free(r->proxy);
    reporter_deinit(&r->reporter);
    if (r->inbox != NULL)
        inbox_free(r->inbox);
    free(r->health);
    free(r);
}

static void fill_heartbeat(struct agent *ag, struct arena *a, Skep__NodeHealth *health)
{
    health->proxy = proxy_health(ag->routes->proxy, a);
}

const struct agent_part agent_routes_part = {
    .start = start,
    .deinit = routes_free,
    .on_leave = routes_clear,
    .on_outside = routes_clear,
    .on_removed = routes_clear,
    .on_assignments = on_assignments,
    .fill_heartbeat = fill_heartbeat,
    .after_networks = routes_apply,
    .on_networks_changed = routes_follow_tables,
};
