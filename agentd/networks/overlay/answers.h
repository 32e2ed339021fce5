/* Writes the nftables rules that send a task's UDP and SCTP answers back into the network from
 * which their client came. Pure.
 *
 * A server that is bound to 0.0.0.0 leaves the source of an answer to the kernel, which takes that
 * of the default route. So the task lists the clients from outside that arrive in another network,
 * and gives packets for them the address that they called. The routing rule for that address
 * (attach.c) does the rest. What the task sends to anybody else keeps the default route. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_ANSWERS_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_ANSWERS_H

#include "agentd/networks/core/plan.h"
#include "common/buf.h"

/* One interface of a task. */
struct answers_link {
    int device;
    struct ip_net subnet;
    struct ip address; /* at which the container receives the published ports */
    uint32_t mark;     /* for the answers, where the address alone does not select the route */
};

/* Tells whether the network brings the task datagrams that have the client's own address. */
bool answers_needed(const struct net_plan *p, const char *task_id);
/* Appends the transaction that makes the table in a task's namespace. */
int answers_write(const struct answers_link *links, size_t count, struct buf *text) MUST_CHECK;

#endif
