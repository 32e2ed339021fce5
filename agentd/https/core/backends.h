/* Finds the proxy's backends in the managers' network tables. Pure. */
#ifndef SKEP_AGENTD_HTTPS_CORE_BACKENDS_H
#define SKEP_AGENTD_HTTPS_CORE_BACKENDS_H

#include "agentd/https/core/backend.h"
#include "agentd/networks/core/tables.h"

/* Lists the routed tasks that are UP and to which the ingress network leads. As in a balancer,
 * those on silent nodes are the last resort. The result borrows from t. */
size_t backends_from_tables(const struct tables *t, const char *self_node_id, struct arena *a,
                            struct proxy_backend **ret_backends);

#endif
