#include "managerd/https/core/traffic/traffic.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/hash.h"
#include "common/model/route.h"
#include "common/model/release.h"
#include "common/model/service.h"
#include "managerd/model/protected.h"

enum {
    PAUSE_MS_MIN = 2500,
    PAUSE_MS_JUDGED = 1000, /* while a release is watched, or the end of an outage awaited */
    PAUSE_MS_MAX = 30 * 1000,
    /* All hosts together send 100 reports a second, or fewer if those have many routes. */
    PAUSE_MS_PER_HOST = 10,
    ROUTES_PER_PAUSE_MS = 20,
    REPAIR_MS = 15 * 1000, /* without a failure after a change, an idle route counts as repaired */
    TASK_CHANGE_MS = 3000, /* until every proxy knows of it */
    OUTAGE_MS = 15 * 1000,
    OUTAGE_FAILURES = 3,
};

struct reporter {
    struct id node_id;
    uint64_t report_id;
    struct recent recent;
};

static struct id copy_id(const char *text)
{
    struct id id;

    (void)snprintf(id.s, sizeof(id.s), "%s", text);
    return id;
}

/* The values of both maps begin with their ID. */
static bool has_id(const void *value, const void *key)
{
    return strcmp(((const struct id *)value)->s, key) == 0;
}

static void *find(const struct map *m, const char *id)
{
    return map_find(m, hash_str(id, 0), has_id, id);
}

static void *take_out(struct map *m, const char *id)
{
    void *value = find(m, id);

    if (value != NULL)
        map_remove(m, hash_str(id, 0), value);
    return value;
}

/* ---- services and their routes ---- */

static int compare_routes(const void *a, const void *b)
{
    return strcmp(((const struct counted_route *)a)->route,
                  ((const struct counted_route *)b)->route);
}

static struct counted_route *find_route(const struct service_traffic *service, const char *route)
{
    const struct counted_route key = { .route = (char *)route };

    if (service == NULL)
        return NULL;
    return bsearch(&key, service->routes, service->route_count, sizeof(key), compare_routes);
}

static void service_free(struct service_traffic *service)
{
    if (service == NULL)
        return;
    for (size_t i = 0; i < service->route_count; i++) {
        free(service->routes[i].route);
        free(service->routes[i].traffic);
    }
    free(service->routes);
    free(service);
}

/* Returns NULL if the service is gone or has no routes. */
static struct service_traffic *service_of(struct traffic *t, const struct store *s, const char *id)
{
    struct service_traffic *service = find(&t->services, id);
    const Skep__Service *stored = service == NULL ? store_service(s, id) : NULL;

    if (stored == NULL || stored->spec->https == NULL)
        return service;
    CLEANUP_ARENA struct arena a = { 0 };
    struct route *routes = NULL;

    service = xcalloc(1, sizeof(*service));
    service->id = copy_id(id);
    service->route_count = routes_of(&a, stored->spec->https, &routes);
    service->routes = xcalloc(service->route_count + 1, sizeof(*service->routes));
    for (size_t i = 0; i < service->route_count; i++)
        service->routes[i].route =
            xstrdup(arena_printf(&a, "%s%s", routes[i].name, routes[i].path));
    qsort(service->routes, service->route_count, sizeof(*service->routes), compare_routes);
    map_add(&t->services, hash_str(id, 0), service);
    return service;
}

const struct service_traffic *traffic_of_service(const struct traffic *t, const char *service_id)
{
    return find(&t->services, service_id);
}

const struct route_traffic *traffic_of_route(const struct traffic *t, const char *service_id,
                                             const char *route)
{
    const struct counted_route *r = find_route(find(&t->services, service_id), route);

    return r != NULL ? r->traffic : NULL;
}

const struct recent *traffic_of_host(const struct traffic *t, const char *node_id)
{
    static const struct recent none;
    const struct reporter *r = t != NULL ? find(&t->reporters, node_id) : NULL;

    return r != NULL ? &r->recent : &none;
}

