/* Says which routed names have their DNS records kept by the leader, and which addresses those may
 * point at. Pure. Results point into the arena and the store. */
#ifndef SKEP_MANAGERD_MODEL_DNS_NAMES_H
#define SKEP_MANAGERD_MODEL_DNS_NAMES_H

#include "common/arena.h"
#include "common/ip.h"
#include "managerd/store/store.h"

#define DNS_NAME_STATE(name) SKEP__DNS_NAME__STATE__##name
#define PUBLIC_ADDRESS_LABEL "public-address"
#define DNS_TTL_VARIABLE "LEXICON_TTL"

enum { PUBLIC_ADDRESSES_MAX = 4 }; /* of one node */

/* ---- the settings ---- */

/* Returns NULL if the cluster has no DNS provider. */
const Skep__DnsSettings *dns_settings_of(const struct store *s);
/* Tells whether the cluster may be a copy of the one that owns the records. */
bool dns_settings_paused(const struct store *s);
/* Returns the longest zone that has the name, or NULL. The settings may be NULL. */
const char *dns_settings_zone(const Skep__DnsSettings *d, const char *name);
/* Returns 0 if the settings' own value is invalid. */
uint32_t dns_settings_ttl_s(const Skep__DnsSettings *d);

/* ---- addresses ---- */

bool address_is_public(const struct ip *ip);
/* Returns how many addresses the node's label has, or -ERR_INVALID. Without the label, its own
 * address counts if that is public. */
int dns_node_addresses(const Skep__Node *node, struct ip ret_ips[PUBLIC_ADDRESSES_MAX]);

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
/* Tells whether the leader is about to make the name's first records. */
bool dns_name_is_pending(const struct store *s, const char *name);

struct dns_verdict {
    const char *word; /* "" if the cluster has no provider */
    const char *detail;
    enum { VERDICT_FINE, VERDICT_ELSEWHERE, VERDICT_FAULT } kind;
};
struct dns_verdict dns_name_judge(struct arena *a, const struct store *s, const char *name);

/* Tells whether, after the loss of this node, the records of every routed name would point only at
 * other, healthy hosts. They do so dns_settings_ttl_s() later. */
bool dns_names_follow(const struct store *s, const Skep__Node *lost);

#endif
