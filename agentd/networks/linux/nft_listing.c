#include "agentd/networks/linux/nft_listing.h"

#include <arpa/inet.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agentd/networks/linux/nl.h"

enum { USERDATA_COMMENT = 0 };

struct reading {
    struct nl *netfilter;
    const char *table;
    struct nft_listing *listing;
    struct nft_listed_set *set; /* whose elements are read; NULL = none */
};

/* Makes room for one more item. The capacity is the next power of two. */
static void *grow(void *items, size_t count, size_t size)
{
    return (count & (count - 1)) == 0 ? xrealloc_array(items, MAX(2 * count, 1), size) : items;
}

static const struct nlattr *attribute(const struct nlmsghdr *m, uint16_t type)
{
    return nl_attribute(m, sizeof(struct nfgenmsg), type);
}

static void copy_text(const struct nlattr *a, char ret[NFT_LISTED_NAME_BYTES])
{
    ret[0] = '\0';
    if (a != NULL)
        (void)snprintf(ret, NFT_LISTED_NAME_BYTES, "%.*s", (int)mnl_attr_get_payload_len(a),
                       mnl_attr_get_str(a));
}

static void on_table(void *ctx, const struct nlmsghdr *m)
{
    (void)ctx;
    (void)m;
}

static void on_chain(void *ctx, const struct nlmsghdr *m)
{
    static const char *const hooks[] = { "prerouting", "input", "forward", "output",
                                         "postrouting" };
    struct reading *r = ctx;
    struct nft_listing *l = r->listing;
    struct nft_listed_chain c = { .hook = "" };
    char table[NFT_LISTED_NAME_BYTES];

    if (m == NULL) {
        l->chain_count = 0;
        return;
    }
    copy_text(attribute(m, NFTA_CHAIN_TABLE), table);
    if (strcmp(table, r->table) != 0) /* the kernel sends the chains of all tables */
        return;
    const struct nlattr *hook = nl_inner(attribute(m, NFTA_CHAIN_HOOK), NFTA_HOOK_HOOKNUM);
    uint32_t number = ntohl(nl_number(hook));

    if (hook != NULL && number < ARRAY_LEN(hooks))
        c.hook = hooks[number];
    copy_text(attribute(m, NFTA_CHAIN_NAME), c.name);
    copy_text(attribute(m, NFTA_CHAIN_TYPE), c.type);
    l->chains = grow(l->chains, l->chain_count, sizeof(c));
    l->chains[l->chain_count++] = c;
}

/* A rule's user data are records of a type byte, a length byte and a value. */
static void copy_comment(const struct nlattr *a, char ret[NFT_LISTED_NAME_BYTES])
{
    const uint8_t *data = a != NULL ? mnl_attr_get_payload(a) : NULL;
    size_t size = a != NULL ? mnl_attr_get_payload_len(a) : 0;

    ret[0] = '\0';
    for (size_t at = 0; at + 2 <= size && at + 2 + data[at + 1] <= size; at += 2u + data[at + 1])
        if (data[at] == USERDATA_COMMENT)
            (void)snprintf(ret, NFT_LISTED_NAME_BYTES, "%.*s", (int)data[at + 1],
                           (const char *)data + at + 2);
}

static void on_rule(void *ctx, const struct nlmsghdr *m)
{
    struct nft_listing *l = ((struct reading *)ctx)->listing;
    struct nft_listed_rule rule;

    if (m == NULL) {
        l->rule_count = 0;
        return;
    }
    copy_text(attribute(m, NFTA_RULE_CHAIN), rule.chain);
    copy_comment(attribute(m, NFTA_RULE_USERDATA), rule.comment);
    l->rules = grow(l->rules, l->rule_count, sizeof(rule));
    l->rules[l->rule_count++] = rule;
}

