/* Declares the allocator's internals: the index of what the store says is taken, and what waits.
 * numbers.c keeps one set of numbers, ipam.c subnets and their addresses, network.c networks (with
 * vni.c and keys.c, room.c), port.c published ports, service.c endpoints, task.c waiting tasks,
 * node.c the nodes' addresses, fixed.c, former.c and replica.c the addresses that are kept;
 * allocator.c is the core that drives them, and cursors.c prepares a new leader's searches. */
#ifndef SKEP_MANAGERD_TASKS_CORE_ALLOCATOR_INTERNAL_H
#define SKEP_MANAGERD_TASKS_CORE_ALLOCATOR_INTERNAL_H

#include "common/arena.h"
#include "common/ip.h"
#include "common/map.h"
#include "managerd/tasks/core/allocator/allocator.h"
#include "managerd/tasks/core/allocator/bits.h"

enum {
    POOLS_MAX = 2, /* of one network: IPv4, then IPv6 */
    PROTOCOLS = 3,
    TEXT_BYTES_MAX = 240, /* of a reason */
};

/* ---- numbers.c: one set of numbers that are handed out ---- */

struct numbers {
    uint64_t first, end; /* handed out: [first, end); others may be taken, too */
    uint64_t next;       /* where the next search begins */
    struct bits used;    /* taken by objects of the store, by a choice in flight, or reserved */
    struct bits flight;  /* of these: chosen by the transaction in flight */
    uint64_t *clashes;   /* taken once more by another object: must not be, but is survived */
    size_t clash_count;
};

void numbers_init(struct numbers *n, uint64_t first, uint64_t end);
void numbers_deinit(struct numbers *n);
/* An object of the store has it, or has it no longer. */
void numbers_take(struct numbers *n, uint64_t value);
void numbers_give(struct numbers *n, uint64_t value);

struct allocator;
/* Chooses the next free one for the transaction that is being filled; false when there is none. */
bool claim_next(struct allocator *a, struct numbers *n, uint64_t *ret_value);
/* This very one; false when it is taken. */
bool claim(struct allocator *a, struct numbers *n, uint64_t value);
/* Takes back all choices since mark. */
size_t claims_mark(const struct allocator *a);
void claims_undo(struct allocator *a, size_t mark);
/* The transaction's fate is known and its events were told: what no object has is free again. */
void claims_settle(struct allocator *a);
/* n goes away. */
void claims_forget(struct allocator *a, const struct numbers *n);

/* ---- ipam.c ---- */

/* The addresses of one subnet; numbers are distances from the origin. */
struct pool {
    struct ip_net subnet;
    struct ip origin; /* the subnet's base; for IPv6 that of its range */
    struct numbers numbers;
    uint64_t capacity;  /* how many can be handed out: the range without what is reserved */
    uint64_t reserved;  /* not handed out: base, broadcast, gateway, named addresses */
    struct bits fixed;  /* asked for by services: never chosen for others */
    struct bits former; /* of removed services: chosen for others last */
    uint64_t fixed_version, former_version; /* of the allocator, when these sets were built */
};

/* Initialises a pool from a complete IpamConfig; returns false, creating nothing, if the config
 * does not parse. */
bool pool_init(struct pool *p, const Skep__IpamConfig *c);
void pool_deinit(struct pool *p);
/* False when ip is not in the subnet, or before its origin. */
bool pool_number(const struct pool *p, const struct ip *ip, uint64_t *ret);
uint64_t pool_used(const struct pool *p);
/* The next free address as "10.0.1.5/24", in the arena; NULL when there is none. */
struct net;
char *pool_claim(struct allocator *a, struct net *n, size_t pool);
/* Lets the search for free addresses go on in the upper half. */
void pool_spare_lower_half(struct pool *p);
/* Claims the address ip; NULL if it is taken or not in the pool. */
char *pool_claim_this(struct allocator *a, struct pool *p, const struct ip *ip);
/* Tells whether a subnet is one that subnet_find() could choose now. */
bool subnet_is_free(struct allocator *a, const struct ip_net *subnet, bool outside_pools);
/* A subnet from the cluster's pools that meets none of the networks and none of the nodes, nor, if
 * there is such a one, any of their routes; false: there is none. */
