#include "agentd/networks/overlay/flows.h"

#include <arpa/inet.h>
#include <netinet/in.h>

#include "agentd/networks/overlay/names.h"
#include "agentd/networks/linux/pairs.h"

static int compare(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

    return x < y ? -1 : x > y;
}

/* Sorts stably by one byte. */
static void sort_byte(const uint32_t *from, uint32_t *to, size_t count, unsigned shift)
{
    size_t at[256] = { 0 }, sum = 0;

    for (size_t i = 0; i < count; i++)
        at[from[i] >> shift & 0xff]++;
    for (size_t i = 0; i < 256; i++) {
        size_t n = at[i];

        at[i] = sum;
        sum += n;
    }
    for (size_t i = 0; i < count; i++)
        to[at[from[i] >> shift & 0xff]++] = from[i];
}

/* Sorts addresses by radix and removes duplicates; returns how many are left. Every change of a
 * plan sorts tens of thousands of them, and qsort() took ten times as long. */
static size_t sort(uint32_t *items, size_t count, struct arena *a)
{
    uint32_t *spare = arena_array(a, count + 1, sizeof(*spare));
    size_t kept = 0;

    for (unsigned shift = 0; shift < 32; shift += 16) {
        sort_byte(items, spare, count, shift);
        sort_byte(spare, items, count, shift + 8);
    }
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || items[kept - 1] != items[i])
            items[kept++] = items[i];
    return kept;
}

static bool has(const uint32_t *items, size_t count, uint32_t wanted)
{
    return count > 0 && bsearch(&wanted, items, count, sizeof(wanted), compare) != NULL;
}

static void add_live(struct flows *f, const struct plan_backend *b, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (b[i].address.family == IP_V4)
            f->live[f->live_count++] = ip_number(&b[i].address);
}

static void add_direct(struct flows *f, const struct ip *ip)
{
    if (ip->family == IP_V4)
        f->direct[f->direct_count++] = ip_number(ip);
}

static int compare_long(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return x < y ? -1 : x > y;
}

static void add_drained(struct flows *f, const struct nft_model *m, struct arena *a)
{
    size_t room = 1;

    for (size_t i = 0; i < m->service_count; i++)
        for (size_t k = 0; k < m->services[i].backend_count; k++)
            room += m->services[i].backends[k].draining;
    f->drained = arena_array(a, room, sizeof(*f->drained));
    for (size_t i = 0; i < m->service_count; i++) {
        const struct nft_service *s = &m->services[i];

        for (size_t k = 0; s->count > 0 && k < s->backend_count; k++)
            if (s->backends[k].draining && s->backends[k].address.family == IP_V4)
                f->drained[f->drained_count++] = s->id << 32 | ip_number(&s->backends[k].address);
    }
    if (f->drained_count > 1)
        qsort(f->drained, f->drained_count, sizeof(*f->drained), compare_long);
}

/* The ports of a range all have the same backends. */
static bool repeats_backends(const struct net_plan *p, size_t i)
{
    return i > 0 && p->ports[i].backends == p->ports[i - 1].backends &&
           p->ports[i].backend_count == p->ports[i - 1].backend_count;
}

const struct flows *flows_make(const struct net_plan *p, const struct nft_model *m, struct arena *a)
{
    struct flows *f = ARENA_NEW(a, struct flows);
    size_t backends = 0;

    for (size_t i = 0; i < p->service_count; i++)
        backends += p->services[i].backend_count;
    for (size_t i = 0; i < p->port_count; i++)
        backends += repeats_backends(p, i) ? 0 : p->ports[i].backend_count;
    f->live = arena_array(a, backends + p->replica_count + 1, sizeof(*f->live));
    for (size_t i = 0; i < p->replica_count; i++)
        f->live[f->live_count++] = ip_number(&p->replicas[i].task);
    for (size_t i = 0; i < p->service_count; i++)
        add_live(f, p->services[i].backends, p->services[i].backend_count);
    for (size_t i = 0; i < p->port_count; i++)
        if (!repeats_backends(p, i))
            add_live(f, p->ports[i].backends, p->ports[i].backend_count);
    f->live_count = sort(f->live, f->live_count, a);

    f->direct =
        arena_array(a, p->endpoint_count + p->subnet_count + p->peer_count + 1, sizeof(*f->direct));
    f->subnets = arena_array(a, p->subnet_count + 1, sizeof(*f->subnets));
    for (size_t i = 0; i < p->endpoint_count; i++)
        add_direct(f, &p->endpoints[i].v4);
    for (size_t i = 0; i < p->peer_count; i++)
        add_direct(f, &p->peers[i].address);
    add_direct(f, &p->self_address);
    for (size_t i = 0; i < p->subnet_count; i++) {
        struct ip_net base = ip_net_base(&p->subnets[i].subnet);
        struct ip last = ip_net_last(&p->subnets[i].subnet);

        if (base.address.family != IP_V4)
            continue;
        add_direct(f, &p->subnets[i].gateway);
        f->subnets[f->subnet_count++] =
            (struct flows_span){ ip_number(&base.address), ip_number(&last) };
    }
    f->direct_count = sort(f->direct, f->direct_count, a);
    if (m != NULL)
        add_drained(f, m, a);
    return f;
}

