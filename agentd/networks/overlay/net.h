/* Programs this host's overlay networks: makes the kernel match the plans
 * (agentd/networks/core/plan.h) and keeps it that way. Owns a router namespace per network with
 * everything in it, the host's nftables tables, and the DNS listeners (agentd/networks/dns). Runs
 * on the loop thread; the kernel answers netlink and nftables calls at once.
 *
 * Level-triggered: compares plan and kernel after every change of the plans, every few seconds, and
 * after netlink events that other programs caused. Repairs what differs, and counts it. Adopts what
 * an earlier agent process left in the kernel. When something cannot be programmed, net_describe()
 * reports the error, and the managers place no tasks with networks on this node. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_NET_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_NET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "agentd/networks/core/paths.h"
#include "common/arena.h"
#include "common/err.h"
#include "common/ip.h"
#include "common/loop.h"
#include "proto/dispatcher.pb-c.h"

struct net;
struct tables;

enum net_balancer { NET_BALANCER_AUTO, NET_BALANCER_IPVS, NET_BALANCER_NFT };

struct net_options { /* strings are borrowed */
    /* netns/ and dns/ are made below; a tmpfs, so that it is empty after a reboot */
    const char *run_dir;
    struct ip data_path;        /* --data-path-addr; family 0: the address that the managers see */
    enum net_balancer balancer; /* AUTO: IPVS where the kernel has it */
    /* Called when the tables changed, a network became ready, or net_describe() would answer
     * differently. */
    void (*on_change)(void *ctx);
    void (*on_result)(void *ctx); /* a check has begun or ceased to fail; may be NULL */
    void *ctx;
};

/* Opens the kernel's interfaces and adopts existing networks. Returns NULL with e set when this
 * host cannot have overlay networks at all (no permission, no VXLAN); the agent then runs without
 * them. */
struct net *net_new(struct loop *l, const struct net_options *o, struct err *e);
/* Frees memory and sockets, and leaves the kernel as it is: tasks keep their connections. */
void net_free(struct net *n);
/* Removes everything that Skep made in the kernel. For a node that left its cluster. */
void net_clear(struct net *n);

/* Sets the address for VXLAN packets of networks that are made from now on. Without one, the way to
 * the manager tells the MTU until the node knows others. Either address may have the family 0. */
void net_set_data_path(struct net *n, const struct ip *address, const struct ip *manager);
/* Tells whether an IPv6 address belongs to a link between the host and a network. */
bool net_is_link6(const struct ip *address);
/* Sets this node's id, and forgets what managers said to a node with another id. */
void net_set_identity(struct net *n, const char *node_id);
/* Stores the managers' answer to NETWORKS and programs the kernel before it returns. Retries
 * failures later; net_describe() reports them. */
void net_apply(struct net *n, const Skep__NetworksResponse *resp);
/* Returns what the managers last said of the networks; valid until the next call that changes n. */
const struct tables *net_tables(const struct net *n);
/* Prepares for the first answer of a new session. The managers send everything again, unless the
 * node tells them the digest of what it has: then they go on from there. */
void net_expect_complete(struct net *n);
uint64_t net_digest(const struct net *n);

/* The networks and nameservers of one task. */
struct net_task {
    const char *task_id;
    /* overlay networks with the task's addresses, in the order of its spec */
    Skep__NetworkAttachment *const *networks;
    size_t network_count;
    bool engine_networks;   /* the task also has networks of the Docker engine */
    bool engine_resolver;   /* one of those has the engine's name server, on 127.0.0.11 */
    bool asks_engine;       /* unknown names go to that name server: see net_redirect_resolver() */
    bool overrides_default; /* a default route of the engine leads into an internal network */
    char *const *nameservers; /* of the service's spec: resolve names that no network has */
    size_t nameserver_count;  /* 0: use the host's resolvers */
};

/* Gives the namespace of process pid one interface per network (eth0 … or the first free numbers,
 * in order) with addresses and routes. The default route leads through the first network that is
 * not internal, ingress last; replies leave by the interface whose address they have. 127.0.0.11
 * leads to the name server of the first network. Idempotent.
 * Returns -ERR_UNAVAILABLE when a network is not known or not programmed yet: try again after
 * on_change. Other errors are final and name the network. */
int net_attach(struct net *n, const struct net_task *task, pid_t pid, struct err *e) MUST_CHECK;
/* Returns -ERR_CONFLICT when another program on this host uses a host-mode port of ep; e names the
 * port. */
