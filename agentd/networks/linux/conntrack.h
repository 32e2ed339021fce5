/* Removes connections from the kernel's connection tracking (ctnetlink), to end those that lead to
 * a backend which is gone. Else a UDP flow would go there as long as packets come, a TCP connection
 * until its sender gives up. After the removal, the firewall's rules apply to the next packet
 * again. */
#ifndef SKEP_AGENTD_NETWORKS_LINUX_CONNTRACK_H
#define SKEP_AGENTD_NETWORKS_LINUX_CONNTRACK_H

#include <stdbool.h>
#include <stddef.h>

#include "agentd/networks/linux/nl.h"

struct conntrack_flow {           /* IPv4; addresses and ports in host byte order */
    uint32_t source, destination; /* as the client sent them */
    uint32_t server;              /* destination after translation */
    uint16_t destination_port;
    uint8_t protocol;
    uint32_t client; /* source after translation */
    uint16_t source_port, client_port;
    uint32_t mark;
    bool is_open; /* TCP: it has been established, and at most one side has closed it */
};

typedef bool conntrack_match_fn(void *ctx, const struct conntrack_flow *f);

/* Removes all connections that match, and counts them in *ret_count. netfilter is a
 * NETLINK_NETFILTER socket. Takes time for every connection of the namespace. */
int conntrack_forget(struct nl *netfilter, conntrack_match_fn *match, void *ctx, size_t *ret_count,
                     struct err *e) MUST_CHECK;

/* Tells whether the kernel tracks a connection with f's protocol, source, destination and their
 * ports. Returns false if it cannot be asked. */
bool conntrack_has(int ns, const struct conntrack_flow *f);

/* Raises the namespace's timeouts for half-closed connections, which may be silent for long.
 * Returns true when they were shorter. */
bool conntrack_be_patient(int ns);

#endif
