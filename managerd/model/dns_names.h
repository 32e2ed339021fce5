/* Says which routed names have their DNS records kept by the leader, and which addresses those may
 * point at. Pure. Results point into the arena and the store. */
#ifndef SKEP_MANAGERD_MODEL_DNS_NAMES_H
#define SKEP_MANAGERD_MODEL_DNS_NAMES_H

#include "common/arena.h"
#include "common/ip.h"
#include "common/model/dns_status.h"
#include "managerd/store/store.h"

#define DNS_NAME_STATE(name) SKEP__DNS_NAME__STATE__##name
#define PUBLIC_ADDRESS_LABEL "public-address"
#define DNS_TTL_VARIABLE "LEXICON_TTL"
#define PUBLIC_ADDRESS_RULE "\"none\", or at most four IP addresses with commas between them"

enum { PUBLIC_ADDRESSES_MAX = 4 }; /* of one node */

/* ---- the settings ---- */

/* Returns NULL if the cluster has no DNS provider. */
const Skep__DnsSettings *dns_settings_of(const struct store *s);
/* Tells whether the cluster may be a copy of the one that owns the records. */
bool dns_settings_paused(const struct store *s);
/* Returns the longest zone that has the name, or NULL. The settings may be NULL. */
const char *dns_settings_zone(const Skep__DnsSettings *d, const char *name);
/* Returns NULL if the env file does not set it. */
const char *dns_settings_variable(const Skep__DnsSettings *d, const char *key);
/* Returns 0 if the settings' own value is invalid. */
uint32_t dns_settings_ttl_s(const Skep__DnsSettings *d);

/* ---- addresses ---- */

bool address_is_public(const struct ip *ip);
/* Returns how many addresses the node's label has, or -ERR_INVALID. Without the label, its own
 * address counts if that is public. */
int dns_node_addresses(const Skep__Node *node, struct ip ret_ips[PUBLIC_ADDRESSES_MAX]);
/* Refuses a change of a node that makes its label invalid, if the cluster has a DNS provider. */
int dns_node_check(const struct store *s, const Skep__Node *next, struct err *e) MUST_CHECK;
/* Tells whether the address floats, or is a node's own or public one. */
bool dns_address_is_of_cluster(const struct store *s, const char *address);

enum target_health {
    TARGET_LOST,
    TARGET_UNSURE, /* as after an election: its records are neither made nor removed */
    TARGET_HEALTHY,
};
struct dns_target {
    char *address;
    enum target_health health;
};
/* Lists the floating addresses, or else the nodes' public ones, each once. The node with the id
 * `lost_id`, which may be "", counts as lost. */
size_t dns_targets(struct arena *a, const struct store *s, const char *lost_id,
                   struct dns_target **ret_targets);

/* ---- names ---- */

struct id dns_name_id(const char *name);
const Skep__DnsName *dns_name_find(const struct store *s, const char *name);
/* Tells whether the name, which may be NULL, is or last was behind the provider's proxy. */
bool dns_name_is_proxied(const Skep__DnsName *n);
/* Tells whether the object only remembers that its name was proxied. */
bool dns_name_is_remnant(const Skep__DnsName *n);
/* Tells whether the leader is about to make the name's first records. */
bool dns_name_is_pending(const struct store *s, const char *name);

/* Follows CNAME records for as long as they lead to other names of the cluster. */
const Skep__DnsName *dns_name_resolve(const struct store *s, const Skep__DnsName *n);

/* Holds what the verdicts of all names share. */
struct dns_facts {
    struct arena *arena;
    const struct store *store;
    struct dns_target *targets;
    size_t target_count;
    const char *wanted; /* the first few addresses that are not lost; NULL if there is none */
    bool awaits_trial;  /* of a floating address */
};
struct dns_facts dns_facts_of(struct arena *a, const struct store *s);

struct dns_verdict {
    enum dns_status status;
    const char *detail;
    enum {
        VERDICT_FINE,
        VERDICT_ELSEWHERE,
        VERDICT_FAULT,
        VERDICT_DEAD, /* a record sends visitors to an address where no host answers */
    } kind;
};
/* Compares the records with the hosts as they are now, because the stored state of a name is only
 * as new as the provider's last answer about it. */
struct dns_verdict dns_name_judge(const struct dns_facts *f, const char *name);

/* Tells whether, after the loss of this node, the records of every routed name would point only at
 * other, healthy hosts. They do so dns_names_ttl_s() later. */
bool dns_names_follow(const struct store *s, const Skep__Node *lost);
uint32_t dns_names_ttl_s(const struct store *s);

#endif