int net_ports_free(const struct net *n, const Skep__EndpointSpec *ep, struct err *e) MUST_CHECK;
/* Removes the interfaces and routes of a task whose container is gone. Ignores unknown tasks. */
void net_detach(struct net *n, const char *task_id);
/* Detaches every task for which has() returns false. For an agent that has just started and listed
 * its containers. */
void net_keep_only(struct net *n, bool (*has)(void *ctx, const char *task_id), void *ctx);

/* Returns the addresses for a task's resolv.conf: the gateways of its networks, where
 * agentd/networks/dns listens. They follow from the subnet alone (first address, or as configured),
 * so a container can be created before its networks are programmed. Returns 0 while a network's
 * table is missing: try again after on_change. */
enum { NET_NAMESERVERS_MAX = 3 };
size_t net_nameservers(const struct net *n, const struct net_task *task,
                       struct ip ret[NET_NAMESERVERS_MAX]);

/* Tells whether the engine's name server listens in the namespace of process pid. It starts with a
 * container's first user-defined local network, and stays until the container stops. */
bool net_has_engine_resolver(pid_t pid);
/* Redirects the queries for that name server to the gateway of the container's first IPv4 network;
 * gateway NULL ends the redirection. Attach the container with asks_engine first. Idempotent. */
int net_redirect_resolver(pid_t pid, const struct ip *gateway, struct err *e) MUST_CHECK;
/* Notes that a container's libc may ask the router at 127.0.0.11, and needs SERVFAIL from there. */
void net_libc_asks_router(struct net *n);

/* Returns the engine's or the host's resolver options, for tasks whose service sets none. Valid
 * until the next call. */
enum { NET_DNS_OPTIONS_MAX = 16 };
size_t net_dns_options(struct net *n, const char *ret[NET_DNS_OPTIONS_MAX]);

/* Fills the network part of the node's description. Strings are valid until the next call. */
void net_describe(struct net *n, Skep__NodeNetwork *ret);
/* Returns "", or which firewall of this host drops the tasks' traffic, and the command that changes
 * it. */
const char *net_firewall(const struct net *n);

/* Returns a digest of the host's bridges whose names do not tell whether they are the engine's; 0 =
 * there are none. on_change is called when it changes. */
uint64_t net_unclear_bridges(const struct net *n);
/* Sets the names of the engine's bridges, which tasks may not enter. They are copied. */
void net_set_engine_bridges(struct net *n, const char *const *names, size_t count);

struct net_listeners { /* the cluster's ports that no network names */
    uint16_t transfer_port;
    char *const *managers; /* each as ADDRESS:PORT */
    size_t manager_count;
    uint16_t mirror_port;     /* stands for the mirrors' range; 0: they need none here */
    uint16_t mirror_udp_port; /* likewise, for encrypted mirrors */
};
/* Begins to look for ports that firewalls close. The next net_test_paths() waits for the result. */
void net_test_ports(struct net *n, const struct net_listeners *listeners);
/* Probes every other node of every network with small and large packets. Calls done with the ctx of
 * the options when net_check() can report the result: within some seconds, or before this returns.
 * A call during a test joins that test, and done is called once. */
void net_test_paths(struct net *n, void (*done)(void *ctx));
/* Lists the first few paths on which probes get no answer now. */
void net_list_silent_paths(const struct net *n, struct arena *a, Skep__NodeHealth *health);
/* Lists the check PATH of the neighbours, and of other nodes that are down or for which it fails.
 */
void net_list_checks(const struct net *n, struct arena *a, Skep__NodeHealth *health);

enum {
    NET_TESTED_PORTS = 3,
    NET_PROBE_PORT = 9, /* of a node's address in the ingress network; its router refuses it */
};
struct net_neighbours { /* in the ingress network; valid until the loop goes on */
    const struct path *paths[PATHS_NEIGHBOURS];
    size_t count;
    int router_ns;
    const uint16_t *ports; /* NET_TESTED_PORTS of TCP that every host publishes; 0 = none */
};
struct net_neighbours net_neighbours(const struct net *n); /* accepts NULL */

/* Compares plan and kernel without repairing anything. Fills up to max differences (owned by n,
 * valid until the next call) and returns how many there are in all. */
size_t net_check(struct net *n, const Skep__NetworkDifference **ret, size_t max);
/* Lists the closed ports that the last net_test_ports() has found, and the faults of the engine's
 * bridges, at most max. They are no differences, because a cluster may work without these. */
size_t net_warnings(struct net *n, struct arena *a, const Skep__NetworkDifference **ret,
                    size_t max);

/* Returns how many differences from the plan have been repaired. */
uint64_t net_repair_count(const struct net *n);

#endif
