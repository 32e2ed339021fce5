/* Sends probes to the other nodes of a network and reads their answers. A probe is an ARP request
 * for the network's gateway, sent on vxlan0 to the MAC address of one node. Every router has that
 * address, so the other node's kernel answers, whatever its agent does and whichever version that
 * has. Probe and answer take the same way as the tasks' packets, encryption included.
 *
 * The request has no sender address (RFC 5227 §2.1.1), so it leaves no neighbour entry behind. A
 * large probe is the same request with padding. Runs on the loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_PROBE_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_PROBE_H

#include "common/err.h"
#include "common/ip.h"

struct probe;

struct probe_origin {
    int device; /* index of vxlan0 */
    struct ip vtep, gateway;
};

/* Opens a socket in the router's namespace. Returns NULL with e set. */
struct probe *probe_new(int router_ns, struct err *e);
void probe_free(struct probe *p);

/* Returns the key by which probe_read() names the node with this VXLAN address. */
uint64_t probe_key(const struct ip *vtep);
/* Sends a probe of at least this size, as the tasks count it. Returns false when it could not be
 * handed to the device. */
bool probe_send(struct probe *p, const struct probe_origin *from, const struct ip *to,
                uint32_t bytes);
/* Reads the next answer. Returns false when there is none. */
bool probe_read(struct probe *p, uint64_t *ret_key);

#endif