bool subnet_find(struct allocator *a, struct ip_net *ret);
/* The network that overlaps net, other than self, or NULL. */
const struct net *subnet_clash(const struct allocator *a, const struct ip_net *net,
                               const struct net *self);
/* The unique local /64 of a network (RFC 4193), from its id. */
struct ip_net subnet_ula(const struct allocator *a, const struct net *self);

/* ---- network.c ---- */

/* A network of the store. */
struct net {
    struct net *prev, *next; /* in allocator.nets, in the order of their ids at start */
    char id[ID_CHARS + 1];
    char name[128];
    bool overlay; /* ours to allocate; other drivers are the nodes' own */
    bool ingress;
    bool allocated; /* has its subnets and VNI in the store */
    bool tentative; /* its subnets were chosen by the transaction in flight */
    size_t pool_count;
    struct pool pools[POOLS_MAX];
    uint32_t vni;      /* as in the store; 0 = none */
    uint32_t fullness; /* as the store has it */
    int64_t newest_ns; /* of its tasks, at start */
};

struct net *net_find(const struct allocator *a, const char *id);
/* The ingress network, NULL when there is none. */
struct net *net_ingress(const struct allocator *a);
void net_event(struct allocator *a, const Skep__Network *before, const Skep__Network *after);
void nets_clear(struct allocator *a);
/* Allocates what is not, rotates keys, notes conditions. */
void nets_run(struct allocator *a, const struct core_env *env, struct store_tx *tx);
void nets_settle(struct allocator *a);
/* Takes or gives an address ("10.0.1.5/24") of a network; unknown networks are let pass. */
void net_hold(struct allocator *a, const char *network_id, const char *address, bool take);
void net_hold_all(struct allocator *a, Skep__NetworkAttachment *const *all, size_t count,
                  bool take);

/* Builds the IPAM configuration of a subnet, in the arena; like may be NULL. */
Skep__IpamConfig *ipam_config(struct allocator *a, const Skep__IpamConfig *like,
                              const struct ip_net *subnet);
/* Tells whether n may get another IPv4 subnet: no user chose the current one, and only nodes have
 * addresses in it. */
bool net_may_move(const struct allocator *a, const struct net *n);
/* room.c: moves a network out of the way of a waiting one; returns true if it did. */
bool nets_make_room(struct allocator *a, struct store_tx *tx);
/* Returns the size of the VXLAN encapsulation of packets to this node. */
uint32_t node_vxlan_bytes(const Skep__Node *node);

/* ---- fixed.c ---- */

/* Brings p->fixed up to date. */
void fixed_mark(const struct allocator *a, const struct net *n, struct pool *p);
/* Tells whether tasks of the service have the address, but only on nodes that are down. No network
 * table has those tasks, so their replacement may use the address. */
bool fixed_is_stranded(const struct allocator *a, const char *service_id, const struct net *n,
                       const struct ip *ip);

/* ---- replica.c ---- */

/* Takes or gives the endpoint's replica addresses, except for those that are its virtual ones. */
void replicas_move(struct allocator *a, const Skep__Endpoint *e, bool take);
/* Claims the virtual address that a take-over or restore asks for; NULL if none, or it is taken. */
char *replicas_claim_wished_vip(struct allocator *a, const Skep__Service *s, struct net *n);
/* Tells whether the replicas' addresses wait for a subnet. reason is as in say_unallocated(). */
bool replicas_await_network(const struct allocator *a, const Skep__ServiceSpec *spec, char *reason);
/* Tells whether the service needs a new virtual address, because its first replica keeps this one.
 */