void traffic_deinit(struct traffic *t)
{
    size_t at = 0;

    for (struct service_traffic *service = NULL; (service = map_each(&t->services, &at)) != NULL;)
        service_free(service);
    at = 0;
    for (struct reporter *r = NULL; (r = map_each(&t->reporters, &at)) != NULL;)
        free(r);
    map_deinit(&t->services);
    map_deinit(&t->reporters);
    *t = (struct traffic){ 0 };
}

/* ---- events ---- */

static void forget_outcomes(struct route_traffic *r)
{
    r->watch = (struct watch){ 0 };
    memset(r->hosts, 0, sizeof(r->hosts));
    r->may_be_repaired = false;
}

/* Any change but a pause may be the repair, so the next requests decide. The totals go on. */
static void on_service(struct traffic *t, const struct store *s, const char *id, uint64_t now_ms)
{
    struct service_traffic *before = take_out(&t->services, id);
    struct service_traffic *service = service_of(t, s, id);

    for (size_t i = 0; before != NULL && i < before->route_count; i++) {
        struct counted_route *r = find_route(service, before->routes[i].route);

        if (r != NULL && r->traffic == NULL && before->routes[i].traffic != NULL) {
            r->traffic = TAKE_PTR(before->routes[i].traffic);
            r->traffic->may_be_repaired = !service_is_paused(store_service(s, id));
        }
    }
    if (service != NULL) {
        service->changed_ms = now_ms;
        service->tasks_changed_ms = before != NULL ? before->tasks_changed_ms : 0;
    }
    service_free(before);
}

/* An update of a single replica leaves its routes without a task for a while, on purpose. */
static void on_task(struct service_traffic *service, uint64_t now_ms)
{
    if (service == NULL || service->tasks_changed_ms == now_ms)
        return;
    service->tasks_changed_ms = now_ms;
    for (size_t i = 0; i < service->route_count; i++) {
        struct route_traffic *r = service->routes[i].traffic;

        if (r == NULL)
            continue;
        const struct outcomes seen = watch_outcomes(&r->watch);

        if (outcomes_lack_task(&seen))
            forget_outcomes(r);
    }
}

void traffic_on_event(struct traffic *t, const struct store *s, const struct store_event *ev,
                      uint64_t now_ms)
{
    const ProtobufCMessage *object = ev->after != NULL ? ev->after : ev->before;

    if (ev->kind == SKEP__KIND__KIND_SERVICE)
        on_service(t, s, object_id(object), now_ms);
    else if (ev->kind == SKEP__KIND__KIND_TASK)
        on_task(service_of(t, s, ((const Skep__Task *)object)->service_id), now_ms);
    else if (ev->kind == SKEP__KIND__KIND_NODE && ev->after == NULL)
        free(take_out(&t->reporters, object_id(object)));
}

/* Tells whether a request has failed after the proxies learned of the last change. */
static bool outlasts_changes(const struct service_traffic *service, const struct outage *o)
{
    return o->last_ms > MAX(service->changed_ms, service->tasks_changed_ms) + TASK_CHANGE_MS;
}

void traffic_advance(struct traffic *t, uint64_t now_ms)
{
    size_t at = 0;

    if (t->since_ms == 0)
        t->since_ms = now_ms;
    for (struct service_traffic *service = NULL; (service = map_each(&t->services, &at)) != NULL;) {
        const uint64_t changed_ms = MAX(service->changed_ms, service->tasks_changed_ms);

        for (size_t i = 0; i < service->route_count; i++) {
            struct route_traffic *r = service->routes[i].traffic;

            if (r == NULL)
                continue;
            if (now_ms >= (outlasts_changes(service, &r->outage)
                               ? r->outage.last_ms + WATCH_QUIET_MS
                               : changed_ms + REPAIR_MS))
                r->outage = (struct outage){ 0 };
            if (r->may_be_repaired && now_ms >= service->changed_ms + REPAIR_MS)
                forget_outcomes(r);
            watch_advance(&r->watch, now_ms);
            for (size_t k = 0; k < TRAFFIC_HOSTS_MAX; k++) {
                if (r->hosts[k].watch.mostly_since_ms != 0)
                    watch_advance(&r->hosts[k].watch, now_ms);
            }
        }
    }
}

