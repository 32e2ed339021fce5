/* Makes a network namespace hold the wanted addresses, neighbours, FDB entries, routes and rules,
 * and reports how it differs.
 *
 * These objects are values. Comparing two sorted arrays, the wanted objects and the kernel's, gives
 * the differences. A repair sends them to the kernel, a report lists them for operators. A router
 * with 10 000 routes and a task with three use the same code.
 *
 * Each owner sees only its own objects: routes and rules by their protocol, the others by device.
 * So several owners can share a namespace, and objects of the host's operator are never touched. */
#ifndef SKEP_AGENTD_NETWORKS_RECONCILE_RECONCILE_H
#define SKEP_AGENTD_NETWORKS_RECONCILE_RECONCILE_H

#include "agentd/networks/linux/nft.h"
#include "agentd/networks/linux/nl.h"
#include "common/arena.h"
#include "common/ip.h"
#include "proto/dispatcher.pb-c.h"

/* ---- differences ---- */

/* Collects what a comparison of a plan with the kernel finds. Every x_check(…, d, e) adds its
 * differences to d, and repairs them when d->repair is set. */
enum { DIFFERENCES_MAX = 256 }; /* kept; further ones are only counted */

struct differences {
    struct arena *arena;    /* for the items; NULL: differences are only counted */
    const char *network_id; /* network of the differences that are added next; "" = the host */
    bool repair;            /* repair the differences */
    Skep__NetworkDifference *items[DIFFERENCES_MAX];
    size_t count; /* may be greater than DIFFERENCES_MAX */
};

/* Adds a difference. problem is "missing", "unexpected" or "differs: …". */
void differences_add(struct differences *d, const char *what, const char *problem,
                     const char *object_format, ...) PRINTF(4, 5);

/* ---- objects ---- */

/* Kinds of objects, in the order in which they are added. They are removed in reverse order. */
enum object_kind {
    OBJECT_ADDRESS = 1,
    OBJECT_NEIGHBOUR,
    OBJECT_FDB,
    OBJECT_ROUTE,
    OBJECT_RULE,
    OBJECT_KINDS
};

struct object {
    /* The key. The kernel has one object per key. */
    uint8_t kind, family;
    uint8_t prefix;           /* address, route; rule: of its source */
    uint8_t foreign;          /* rule, when read: has conditions that Skep never sets */
    uint32_t device;          /* address, neighbour, FDB: its index */
    uint32_t table;           /* route, rule; rule: 0 = prohibits */
    uint32_t preference;      /* rule; route: its metric */
    uint32_t mark, mark_mask; /* rule */
    uint32_t port;   /* rule: matches UDP that this host sends to this port, from it or the next */
    uint8_t key[16]; /* address, destination, source; FDB: MAC in the first six */
    /* The value, which can be replaced. Rules have none. */
    uint32_t out;   /* route: device, 0 = unreachable */
    uint8_t mac[6]; /* neighbour */
    uint8_t via_family;
    uint8_t type;      /* route: RTN_* */
    uint8_t via[16];   /* route: next hop; FDB: node */
    uint8_t source[4]; /* route, IPv4: preferred source */
};

struct objects {
    struct object *items;
    size_t count, capacity;
};

/* Each function adds one object, in any order. Of several with the same key the last one counts. */
void objects_add_address(struct objects *s, int device, const struct ip *ip, uint8_t prefix);
void objects_add_neighbour(struct objects *s, int device, const struct ip *ip,
                           const uint8_t mac[6]);
void objects_add_fdb(struct objects *s, int device, const uint8_t mac[6], const struct ip *vtep);

struct route {
    struct ip_net destination;
    int device;       /* 0: unreachable */
    bool local;       /* an address of the namespace itself */
    struct ip via;    /* next hop; family 0: the destination is on the device's link */
    struct ip source; /* family 0: the kernel's choice */
    uint32_t table;   /* 0: main */
};
void objects_add_route(struct objects *s, const struct route *r);

struct rule { /* packets that match all set conditions use the table first */
    uint32_t preference;
    struct ip source;
    uint32_t mark, mark_mask;
    uint16_t port;  /* matches UDP that this host sends to this port, from it or the next */
    uint32_t table; /* 0: the packet is refused (prohibit) */
};
void objects_add_rule(struct objects *s, const struct rule *r);

/* ---- a namespace ---- */

/* The objects of one owner in one namespace. */
struct reconcile {
    struct nl *nl;    /* a socket in the namespace; borrowed */
    uint8_t protocol; /* rtm_protocol of its routes and rules */
    unsigned kinds;   /* kinds that it manages: bits 1 << enum object_kind */
    /* Tells whether an object belongs to this owner. Called for objects with its protocol or
     * without any; NULL: all do. */
    bool (*owns)(void *ctx, const struct object *x);
    void *ctx;

    struct objects want; /* the caller fills it before each call */
    struct objects found, programmed;
    bool known; /* the kernel has `programmed`, unless another program changed it */
};
void reconcile_deinit(struct reconcile *r);

/* Programs r->want. When r->known it compares with the last call and reads nothing. An error names
 * the first object that failed; the others are programmed all the same. */
int reconcile_apply(struct reconcile *r, struct err *e) MUST_CHECK;
/* Compares r->want with the kernel. */
int reconcile_check(struct reconcile *r, struct differences *d, struct err *e) MUST_CHECK;

/* ---- nftables tables ---- */

/* A small nftables table, given as text. Remembers a dump of what the kernel made of
 * the text: while nftables' generation, or else the dump, stays the same, nobody has changed the
 * table. */
struct static_table {
    struct nft *nft; /* borrowed */
    const char *table;
    const char *family; /* "ip", unless the owner changes it before the first apply */
    /* A new text replaces only the rules, because a packet can miss both an old chain and the new
     * one that takes its place. The table must have no named sets. */
    bool keeps_chains;
    char *text; /* as applied last; NULL: none yet */
    char *dump;
    uint32_t generation;
};
void static_table_init(struct static_table *t, struct nft *nft, const char *table);
/* Frees t; the kernel keeps the table. */
void static_table_deinit(struct static_table *t);
/* Replaces the table's content by text (what `table ip NAME { … }` has between its braces), in one
 * transaction. Does nothing when text was applied last. */
int static_table_apply(struct static_table *t, const char *text, struct err *e) MUST_CHECK;
/* Compares the table with the kernel's. */
int static_table_check(struct static_table *t, struct differences *d, struct err *e) MUST_CHECK;
/* Removes the table from the kernel. */
void static_table_remove(struct static_table *t);

#endif
