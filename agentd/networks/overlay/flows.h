/* Finds tracked connections of a router that have become wrong: they lead to a backend that is gone
 * (for UDP also one that is draining), or began before their address had a backend. Gives
 * conntrack_forget() its predicate, and says after which changes of a plan it needs to run.
 * Pure. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_FLOWS_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_FLOWS_H

#include "agentd/networks/linux/conntrack.h"
#include "agentd/networks/overlay/nft_model.h"

struct flows_span { /* a range of addresses, first and last included */
    uint32_t first, last;
};

struct flows {
    uint32_t *live; /* addresses of backends, also draining ones; sorted */
    size_t live_count;
    uint32_t *direct; /* addresses that no balancer translates: tasks, gateways, nodes; sorted */
    size_t direct_count;
    struct flows_span *subnets;
    size_t subnet_count;
    /* draining backends whose service has others, to which UDP flows move; sorted: the service's id
     * in the nft model << 32 | address */
    uint64_t *drained;
    size_t drained_count;
};

/* Collects the addresses of a plan. m is the balancer's model of the plan; NULL where nftables
 * translates host-mode ports only. */
const struct flows *flows_make(const struct net_plan *p, const struct nft_model *m,
                               struct arena *a);
/* Tells whether a backend began to drain. was is NULL at the start. */
bool flows_drained(const struct flows *was, const struct flows *now);
/* Tells whether a change can have made connections stale. was and old are NULL at the start. */
bool flows_changed(const struct flows *was, const struct flows *now, const struct nft_model *old,
                   const struct nft_model *want);
/* Matches stale connections, as a conntrack_match_fn. ctx is a struct flows. */
bool flows_stale(void *ctx, const struct conntrack_flow *f);
/* Matches stale flows where R translates only host-mode ports and replicas' addresses, and L (IPVS)
 * balances the rest. Of the ports it matches UDP only: TCP connections end with their task. */
bool flows_stale_port(void *ctx, const struct conntrack_flow *f);
/* Matches the UDP flows that R translates to another server than L. After a switch from nftables to
 * IPVS, nothing else would move them when their backend ends. It needs no ctx. */
bool flows_bypass_ipvs(void *ctx, const struct conntrack_flow *f);

#endif
