/* Asks the engine which of the host's bridges are its own, so that agentd/networks/overlay keeps
 * tasks out of them (agentd/networks/overlay/bridges.h). Asks only on a host that has a bridge
 * whose name does not tell. Loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_ENGINE_BRIDGES_H
#define SKEP_AGENTD_NETWORKS_ENGINE_BRIDGES_H

#include "agentd/engine/docker/engine.h"
#include "agentd/networks/overlay/net.h"

struct engine_bridges;
/* All arguments are borrowed. */
struct engine_bridges *engine_bridges_new(struct loop *loop, struct engine *engine,
                                          struct net *net);
/* NULL is allowed. */
void engine_bridges_free(struct engine_bridges *b);
/* Begins to ask the engine for its bridges if those of the host have changed. */
void engine_bridges_follow(struct engine_bridges *b);

#endif
