/* Describes the contents of Skep's nftables tables as values. A model is made from a plan, compared
 * with the previous model (which gives the text of one transaction), or with a listing of the
 * kernel's table (which gives differences). Pure: agentd/networks/linux/nft.c runs
 * transactions.
 *
 * Each service or published port has a chain with a single rule that picks the next backend:
 * `numgen inc mod N offset O`, looked up in one map for all services (keys O .. O+N-1). So a change
 * of a service touches its elements and at most one rule. A table has four maps instead of a hidden
 * one per service: libnftables reads the names of all sets before each transaction.
 *
 * Many ports with the same backends share one chain, which finds the backend's port in a map. The
 * kernel reads a whole map for every rule that uses it, so a chain for each of thousands of ports
 * would take minutes.
 *
 * Slots (the numbers of services, from which map keys and IPVS marks follow) and the indexes of
 * peers stay the same from one model to the next: tracked connections refer to them. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_NFT_MODEL_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_NFT_MODEL_H

#include "agentd/networks/linux/nft_listing.h"
#include "agentd/networks/core/plan.h"
#include "agentd/networks/reconcile/reconcile.h"
#include "common/arena.h"
#include "common/buf.h"

enum nft_role {
    NFT_ROUTER, /* the router R, when nftables balances */
    NFT_STEER,  /* R, when IPVS in L balances */
    NFT_MARKS,  /* L: marks for IPVS */
    NFT_HOST,   /* the host: published ports (ingress.c) */
};

/* Sets and maps. nft_text.c has their names and types. */
enum nft_kind {
    NFT_VIP,
    NFT_PORT,
    NFT_BACKEND,
    /* one map per protocol: once libnftables has read a map from the kernel, it accepts only rules
     * for the protocol that the map's type names */
    NFT_TCP_BACKEND,
    NFT_UDP_BACKEND,
    NFT_SCTP_BACKEND,
    NFT_TARGET, /* protocol << 16 | link port -> the backends' port, for shared chains */
    NFT_HAIRPIN,
    NFT_ENTRY,
    NFT_VIP_MARK,
    NFT_PORT_MARK,
    NFT_HOST_PORT,    /* protocol << 16 | port -> router's address << 16 | link port */
    NFT_HOST_ADDRESS, /* the same for one address of the host: address << 24 | protocol … */
    NFT_KINDS,
};

enum {
    NFT_SLOTS_MAX = 1 << 15,    /* services and ports per network; more are left out */
    NFT_BACKENDS_MAX = 1 << 16, /* per service, of those that get new connections */
    NFT_SHARED_PORTS_MIN = 16,  /* fewer ports have a chain each */
    NFT_MARK_BASE = 0x10000,    /* IPVS mark of slot 0 … */
    NFT_MARK_UDP = 0x8000,      /* … set for UDP, whose flows leave a draining backend at once */
    NFT_PEERS_MAX = 0xffff,     /* nodes through which clients come in with their own address */
};

struct nft_element {
    uint64_t key, value;
};

struct nft_set { /* in order of key */
    struct nft_element *items;
    size_t count;
};

/* A service (id: its virtual address as a number) or a published port (id: protocol number << 16 |
 * link port). */
struct nft_service {
    uint64_t id;
    enum nft_kind kind; /* NFT_VIP or NFT_PORT */
    uint32_t slot;
    uint32_t count; /* backends that get new connections; 0: no chain */
    /* ports: packets get the node's address; packets go on to L */
    bool snat, mesh;
    bool keeps_port;                     /* they reach L with the client's own port */
    const struct plan_backend *backends; /* borrowed from the plan, with draining ones */
    size_t backend_count;
    bool local_only;
    uint16_t target; /* port of the backends; 0 = unchanged */
    uint64_t shared; /* id of the port whose chain and slot it uses, maybe its own; 0 = none */
};

struct nft_model {
    enum nft_role role;
    bool preserve;           /* some port preserves client addresses */
    bool ways_back;          /* as in the plan */
    bool zones;              /* connections have a tracking zone per entry node */
    struct ip gateway, self; /* family 0: none */
    const char *outside;     /* "{ 10.0.1.0/24 }": sources that are not clients from outside */
    struct nft_set sets[NFT_KINDS];
    struct nft_service *services; /* in order of (kind, id) */
    size_t service_count;
    size_t left_out; /* services, backends and peers beyond a limit, or not IPv4 */
};

/* Tells whether some answers go back through the node from which their connection came. */
static inline bool nft_uses_entries(const struct nft_model *m)
{
    return (m->preserve || m->ways_back) && m->outside != NULL;
}

/* Makes the model of a plan, in a; borrows from p. Keeps the slots and indexes of prev, which may
 * be NULL. */
const struct nft_model *nft_model_make(enum nft_role role, const struct net_plan *p,
                                       const struct nft_model *prev, struct arena *a);
/* Appends the transaction that turns was into want; nothing when they are equal. was NULL: replaces
 * the whole table. */
int nft_model_change(const struct nft_model *was, const struct nft_model *want, struct buf *text,
                     struct err *e) MUST_CHECK;
/* Names the role's table. */
const char *nft_model_table(enum nft_role role);
/* Reads sets and maps of a listed table (nft_list()), so that slots and indexes survive a
 * restart. */
const struct nft_model *nft_model_parse(enum nft_role role, const struct nft_listing *l,
                                        struct arena *a);
/* Reports how a listed table differs from the model. l NULL: there is no table. */
void nft_model_compare(const struct nft_model *want, const struct nft_listing *l,
                       struct differences *d);

/* Compares elements by key, for qsort and bsearch. */
int nft_element_compare(const void *a, const void *b);
/* Compares services by kind and id. */
int nft_service_compare(const void *a, const void *b);
/* Finds an element by its key; NULL = none. */
const struct nft_element *nft_set_find(const struct nft_set *s, uint64_t key);
/* Returns a peer's key in NFT_ENTRY: its MAC address. */
uint64_t nft_peer_key(const struct ip *vtep);
/* Tells whether two models have the same elements in all sets. */
bool nft_sets_equal(const struct nft_model *a, const struct nft_model *b);

/* Assigns each of p's published ports the port by which it goes from the host to the router: the
 * published number, unless several ports differ by host address alone; then all but the first get
 * the next free numbers. The host's table and the router's both use it. ret has p->port_count
 * places. */
void nft_link_ports(const struct net_plan *p, uint16_t *ret);
/* Returns the protocol's IPPROTO_*. */
uint8_t nft_protocol_number(Skep__Protocol protocol);

#endif
