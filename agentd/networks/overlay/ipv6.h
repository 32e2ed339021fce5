/* Switches IPv6 forwarding of the host, without making its interfaces those of a router.
 *
 * Only conf/all/forwarding decides whether packets are forwarded. A write to it also changes each
 * interface's own setting, which makes the interface ignore router advertisements, and it deletes
 * the routes that those have brought. So the routes are protected during the write, and the
 * interfaces get their settings back afterwards.
 *
 * Skep writes 2, which the kernel treats like 1. The value tells a later agent that forwarding is
 * on only for the tasks, until a program that needs it too writes 1. Runs on the loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_IPV6_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_IPV6_H

#include "agentd/networks/linux/link.h"
#include "common/buf.h"

enum ipv6_forwarding { IPV6_FORWARDS_NOT, IPV6_FORWARDS_FOR_TASKS, IPV6_FORWARDS_FOR_OTHERS };

/* Returns one of these values, or an error, after which the guard must stay as it is. */
int ipv6_forwarding(int ns, struct err *e) MUST_CHECK;
int ipv6_switch_forwarding(int ns, struct nl *nl, bool on, struct err *e) MUST_CHECK;
/* Writes an nftables chain that drops what only Skep's switch would let the host forward. */
int ipv6_write_guard(int ns, const struct links *devices, struct buf *text) MUST_CHECK;
/* Tells whether IPv6 is enabled on the host's end of the link with this index. */
bool ipv6_is_on_link(int ns, uint32_t index);

#endif
