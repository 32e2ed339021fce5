/* Balances virtual addresses and published ports of one network. There are two implementations:
 * IPVS, in a namespace L beside the router, and nftables, in the router itself. Callers pass the
 * wanted state as a plan; the balancer finds what the kernel has and changes the difference.
 *
 * A draining backend gets no new connections and keeps those it has; UDP packets go to another
 * backend at once. When a backend is gone, its TCP connections are reset at their next packet and
 * UDP flows move. A virtual address without backends refuses connections, and the node itself
 * answers pings of virtual addresses. names.h has the names, marks and routing tables. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_BALANCER_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_BALANCER_H

#include "agentd/networks/core/plan.h"
#include "agentd/networks/reconcile/reconcile.h"

struct balancer;

struct balancer_router { /* of the network */
    const char *network_id;
    int ns;              /* R; borrowed for the balancer's life */
    const char *pin_dir; /* directory for the balancer's own namespaces */
};

struct balancer_ops {
    const char *name; /* as in NodeNetwork.balancer */
    /* Tries the balancer in a temporary namespace. Returns 0 if this kernel supports it; else e
     * says why not. */
    int (*probe)(struct err *e);
    /* Opens the network's balancer and adopts what an earlier agent process programmed. NULL with e
     * set. */
    struct balancer *(*open)(const struct balancer_router *r, struct err *e);
    /* Frees the balancer. keep: leaves the kernel as it is; else removes everything that the
     * balancer made. */
    void (*close)(struct balancer *b, bool keep);
    /* Programs the plan. Compares it with the last plan, not with the kernel, so small changes are
     * cheap. After an error the kernel has the old state or the new one, and the next call tries
     * again. */
    int (*apply)(struct balancer *b, const struct net_plan *p, struct err *e);
    /* Removes tracked connections to backends that are gone. To be called soon after apply(), which
     * leaves it out because reading all connections of the host takes some 10 ms. NULL: not
     * needed. */
    int (*forget_stale)(struct balancer *b, struct err *e);
    /* Compares the plan with the kernel. */
    int (*check)(struct balancer *b, const struct net_plan *p, struct differences *d,
                 struct err *e);
};

extern const struct balancer_ops balancer_ipvs, balancer_nft;

#endif
