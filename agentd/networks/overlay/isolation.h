/* Writes the nftables rules by which only the hosts' proxies and the routing mesh reach the tasks
 * with routes in the ingress network. Pure.
 *
 * The rules stand in the routers, which no task can change. The sender's router knows from the link
 * that a packet is a task's. The receiver's router judges again by the source address, because the
 * sender's agent may be older. Both see a packet after the balancer has chosen its destination. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_ISOLATION_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_ISOLATION_H

#include "agentd/networks/core/plan.h"
#include "common/buf.h"

/* Appends the chains for the router's table of one family; nothing unless p is the ingress network.
 * The chains stay while no task has a route, but have no rules then. */
int isolation_write(const struct net_plan *p, uint8_t family, struct buf *text) MUST_CHECK;

#endif