bool replicas_take_vip(const struct allocator *a, const Skep__Service *s, const struct net *n);
/* Adds the replicas' addresses to next, which has its virtual addresses. */
void replicas_choose(struct allocator *a, const Skep__Service *s, Skep__Endpoint *next);
/* Tells whether new tasks of this spec get their replicas' addresses. They do not while a host has
 * an older agent, because its containers could not reach them there. */
bool replicas_are_served(const struct allocator *a, const Skep__ServiceSpec *spec);
/* Returns NetworkAttachment.replica_address for such a task, whose own address in n is `own`. */
char *replicas_address_of(const struct allocator *a, const Skep__Task *t, const struct net *n,
                          char *own);

/* ---- former.c ---- */

struct former {
    Skep__FormerAddress *items[ALLOCATOR_FORMER_MAX]; /* oldest first */
    size_t count;
    uint64_t version; /* raised by every change */
    bool unsaved;
};

/* Remembers a service's address in n; with service "", n's subnet. */
void former_add(struct allocator *a, const struct net *n, const char *service, const char *address);
bool former_find(const struct allocator *a, const struct net *n, const char *service,
                 struct ip_net *ret);
/* Brings p->former up to date. */
void former_mark(const struct allocator *a, const struct net *n, struct pool *p);
void former_load(struct allocator *a);
/* Adds an update of the cluster object to tx if its list is out of date. */
void former_save(struct allocator *a, struct store_tx *tx);
void former_clear(struct allocator *a);

/* ---- vni.c ---- */

/* The VNI that the options ask for, else a free one; 0: reason says why there is none. */
uint32_t vni_choose(struct allocator *a, const Skep__NetworkSpec *spec, char *reason);
void vni_take(struct allocator *a, const struct net *n);
void vni_give(struct allocator *a, const struct net *n);

/* ---- tunnel.c ---- */

struct leaving { /* a removed network, whose devices stay on a host until its tasks have ended */
    char id[ID_CHARS + 1];
    uint32_t port;
};

/* Returns the first port of a free block; 0: reason says why there is none. */
uint32_t tunnel_choose(struct allocator *a, char *reason);
/* Serves Network.move_requested. Returns true when n was changed. */
bool tunnel_move(struct allocator *a, Skep__Network *n);
/* Keeps a removed network's block from others while it has tasks. A new leader does not know the
 * block; a host then reports it as in use until these tasks have ended. */
void tunnel_leave(struct allocator *a, const Skep__Network *removed);
/* Returns "" unless firewalls are likely to drop the network's packets. */
char *tunnel_warning(struct allocator *a, const Skep__Network *n);

/* ---- keys.c ---- */

/* Brings n's keys to what they shall be now: true when n was changed. Sets *ret_due_ns: how long
 * until something is to be done again. Keys are in the arena. */
bool keys_advance(struct allocator *a, const struct core_env *env, Skep__Network *n,
                  int64_t *ret_due_ns);

/* ---- port.c ---- */

void ports_init(struct allocator *a);
void ports_deinit(struct allocator *a);
void ports_take(struct allocator *a, const Skep__Endpoint *e);
void ports_give(struct allocator *a, const Skep__Endpoint *e);
/* The ports of spec with their numbers, in the arena; ports of `old`, the service's own, are kept.
 * False: reason says which is taken. */
bool ports_choose(struct allocator *a, const Skep__Service *s, const struct store *store,
                  Skep__Endpoint *ret, char *reason);

/* ---- service.c ---- */

enum service_state {
    SERVICE_DUE,     /* is looked at by the next run */
    SERVICE_FLYING,  /* its endpoint is in the transaction in flight */
    SERVICE_READY,   /* has all that its spec asks for */
    SERVICE_BLOCKED, /* waits: endpoint.error, or a network that is just being allocated */
};
struct service {
    struct service *prev, *next; /* in the allocator's list of its state */
    enum service_state state;
    char id[ID_CHARS + 1];
};

