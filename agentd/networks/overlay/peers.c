#include "agentd/networks/overlay/peers.h"

#include <arpa/inet.h>
#include <endian.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <stdlib.h>
#include <string.h>

#include "agentd/networks/linux/nft.h"
#include "agentd/networks/linux/nl.h"
#include "agentd/networks/overlay/names.h"
#include "common/buf.h"
#include "agentd/networks/linux/pairs.h"

#define CHAIN "arrive"
#define NETWORKS "network"
#define PEERS "peer"
#define VNI "@th,96,24" /* RFC 7348 §5: behind 8 bytes of UDP and 4 of VXLAN */

enum { TEXT_BYTES_MAX = 256 << 20, ELEMENTS_PER_COMMAND = 2000 };

/* An element of one of the two sets. */
struct item {
    uint32_t vni;
    struct ip from; /* family 0: the network itself */
};

struct items { /* sorted */
    struct item *list;
    size_t count;
};

struct peers {
    struct nft *nft;
    struct nl netfilter;
    uint8_t family; /* of the table; 0 = none yet */
    uint16_t port;
    struct items want;
    bool programmed;     /* the last transaction succeeded */
    uint32_t generation; /* nftables' generation at the last successful comparison; 0 = unknown */
    uint64_t rule;       /* the rule's handle, which changes with the rule */
    uint64_t dropped, told;
    /* why the table could not be programmed, and the reason that was reported last */
    char problem[ERR_MESSAGE_BYTES_MAX], said[ERR_MESSAGE_BYTES_MAX];
};

static int compare(const void *a, const void *b)
{
    const struct item *x = a, *y = b;

    if (x->vni != y->vni)
        return x->vni < y->vni ? -1 : 1;
    if (x->from.family != y->from.family)
        return x->from.family < y->from.family ? -1 : 1;
    return memcmp(x->from.bytes, y->from.bytes, sizeof(x->from.bytes));
}

/* ---- writing ---- */

static const char *family_name(uint8_t family)
{
    return family == IP_V6 ? "ip6" : "ip";
}

static int write_item(struct buf *text, const struct item *i)
{
    char address[IP_CHARS + 1];

    if (i->from.family == 0)
        return buf_printf(text, "%u", i->vni);
    return buf_printf(text, "%s . %u", ip_format(&i->from, address), i->vni);
}

/* Writes the elements of one set, split into commands that libnftables can take. */
static int write_items(struct buf *text, const struct peers *x, const char *verb,
                       const struct items *all, bool networks)
{
    size_t written = 0;
    int rc = 0;

    for (size_t i = 0; i < all->count && rc == 0; i++) {
        if ((all->list[i].from.family == 0) != networks)
            continue;
        rc = written++ % ELEMENTS_PER_COMMAND == 0
                 ? buf_printf(text, "%s%s element %s " NAMES_PEERS_TABLE " %s { ",
                              written > 1 ? " }\n" : "", verb, family_name(x->family),
                              networks ? NETWORKS : PEERS)
                 : buf_append_str(text, ", ");
        if (rc == 0)
            rc = write_item(text, &all->list[i]);
    }
    return rc == 0 && written > 0 ? buf_append_str(text, " }\n") : rc;
}

static int write_table(struct buf *text, const struct peers *x)
{
    const char *family = family_name(x->family);

    return buf_printf(text,
                      "table %s " NAMES_PEERS_TABLE "\ndelete table %s " NAMES_PEERS_TABLE "\n"
                      "table %s " NAMES_PEERS_TABLE " {\n"
                      "set " NETWORKS " { typeof " VNI "; }\n"
                      "set " PEERS " { typeof %s saddr . " VNI "; }\n"
                      "chain " CHAIN " { type filter hook input priority filter; policy accept;\n"
                      "udp dport %u " VNI " @" NETWORKS " %s saddr . " VNI " != @" PEERS
                      " counter drop\n}\n}\n",
                      family, family, family, family, x->port, family);
}

