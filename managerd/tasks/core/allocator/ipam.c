/* Allocates subnets and the addresses in them. */
#include "managerd/tasks/core/allocator/internal.h"

#include <string.h>
#include <utlist.h>

#include "common/hash.h"
#include "common/ip.h"
#include "managerd/model/floating.h"

/* ---- addresses of one subnet ---- */

/* Addresses beyond are never reached: a /64 needs no more. */
#define POOL_ADDRESSES_MAX (UINT64_C(1) << 48)

bool pool_number(const struct pool *p, const struct ip *ip, uint64_t *ret)
{
    if (!ip_net_has(&p->subnet, ip) || ip_compare(ip, &p->origin) < 0)
        return false;
    *ret = ip_distance(&p->origin, ip);
    return *ret < POOL_ADDRESSES_MAX;
}

static void reserve(struct pool *p, const char *address)
{
    struct ip ip;
    uint64_t at;

    if (ip_parse(address, &ip, NULL) < 0 || !pool_number(p, &ip, &at) ||
        !bits_add(&p->numbers.used, at))
        return;
    p->reserved++;
    p->capacity -= at >= p->numbers.first && at < p->numbers.end;
}

static void reserve_ends(struct pool *p)
{
    char last[IP_CHARS + 1], first[IP_CHARS + 1];
    struct ip end = ip_net_last(&p->subnet);

    reserve(p, ip_format(&p->subnet.address, first));
    if (p->subnet.address.family == IP_V4 && ip_net_size(&p->subnet) > 2)
        reserve(p, ip_format(&end, last)); /* broadcast */
}

bool pool_init(struct pool *p, const Skep__IpamConfig *c)
{
    struct ip_net range;

    *p = (struct pool){ 0 };
    if (ip_net_parse(c->subnet, &range, NULL) < 0)
        return false;
    p->subnet = ip_net_base(&range);
    if (c->range[0] == '\0' || ip_net_parse(c->range, &range, NULL) < 0 ||
        !ip_net_within(&range, &p->subnet))
        range = p->subnet;
    range = ip_net_base(&range);
    /* Fixed IPv4 addresses usually lie outside the range, so the whole subnet has numbers. */
    p->origin = range.address.family == IP_V4 ? p->subnet.address : range.address;
    p->capacity = MIN(ip_net_size(&range), POOL_ADDRESSES_MAX);
    uint64_t first = ip_distance(&p->origin, &range.address);

    numbers_init(&p->numbers, first, first + p->capacity);
    reserve_ends(p);
    reserve(p, c->gateway);
    for (size_t i = 0; i < c->n_reserved; i++)
        reserve(p, c->reserved[i]->value);
    return true;
}

void pool_deinit(struct pool *p)
{
    numbers_deinit(&p->numbers);
    bits_deinit(&p->fixed);
    bits_deinit(&p->former);
    *p = (struct pool){ 0 };
}

uint64_t pool_used(const struct pool *p)
{
    return p->numbers.used.count - p->reserved;
}

static char *address_at(struct allocator *a, const struct pool *p, uint64_t value)
{
    struct ip_net net = p->subnet;
    char *address = arena_alloc(&a->scratch, IP_NET_CHARS + 1);

    net.address = ip_add(&p->origin, value);
    (void)ip_net_format(&net, address);
    return address;
}

/* Claims the next free address that no service asks for; spare_former: nor had before its removal.
 */
static char *claim_unwanted(struct allocator *a, struct pool *p, bool spare_former)
{
    size_t mark = claims_mark(a);
    uint64_t value;

    for (uint64_t skipped = 0;
         skipped <= p->fixed.count + p->former.count && claim_next(a, &p->numbers, &value);
         skipped++) {
        if (!bits_has(&p->fixed, value) && !(spare_former && bits_has(&p->former, value)))
            return address_at(a, p, value);
        claims_undo(a, mark);
    }
    return NULL;
}

void pool_spare_lower_half(struct pool *p)
{
    struct numbers *n = &p->numbers;

    n->next = MAX(n->next, n->first + (n->end - n->first) / 2);
}

char *pool_claim(struct allocator *a, struct net *n, size_t pool)
{
    struct pool *p = &n->pools[pool];

    fixed_mark(a, n, p);
    former_mark(a, n, p);
    /* Users number fixed addresses from the bottom, and a stack's services are created one by one:
     * the upper half comes first, so that the next service finds its address free. */
    if (p->fixed.count > 0)
        pool_spare_lower_half(p);
    char *address = claim_unwanted(a, p, true);

    return address != NULL ? address : claim_unwanted(a, p, false);
}

char *pool_claim_this(struct allocator *a, struct pool *p, const struct ip *ip)
{
    uint64_t value;

    return pool_number(p, ip, &value) && claim(a, &p->numbers, value) ? address_at(a, p, value)
                                                                      : NULL;
}