bool flows_drained(const struct flows *was, const struct flows *now)
{
    return !pairs_have_all((struct pairs)PAIRS(was != NULL ? was->drained : NULL,
                                               was != NULL ? was->drained_count : 0, now->drained,
                                               now->drained_count, compare_long));
}

static bool all_in(const struct nft_set *x, const struct nft_set *y)
{
    return pairs_have_all(
        (struct pairs)PAIRS(y->items, y->count, x->items, x->count, nft_element_compare));
}

bool flows_changed(const struct flows *was, const struct flows *now, const struct nft_model *old,
                   const struct nft_model *want)
{
    if (was == NULL || old == NULL ||
        !pairs_have_all(
            (struct pairs)PAIRS(now->live, now->live_count, was->live, was->live_count, compare)))
        return true;
    /* Also counts an address that gets its first backend: earlier connections to it were refused,
     * and stay so while the kernel tracks them. */
    return !all_in(&want->sets[NFT_VIP], &old->sets[NFT_VIP]) ||
           !all_in(&want->sets[NFT_PORT], &old->sets[NFT_PORT]);
}

/* Tells whether a UDP flow leads to a backend that is draining while its service has others. */
static bool is_drained(const struct flows *w, const struct conntrack_flow *f)
{
    uint64_t id = names_is_link(f->destination) ? (uint64_t)f->protocol << 16 | f->destination_port
                                                : f->destination;
    uint64_t wanted = id << 32 | f->server;

    return w->drained_count > 0 && f->protocol == IPPROTO_UDP &&
           bsearch(&wanted, w->drained, w->drained_count, sizeof(wanted), compare_long) != NULL;
}

static bool is_inside(const struct flows *w, uint32_t address)
{
    for (size_t i = 0; i < w->subnet_count; i++)
        if (address >= w->subnets[i].first && address <= w->subnets[i].last)
            return true;
    return false;
}

static bool is_gone(const struct flows *w, uint32_t address)
{
    return is_inside(w, address) && !has(w->direct, w->direct_count, address) &&
           !has(w->live, w->live_count, address);
}

/* Tells whether a flow joins a replica's address to a task that is gone. A server that goes on
 * sending to that address would otherwise never reach the replica's next task. */
static bool is_of_former_task(const struct flows *w, const struct conntrack_flow *f)
{
    return is_inside(w, f->destination) &&
           ((f->client != f->source && is_inside(w, f->client) && is_gone(w, f->source)) ||
            (f->server != f->destination && is_gone(w, f->server)));
}

bool flows_stale(void *ctx, const struct conntrack_flow *f)
{
    const struct flows *w = ctx;
    bool ours = names_is_link(f->destination) || is_inside(w, f->destination);

    if (is_drained(w, f) || is_of_former_task(w, f))
        return true;
    return ours && !has(w->direct, w->direct_count, f->destination) &&
           !has(w->live, w->live_count, f->server);
}

bool flows_stale_port(void *ctx, const struct conntrack_flow *f)
{
    const struct flows *w = ctx;

    if (is_of_former_task(w, f))
        return true;
    return f->protocol == IPPROTO_UDP && names_is_link(f->destination) && f->server != NAMES_MESH &&
           !has(w->live, w->live_count, f->server);
}

bool flows_bypass_ipvs(void *ctx, const struct conntrack_flow *f)
{
    (void)ctx;
    return f->protocol == IPPROTO_UDP && f->server != f->destination && f->server != NAMES_MESH;
}
