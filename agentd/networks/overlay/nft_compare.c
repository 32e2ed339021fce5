/* Reads tables as the kernel lists them: to adopt a table after a restart, and to compare
 * it with the model. */
#include "agentd/networks/overlay/nft_internal.h"

#include <string.h>

#include "agentd/networks/linux/pairs.h"
#include "common/text.h"

/* ---- elements ---- */

/* Reads a number in network byte order. */
static uint64_t number_at(const struct nft_listed_data *d, size_t at, size_t size)
{
    uint64_t number = 0;

    for (size_t i = 0; i < size; i++)
        number = number << 8 | d->bytes[at + i];
    return number;
}

static bool number_of(const struct nft_listed_data *d, size_t size, uint64_t *ret)
{
    *ret = number_at(d, 0, size);
    return d->size == size;
}

/* Marks and the results of numgen are in the host's byte order. */
static bool host_number_of(const struct nft_listed_data *d, uint64_t *ret)
{
    uint32_t number;

    memcpy(&number, d->bytes, sizeof(number));
    *ret = number;
    return d->size == sizeof(number);
}

static bool key_of(enum nft_kind kind, const struct nft_listed_data *d, uint64_t *ret)
{
    switch (kind) {
    case NFT_VIP:
    case NFT_VIP_MARK:
        return number_of(d, 4, ret);
    case NFT_PORT:
    case NFT_TARGET:
    case NFT_PORT_MARK:
    case NFT_HOST_PORT:
        *ret = number_at(d, 0, 1) << 16 | number_at(d, 4, 2);
        return d->size == 8;
    case NFT_HOST_ADDRESS:
        *ret = number_at(d, 0, 4) << 24 | number_at(d, 4, 1) << 16 | number_at(d, 8, 2);
        return d->size == 12;
    case NFT_HAIRPIN:
        *ret = number_at(d, 0, 4);
        return d->size == 8 && *ret == number_at(d, 4, 4);
    case NFT_ENTRY:
        return number_of(d, 6, ret);
    case NFT_BACKEND:
    case NFT_TCP_BACKEND:
    case NFT_UDP_BACKEND:
    case NFT_SCTP_BACKEND:
    case NFT_KINDS:
        break;
    }
    return host_number_of(d, ret);
}

static bool value_of(enum nft_kind kind, uint64_t key, const struct nft_listed_element *v,
                     uint64_t *ret)
{
    char name[NFT_NAME_BYTES];
    uint64_t port;

    /* the value must be the chain of the element's own key, or of a port of its protocol */
    if (kind == NFT_VIP || kind == NFT_PORT) {
        const char *number = kind == NFT_PORT ? strrchr(v->target, '-') : NULL;

        *ret = key;
        if (number != NULL && text_parse_u64(number + 1, &port, NULL) == 0)
            *ret = key >> 16 << 16 | (uint16_t)port;
        return strcmp(v->target, nft_chain_name(kind, *ret, name)) == 0;
    }
    if (kind == NFT_BACKEND || kind == NFT_TARGET)
        return number_of(&v->value, kind == NFT_BACKEND ? 4 : 2, ret);
    if (!nft_leads_to_port(kind))
        return host_number_of(&v->value, ret);
    *ret = number_at(&v->value, 0, 6);
    return v->value.size == 8;
}

static bool element_of(enum nft_kind kind, const struct nft_listed_element *v,
                       struct nft_element *ret)
{
    ret->value = 0;
    return key_of(kind, &v->key, &ret->key) &&
           (nft_kinds[kind].set || value_of(kind, ret->key, v, &ret->value));
}

/* Reads the elements of a listed set. Counts those that Skep cannot have made in *ret_foreign. */
static struct nft_set set_of(enum nft_kind kind, const struct nft_listing *l, size_t *ret_foreign,
                             struct arena *a)
{
    struct nft_listed_set listed = { 0 };

    for (size_t i = 0; i < l->set_count; i++)
        if (strcmp(l->sets[i].name, nft_kinds[kind].name) == 0)
            listed = l->sets[i];
    struct nft_set s = { .items = arena_array(a, listed.count + 1, sizeof(*s.items)) };

