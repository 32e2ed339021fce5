/* Says in words what the proxies saw of a service's routes, for the list of problems,
 * `ctl why` and the web page. Pure. */
#ifndef SKEP_MANAGERD_HTTPS_CORE_TRAFFIC_FINDINGS_H
#define SKEP_MANAGERD_HTTPS_CORE_TRAFFIC_FINDINGS_H

#include "managerd/https/core/traffic/traffic.h"

#define TRAFFIC_STATE(name) SKEP__ROUTE_TRAFFIC__STATE__##name

enum { TRAFFIC_ROUTES_SHOWN = 20 };

struct traffic_facts {
    const struct traffic *traffic; /* advanced to now_ms */
    const struct store *store;
    int64_t now_ns;
    uint64_t now_ms;
};

/* Tells cheaply whether traffic_findings() may find a failing route. */
bool traffic_may_fail(const struct traffic *t, const char *service_id);
/* Lists the routes that had a request under this leader. The result points into the arena. */
Skep__RouteTrafficResponse traffic_findings(struct arena *a, const struct traffic_facts *f,
                                            const Skep__Service *service, bool with_history);

#endif