static int write_changes(struct buf *text, struct peers *x, const struct items *added,
                         const struct items *removed)
{
    int rc = 0;

    for (int networks = 1; networks >= 0 && rc == 0; networks--) {
        rc = write_items(text, x, "add", added, networks != 0);
        if (rc == 0)
            rc = write_items(text, x, "delete", removed, networks != 0);
    }
    return rc;
}

static int program_all(struct peers *x, struct err *e)
{
    CLEANUP_BUF struct buf text = BUF_INIT(TEXT_BYTES_MAX);
    const struct items none = { NULL, 0 };
    int rc = write_table(&text, x);

    if (rc == 0)
        rc = write_changes(&text, x, &x->want, &none);
    if (rc == 0)
        rc = nft_apply(x->nft, buf_str(&text), e);
    x->programmed = rc == 0;
    x->rule = 0;
    return rc;
}

/* Programs changes. When they fail, because somebody changed the table, replaces all of it at once:
 * a new node is waiting. */
static void program(struct peers *x, const struct items *added, const struct items *removed)
{
    CLEANUP_BUF struct buf text = BUF_INIT(TEXT_BYTES_MAX);
    struct err e = { 0 };
    int rc = 0;

    if (x->programmed)
        x->programmed = write_changes(&text, x, added, removed) == 0 &&
                        (text.size == 0 || nft_apply(x->nft, buf_str(&text), NULL) == 0);
    if (!x->programmed)
        rc = program_all(x, &e);
    x->generation = 0; /* the next check compares once */
    (void)snprintf(x->problem, sizeof(x->problem), "%s", rc < 0 ? err_message(&e, rc) : "");
}

static void drop_table(struct peers *x, uint8_t family)
{
    CLEANUP_FREE char *command =
        xasprintf("delete table %s " NAMES_PEERS_TABLE "\n", family_name(family));

    if (nft_apply(x->nft, command, NULL) == 0)
        x->programmed = false; /* usually there is no such table */
}

/* ---- what is wanted ---- */

static struct items slice(const struct items *all, uint32_t vni)
{
    size_t first = 0, end;

    while (first < all->count && all->list[first].vni < vni)
        first++;
    for (end = first; end < all->count && all->list[end].vni == vni;)
        end++;
    return (struct items){ all->list + first, end - first };
}

/* Returns the items of a that b does not have, in new memory. */
static struct items without(const struct items *a, const struct items *b)
{
    struct pairs p = PAIRS(a->list, a->count, b->list, b->count, compare);
    struct items r = { xcalloc(a->count + 1, sizeof(*r.list)), 0 };

    while (pairs_next(&p))
        if (p.want == NULL)
            r.list[r.count++] = *(const struct item *)p.have;
    return r;
}

static void replace(struct peers *x, uint32_t vni, const struct items *now)
{
    struct items was = slice(&x->want, vni);
    struct items added = without(now, &was), removed = without(&was, now);
    size_t first = (size_t)(was.list - x->want.list), rest = x->want.count - first - was.count;
    struct item *list = xcalloc(x->want.count - was.count + now->count + 1, sizeof(*list));

    if (first > 0)
        memcpy(list, x->want.list, first * sizeof(*list));
    if (now->count > 0)
        memcpy(list + first, now->list, now->count * sizeof(*list));
    if (rest > 0)
        memcpy(list + first + now->count, was.list + was.count, rest * sizeof(*list));
    free(x->want.list);
    x->want = (struct items){ list, first + now->count + rest };
    if (!x->programmed || added.count + removed.count > 0)
        program(x, &added, &removed);
    free(added.list);
    free(removed.list);
}

void peers_set(struct peers *x, const struct net_plan *p)
{
    struct items now = { xcalloc(p->peer_count + 1, sizeof(*now.list)), 1 };

    now.list[0].vni = p->vni;
    for (size_t i = 0; i < p->peer_count; i++)
        if (p->peers[i].vtep.family == p->self_vtep.family)
            now.list[now.count++] = (struct item){ p->vni, p->peers[i].vtep };
    qsort(now.list, now.count, sizeof(*now.list), compare);
    size_t kept = 1;
    for (size_t i = 1; i < now.count; i++) /* two nodes may share an address */
        if (compare(&now.list[kept - 1], &now.list[i]) != 0)
            now.list[kept++] = now.list[i];
    now.count = kept;
    if (x->family != p->self_vtep.family) {
        drop_table(x, p->self_vtep.family == IP_V6 ? IP_V4 : IP_V6);
        /* the caller sets every network again when this node's address changes */
        x->want.count = 0;
    }
    if (x->family != p->self_vtep.family || x->port != p->data_path_port)
        x->programmed = false;
    x->family = p->self_vtep.family;
    x->port = p->data_path_port;
    replace(x, p->vni, &now);
    free(now.list);
}

