/* Publishes ports on the host itself, by the nftables table `skep-ingress` in the host's namespace.
 * It sends packets for a local address and a published port to the router R of a network, whose
 * balancer (balancer.h) takes them over: mesh ports (ingress mode) to the router of the ingress
 * network, host-mode ports to the router of the task's network.
 *
 * Client addresses: R's balancer replaces them (`snat`) or keeps them (`preserve`, `local`). The
 * host's table only replaces the source of packets that the host itself sends, and of a task's
 * packets to its own node, by the link's address.
 *
 * A port is programmed on the addresses where no other program has it (claims.h). ingress_problem()
 * names the others, and that program's service goes on.
 *
 * Health checks for external balancers: while a port with `source=local` is published, a listener
 * on INGRESS_HEALTH_PORT of every address answers `GET /<port>/<tcp|udp|sctp>` with 200 when this
 * node has a task that takes new connections, 503 when it has none, and 404 for other ports.
 *
 * The owner makes the links, their addresses and routes; forwarding and route_localnet of a link
 * are set here. It calls ingress_apply() with all networks after the balancers' apply(), whenever a
 * plan or a link changed. A node's own address in a network (net_plan.self_address) must not be an
 * address of R: the kernel would keep answers that belong to the balancer. Runs on the loop thread,
 * in the host's namespace. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_INGRESS_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_INGRESS_H

#include "agentd/networks/core/plan.h"
#include "agentd/networks/reconcile/reconcile.h"
#include "common/loop.h"

enum { INGRESS_HEALTH_PORT = 4780 };

struct ingress;

struct ingress_network { /* a network with a link to the host; strings are borrowed */
    const struct net_plan *plan;
    const char *link;         /* the host's end */
    struct ip host_address;   /* of the host's end */
    struct ip router_address; /* of up0 in R */
};

/* Adopts what an earlier agent process programmed, and changes nothing until the first apply. loop
 * NULL: answers no health checks. Returns NULL with e set when this kernel cannot publish ports. */
struct ingress *ingress_new(struct loop *loop, struct err *e);
/* Frees i. keep: leaves the table, so traffic goes on; else removes it. */
void ingress_free(struct ingress *i, bool keep);

/* Programs the published ports of all networks in one transaction. Cheap when nothing changed since
 * the last call. */
int ingress_apply(struct ingress *i, const struct ingress_network *networks, size_t count,
                  struct err *e);
/* Compares the last apply with the kernel. With repair, tries again ports that another program
 * had. */
int ingress_check(struct ingress *i, struct differences *d, struct err *e);
/* Returns -ERR_CONFLICT when another program on this host has the port. */
int ingress_port_free(const struct ingress *i, const Skep__PortConfig *port, struct err *e);
/* Lists the services with ports that this host cannot open. Valid until the next apply or check. */
size_t ingress_closed(struct ingress *i, Skep__ClosedPorts ***ret);
/* Returns "", or which published ports this host cannot open and why. Valid until the next call. */
const char *ingress_problem(const struct ingress *i);

#endif