/* ---- subnets ---- */

const struct net *subnet_clash(const struct allocator *a, const struct ip_net *subnet,
                               const struct net *self)
{
    const struct net *n;

    DL_FOREACH(a->nets, n)
    {
        for (size_t i = 0; n != self && i < n->pool_count; i++) {
            if (ip_net_overlap(&n->pools[i].subnet, subnet))
                return n;
        }
    }
    return NULL;
}

struct ip_net subnet_ula(const struct allocator *a, const struct net *self)
{
    struct ip_net subnet = { .prefix = 64, .address = { .family = IP_V6 } };

    for (uint64_t seed = 0;; seed++) {
        uint64_t hash = hash_str(self->id, seed);

        memset(subnet.address.bytes, 0, sizeof(subnet.address.bytes));
        subnet.address.bytes[0] = 0xfd;
        for (int i = 1; i < 8; i++, hash >>= 8)
            subnet.address.bytes[i] = (uint8_t)hash;
        if (subnet_clash(a, &subnet, self) == NULL)
            return subnet;
    }
}

/* A range of IPv4 addresses, as numbers, that a new subnet must not overlap. */
struct span {
    uint64_t first, last;
};
struct spans {
    struct span *spans;
    size_t count, capacity;
    struct arena *arena;
};

static struct ip ip_of(uint64_t number)
{
    uint8_t bytes[4] = { (uint8_t)(number >> 24), (uint8_t)(number >> 16), (uint8_t)(number >> 8),
                         (uint8_t)number };

    return ip_from_v4(bytes);
}

static void add_span(struct spans *s, const struct ip_net *net)
{
    struct ip_net base = ip_net_base(net);
    struct ip last = ip_net_last(net);

    if (net->address.family != IP_V4)
        return;
    if (s->count == s->capacity) {
        size_t capacity = MAX(s->capacity * 2, (size_t)64);
        struct span *grown = arena_array(s->arena, capacity, sizeof(*grown));

        if (s->count > 0)
            memcpy(grown, s->spans, s->count * sizeof(*grown));
        s->spans = grown;
        s->capacity = capacity;
    }
    s->spans[s->count++] = (struct span){ ip_number(&base.address), ip_number(&last) };
}

/* "10.77.0.11", "10.77.0.11:2377" or "10.77.0.0/24"; anything else is no hindrance. */
static void add_text(struct spans *s, const char *address)
{
    char host[IP_NET_CHARS + 1];
    const char *colon = strrchr(address, ':');
    size_t size = colon != NULL ? (size_t)(colon - address) : strlen(address);
    struct ip_net net;

    if (size >= sizeof(host))
        return;
    memcpy(host, address, size);
    host[size] = '\0';
    if (ip_net_parse_host(host, &net, NULL) == 0)
        add_span(s, &net);
}

/* Hosts must stay reachable: their addresses, and what their own routes lead to. */
static void add_node(struct spans *s, const Skep__Node *node, bool routes)
{
    const Skep__NodeNetwork *n = node->description != NULL ? node->description->network : NULL;

    if (node->status != NULL)
        add_text(s, node->status->address);
    if (node->manager != NULL)
        add_text(s, node->manager->address);
    if (n == NULL)
        return;
    add_text(s, n->data_path_address);
    for (size_t i = 0; routes && i < n->n_routes; i++)
        add_text(s, n->routes[i]);
}

static int by_first(const void *a, const void *b)
{
    const struct span *x = a, *y = b;

    return x->first < y->first ? -1 : x->first > y->first;
}

/* Sorted, and none touches another. */
static void merge(struct spans *s)
{
    size_t kept = 0;

    if (s->count > 1)
        qsort(s->spans, s->count, sizeof(*s->spans), by_first);
    for (size_t i = 0; i < s->count; i++) {
        if (kept > 0 && s->spans[i].first <= s->spans[kept - 1].last)
            s->spans[kept - 1].last = MAX(s->spans[kept - 1].last, s->spans[i].last);
        else
            s->spans[kept++] = s->spans[i];
    }
    s->count = kept;
}

/* Adds the subnets that a waiting network's spec asks for. */
static void add_wanted(const struct allocator *a, struct spans *s, const struct net *n)
{
    const ProtobufCMessage *o = store_get(a->store, SKEP__KIND__KIND_NETWORK, n->id);
    const Skep__NetworkSpec *spec = o != NULL ? ((const Skep__Network *)o)->spec : NULL;

    for (size_t i = 0; spec != NULL && i < spec->n_ipam; i++)
        add_text(s, spec->ipam[i]->subnet);
}

