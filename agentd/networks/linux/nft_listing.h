/* Reads a table of family ip from nftables by netlink, with keys and values as the kernel holds
 * them. libnftables needs a second to list a table with ten thousand ports, which is too long for
 * the loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_LINUX_NFT_LISTING_H
#define SKEP_AGENTD_NETWORKS_LINUX_NFT_LISTING_H

#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

enum { NFT_LISTED_NAME_BYTES = 48, NFT_LISTED_DATA_BYTES = 12 };

/* Longer names are cut. */
struct nft_listed_chain {
    char name[NFT_LISTED_NAME_BYTES], type[NFT_LISTED_NAME_BYTES];
    const char *hook; /* as nft names it; "" = none */
};

struct nft_listed_rule {
    char chain[NFT_LISTED_NAME_BYTES], comment[NFT_LISTED_NAME_BYTES];
};

/* Each part of a concatenation is padded to four bytes. */
struct nft_listed_data {
    uint8_t bytes[NFT_LISTED_DATA_BYTES];
    uint8_t size; /* 0: there are no data, or more than fit */
};

struct nft_listed_element {
    struct nft_listed_data key, value;
    char target[NFT_LISTED_NAME_BYTES]; /* the chain, if the value is a goto */
};

struct nft_listed_set { /* or map */
    char name[NFT_LISTED_NAME_BYTES];
    struct nft_listed_element *elements;
    size_t count;
};

struct nft_listing {
    struct nft_listed_chain *chains;
    struct nft_listed_rule *rules; /* those of one chain are in order */
    struct nft_listed_set *sets;   /* without anonymous ones */
    size_t chain_count, rule_count, set_count;
};

struct nl;

/* Fills *ret, which must be zeroed before and released afterwards, also after a failure. Returns
 * -ERR_NOT_FOUND when there is no such table. */
int nft_listing_read(struct nl *netfilter, const char *table, struct nft_listing *ret,
                     struct err *e) MUST_CHECK;
void nft_listing_deinit(struct nft_listing *l);

#endif