void peers_remove(struct peers *x, uint32_t vni)
{
    const struct items none = { NULL, 0 };

    if (slice(&x->want, vni).count > 0)
        replace(x, vni, &none);
}

/* ---- the kernel's side ---- */

struct reading {
    const struct peers *peers;
    bool networks;
    struct items found;
    size_t capacity;
    uint64_t rule, dropped;
    size_t rules;
};

/* Reads a key, whose parts are padded to four bytes. */
static void read_key(struct reading *r, const uint8_t *key, size_t size)
{
    struct item i = { .from = { .family = r->networks ? 0 : r->peers->family } };
    size_t address = r->networks ? 0 : ip_bytes(&i.from);

    if (size < address + 3)
        return;
    memcpy(i.from.bytes, key, address);
    i.vni = (uint32_t)key[address] << 16 | (uint32_t)key[address + 1] << 8 | key[address + 2];
    ARRAY_RESERVE(r->found.list, r->found.count, r->capacity, 64);
    r->found.list[r->found.count++] = i;
}

static void on_elements(void *ctx, const struct nlmsghdr *m)
{
    const struct nlattr *list, *element;
    struct reading *r = ctx;

    if (m == NULL) { /* the dump starts again: drop the items of this set only */
        while (r->found.count > 0 &&
               (r->found.list[r->found.count - 1].from.family == 0) == r->networks)
            r->found.count--;
        return;
    }
    mnl_attr_for_each(list, m, sizeof(struct nfgenmsg))
    {
        if (mnl_attr_get_type(list) != NFTA_SET_ELEM_LIST_ELEMENTS)
            continue;
        mnl_attr_for_each_nested(element, list)
        {
            const struct nlattr *key =
                nl_inner(nl_inner(element, NFTA_SET_ELEM_KEY), NFTA_DATA_VALUE);

            if (key != NULL)
                read_key(r, mnl_attr_get_payload(key), mnl_attr_get_payload_len(key));
        }
    }
}

static void on_rule(void *ctx, const struct nlmsghdr *m)
{
    const struct nlattr *a, *expression;
    struct reading *r = ctx;

    if (m == NULL) {
        r->rules = 0;
        return;
    }
    r->rules++;
    mnl_attr_for_each(a, m, sizeof(struct nfgenmsg))
    {
        if (mnl_attr_get_type(a) == NFTA_RULE_HANDLE && mnl_attr_get_payload_len(a) == 8)
            r->rule = be64toh(mnl_attr_get_u64(a));
        if (mnl_attr_get_type(a) != NFTA_RULE_EXPRESSIONS)
            continue;
        mnl_attr_for_each_nested(expression, a)
        {
            const struct nlattr *name = nl_inner(expression, NFTA_EXPR_NAME);
            const struct nlattr *count =
                nl_inner(nl_inner(expression, NFTA_EXPR_DATA), NFTA_COUNTER_PACKETS);

            if (name != NULL && count != NULL && mnl_attr_get_payload_len(count) == 8 &&
                strcmp(mnl_attr_get_str(name), "counter") == 0)
                r->dropped = be64toh(mnl_attr_get_u64(count));
        }
    }
}

