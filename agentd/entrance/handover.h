/* Keeps the former holder's connections alive during a planned move, with nftables tables named
 * skep-floating. They exist only for that time. Loop thread. */
#ifndef SKEP_AGENTD_ENTRANCE_HANDOVER_H
#define SKEP_AGENTD_ENTRANCE_HANDOVER_H

#include "common/ip.h"

enum handover_table { HANDOVER_V4, HANDOVER_V6, HANDOVER_ARP, HANDOVER_TABLES };
enum { HANDOVER_RULES_BYTES = 512 };

struct handover { /* zero-initialise */
    struct nft *nft;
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

#endif
