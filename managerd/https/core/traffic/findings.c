#include "managerd/https/core/traffic/findings.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "managerd/model/spec.h"

struct subject {
    struct arena *a;
    const struct traffic_facts *f;
    const Skep__Service *service;
    const struct service_traffic *counted;
    enum verdict_health health;
};

/* ---- hosts ---- */

/* Returns true if nearly all requests through the host fail, while another host's have succeeded.
 */
static bool fails_alone(const struct route_traffic *r, const struct host_watch *host)
{
    const struct outcomes seen = watch_outcomes(&host->watch);
    /* If the task is not reached, a success of shortly before is enough to suspect the host. */
    uint64_t worked_ms = r->worked_ms + (outcomes_lack_task(&seen) ? WATCH_SAMPLE_MS : 0);

    return !host->excused && host->watch.mostly_since_ms != 0 &&
           worked_ms >= host->watch.mostly_since_ms &&
           strcmp(r->worked_on.s, host->node_id.s) != 0 &&
           outcomes_failed(&seen) >= 3 * seen.served;
}

/* Returns the worst watch among the hosts that fail alone, or NULL, and the names of them all. */
static const struct host_watch *lone_hosts(const struct subject *s, const struct route_traffic *r,
                                           const char **ret_names)
{
    const struct host_watch *worst = NULL;
    const char *names = "";

    for (const struct host_watch *h = r->hosts; h < r->hosts + TRAFFIC_HOSTS_MAX; h++) {
        const Skep__Node *node = store_node(s->f->store, h->node_id.s);

        if (node == NULL || !fails_alone(r, h))
            continue;
        names = arena_printf(s->a, "%s%s%.64s", names, worst != NULL ? ", " : "",
                             object_name(&node->base));
        if (worst == NULL || h->watch.failing > worst->watch.failing)
            worst = h;
    }
    *ret_names = names;
    return worst;
}

/* ---- words ---- */

static const char *cause_text(size_t cause)
{
    if (cause == OUTCOME_STALLED)
        return "the client gave up after a long wait for the answer";
    return cause == PROXY_REASON(NONE) ? "the task answered with a status of 500 or more"
                                       : proxy_reason_text((Skep__ProxyReason)cause);
}

/* Lists the causes, the most frequent first, and returns that one. */
static size_t list_causes(struct arena *a, struct outcomes seen, Skep__RouteTraffic *m)
{
    size_t first = 0;

    seen.failures[OUTCOME_STALLED] += seen.failures[OUTCOME_UNANSWERED];
    seen.failures[OUTCOME_UNANSWERED] = 0;
    while (outcomes_failed(&seen) > 0) {
        size_t most = 0;

        for (size_t i = 1; i < OUTCOME_CAUSES; i++)
            most = seen.failures[i] > seen.failures[most] ? i : most;
        if (m->n_causes == 0)
            first = most;
        LIST_ADD(a, m->n_causes, m->causes,
                 arena_printf(a, "%" PRIu64 " time%s, %s", seen.failures[most],
                              seen.failures[most] == 1 ? "" : "s", cause_text(most)));
        seen.failures[most] = 0;
    }
    m->passed_on = first == PROXY_REASON(NONE) || first == PROXY_REASON(TASK_TIMEOUT) ||
                   first == OUTCOME_STALLED;
    return first;
}

static const char *advice_for(const struct subject *s, size_t cause)
{
    const char *name = object_name(&s->service->base);
    bool tls = s->service->spec->https->task_tls;

    if (cause == PROXY_REASON(TASK_TLS))
        return "if the task speaks plain HTTP, remove the option --https-task-tls "
               "(x-skep: https_task_tls)";
    if ((cause == PROXY_REASON(NOT_HTTP) || cause == PROXY_REASON(TASK_CLOSED)) && !tls)
        return arena_printf(s->a,
                            "if the task speaks TLS, run 'ctl service update --https-task-tls %s' "
                            "(x-skep: https_task_tls); otherwise see 'ctl service logs %s'",
                            name, name);
    if (cause == PROXY_REASON(CONNECTION_REFUSED) || cause == PROXY_REASON(CONNECTION_TIMEOUT))
        return "the task must listen on the route's port at all addresses, not only at localhost; "
               "if it does, run 'ctl network check'";
    if (cause == PROXY_REASON(ROUTE_REFUSED))
        return "see 'ctl route ls'";
    if (cause == PROXY_REASON(PROXY_FAILED))
        return "see 'journalctl -u skep-proxy' on the hosts";
    return arena_printf(s->a, "see 'ctl service logs %s'", name);
}

static Skep__RouteTraffic__State state_of(const struct watch *w)
{
    if (w->failing)
        return TRAFFIC_STATE(FAILING);
    return w->failed_in_a_row >= WATCH_RUN ? TRAFFIC_STATE(SUSPECT) : TRAFFIC_STATE(FINE);
}

