/* Decides which UDP ports of the hosts belong to overlay networks, so that no service publishes
 * them. An encrypted network has a block of its own (agentd/networks/core/plan.h), and the others
 * share the data path port. It also knows Skep's own TCP ports. */
#ifndef SKEP_MANAGERD_MODEL_NETWORK_PORTS_H
#define SKEP_MANAGERD_MODEL_NETWORK_PORTS_H

#include "common/model/encryption.h"
#include "managerd/store/store.h"

/* Replaces the network's name and the advice for a deployer, who may neither see every network nor
 * move one. */
#define NETWORK_PORTS_FOR_DEPLOYERS                                                                \
    "carries the traffic of an overlay network; publish another port"

/* Tells whether the block at `port` lies in the range that begins at `first`. */
bool network_ports_in_range(uint32_t port, uint32_t first);
/* Returns the first port of the cluster's range. */
uint32_t network_ports_first(const struct store *s);
/* Returns the first port of the network that the spec publishes, or 0. */
uint32_t network_ports_published(const struct store *s, const Skep__Network *n,
                                 const Skep__ServiceSpec *spec);
/* Returns the first port of any network that the spec publishes, or 0. */
uint32_t network_ports_of_any(const struct store *s, const Skep__ServiceSpec *spec);
/* Returns the first of Skep's own TCP ports that the spec publishes, or 0. */
uint32_t network_ports_of_skep(const struct store *s, const Skep__ServiceSpec *spec);
/* Refuses a spec whose UDP ports cannot work on any node. A spec that works in part passes, such as
 * a media server's range, and so do the ports of the stored service `old`, which may be NULL.
 * It also refuses the port of a mirror. */
int network_ports_check(const struct store *s, const Skep__ServiceSpec *spec,
                        const Skep__Service *old, bool deployer, struct err *e) MUST_CHECK;
/* Returns the warning for a spec that publishes a network's port, or NULL. */
char *network_ports_warning(struct arena *a, const struct store *s, const Skep__ServiceSpec *spec,
                            bool deployer);
/* Says how to resolve a conflict with a published port. */
const char *network_ports_advice(const Skep__Network *n);

#endif
