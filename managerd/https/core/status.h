/* Says how each route is doing, for `ctl route ls` and the list of problems. Pure. */
#ifndef SKEP_MANAGERD_HTTPS_CORE_STATUS_H
#define SKEP_MANAGERD_HTTPS_CORE_STATUS_H

#include "common/arena.h"
#include "managerd/store/store.h"
#include "proto/health.pb-c.h"

#define ROUTE_STATE(name) SKEP__ROUTE_STATUS__STATE__##name

struct route_facts {
    const struct store *store;
    int64_t now_ns;
    const Skep__ClusterHealthResponse *health;
    uint64_t digest; /* a route is pending while a proxy reports another one; 0 = not compared */
};

/* The result points into the arena and the store. */
Skep__RouteListResponse route_status_list(struct arena *a, const struct route_facts *facts);
/* Adds the hosts that are still loading the facts' digest, and those that lack a part of it. */
void route_status_add_faults(struct arena *a, const struct route_facts *facts,
                             Skep__RouteListResponse *list);

#endif