static void gather(const struct allocator *a, struct spans *s, bool routes)
{
    const ProtobufCMessage *o;
    const struct net *n;

    DL_FOREACH(a->nets, n)
    {
        for (size_t i = 0; i < n->pool_count; i++)
            add_span(s, &n->pools[i].subnet);
        if (n->overlay && n->pool_count == 0)
            add_wanted(a, s, n);
    }
    for (o = store_first(a->store, SKEP__KIND__KIND_NODE); o != NULL; o = store_next(a->store, o))
        add_node(s, (const Skep__Node *)o, routes);
    for (size_t i = 0; i < floating_settings(a->store)->n_addresses; i++)
        add_text(s, floating_settings(a->store)->addresses[i]);
    merge(s);
}

/* The first subnet of `size` addresses within [from, end) that meets no span; end: none. */
static uint64_t sweep(const struct spans *s, uint64_t from, uint64_t end, uint64_t size)
{
    uint64_t at = (from + size - 1) / size * size;

    for (size_t i = 0; i < s->count && at + size <= end; i++) {
        const struct span *span = &s->spans[i];

        if (span->last < at || span->first >= at + size)
            continue;
        at = (span->last + size) / size * size;
    }
    return at + size <= end ? at : end;
}

/* Returns where in the pool the search for a free subnet begins. Users and Docker's manual number
 * their networks from the start of 10.0.0.0/8, the default pool, so that part is tried last. */
static uint64_t quiet_part(const struct ip_net *pool)
{
    uint64_t first = ip_number(&pool->address);

    return pool->prefix == 8 && first == 10 << 24 ? first + (176 << 16) : first;
}

static bool find_in(const struct spans *s, const char *pool, const struct ip *next,
                    struct ip_net *ret)
{
    struct ip_net net;

    if (ip_net_parse(pool, &net, NULL) < 0 || net.address.family != IP_V4 ||
        net.prefix > ret->prefix)
        return false;
    net = ip_net_base(&net);
    uint64_t first = ip_number(&net.address), end = first + ip_net_size(&net);
    uint64_t quiet = quiet_part(&net), size = ip_net_size(ret);
    uint64_t at = sweep(s, next->family != 0 ? MAX(ip_number(next), quiet) : quiet, end, size);

    if (at == end && next->family == 0)
        at = sweep(s, first, end, size);
    if (at == end)
        return false;
    ret->address = ip_of(at);
    return true;
}

/* The pools in turn from the one the last subnet came from, behind that subnet; then all. */
static bool search(struct allocator *a, bool routes, struct ip_net *ret)
{
    const Skep__Cluster *cluster = store_cluster(a->store);
    struct spans spans = { .arena = &a->scratch };
    struct ip none = { 0 };
    size_t start = 0;

    if (cluster == NULL || cluster->spec->subnet_size == 0)
        return false;
    const Skep__ClusterSpec *spec = cluster->spec;
    struct ip_net found = { .prefix = (uint8_t)spec->subnet_size, .address = ip_of(0) };
    bool done = false;

    gather(a, &spans, routes);
    for (size_t i = 0; a->subnet_next.family != 0 && i < spec->n_address_pools; i++) {
        struct ip_net pool;

        if (ip_net_parse(spec->address_pools[i], &pool, NULL) == 0 &&
            ip_net_has(&pool, &a->subnet_next)) {
            start = i;
            done = find_in(&spans, spec->address_pools[i], &a->subnet_next, &found);
            start += done ? 0 : 1;
            break;
        }
    }
    for (size_t i = 0; !done && i < spec->n_address_pools; i++)
        done = find_in(&spans, spec->address_pools[(start + i) % spec->n_address_pools], &none,
                       &found);
    if (!done)
        return false;
    struct ip last = ip_net_last(&found);

    a->subnet_next = ip_add(&last, 1);
    *ret = found;
    return true;
}

bool subnet_is_free(struct allocator *a, const struct ip_net *subnet, bool outside_pools)
{
    const Skep__Cluster *cluster = store_cluster(a->store);
    struct spans spans = { .arena = &a->scratch };
    bool in_pool = false;

    if (cluster == NULL || subnet->address.family != IP_V4)
        return false;
    for (size_t i = 0; i < cluster->spec->n_address_pools; i++) {
        struct ip_net pool;

        in_pool |= ip_net_parse(cluster->spec->address_pools[i], &pool, NULL) == 0 &&
                   ip_net_within(subnet, &pool);
    }
    uint64_t first = ip_number(&subnet->address), size = ip_net_size(subnet);

    gather(a, &spans, true);
    return (in_pool ? subnet->prefix == cluster->spec->subnet_size : outside_pools) &&
           sweep(&spans, first, first + size, size) == first;
}

/* A host may have a route for all of the pools, and still reach most of what that leads to. */
bool subnet_find(struct allocator *a, struct ip_net *ret)
{
    return search(a, true, ret) || search(a, false, ret);
}
