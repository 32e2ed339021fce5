/* Declares what both balancers (balancer_nft.c, balancer_ipvs.c) share: their nftables table,
 * routes and rules in one namespace. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_BALANCER_INTERNAL_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_BALANCER_INTERNAL_H

#include "agentd/networks/overlay/balancer.h"
#include "agentd/networks/overlay/nft_table.h"
#include "agentd/networks/reconcile/reconcile.h"

/* A balancer's objects in one namespace. With nftables, R answers virtual addresses itself (role
 * NFT_ROUTER). With IPVS, R sends them on (NFT_STEER) to L, which answers them (NFT_MARKS). */
struct balancer_side {
    int ns;
    struct nft_table *table;
    struct nl route;
    struct reconcile state;
};
#define BALANCER_SIDE_CLOSED ((struct balancer_side){ .ns = -1, .route = NL_CLOSED })

/* Opens a namespace, which is borrowed until the side is closed. */
int balancer_side_open(struct balancer_side *s, int ns, enum nft_role role,
                       struct err *e) MUST_CHECK;
/* Closes the namespace. keep: leaves the kernel as it is. */
void balancer_side_close(struct balancer_side *s, bool keep);
/* Programs the plan. *ret_was is the previous model, as nft_table_apply() returns it. */
int balancer_side_apply(struct balancer_side *s, const struct net_plan *p,
                        const struct nft_model **ret_was, struct err *e) MUST_CHECK;
/* Compares the plan that was applied with the kernel. */
int balancer_side_check(struct balancer_side *s, const struct net_plan *p, struct differences *d,
                        struct err *e) MUST_CHECK;

/* Returns the path at which L is pinned. The caller frees it. */
char *balancer_pin_path(const struct balancer_router *r);
/* Removes L and its link, if they exist. router is a NETLINK_ROUTE socket in R. */
void balancer_remove_namespace(struct nl *router, const char *pin);

/* Indices of the devices that routes lead to. */
struct balancer_devices {
    int vxlan, link; /* link: the device between R and L */
};
/* Adds the routes and rules that a model and its plan need. */
void balancer_want(struct objects *want, const struct nft_model *m, const struct net_plan *p,
                   const struct balancer_devices *devices);

/* Returns a small plan that uses every feature of a balancer, to try a kernel with. */
const struct net_plan *balancer_trial_plan(void);

#endif
