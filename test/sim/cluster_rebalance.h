/* Simulates rebalancing of services with random placement settings, after nodes have joined, under
 * changes of leader and lost transactions:
 *
 * B1 every rebalancing ends, also one that meets updates, drains and lost nodes;
 * B2 no service ever has fewer serving tasks than replicas;
 * B3 no slot moves twice in one rebalancing, and no more move at once than the service allows;
 * B4 repeated rebalancing comes to rest, and never returns to an earlier placement;
 * B5 at rest, a service without placement settings is spread evenly. */
#ifndef SKEP_TEST_SIM_CLUSTER_REBALANCE_H
#define SKEP_TEST_SIM_CLUSTER_REBALANCE_H

#include "test/sim/cluster_world.h"

/* Runs one seed, and adds the number of its moves to *moves. */
int cluster_rebalance_run(uint64_t seed, uint64_t *moves, struct err *e) MUST_CHECK;
/* Does what `ctl service rebalance` does for one service. how: "", "load" or "cancel". */
int cluster_rebalance_request(struct world *w, const char *name, const char *how);

#endif
