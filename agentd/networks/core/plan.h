/* Computes what one network should look like in this node's kernel. The plan depends on the tables
 * alone, so the same tables always give the same plan. Consumers (agentd/networks/overlay) compare
 * it with the kernel and change what differs; there are no incremental updates. Pure.
 *
 * The model is the routed overlay: per network and node a router namespace R with a VXLAN device, a
 * veth per local task, a /32 route per remote task via its node's VXLAN address ("label"), one
 * permanent neighbour and FDB entry per remote node. */
#ifndef SKEP_AGENTD_NETWORKS_CORE_PLAN_H
#define SKEP_AGENTD_NETWORKS_CORE_PLAN_H

#include "agentd/networks/core/tables.h"
#include "common/arena.h"

/* An encrypted network has ports of its own from NetworkHead.encryption_port on: two for tunnels,
 * and the one that its VXLAN uses inside them, as source and destination, so that nothing else on a
 * host looks like it. */
enum { PLAN_ENCRYPTED_VXLAN = 2, PLAN_ENCRYPTED_PORTS = 3 };

/* Connections of the host from this address lead into the ingress network, while it is proxied. */
#define PLAN_PROXY_SOURCE ((struct ip){ .family = IP_V4, .bytes = { 169, 254, 7, 10 } })
/* So do those from this one, which carry WebSockets. */
#define PLAN_TUNNEL_SOURCE ((struct ip){ .family = IP_V4, .bytes = { 169, 254, 7, 11 } })
/* A task sees both as the node's address: WebSockets with lower ports than this, and requests with
 * the others. A task's stop waits only for requests, because a WebSocket does not end by itself. */
enum { PLAN_REQUEST_PORT_MIN = 32768 };

/* Each way back is a routing rule that every packet passes, so larger networks have none. */
enum { PLAN_WAYS_BACK_MAX = 64 };

enum plan_state { PLAN_STARTING, PLAN_UP, PLAN_DRAINING };

struct plan_subnet {
    struct ip_net subnet;
    struct ip gateway; /* on lo of every R */
};

struct plan_peer { /* a node other than this one, in order of id */
    const char *node_id;
    struct ip vtep;    /* where its VXLAN packets go: the label of routes to it */
    struct ip address; /* its own address in this network (ingress); family 0 = none */
    const char *encryption_instance;
    bool down, unheard; /* as in its record, and in those of its endpoints */
};

struct plan_endpoint { /* in order of task id */
    const char *task_id, *service_id;
    struct ip v4, v6; /* family 0 = none */
    int32_t peer;     /* index into peers; -1: a task of this node */
    enum plan_state state;
    bool routed; /* ingress: it has routes, so other tasks must not reach it */
};

/* A task whose container has its replica's address; in order of that address. */
struct plan_replica {
    struct ip address, task;
    const char *service_id;
    bool answers; /* of the replica's tasks, this one gets new connections */
    bool is_vip;  /* the address is also the service's virtual address, which the balancer serves */
};

struct plan_backend {
    struct ip address;
    /* Gets no new connections: its task is about to stop, or its node is silent. A service whose
     * nodes are all silent keeps them, since the fault may be this node's own. */
    bool draining;
    bool local;
    uint16_t target; /* of a published port: the task's own; 0: as the port says */
};

struct plan_service { /* a virtual address, in order of id; the replicas' addresses follow */
    const char *id, *name;
    struct ip vip;
    const struct plan_backend *backends; /* UP and DRAINING, in order of address */
    size_t backend_count;
};

struct plan_port { /* published; in order of (protocol, published, host_ip) */
    Skep__Protocol protocol;
    uint16_t published, target;
    bool host_mode;                      /* only this node's tasks, only on this node */
    Skep__SourcePolicy source;           /* ingress */
    struct ip host_ip;                   /* family 0 = every address of the host */
    const char *service_id;              /* or the id of a task without a service */
    const struct plan_backend *backends; /* as of its service; host mode: the local one */
    size_t backend_count;
};

struct net_plan {
    const char *id, *name;
    uint32_t vni, mtu;
    uint16_t vxlan_port;     /* encrypted: its own, and the source port too */
    uint16_t data_path_port; /* of the networks that are not */
    bool internal, ingress, encrypted;
    bool proxied;   /* ingress: some task has routes, so the host's proxy may enter */
    bool ways_back; /* this node's tasks can answer a peer's tasks that the plan does not have */
    const Skep__NetworkHead *head; /* keys */
    struct ip self_vtep;           /* family 0: the managers do not know this node's address yet */
    struct ip self_address;        /* this node's own address in the network (ingress) */
    const struct plan_subnet *subnets;
    size_t subnet_count;
    const struct plan_peer *peers;
    size_t peer_count;
    const struct plan_endpoint *endpoints;
    size_t endpoint_count;
    const struct plan_service *services;
    size_t service_count;
    const struct plan_port *ports; /* of the ingress network: mesh ports; of any: host mode */
    size_t port_count;
    const struct plan_replica *replicas;
    size_t replica_count;
};

/* The plan of one network, memory in a and borrowed from t. NULL when t has no such network. Peers
 * are those with an endpoint or an own address in the network. Host-mode ports belong to the first
 * overlay network of their task. O(records of the network). */
const struct net_plan *plan_make(const struct tables *t, const char *network_id,
                                 const char *self_node_id, struct arena *a);
/* The last step of plan_make(). */
void plan_add_replicas(const struct tables *t, struct net_plan *p, struct arena *a);

#endif
