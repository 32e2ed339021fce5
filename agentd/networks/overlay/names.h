/* Defines the names, addresses, marks and numbers of what Skep makes in the kernel.
 *
 * Router namespace R, one per network and node, pinned at <run_dir>/netns/<network id>:
 *   vxlan0           to the other nodes; its MAC follows from this node's VXLAN address (names_mac)
 *   v<task id[:14]>  one veth per local task; the other end is ethN in the task's namespace
 *   up0              to the host; the host's end is sk<index>
 *   lo               has the network's gateways (in the ingress network also the node's address)
 *   lb0              to the balancer's namespace L, when it uses IPVS; L's end is o0, and L's lo
 *                    has the virtual addresses and the mesh address
 *
 * Links between R and the host have /30s out of 169.254.64.0/18, one per index, and for IPv6 /126s
 * out of NAMES_LINKS6. Routes carry a protocol number, links an alias, nftables tables a name:
 * objects without Skep's tags are never changed. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_NAMES_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_NAMES_H

#include <stdbool.h>
#include <stdint.h>

#include "common/ip.h"

#define NAMES_VXLAN "vxlan0"
#define NAMES_UP "up0"
#define NAMES_HOST_LINK "sk"    /* followed by the index */
#define NAMES_TASK_LINK 'v'     /* followed by the task's id, cut */
#define NAMES_TASK_LINKS "v*"   /* for nftables; it also matches NAMES_VXLAN */
#define NAMES_TO_BALANCER "lb0" /* in R */
#define NAMES_TO_ROUTER "o0"    /* in L */

/* Addresses inside R and L. Links to the host use other ones. */
#define NAMES_ROUTER_ADDRESS "169.254.7.1"   /* of lb0 */
#define NAMES_BALANCER_ADDRESS "169.254.7.2" /* of o0 */
#define NAMES_MESH_ADDRESS "169.254.7.9"     /* in L: destination of published ports */
#define NAMES_MESH 0xa9fe0709u               /* NAMES_MESH_ADDRESS in host byte order */

#define NAMES_LINKS6 "fd73:6b65:7000::/64"
/* R has this address on its links to the tasks and to the host. */
#define NAMES_ROUTER6 ((struct ip){ .family = IP_V6, .bytes = { 0xfe, 0x80, [15] = 1 } })

/* Docker's name server in containers. Tasks route it to R, which hands it to agentd/networks/dns.
 */
#define NAMES_RESOLVER_ADDRESS "127.0.0.11"
#define NAMES_RESOLVER ((struct ip){ .family = IP_V4, .bytes = { 127, 0, 0, 11 } })

/* Asks a router whose agent is silent to answer through the node that has sent the packet. No task
 * can ask for that, because its own router lowers the TTL (RFC 5082). */
#define NAMES_WAY_BACK_TTL "255"

/* nftables */
#define NAMES_BALANCER_TABLE "skep"        /* in R and in L */
#define NAMES_ROUTER_TABLE "skep-router"   /* in R: egress, 127.0.0.11, isolation */
#define NAMES_RESETS_TABLE "skep-resets"   /* in R: connections to lost tasks */
#define NAMES_REPLICA_TABLE "skep-replica" /* in a task: its replica's address */
#define NAMES_ANSWERS_TABLE "skep-answers" /* in a task: the way back of UDP answers */
#define NAMES_INGRESS_TABLE "skep-ingress" /* on the host: published ports */
#define NAMES_EGRESS_TABLE "skep-egress"   /* on the host, and for IPv6 in R: egress */
#define NAMES_PEERS_TABLE "skep-peers"     /* on the host: addresses that may send VXLAN */

enum {
    NAMES_PROTOCOL = 77,          /* tags routes and rules of the overlay */
    NAMES_PROTOCOL_BALANCER = 78, /* … of balancers */
    NAMES_PROTOCOL_ENCRYPT = 79,  /* … of encrypted networks' tunnels */
    NAMES_INDEX_MAX = 4095,       /* 169.254.64.0/18 has 4096 /30s */
    NAMES_BYTES = 16,             /* IFNAMSIZ */

    /* Marks of packets and connections in R. The low half is the index (from 1) of the node through
     * which the client came in, for ports that preserve client addresses and NAMES_WAY_BACK_TTL. */
    NAMES_MARK_PEER_MASK = 0xffff,
    NAMES_MARK_STEER = 0x20000, /* the connection came out of L: its replies go back there */
    NAMES_MARK_SNAT = 0x40000,  /* leaves with this node's address in the network */
    /* A FIN went to L; a FIN came from L. See veil_rules() in nft_rules.c. */
    NAMES_MARK_FIN_SENT = 0x80000,
    NAMES_MARK_FIN_CAME = 0x100000,
    NAMES_MARK_FINS = NAMES_MARK_FIN_SENT | NAMES_MARK_FIN_CAME,
    NAMES_MARK_KEEP_PORT = 0x200000, /* goes to L with the client's own port */

    /* Routing tables and rule preferences in R; 32766 and up are the kernel's. */
    NAMES_STEER_TABLE = 200, /* its default route leads to L */
    NAMES_STEER_PREFERENCE = 90,
    NAMES_ERRORS_PREFERENCE = 91, /* R's ICMP errors about packets from L */
    NAMES_PEER_TABLE = 1000,      /* + a peer's index: its default route leads to that peer */
    NAMES_PEER_PREFERENCE = 100,

    /* On the host, for packets from PLAN_PROXY_SOURCE. Its default route leads to the ingress R. */
    NAMES_PROXY_TABLE = 0x736b70,
    NAMES_PROXY_PREFERENCE = 5190,
};

/* The two ends of a link between the host and R. */
struct names_link {
    char host_device[NAMES_BYTES];
    struct ip host, router;
    uint8_t prefix;
};
struct names_link names_link(uint32_t index);
struct names_link names_link_of(uint32_t index, uint8_t family);
/* Tells whether an address (in host byte order) belongs to a link between the host and R. */
static inline bool names_is_link(uint32_t address)
{
    return address >> 14 == 0xa9fe4000 >> 14;
}

/* Computes the MAC address of a node's vxlan0 from its VXLAN address. */
void names_mac(const struct ip *vtep, uint8_t ret[6]);
/* Computes the next hop of routes to a node: its VXLAN address, or for IPv6 a link-local address
 * made from it. */
struct ip names_label(const struct ip *vtep, uint8_t family);
/* Names a task's link in R. */
void names_task_link(const char *task_id, char ret[NAMES_BYTES]);
/* Computes the MAC address of a task's interface from its address. */
void names_task_mac(const struct ip *address, uint8_t ret[6]);

#endif
