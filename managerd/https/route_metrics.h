/* Writes the metrics of the HTTPS routes. Their labels come from the store, never from a client.
 * Pure. */
#ifndef SKEP_MANAGERD_HTTPS_ROUTE_METRICS_H
#define SKEP_MANAGERD_HTTPS_ROUTE_METRICS_H

#include "managerd/https/core/traffic/traffic.h"
#include "managerd/model/exposition.h"

/* Writes about bytes_max at most, and leaves out the routes that do not fit. */
void route_metrics_write(struct exposition *x, const Skep__RouteListResponse *list,
                         const struct traffic *t, size_t bytes_max);

#endif