    for (size_t i = 0; i < listed.count; i++) {
        if (element_of(kind, &listed.elements[i], &s.items[s.count]))
            s.count++;
        else
            (*ret_foreign)++;
    }
    qsort(s.items, s.count, sizeof(*s.items), nft_element_compare);
    return s;
}

/* Tells whether a table may use connection tracking zones. A table that versions up to 0.2.0 made
 * has none, and tracked connections of clients would end if it got them: it stays without until the
 * namespace is made anew. */
static bool may_have_zones(const struct nft_model *m, const struct nft_listing *l)
{
    for (size_t i = 0; i < l->rule_count; i++)
        if (strcmp(l->rules[i].chain, "zones") == 0)
            return true;
    return m->sets[NFT_ENTRY].count == 0;
}

const struct nft_model *nft_model_parse(enum nft_role role, const struct nft_listing *l,
                                        struct arena *a)
{
    struct nft_model *m = ARENA_NEW(a, struct nft_model);
    size_t foreign = 0;

    m->role = role;
    for (enum nft_kind kind = 0; kind < NFT_KINDS; kind++)
        if ((nft_kinds[kind].roles & (1u << role)) != 0)
            m->sets[kind] = set_of(kind, l, &foreign, a);
    m->zones = may_have_zones(m, l);
    if (role != NFT_MARKS)
        return m;
    /* Slots follow from the marks. */
    m->services = arena_array(a, m->sets[NFT_VIP_MARK].count + m->sets[NFT_PORT_MARK].count + 1,
                              sizeof(*m->services));
    for (enum nft_kind kind = NFT_VIP_MARK; kind <= NFT_PORT_MARK; kind++)
        for (size_t i = 0; i < m->sets[kind].count; i++) {
            const struct nft_element *e = &m->sets[kind].items[i];

            if (e->value >= NFT_MARK_BASE && e->value < NFT_MARK_BASE + NFT_SLOTS_MAX)
                m->services[m->service_count++] =
                    (struct nft_service){ .id = e->key,
                                          .kind = kind == NFT_VIP_MARK ? NFT_VIP : NFT_PORT,
                                          .slot = (uint32_t)(e->value - NFT_MARK_BASE) };
        }
    return m;
}

/* ---- comparison ---- */

static void report(struct differences *d, enum nft_kind kind, const struct nft_element *e,
                   const char *problem)
{
    char mem[NFT_ELEMENT_BYTES];

    differences_add(d, "nft", problem, "%s %s", nft_kinds[kind].singular,
                    nft_element_format(kind, e, true, mem));
}

static void compare_sets(enum nft_kind kind, const struct nft_set *want, const struct nft_set *have,
                         struct differences *d)
{
    struct pairs p = PAIRS(have->items, have->count, want->items, want->count, nft_element_compare);

    while (pairs_next(&p)) {
        const struct nft_element *x = p.have, *y = p.want;

        if (x == NULL)
            report(d, kind, y, "missing");
        else if (y == NULL)
            report(d, kind, x, "unexpected");
        else if (x->value != y->value)
            report(d, kind, y, "differs: another value");
    }
}

struct tagged { /* a rule: its chain, its place there, and its comment */
    char chain[NFT_NAME_BYTES];
    size_t place;
    char tag[NFT_TAG_BYTES];
};

static int compare_tagged(const void *a, const void *b)
{
    const struct tagged *x = a, *y = b;
    int c = strcmp(x->chain, y->chain);

    return c != 0 ? c : x->place < y->place ? -1 : x->place > y->place;
}

static void tagged_set(struct tagged *t, const char *chain, const char *tag, size_t place)
{
    (void)snprintf(t->chain, sizeof(t->chain), "%.*s", (int)sizeof(t->chain) - 1, chain);
    (void)snprintf(t->tag, sizeof(t->tag), "%.*s", NFT_TAG_BYTES - 1, tag);
    t->place = place;
}