struct service *service_find(const struct allocator *a, const char *id);
void service_event(struct allocator *a, const Skep__Service *before, const Skep__Service *after);
void services_clear(struct allocator *a);
void services_run(struct allocator *a, const struct core_env *env, struct store_tx *tx);
void services_settle(struct allocator *a);
void services_retry(struct allocator *a); /* the blocked ones are due */
/* "network front: no free address in 10.0.1.0/28 (13 in use)" */
void say_full(const struct net *n, size_t pool, char *reason);
/* Why a network has no subnet; nothing while that is only a matter of time. */
void say_unallocated(const struct allocator *a, const struct net *n, char *reason);

/* ---- task.c ---- */

struct item {
    struct item *prev, *next;
    struct item **list; /* which of the allocator's lists it is in */
    char id[ID_CHARS + 1];
};

void task_event(struct allocator *a, const Skep__Task *before, const Skep__Task *after);
void tasks_clear(struct allocator *a);
/* Returns when to come back. */
uint64_t tasks_run(struct allocator *a, const struct core_env *env, struct store_tx *tx);
void tasks_settle(struct allocator *a, int rc);

/* ---- node.c ---- */

void node_event(struct allocator *a, const Skep__Node *before, const Skep__Node *after);
void nodes_run(struct allocator *a, const struct core_env *env, struct store_tx *tx);

/* ---- cursors.c ---- */

/* Where searches go on under a new leader: behind the newest network and, in each network, behind
 * its newest task, as if there had been no change of leaders. */
void cursors_networks(struct allocator *a);
void cursors_task(struct allocator *a, const Skep__Task *t);

/* ---- the core ---- */

struct claim {
    struct numbers *numbers;
    uint64_t value;
};

struct allocator {
    const struct store *store; /* set while leading */
    struct arena scratch;      /* one run */
    struct map nets_by_id, services_by_id, items_by_id;
    struct net *nets;
    size_t tentative_count;
    struct numbers vnis;
    struct port_set *taken_ports; /* for tunnels, during one nets_run(); NULL: not read yet */
    struct leaving *leaving;
    size_t leaving_count;
    struct numbers ports[PROTOCOLS];
    uint16_t *host_ports;  /* services with a host-mode port, by protocol and number */
    struct ip subnet_next; /* where the search for a subnet goes on; none at first */
    struct former former;
    uint64_t fixed_version; /* raised when a service with a fixed address changes; 0: none yet */
    struct claim *claims;   /* of the transaction in flight */
    size_t claim_count, claim_capacity;
    struct service *due, *flying_services, *blocked_services;
    struct item *fresh, *flying, *blocked; /* tasks */
    size_t blocked_count;
    bool nets_due, nodes_due, predefined_due;
    bool nodes_changed;     /* networks and nodes become due at nodes_next_ms */
    uint64_t nodes_next_ms; /* earliest time of the next scan of all nodes */
    bool services_due;      /* all of them: a network is gone */
    uint32_t level;         /* the cluster's feature level, as services_run() last saw it */
    bool nodes_blocked;     /* there was no address left for one */
    /* of all nodes, as nets_run() last saw them */
    uint32_t nodes_mtu;   /* MTU of the node with the least room for a VXLAN payload */
    uint32_t nodes_vxlan; /* encapsulation bytes on that node */
    size_t node_addresses;
    bool freed; /* something is free again: blocked services and tasks are tried again … */
    bool woken; /* … at once, because what they waited for is there */
    bool retry_tasks, retry_now; /* the same for tasks, until they were tried */
    bool tasks_first;            /* the last transaction had no tasks in it */
    uint64_t tried_ms;           /* when blocked tasks were last tried */
    uint64_t keys_due_ms;
};

/* Casts const away from a string, for protobuf messages that only borrow it. */
static inline char *text(const char *constant)
{
    return (char *)(uintptr_t)constant;
}

#endif
