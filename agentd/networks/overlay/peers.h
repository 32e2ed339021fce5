/* Accepts VXLAN packets only from nodes that take part in their network (encrypted networks
 * authenticate by themselves). VXLAN does not authenticate senders: without this filter, any host
 * that reaches the port and guesses a VNI could talk to tasks.
 *
 *   host's nftables table skep-peers, family ip or ip6, as the nodes reach each other
 *     network      VNIs of Skep's networks: packets of other programs on the same port pass
 *     peer         address . VNI
 *     arrive       drops and counts packets with such a VNI from an address that is no peer of it
 *
 * The table is changed by differences, and read by netlink: libnftables needs tens of milliseconds
 * to list thousands of nodes. Call peers_set() before the network's devices are made, so that no
 * packet of a new node is lost. Runs on the loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_PEERS_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_PEERS_H

#include "agentd/networks/core/plan.h"
#include "agentd/networks/reconcile/reconcile.h"

struct peers;

/* Opens nftables in the host's namespace, which is borrowed for the call. An existing table stays
 * until the first peers_set(). */
struct peers *peers_new(int host_ns, struct err *e);
/* Frees x. keep: leaves the table in the kernel; else removes it. */
void peers_free(struct peers *x, bool keep);

/* Sets the nodes of a network from its plan. After a failure the network accepts all senders;
 * peers_check() reports that and tries again. */
void peers_set(struct peers *x, const struct net_plan *p);
/* Removes a network that ended. */
void peers_remove(struct peers *x, uint32_t vni);

/* Compares the table with the kernel's. */
int peers_check(struct peers *x, struct differences *d, struct err *e) MUST_CHECK;
/* Returns how many packets from other addresses were dropped since the last call, as of the last
 * peers_check(). */
uint64_t peers_strangers(struct peers *x);

#endif
