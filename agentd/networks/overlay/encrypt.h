/* Encrypts networks. The VXLAN of an encrypted network has a UDP port of its own, source and
 * destination. The host sends packets from that port to that port through WireGuard where the
 * kernel has it, else through ESP. Linux 7.2 also sends from the next port, so a match on the
 * source port takes in both.
 *
 *   WireGuard: rule udp, port to port -> table of the network -> device skw<VNI><a|b>, which has
 *              each node's VXLAN address behind a peer. A second rule prohibits packets that have
 *              no route there. Epochs of keys alternate between devices a and b: both receive, the
 *              route says which one sends.
 *   ESP:       policies for the port, transport mode between VXLAN addresses. Associations of all
 *              epochs receive, the policy names the SPI that sends; a last policy blocks what no
 *              other one takes. Peers must know this host's instance (encrypt_instance()).
 *   nftables table skep-encrypt (family ip), for both:
 *     leave    udp, port to port, and not on its way into the tunnel: drop
 *     arrive   udp, from any port to the port, and not out of the tunnel: drop
 *
 * Two independent barriers keep packets from leaving in clear. When somebody flushes nftables,
 * rules, devices or IPsec state, the network stops until that is repaired. Both are programmed
 * before the VXLAN device exists, also when no tunnel can be made; then encrypt_problem() says why,
 * and no task may be attached. Managers send new keys a minute before any node uses them to send,
 * so a rotation loses no packet. Runs on the loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_ENCRYPT_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_ENCRYPT_H

#include "agentd/networks/core/plan.h"
#include "agentd/networks/reconcile/reconcile.h"

/* ENCRYPT_TAG | VNI marks a network's objects: the number of its routing table, the reqid of its
 * associations. */
enum { ENCRYPT_TAG = 0x5e000000, ENCRYPT_INSTANCE_BYTES = 32 };

struct encrypt;

/* Finds out how this kernel can encrypt. Returns NULL with e set when that fails; all other
 * functions accept NULL and encrypt nothing. host_ns is borrowed. */
struct encrypt *encrypt_new(int host_ns, struct err *e);
/* Frees x. keep: leaves the kernel as it is; else removes everything. */
void encrypt_free(struct encrypt *x, bool keep);
/* Returns "wireguard", "esp" or "", for NodeNetwork.encryption. */
const char *encrypt_kind(const struct encrypt *x);
/* Returns the value for NodeNetwork.encryption_instance, which changes when the ESP keys have
 * to. */
const char *encrypt_instance(const struct encrypt *x);

/* Programs the encrypted networks among all plans of this host. complete: networks without a plan
 * have ended, and are removed from the kernel, also those that an earlier agent process made. To be
 * called before a network's VXLAN device is made and after it was removed. An error of one network
 * becomes its encrypt_problem() and does not stop the others. Cheap when nothing changed. */
void encrypt_apply(struct encrypt *x, const struct net_plan *const *plans, size_t count,
                   bool complete, const char *self_node_id);
/* Returns "" when the network's packets are encrypted, else why no task may be attached to it.
 * Valid until the next encrypt_apply(). */
const char *encrypt_problem(const struct encrypt *x, const char *network_id);
/* Returns a port of the network's tunnels that another program has, or 0. If it is the next key's,
 * the network works until the rotation, and has no encrypt_problem() yet. */
uint16_t encrypt_busy_port(const struct encrypt *x, const char *network_id);
/* Says that a port of an encrypted network is in use, and what to do. Returns -ERR_CONFLICT. */
int encrypt_port_error(uint16_t port, struct err *e);
/* Compares tunnels and table with the kernel. The caller must call encrypt_apply() after
 * differences: that makes lost IPsec state anew. */
int encrypt_check(struct encrypt *x, struct differences *d, struct err *e) MUST_CHECK;

#endif
