/* Declares what the parts of net.c share: networks (net_networks.c), tasks (net_tasks.c), the watch
 * over the kernel (net_watch.c), probes of other nodes (net_paths.c), descriptions
 * (net_describe.c). */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_NET_INTERNAL_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_NET_INTERNAL_H

#include "agentd/networks/dns/dns.h"
#include "agentd/networks/core/paths.h"
#include "agentd/networks/core/plan.h"
#include "agentd/networks/overlay/balancer.h"
#include "agentd/networks/overlay/egress.h"
#include "agentd/networks/overlay/encrypt.h"
#include "agentd/networks/overlay/firewall.h"
#include "agentd/networks/overlay/ingress.h"
#include "agentd/networks/overlay/knock.h"
#include "agentd/networks/overlay/names.h"
#include "agentd/networks/overlay/net.h"
#include "agentd/networks/overlay/overlay.h"
#include "agentd/networks/overlay/peers.h"
#include "agentd/networks/overlay/probe.h"
#include "agentd/networks/overlay/resets.h"
#include "common/arena.h"
#include "common/clock.h"

enum {
    NET_TICK_MS = 250,
    NET_CHECK_MS = 5000, /* between two comparisons of a network with the kernel */
    NET_SETTLE_MS = 200, /* from a netlink event to the comparison: events come in groups */
    NET_PAUSE_MS = 1000, /* between two comparisons because of events */
    NET_POLL_MS = 1000,  /* between two reads of nftables' generation */
    NET_TICK_BUDGET_MS = 30,
    NET_FIREWALL_MS = 20 * 1000,       /* between two reads of other programs' firewall rules */
    NET_STRANGERS_MS = 10 * 60 * 1000, /* between two warnings about packets from unknown nodes */
};

#define NET_ENGINE_CONF "/etc/docker/daemon.json"

struct network {
    struct net *net;
    char *id;
    uint32_t index;
    bool has_index;
    struct overlay *overlay; /* NULL: could not be made yet */
    struct balancer *balancer;
    struct nl monitor;
    bool ready;             /* programmed as of `version` */
    bool was_ready;         /* at some time: it then keeps its published ports through a failure */
    bool lacks_port;        /* it is not ready because another program has one of its UDP ports */
    uint16_t tunneled_port; /* of the VXLAN that the tunnels were last programmed for */
    bool stale_flows;       /* connections to backends that are gone are still tracked */
    bool had_ports;         /* in its previous plan: the host must also release the last one */
    bool proxied;           /* as in its last plan */
    bool seen;              /* the managers still have it (set during networks_sync()) */
    uint64_t version;       /* tables_network_version() */
    struct arena arena;
    const struct net_plan *plan; /* NULL, or valid while plan_epoch is the net's */
    uint64_t plan_epoch;
    struct ip vtep, address; /* this node's own; managers leave them out while the node is down */
    uint64_t checked_ms, event_ms; /* event_ms: first event since the last comparison; 0 = none */
    uint32_t generation;           /* of the router's nftables at the last comparison */
    bool overlap_told;
    struct resets resets;
    struct paths paths;
    struct probe *probe; /* NULL: there was no other node yet, or no socket */
    struct ip gateway;   /* that probes ask for */
    bool ingress;
    uint16_t tested_ports[NET_TESTED_PORTS];
    bool paths_changed; /* the tables may not show which paths are silent */
    char error[ERR_MESSAGE_BYTES_MAX];
};

struct attachment { /* a task whose namespace has its networks */
    char *task_id;
    pid_t pid;
    uint64_t inode; /* of the namespace: tells the process from a later one with its pid */
    struct arena arena;
    Skep__NetworkAttachment **networks;
    size_t network_count;
    bool engine_networks, engine_resolver, asks_engine, overrides_default;
    struct ip nameservers[DNS_SERVERS_MAX]; /* libc uses no more either */
    size_t nameserver_count;
    uint64_t checked_ms;
};

enum { NET_ROUTES_MAX = 256 }; /* further ones are ignored */
struct host_routes {           /* sorted; list is for NodeNetwork.routes */
    struct ip_net items[NET_ROUTES_MAX];
    char texts[NET_ROUTES_MAX][IP_NET_CHARS + 1];
    char *list[NET_ROUTES_MAX];
    size_t count;
};

struct link_owner { /* a link between host and router that an earlier agent process made */
    char id[LINK_ALIAS_BYTES];
    uint32_t index;
};