/* ---- reports ---- */

static struct outcomes outcomes_of(const struct traffic_counts *c)
{
    struct outcomes o = { .served = c->served, .stray = c->stray };

    memcpy(o.failures, c->failures, sizeof(c->failures));
    o.failures[OUTCOME_STALLED] = c->stalled;
    o.failures[OUTCOME_UNANSWERED] = c->unanswered;
    return o;
}

/* Leaves out the failures that are too old, or that a change of the service explains. */
static void excuse(struct outcomes *o, const struct service_traffic *service,
                   uint64_t failure_age_ms, uint64_t now_ms)
{
    if (failure_age_ms >= WATCH_QUIET_MS || now_ms < service->changed_ms + failure_age_ms)
        *o = (struct outcomes){ .served = o->served };
    if (now_ms < service->tasks_changed_ms + TASK_CHANGE_MS + failure_age_ms)
        outcomes_excuse_tasks(o);
}

/* The proxy does not see whether the messages of a WebSocket fail, so one that a task has accepted
 * proves less than an answer does. */
static void extend_outage(struct outage *outage, const struct outcomes *o, uint64_t websockets,
                          const Skep__RouteCounts *m, uint64_t now_ms)
{
    const uint64_t last_ms = now_ms - MIN((uint64_t)m->failure_age_ms, now_ms);

    outcomes_add(&outage->seen, o);
    if (o->served > websockets || outage->seen.served >= outcomes_failed(&outage->seen)) {
        *outage = (struct outage){ 0 };
    } else if (outcomes_failed(o) > 0) {
        if (outage->last_ms == 0)
            outage->since_ms = last_ms - MIN((uint64_t)m->failure_span_ms, last_ms);
        outage->last_ms = MAX(outage->last_ms, last_ms);
        outage->lacks_task = outcomes_lack_task(o);
    }
}

bool outage_is_long(const struct outage *o)
{
    return outcomes_failed(&o->seen) - o->seen.stray >= OUTAGE_FAILURES &&
           o->last_ms - o->since_ms >= OUTAGE_MS;
}

uint64_t traffic_failing_since_ms(const struct route_traffic *r)
{
    return MIN(r->outage.last_ms != 0 ? r->outage.since_ms : UINT64_MAX,
               r->watch.spell.count > 0 ? r->watch.spell.since_ms : UINT64_MAX);
}

bool outage_was_planned(const struct service_traffic *service, const struct outage *o)
{
    return o->lacks_task && service->changed_ms + OUTAGE_MS > o->since_ms &&
           !outlasts_changes(service, o);
}

static void watch_host(struct route_traffic *r, const char *node_id, const struct outcomes *o,
                       uint64_t now_ms)
{
    struct host_watch *unused = NULL;

    for (struct host_watch *h = r->hosts; h < r->hosts + TRAFFIC_HOSTS_MAX; h++) {
        if (h->watch.mostly_since_ms == 0) {
            unused = unused != NULL ? unused : h;
        } else if (strcmp(h->node_id.s, node_id) == 0) {
            watch_add(&h->watch, o, now_ms);
            h->excused &= outcomes_failed(o) == 0;
            if (h->watch.failed_in_a_row >= WATCH_RUN && strcmp(r->worked_on.s, node_id) == 0)
                r->worked_ms = 0;
            return;
        }
    }
    if (o->served > 0 && outcomes_failed(o) == 0) {
        /* Failures from a time when no host served do not set a host apart. */
        for (struct host_watch *h = r->hosts; h < r->hosts + TRAFFIC_HOSTS_MAX; h++) {
            if (h->watch.failing && r->worked_ms < h->watch.mostly_since_ms)
                h->excused = true;
        }
        r->worked_on = copy_id(node_id);
        r->worked_ms = now_ms;
    }
    if (unused != NULL && outcomes_failed(o) > o->served) {
        *unused = (struct host_watch){ .node_id = copy_id(node_id) };
        watch_add(&unused->watch, o, now_ms);
    }
}