static void judge(const struct subject *s, const struct route_traffic *r, Skep__RouteTraffic *m)
{
    const char *names = "";
    const struct host_watch *host = lone_hosts(s, r, &names);

    if (host != NULL && state_of(&host->watch) < MAX(state_of(&r->watch), TRAFFIC_STATE(SUSPECT)))
        host = NULL;
    const struct watch *w = host != NULL ? &host->watch : &r->watch;
    const struct outcomes watched = watch_outcomes(w);
    /* A service that still starts is expected to lack tasks, but not for long. */
    const bool is_expected = s->health == HEALTH_PENDING && outcomes_lack_task(&watched);
    /* A script may ask right after its own stop or update, so that gap ends with the new task. */
    const bool is_over = s->health != HEALTH_PENDING && outage_was_planned(s->counted, &r->outage);
    const bool is_outage = (is_expected || state_of(w) == TRAFFIC_STATE(FINE)) &&
                           outage_is_long(&r->outage) && !is_over;
    const struct outcomes seen = is_outage ? r->outage.seen : watched;
    uint64_t failed = outcomes_failed(&seen);

    if (failed == 0 || s->health == HEALTH_STOPPED || (is_expected && !is_outage))
        return;
    m->state = is_outage ? TRAFFIC_STATE(SUSPECT) : state_of(w);
    m->mostly = failed > seen.served;
    m->summary = arena_printf(s->a, "%" PRIu64 " of the last %" PRIu64 " requests to https://%s",
                              failed, failed + seen.served, m->route);
    m->advice = (char *)advice_for(s, list_causes(s->a, seen, m));
    if (host != NULL) {
        m->hosts = (char *)names;
        m->summary = arena_printf(s->a, "%s through %.64s", m->summary,
                                  object_name(&store_node(s->f->store, host->node_id.s)->base));
        m->advice = arena_printf(s->a,
                                 "other hosts serve the route, so check the network on %s with "
                                 "'ctl network check', and agentd's log there",
                                 names);
    }
    m->summary = arena_printf(s->a, "%s failed", m->summary);
}

/* ---- the list ---- */

bool traffic_may_fail(const struct traffic *t, const char *service_id)
{
    const struct service_traffic *service = traffic_of_service(t, service_id);
    bool failing = false;

    for (size_t i = 0; service != NULL && i < service->route_count; i++) {
        const struct route_traffic *r = service->routes[i].traffic;

        for (size_t k = 0; r != NULL && k < TRAFFIC_HOSTS_MAX; k++)
            failing = failing || state_of(&r->watch) != TRAFFIC_STATE(FINE) ||
                      outage_is_long(&r->outage) ||
                      (state_of(&r->hosts[k].watch) != TRAFFIC_STATE(FINE) &&
                       r->hosts[k].watch.mostly_since_ms != 0);
    }
    return failing;
}

static int compare_findings(const void *left, const void *right)
{
    const Skep__RouteTraffic *a = *(Skep__RouteTraffic *const *)left;
    const Skep__RouteTraffic *b = *(Skep__RouteTraffic *const *)right;

    if (a->state != b->state)
        return (int)b->state - (int)a->state;
    if (a->total->requests != b->total->requests)
        return a->total->requests > b->total->requests ? -1 : 1;
    return strcmp(a->route, b->route);
}

Skep__RouteTrafficResponse traffic_findings(struct arena *a, const struct traffic_facts *f,
                                            const Skep__Service *service, bool with_history)
{
    Skep__RouteTrafficResponse list = SKEP__ROUTE_TRAFFIC_RESPONSE__INIT;
    const struct service_traffic *counted = traffic_of_service(f->traffic, service->id);

    list.sample_ms = TRAFFIC_SAMPLE_MS;
    list.history_ms = TRAFFIC_SAMPLES * TRAFFIC_SAMPLE_MS;
    if (counted == NULL)
        return list;
    const struct subject s = {
        a, f, service, counted, verdict_health(store_verdict(a, f->store, service, f->now_ns).state)
    };

    list.routes = arena_array(a, counted->route_count + 1, sizeof(Skep__RouteTraffic *));
    for (size_t i = 0; i < counted->route_count; i++) {
        const struct route_traffic *r = counted->routes[i].traffic;

        if (r == NULL)
            continue;
        Skep__RouteTraffic *m = MESSAGE_NEW(a, route_traffic);

        m->route = arena_strdup(a, counted->routes[i].route);
        m->total = traffic_history_total(a, &r->history, f->now_ms);
        judge(&s, r, m);
        list.routes[list.n_routes++] = m;
    }
    qsort(list.routes, list.n_routes, sizeof(Skep__RouteTraffic *), compare_findings);
    if (list.n_routes > TRAFFIC_ROUTES_SHOWN)
        list.omitted = (uint32_t)(list.n_routes - TRAFFIC_ROUTES_SHOWN);
    list.n_routes -= list.omitted;
    for (size_t i = 0; with_history && i < list.n_routes; i++) {
        Skep__RouteTraffic *m = list.routes[i];

        m->n_history =
            traffic_history_list(a, &traffic_of_route(f->traffic, service->id, m->route)->history,
                                 f->traffic->since_ms, f->now_ms, &m->history);
    }
    return list;
}