static int ask(struct peers *x, uint16_t type, const char *set, struct reading *r, struct err *e)
{
    const struct nfgenmsg head = { .nfgen_family = x->family == IP_V6 ? AF_INET6 : AF_INET };
    struct nl_request q;
    struct nlmsghdr *h = nl_request(&q, (uint16_t)(NFNL_SUBSYS_NFTABLES << 8 | type), NLM_F_DUMP,
                                    &head, sizeof(head));

    mnl_attr_put_strz(h, set != NULL ? NFTA_SET_ELEM_LIST_TABLE : NFTA_RULE_TABLE,
                      NAMES_PEERS_TABLE);
    mnl_attr_put_strz(h, set != NULL ? NFTA_SET_ELEM_LIST_SET : NFTA_RULE_CHAIN,
                      set != NULL ? set : CHAIN);
    return nl_ask(&x->netfilter, &q, set != NULL ? on_elements : on_rule, r, e);
}

static void tell(struct differences *d, const struct items *items, const char *problem)
{
    char address[IP_CHARS + 1];

    for (size_t i = 0; i < items->count; i++)
        differences_add(d, "nft", problem, "%s of VNI %u in " NAMES_PEERS_TABLE,
                        items->list[i].from.family == 0 ? "filter"
                                                        : ip_format(&items->list[i].from, address),
                        items->list[i].vni);
}

static int compare_elements(struct peers *x, struct differences *d, struct err *e)
{
    struct reading r = { .peers = x, .networks = true };
    int rc = ask(x, NFT_MSG_GETSETELEM, NETWORKS, &r, e);

    r.networks = false;
    if (rc == 0)
        rc = ask(x, NFT_MSG_GETSETELEM, PEERS, &r, e);
    if (rc == 0) {
        if (r.found.count > 1)
            qsort(r.found.list, r.found.count, sizeof(*r.found.list), compare);
        struct items missing = without(&x->want, &r.found), more = without(&r.found, &x->want);

        tell(d, &missing, "missing");
        tell(d, &more, "unexpected");
        free(missing.list);
        free(more.list);
    }
    free(r.found.list);
    return rc;
}

int peers_check(struct peers *x, struct differences *d, struct err *e)
{
    struct reading r = { .peers = x };
    uint32_t generation = 0;
    size_t before = d->count;
    bool differs;

    if (x->family == 0)
        return 0;
    int rc = nft_generation(x->nft, &generation, e);
    if (rc == 0)
        rc = ask(x, NFT_MSG_GETRULE, NULL, &r, e);
    if (rc < 0)
        return rc;
    if (x->programmed && r.rules == 1 && (x->rule == 0 || x->rule == r.rule)) {
        x->rule = r.rule;
        x->dropped = r.dropped;
        if (generation != x->generation)
            rc = compare_elements(x, d, e);
        differs = d->count > before;
    } else {
        differs = true;
        /* While the table cannot be made, repairing reports the same problem once. */
        if (!d->repair || x->problem[0] == '\0' || strcmp(x->problem, x->said) != 0)
            differences_add(d, "nft", x->problem[0] != '\0' ? x->problem : "missing",
                            "table " NAMES_PEERS_TABLE);
    }
    x->generation = rc == 0 && !differs ? generation : 0;
    if (rc < 0 || !differs || !d->repair)
        return rc;
    (void)snprintf(x->said, sizeof(x->said), "%s", x->problem);
    x->programmed = false;
    program(x, NULL, NULL);
    return 0; /* the next check reports a failure */
}

uint64_t peers_strangers(struct peers *x)
{
    /* the counter restarts with a new rule */
    uint64_t more = x->dropped >= x->told ? x->dropped - x->told : x->dropped;

    x->told = x->dropped;
    return more;
}

/* ---- life ---- */

struct peers *peers_new(int host_ns, struct err *e)
{
    struct peers *x = xcalloc(1, sizeof(*x));

    x->netfilter = (struct nl)NL_CLOSED;
    x->nft = nft_open(host_ns, e);
    if (x->nft != NULL && nl_open(&x->netfilter, NETLINK_NETFILTER, host_ns, e) == 0)
        return x;
    peers_free(x, true);
    return NULL;
}

void peers_free(struct peers *x, bool keep)
{
    if (x == NULL)
        return;
    for (uint8_t i = 0; i < 2 && !keep; i++)
        drop_table(x, i == 0 ? IP_V4 : IP_V6);
    if (x->nft != NULL)
        nft_close(x->nft);
    nl_close(&x->netfilter);
    free(x->want.list);
    free(x);
}