/* Sorts by chain and place, and numbers the places of each chain from 0. */
static size_t tagged_sort(struct tagged *t, size_t count)
{
    size_t place = 0;

    qsort(t, count, sizeof(*t), compare_tagged);
    for (size_t i = 0; i < count; i++) {
        place = i > 0 && strcmp(t[i - 1].chain, t[i].chain) == 0 ? place + 1 : 0;
        t[i].place = place;
    }
    return count;
}

static size_t wanted_rules(const struct nft_model *m, struct tagged *ret)
{
    struct nft_rule rules[NFT_BASE_RULES_MAX], r;
    size_t count = 0, base = nft_base_rules(m, rules);
    char tag[NFT_TAG_BYTES];

    for (size_t i = 0; i < base; i++, count++)
        tagged_set(&ret[count], rules[i].chain, nft_rule_tag(rules[i].text, tag), count);
    for (size_t i = 0; i < m->service_count; i++) {
        if (!nft_service_has_chain(m, &m->services[i]))
            continue;
        nft_service_rule(&m->services[i], &r);
        tagged_set(&ret[count], r.chain, nft_rule_tag(r.text, tag), count);
        count++;
    }
    return tagged_sort(ret, count);
}

static size_t listed_rules(const struct nft_listing *l, struct tagged *ret)
{
    for (size_t i = 0; i < l->rule_count; i++)
        tagged_set(&ret[i], l->rules[i].chain, l->rules[i].comment, i);
    return tagged_sort(ret, l->rule_count);
}

static void compare_rules(const struct nft_model *want, const struct nft_listing *l,
                          struct differences *d)
{
    struct tagged *wanted = xcalloc(want->service_count + NFT_BASE_RULES_MAX, sizeof(*wanted));
    struct tagged *listed = xcalloc(l->rule_count + 1, sizeof(*listed));
    size_t wanted_count = wanted_rules(want, wanted), listed_count = listed_rules(l, listed);
    struct pairs p = PAIRS(listed, listed_count, wanted, wanted_count, compare_tagged);

    while (pairs_next(&p)) {
        const struct tagged *x = p.have, *y = p.want, *either = y != NULL ? y : x;
        const char *problem = x == NULL                     ? "missing"
                              : y == NULL                   ? "unexpected"
                              : strcmp(x->tag, y->tag) != 0 ? "differs: not as programmed"
                                                            : NULL;

        if (problem != NULL)
            differences_add(d, "nft", problem, "rule %zu of chain %s", either->place + 1,
                            either->chain);
    }
    free(wanted);
    free(listed);
}

static void compare_chains(const struct nft_model *want, const struct nft_listing *l,
                           struct differences *d)
{
    for (size_t k = 0; k < NFT_BASE_CHAINS; k++) {
        const struct nft_base_chain *c = &nft_base_chains[k];
        bool found = false;

        for (size_t i = 0; i < l->chain_count; i++)
            found |= strcmp(l->chains[i].name, c->name) == 0 &&
                     strcmp(l->chains[i].hook, c->hook) == 0 &&
                     strcmp(l->chains[i].type, c->type) == 0;
        if (!found && (c->roles & (1u << want->role)) != 0)
            differences_add(d, "nft", "missing", "chain %s at hook %s", c->name, c->hook);
    }
}

void nft_model_compare(const struct nft_model *want, const struct nft_listing *l,
                       struct differences *d)
{
    CLEANUP_ARENA struct arena a = { 0 };
    size_t foreign = 0;

    if (l == NULL) {
        differences_add(d, "nft", "missing", "table %s", nft_model_table(want->role));
        return;
    }
    compare_chains(want, l, d);
    compare_rules(want, l, d);
    for (enum nft_kind kind = 0; kind < NFT_KINDS; kind++) {
        struct nft_set have;

        if ((nft_kinds[kind].roles & (1u << want->role)) == 0)
            continue;
        have = set_of(kind, l, &foreign, &a);
        compare_sets(kind, &want->sets[kind], &have, d);
        if (foreign > 0)
            differences_add(d, "nft", "unexpected", "%zu elements of %s", foreign,
                            nft_kinds[kind].name);
        foreign = 0;
    }
}