static void on_set(void *ctx, const struct nlmsghdr *m)
{
    struct nft_listing *l = ((struct reading *)ctx)->listing;
    struct nft_listed_set set = { 0 };

    if (m == NULL) {
        l->set_count = 0;
        return;
    }
    if ((ntohl(nl_number(attribute(m, NFTA_SET_FLAGS))) & NFT_SET_ANONYMOUS) != 0)
        return;
    copy_text(attribute(m, NFTA_SET_NAME), set.name);
    if (strlen(set.name) == sizeof(set.name) - 1) /* a name that was cut cannot be asked for */
        return;
    l->sets = grow(l->sets, l->set_count, sizeof(set));
    l->sets[l->set_count++] = set;
}

static struct nft_listed_data data_of(const struct nlattr *outer)
{
    const struct nlattr *a = nl_inner(outer, NFTA_DATA_VALUE);
    size_t size = a != NULL ? mnl_attr_get_payload_len(a) : 0;
    struct nft_listed_data d = { 0 };

    if (size <= sizeof(d.bytes) && nl_copy(a, d.bytes, size))
        d.size = (uint8_t)size;
    return d;
}

static void on_elements(void *ctx, const struct nlmsghdr *m)
{
    struct nft_listed_set *set = ((struct reading *)ctx)->set;
    const struct nlattr *list = m != NULL ? attribute(m, NFTA_SET_ELEM_LIST_ELEMENTS) : NULL, *a;

    if (m == NULL)
        set->count = 0;
    if (list == NULL)
        return;
    mnl_attr_for_each_nested(a, list)
    {
        const struct nlattr *value = nl_inner(a, NFTA_SET_ELEM_DATA);
        const struct nlattr *verdict = nl_inner(value, NFTA_DATA_VERDICT);
        struct nft_listed_element element = { .key = data_of(nl_inner(a, NFTA_SET_ELEM_KEY)),
                                              .value = data_of(value) };

        if (ntohl(nl_number(nl_inner(verdict, NFTA_VERDICT_CODE))) == (uint32_t)NFT_GOTO)
            copy_text(nl_inner(verdict, NFTA_VERDICT_CHAIN), element.target);
        set->elements = grow(set->elements, set->count, sizeof(element));
        set->elements[set->count++] = element;
    }
}

static int ask(struct reading *r, uint16_t type, nl_message_fn *fn, struct err *e)
{
    const struct nfgenmsg head = { .nfgen_family = NFPROTO_IPV4 };
    struct nl_request request;
    struct nlmsghdr *m = nl_request(&request, (uint16_t)(NFNL_SUBSYS_NFTABLES << 8 | type),
                                    type == NFT_MSG_GETTABLE ? 0 : NLM_F_DUMP, &head, sizeof(head));

    /* The table's attribute has the same number in all of these requests. */
    mnl_attr_put_strz(m, NFTA_TABLE_NAME, r->table);
    if (r->set != NULL)
        mnl_attr_put_strz(m, NFTA_SET_ELEM_LIST_SET, r->set->name);
    return nl_ask(r->netfilter, &request, fn, r, e);
}

int nft_listing_read(struct nl *netfilter, const char *table, struct nft_listing *ret,
                     struct err *e)
{
    struct reading r = { .netfilter = netfilter, .table = table, .listing = ret };
    int rc = ask(&r, NFT_MSG_GETTABLE, on_table, e);

    if (rc == 0)
        rc = ask(&r, NFT_MSG_GETCHAIN, on_chain, e);
    if (rc == 0)
        rc = ask(&r, NFT_MSG_GETRULE, on_rule, e);
    if (rc == 0)
        rc = ask(&r, NFT_MSG_GETSET, on_set, e);
    for (size_t i = 0; i < ret->set_count && rc == 0; i++) {
        r.set = &ret->sets[i];
        rc = ask(&r, NFT_MSG_GETSETELEM, on_elements, e);
    }
    return rc < 0 ? err_wrap(e, rc, "nftables: table %s", table) : 0;
}

void nft_listing_deinit(struct nft_listing *l)
{
    for (size_t i = 0; i < l->set_count; i++)
        free(l->sets[i].elements);
    free(l->sets);
    free(l->rules);
    free(l->chains);
    *l = (struct nft_listing){ 0 };
}
