/* Declares the names and notation of the objects in Skep's nftables tables. Shared by nft_model.c
 * (makes models), nft_text.c (writes transactions), nft_rules.c and nft_compare.c (reads
 * listings). */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_NFT_INTERNAL_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_NFT_INTERNAL_H

#include "agentd/networks/overlay/nft_model.h"

enum {
    NFT_NAME_BYTES = 48,
    NFT_ELEMENT_BYTES = 96,
    NFT_TAG_BYTES = 17,
    NFT_RULE_BYTES = 1024,
    NFT_BASE_RULES_MAX = 20,
};

struct nft_kind_info {
    const char *name;
    const char *type;     /* in nft's notation */
    unsigned roles;       /* bits 1 << enum nft_role */
    bool set;             /* a set: its elements have no values */
    const char *singular; /* for people */
};
extern const struct nft_kind_info nft_kinds[NFT_KINDS];

struct nft_base_chain {
    const char *name, *hook, *type; /* as nft lists them */
    const char *declaration;
    unsigned roles;
};
enum { NFT_BASE_CHAINS = 12 };
extern const struct nft_base_chain nft_base_chains[NFT_BASE_CHAINS];

struct nft_rule {
    char chain[NFT_NAME_BYTES];
    char text[NFT_RULE_BYTES]; /* without its comment */
};

/* Names an IPPROTO_*. */
const char *nft_protocol_name(uint64_t number);
/* Writes an element, such as "10.0.1.5 : goto s-10.0.1.5"; the key alone when with_value is
 * false. */
const char *nft_element_format(enum nft_kind kind, const struct nft_element *e, bool with_value,
                               char ret[NFT_ELEMENT_BYTES]);
/* Returns the map that holds the backends of ports with this IPPROTO_*. */
enum nft_kind nft_backend_kind(uint64_t protocol);
/* Tells whether a map's values are an address and a port (address << 16 | port). */
bool nft_leads_to_port(enum nft_kind kind);
const char *nft_chain_name(enum nft_kind kind, uint64_t id, char ret[NFT_NAME_BYTES]);
/* Makes a rule's comment: the hash of its text, by which a listed rule is compared. */
const char *nft_rule_tag(const char *text, char ret[NFT_TAG_BYTES]);
/* Writes the rules of the base chains, in order (nft_rules.c). */
size_t nft_base_rules(const struct nft_model *m, struct nft_rule ret[NFT_BASE_RULES_MAX]);
/* Tells whether a port uses the chain of another one. */
static inline bool nft_service_follows(const struct nft_service *s)
{
    return s->shared != 0 && s->shared != s->id;
}
/* Tells whether a service has a chain of its own; nft_service_rule() writes that chain's only
 * rule. */
bool nft_service_has_chain(const struct nft_model *m, const struct nft_service *s);
void nft_service_rule(const struct nft_service *s, struct nft_rule *ret);

#endif
