/* Writes the nftables tables for the move of a floating address. skep-floating keeps the former
 * holder's connections alive during a planned move, and exists only for that time.
 * skep-floating-lease prepares each holder for a move of which it does not learn. Loop thread. */
#ifndef SKEP_AGENTD_ENTRANCE_HANDOVER_H
#define SKEP_AGENTD_ENTRANCE_HANDOVER_H

#include "common/ip.h"

enum handover_table {
    HANDOVER_V4,
    HANDOVER_V6,
    HANDOVER_ARP,
    HANDOVER_LEASE_V4,
    HANDOVER_LEASE_V6,
    HANDOVER_TABLES
};
enum { HANDOVER_RULES_BYTES = 1024 };

struct handover { /* zero-initialise */
    struct nft *nft;
    uint32_t generation; /* of nftables, after a lease's table was written */
    char rules[HANDOVER_TABLES][HANDOVER_RULES_BYTES]; /* as in the kernel; "" = no table */
};

/* Leaves the kernel as it is. */
void handover_deinit(struct handover *h);
/* Notes that an earlier agent may have left tables for an address of this family. */
void handover_distrust(struct handover *h, uint8_t family);
/* Passes the TCP packets for ip whose connection this host does not know to `former`, which
 * answers the visitor directly. NULL ends that. A failure is logged, as in the next function. */
void handover_relay(struct handover *h, const struct ip *ip, const struct ip *former);
/* Keeps this host from claiming the IPv4 address by ARP; its own questions come from `own`. NULL
 * ends that. */
void handover_hide(struct handover *h, const struct ip *ip, const struct ip *own);
/* Makes the kernel ignore each machine's first ARP or NDP question for the address whenever
 * addresses_renew() has ceased. A new holder answers that one; without one, the question is
 * repeated. An address of zeros ends that. */
void handover_defer(struct handover *h, const struct ip *ip);
/* Has handover_defer() write its rules again if a firewall's reload may have removed them. */
void handover_notice_changes(struct handover *h);

#endif