struct net {
    struct loop *loop;
    struct net_options options;
    char *pin_dir;
    int host_ns;
    struct nl host_nl, host_monitor;
    struct overlay_host host;
    struct tables *tables;
    uint64_t epoch; /* raised when the tables may have changed: older plans are invalid */
    char *node_id;
    struct dns *dns;
    const struct balancer_ops *balancer; /* NULL: none works here */
    struct ingress *ingress;
    struct encrypt *encrypt; /* NULL: encryption could not be probed */
    struct egress egress;
    char firewall[FIREWALL_TEXT_BYTES]; /* what drops forwarded packets; "" = nothing */
    /* the last firewall_look_nft(); valid while generation and outside stay */
    struct {
        uint32_t generation;
        char outside[NAMES_BYTES];
        char text[FIREWALL_TEXT_BYTES];
    } nft_firewall;
    uint64_t firewall_ms; /* time of the last look */
    struct peers *peers;
    /* dropped packets from unknown nodes; time of the last warning (0 = never) */
    uint64_t strangers, strangers_told_ms;
    struct network **networks; /* in order of id */
    size_t network_count;
    struct attachment **attachments;
    size_t attachment_count;
    struct link_owner *owners;
    size_t owner_count;
    uint8_t used[(NAMES_INDEX_MAX + 8) / 8]; /* bitmap of link indices */
    bool pins_swept; /* namespaces of networks that ended while no agent ran are removed */
    bool egress_ready, ingress_ready;
    uint64_t host_checked_ms, host_event_ms, polled_ms;
    uint32_t host_generation;
    size_t cursor;
    struct loop_timer tick, probe_tick;
    bool silence_changed;         /* in the tables, and not programmed yet */
    void (*test_done)(void *ctx); /* NULL: no test of the paths is under way */
    struct knock *knock;          /* the last test of ports; NULL = none */
    char host_error[ERR_MESSAGE_BYTES_MAX];
    char described[ERR_MESSAGE_BYTES_MAX], described_instance[ENCRYPT_INSTANCE_BYTES];
    char ports[ERR_MESSAGE_BYTES_MAX]; /* ingress_problem() as logged last */
    struct arena described_arena;      /* one net_describe() */
    uint64_t described_ports;          /* a hash of the networks' ports that are in use */
    char address[IP_CHARS + 1];
    struct ip manager;
    uint32_t mtu, described_mtu;
    uint64_t described_bridges;
    struct host_routes routes;
    bool change_pending;
    struct arena check_arena;
    struct differences check;
    uint64_t repair_count;
};

/* ---- net_networks.c ---- */

struct network *network_find(const struct net *n, const char *id);
/* Makes the network's plan from the tables. Returns NULL when the network or this node is not in
 * them. */
const struct net_plan *network_plan(struct network *w);
/* Programs every network that changed (all: every network) and the host. Calls on_change when
 * something changed. */
void networks_sync(struct net *n, bool all);
void networks_free(struct net *n, bool keep);
void networks_await(struct net *n);
void networks_learn_owners(struct net *n);

/* ---- net_tasks.c ---- */

void tasks_free(struct net *n);
/* Implements struct dns_options' find_asker(). ctx is n. */
void tasks_find_asker(void *ctx, const char *network_id, const struct ip *address,
                      struct dns_asker *ret);
/* Attaches tasks again that lost their interface, and checks the others from time to time. */
void tasks_check(struct net *n, const struct network *w, uint64_t now_ms);

/* Reports tasks of the network that have no interface. */
void tasks_report(const struct net *n, const struct network *w, struct differences *d);

/* ---- net_watch.c ---- */

int net_watch_start(struct net *n, struct err *e) MUST_CHECK;
void net_watch_stop(struct net *n);
/* Subscribes to netlink events of the network's router. If that fails, the periodic comparison
 * still finds changes. */
void watch_network(struct network *w);
void watch_forget(struct network *w);

/* ---- net_paths.c ---- */

/* Makes the network's paths those of the plan, which has just been programmed. */
void net_paths_follow(struct network *w, const struct net_plan *p);
void net_paths_forget(struct network *w);
/* Reports the paths that failed the last test. */
void net_paths_report(struct network *w, const struct net_plan *p, struct differences *d);

/* ---- net_describe.c ---- */

/* Warns once when a subnet of the network overlaps a route of the host: the network's tasks cannot
 * reach the host's side of it. The overlay itself works. */
void describe_overlap(struct network *w, const struct net_plan *p);

/* Tells whether another program has a UDP port of the network, and says so in e. */
bool describe_busy_port(const struct network *w, struct err *e);

/* Calls on_change when the node's description has changed. look: also reads MTU and routes toward
 * the other nodes again. */
void describe_update(struct net *n, bool look);

/* Finds the device by which this host reaches the world outside; "" = none. */
void describe_outside(struct net *n, uint8_t family, char ret[NAMES_BYTES]);

/* ---- net_routes.c ---- */

/* Reads the host's routes again; true when they changed. */
bool routes_look(struct net *n);
/* Finds the first host route that overlaps a subnet of the network; NULL = none. */
const struct ip_net *routes_overlap(const struct net *n, const struct net_plan *p);

#endif
