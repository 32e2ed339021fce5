/* Declares the check of iptables-legacy, which runs inside the host's namespace. Shared by
 * firewall.c and firewall_legacy.c. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_FIREWALL_INTERNAL_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_FIREWALL_INTERNAL_H

#include "agentd/networks/overlay/firewall.h"

struct firewall_legacy {
    const struct firewall_packet *out, *in;
    bool drops;
};
/* Sets drops when iptables-legacy drops one of the packets. Called by netns_inside(). */
int firewall_legacy_look(void *legacy, struct err *e) MUST_CHECK;
/* Tells whether the thread's namespace has this table of iptables-legacy, without creating it. */
bool firewall_legacy_has_table(const char *name);

#endif
