/* Adds up the requests that the hosts report for each route. Only the leader does so, in memory,
 * and only for routes that are in the store. Hosts report differences, so a total never falls when
 * an agent restarts or a host leaves. Times come from a monotonic clock. Pure. */
#ifndef SKEP_MANAGERD_HTTPS_CORE_TRAFFIC_TRAFFIC_H
#define SKEP_MANAGERD_HTTPS_CORE_TRAFFIC_TRAFFIC_H

#include "common/id.h"
#include "common/map.h"
#include "managerd/https/core/traffic/history.h"
#include "managerd/https/core/traffic/recent.h"
#include "managerd/https/core/traffic/watch.h"
#include "managerd/store/store.h"

enum { TRAFFIC_HOSTS_MAX = 8 }; /* whose failures are told apart for one route */

struct host_watch {
    struct id node_id;
    struct watch watch;
    bool excused; /* until its next failure */
};

/* The failures since a request was last served. Unlike a watch, it excuses none of them. */
struct outage {
    struct outcomes seen;
    uint64_t since_ms, last_ms;
    bool lacks_task; /* so the latest ones say nothing about the next task */
};

struct route_traffic {
    struct traffic_counts total;
    struct traffic_history history;
    struct recent recent;
    struct watch watch;
    struct outage outage;
    struct host_watch hosts[TRAFFIC_HOSTS_MAX]; /* those with mostly failures; others are free */
    struct id worked_on; /* the host that last had only successes, unless it has failed since */
    uint64_t worked_ms;
    bool may_be_repaired; /* its service has changed, and no request has failed since */
};

struct counted_route {
    char *route;                   /* NAME[/PATH] */
    struct route_traffic *traffic; /* NULL before its first request */
};

struct service_traffic {
    struct id id;
    struct counted_route *routes; /* all that it has, in strcmp() order */
    size_t route_count;
    uint64_t changed_ms, tasks_changed_ms;
};

struct traffic { /* zero-initialise */
    struct map services, reporters;
    uint64_t since_ms;                                       /* when it was first given the time */
    void (*observer)(void *ctx, const Skep__RouteCounts *m); /* sees what is counted; optional */
    void *observer_ctx;
};

/* Leaves t as new. */
void traffic_deinit(struct traffic *t);
/* Must get every change of the store. */
void traffic_on_event(struct traffic *t, const struct store *s, const struct store_event *ev,
                      uint64_t now_ms);
/* Takes a host's report, unless it has that one already. Returns the host's pause until the next.
 */
uint32_t traffic_take(struct traffic *t, const struct store *s, const char *node_id,
                      const Skep__TrafficReportRequest *report, uint64_t now_ms);
/* Lets time pass. Call it before reading the watches. */
void traffic_advance(struct traffic *t, uint64_t now_ms);

/* Tells whether the failures are so many and so far apart that only a served request ends them. */
bool outage_is_long(const struct outage *o);
/* Returns when the present failures began, or UINT64_MAX. */
uint64_t traffic_failing_since_ms(const struct route_traffic *r);
/* Tells whether a user's stop or update explains all the failures. */
bool outage_was_planned(const struct service_traffic *service, const struct outage *o);
/* Returns the requests of all routes through the host's proxy. Failures that another host's proxy
 * would have met too count as served. */
const struct recent *traffic_of_host(const struct traffic *t, const char *node_id);
/* These return NULL while nothing is known. */
const struct service_traffic *traffic_of_service(const struct traffic *t, const char *service_id);
const struct route_traffic *traffic_of_route(const struct traffic *t, const char *service_id,
                                             const char *route);

#endif