static bool is_repeated(struct traffic *t, const char *node_id, uint64_t report_id)
{
    struct reporter *r = find(&t->reporters, node_id);
    bool repeated = r != NULL && r->report_id == report_id;

    if (r == NULL) {
        r = xcalloc(1, sizeof(*r));
        r->node_id = copy_id(node_id);
        map_add(&t->reporters, hash_str(node_id, 0), r);
    }
    r->report_id = report_id;
    return repeated;
}

static void count_for_host(struct reporter *r, struct traffic_counts c, uint64_t span_ms,
                           uint64_t now_ms)
{
    static const int of_tasks[] = { PROXY_REASON(NONE), PROXY_REASON(NO_TASK),
                                    PROXY_REASON(TASK_CLOSED), PROXY_REASON(TASK_TIMEOUT) };

    for (size_t i = 0; i < ARRAY_LEN(of_tasks); i++) {
        c.served += c.failures[of_tasks[i]];
        c.failures[of_tasks[i]] = 0;
    }
    c.stalled = c.unanswered = 0; /* they also hang while a task waits for its database */
    recent_add(&r->recent, &c, span_ms, now_ms);
}

static bool is_judged(const struct store *s, const char *service_id)
{
    const Skep__Service *service = store_service(s, service_id);
    const Skep__Project *p = service != NULL ? protected_service(s, service->spec) : NULL;

    return p != NULL && release_is_open(p->release);
}

uint32_t traffic_take(struct traffic *t, const struct store *s, const char *node_id,
                      const Skep__TrafficReportRequest *report, uint64_t now_ms)
{
    size_t count = is_repeated(t, node_id, report->id) ? 0 : report->n_routes;
    size_t pause_ms = t->reporters.count * (PAUSE_MS_PER_HOST + count / ROUTES_PER_PAUSE_MS);
    size_t least_ms = PAUSE_MS_MIN;

    for (size_t i = 0; i < count; i++) {
        const Skep__RouteCounts *m = report->routes[i];
        const struct service_traffic *service = service_of(t, s, m->service_id);
        struct counted_route *r = find_route(service, m->route);

        if (r == NULL)
            continue;
        const struct traffic_counts c = traffic_counts_unpack(m);
        struct outcomes o = outcomes_of(&c);

        if (t->observer != NULL)
            t->observer(t->observer_ctx, m);
        if (r->traffic == NULL)
            r->traffic = xcalloc(1, sizeof(*r->traffic));
        extend_outage(&r->traffic->outage, &o, c.statuses[TRAFFIC_UPGRADED], m, now_ms);
        excuse(&o, service, m->failure_age_ms, now_ms);
        if (is_judged(s, m->service_id) || outage_is_long(&r->traffic->outage))
            least_ms = PAUSE_MS_JUDGED;
        traffic_counts_add(&r->traffic->total, &c);
        traffic_history_add(&r->traffic->history, &c, m->age_ms, now_ms);
        recent_add(&r->traffic->recent, &c, m->age_ms, now_ms);
        count_for_host(find(&t->reporters, node_id), c, m->age_ms, now_ms);
        r->traffic->may_be_repaired &= outcomes_failed(&o) == 0;
        if (r->traffic->may_be_repaired && o.served > 0 &&
            now_ms >= service->changed_ms + m->age_ms)
            forget_outcomes(r->traffic);
        watch_add(&r->traffic->watch, &o, now_ms);
        o.failures[OUTCOME_UNANSWERED] = 0; /* one host may get all the long polls */
        watch_host(r->traffic, node_id, &o, now_ms);
    }
    return (uint32_t)MIN(MAX(pause_ms, least_ms), (size_t)PAUSE_MS_MAX);
}
