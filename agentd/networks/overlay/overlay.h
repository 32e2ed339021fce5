/* Programs a network's router namespace R: devices, addresses, routes, neighbours. The balancer and
 * the DNS server add their own objects there. The overlay is routed: no bridge, no learning, but a
 * /32 route per task, and one permanent neighbour and FDB entry per remote node.
 *
 * overlay_apply() makes the kernel like a plan: cheaply when it knows what it programmed last, else
 * by comparing with dumps. overlay_check() always compares with dumps. All of R belongs to Skep; on
 * the host, devices carry aliases and routes a protocol (names.h). Runs on the loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_OVERLAY_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_OVERLAY_H

#include "agentd/networks/linux/link.h"
#include "agentd/networks/core/plan.h"
#include "agentd/networks/reconcile/reconcile.h"

/* The host, as all its networks share it. Borrowed. */
struct overlay_host {
    int ns;              /* the host's network namespace */
    struct nl *nl;       /* a netlink socket there */
    const char *pin_dir; /* directory where R is pinned, as <network id> */
    struct ip data_path; /* source address of VXLAN packets; family 0 = plan.self_vtep */
};

struct overlay {
    const struct overlay_host *host;
    char *id;
    uint32_t index;
    int ns; /* R */
    struct nl nl;
    struct nft *nft;
    struct static_table router_table, router_table6, egress_table6, uplink_table;
    int fragments_up; /* the device and the MTU for which uplink_table was made */
    uint32_t fragments_mtu;
    struct links links; /* devices of R, as read last */
    int vxlan, up, lo;  /* indices of devices, 0 = none */
    int host_link;      /* index of the host's end */
    uint32_t mtu, vni;  /* as the devices were made */
    uint16_t port;
    struct ip vtep;
    bool v6;                  /* the plan has IPv6 subnets */
    bool egress6;             /* and the network is not internal */
    struct err egress_error6; /* why R has no egress_table6 */
    struct reconcile state;   /* addresses, neighbours, FDB entries, routes */
    bool devices_known;
};

/* Adopts the namespace that is pinned for this network, or makes one. index is that of the link to
 * the host. */
int overlay_open(const struct overlay_host *host, const char *id, uint32_t index,
                 struct overlay **ret, struct err *e) MUST_CHECK;
/* Frees the overlay. keep: leaves the kernel as it is; else removes the namespace, and its devices
 * before this returns. */
void overlay_close(struct overlay *o, bool keep);
/* Removes a pinned namespace and its devices, for a network without a plan. */
void overlay_remove_pin(const struct overlay_host *host, const char *id);

/* Programs the plan. Returns -ERR_UNAVAILABLE when the managers do not know this node's address
 * yet. After an error the kernel may have part of the plan; the next apply compares with the
 * kernel. */
int overlay_apply(struct overlay *o, const struct net_plan *p, struct err *e) MUST_CHECK;
/* Compares the network with the kernel. */
int overlay_check(struct overlay *o, const struct net_plan *p, struct differences *d,
                  struct err *e) MUST_CHECK;
/* Makes the next apply compare with the kernel instead of the last plan. */
void overlay_doubt(struct overlay *o);

/* Reads again which devices R has. */
int overlay_links_load(struct overlay *o, struct err *e) MUST_CHECK;
/* Finds R's device for a task; 0 = none. */
int overlay_task_link(const struct overlay *o, const char *task_id);
struct overlay_task {
    const char *task_id;
    int ns;
    const char *name;
    struct ip v4, v6; /* family 0 = none */
};
/* Makes the link to a task that has none: its other end appears in the task's namespace as name,
 * down. */
int overlay_add_task(struct overlay *o, const struct net_plan *p, const struct overlay_task *task,
                     struct err *e) MUST_CHECK;
/* Removes the link to a task, if there is one. */
void overlay_remove_task(struct overlay *o, const char *task_id);

/* Removes the network's VXLAN device if it has another port than the plan, also one that an earlier
 * agent process made. */
int overlay_drop_moved_vxlan(const struct overlay_host *h, const struct net_plan *p,
                             struct err *e) MUST_CHECK;

#endif
