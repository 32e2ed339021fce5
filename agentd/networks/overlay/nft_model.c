#include "agentd/networks/overlay/nft_model.h"

#include <arpa/inet.h>
#include <endian.h>
#include <netinet/in.h>
#include <string.h>

#include "agentd/networks/overlay/names.h"
#include "agentd/networks/overlay/nft_internal.h"

struct target_use {
    const struct plan_port *port;
    struct target_use *next;
};

/* A model in the making: elements are appended in any order and sorted at the end. */
struct making {
    struct arena *arena;
    struct nft_model *m;
    const struct nft_model *prev;
    size_t capacity[NFT_KINDS];
    uint8_t *slots; /* a byte per slot: 1 = in use */
    uint32_t slot_next;
    struct target_use **targets; /* a list per target port; NULL until one is claimed */
};

uint8_t nft_protocol_number(Skep__Protocol protocol)
{
    return protocol == SKEP__PROTOCOL__PROTOCOL_UDP    ? IPPROTO_UDP
           : protocol == SKEP__PROTOCOL__PROTOCOL_SCTP ? IPPROTO_SCTP
                                                       : IPPROTO_TCP;
}

static void put(struct making *k, enum nft_kind kind, uint64_t key, uint64_t value)
{
    struct nft_set *s = &k->m->sets[kind];
    struct nft_element *grown;

    if (s->count == k->capacity[kind]) {
        k->capacity[kind] = MAX(16, s->count * 2);
        grown = arena_array(k->arena, k->capacity[kind], sizeof(*grown));
        if (s->count > 0)
            memcpy(grown, s->items, s->count * sizeof(*grown));
        s->items = grown;
    }
    s->items[s->count++] = (struct nft_element){ key, value };
}

int nft_element_compare(const void *a, const void *b)
{
    const struct nft_element *x = a, *y = b;

    return x->key < y->key ? -1 : x->key > y->key;
}

bool nft_sets_equal(const struct nft_model *a, const struct nft_model *b)
{
    for (size_t i = 0; i < NFT_KINDS; i++) {
        const struct nft_set *x = &a->sets[i], *y = &b->sets[i];

        if (x->count != y->count)
            return false;
        for (size_t j = 0; j < x->count; j++)
            if (x->items[j].key != y->items[j].key || x->items[j].value != y->items[j].value)
                return false;
    }
    return true;
}

int nft_service_compare(const void *a, const void *b)
{
    const struct nft_service *x = a, *y = b;

    if (x->kind != y->kind)
        return x->kind < y->kind ? -1 : 1;
    return x->id < y->id ? -1 : x->id > y->id;
}

uint64_t nft_peer_key(const struct ip *vtep)
{
    uint8_t mac[8] = { 0 };
    uint64_t key;

    names_mac(vtep, mac + 2);
    memcpy(&key, mac, sizeof(key));
    return be64toh(key);
}

const struct nft_element *nft_set_find(const struct nft_set *s, uint64_t key)
{
    const struct nft_element wanted = { key, 0 };

    return s->count > 0 ? bsearch(&wanted, s->items, s->count, sizeof(wanted), nft_element_compare)
                        : NULL;
}

/* ---- slots ---- */

/* Marks the slots of the previous model as used. A service keeps its slot, and another gets it only
 * in a later transaction. */
static void slots_mark(struct making *k)
{
    const struct nft_model *prev = k->prev;

    k->slots = arena_alloc(k->arena, NFT_SLOTS_MAX);
    for (size_t i = 0; prev != NULL && i < prev->service_count; i++)
        k->slots[prev->services[i].slot] = 1;
}

static bool slot_of(struct making *k, struct nft_service *s)
{
    const struct nft_service *was = NULL;

    if (k->prev != NULL && k->prev->service_count > 0)
        was =
            bsearch(s, k->prev->services, k->prev->service_count, sizeof(*s), nft_service_compare);
    if (was != NULL && !nft_service_follows(was)) {
        s->slot = was->slot;
        return true;
    }
    while (k->slot_next < NFT_SLOTS_MAX && k->slots[k->slot_next] != 0)
        k->slot_next++;
    if (k->slot_next == NFT_SLOTS_MAX)
        return false;
    s->slot = k->slot_next++;
    return true;
}

/* ---- services and ports ---- */

static bool takes_new(const struct nft_service *s, const struct plan_backend *b)
{
    return !b->draining && b->address.family == IP_V4 && (!s->local_only || b->local);
}

static void put_backends(struct making *k, struct nft_service *s)
{
    uint64_t key = (uint64_t)s->slot * NFT_BACKENDS_MAX;

    for (size_t i = 0; i < s->backend_count; i++) {
        const struct plan_backend *b = &s->backends[i];

        if (!takes_new(s, b))
            continue;
        if (s->count == NFT_BACKENDS_MAX) {
            k->m->left_out++;
            continue;
        }
        if (s->shared != 0 || (s->kind == NFT_VIP && k->m->role == NFT_ROUTER))
            put(k, NFT_BACKEND, key + s->count, ip_number(&b->address));
        else if (s->kind == NFT_PORT && !s->mesh && k->m->role != NFT_MARKS)
            put(k, nft_backend_kind(s->id >> 16), key + s->count,
                (uint64_t)ip_number(&b->address) << 16 | (b->target != 0 ? b->target : s->target));
        s->count++;
    }
}

static bool add(struct making *k, struct nft_service *s)
{
    struct nft_model *m = k->m;

    if (!slot_of(k, s)) {
        m->left_out++;
        return false;
    }
    put_backends(k, s);
    if (nft_service_has_chain(m, s))
        put(k, s->kind, s->id, s->id);
    if (m->role == NFT_MARKS)
        put(k, s->kind == NFT_VIP ? NFT_VIP_MARK : NFT_PORT_MARK, s->id, NFT_MARK_BASE + s->slot);
    m->services[m->service_count++] = *s;
    return true;
}

/* Returns the port at which all backends listen; 0 when they differ, as during an update. */
static uint16_t common_target(const struct plan_port *p)
{
    uint16_t common = p->target;

    for (size_t i = 0; i < p->backend_count; i++) {
        uint16_t target = p->backends[i].target != 0 ? p->backends[i].target : p->target;

        if (i > 0 && target != common)
            return 0;
        common = target;
    }
    return common;
}

static bool can_share(const struct plan_port *a, const struct plan_port *b)
{
    bool same = a->protocol == b->protocol && a->host_mode == b->host_mode &&
                a->source == b->source && a->backend_count == b->backend_count;

    for (size_t i = 0; same && a->backends != b->backends && i < a->backend_count; i++)
        same = ip_equal(&a->backends[i].address, &b->backends[i].address) &&
               a->backends[i].draining == b->backends[i].draining;
    return same && common_target(b) != 0;
}

/* Adds the further ports of a shared chain, whose first port was added last. */
static void add_followers(struct making *k, const struct plan_port *p, const uint16_t *link_ports,
                          size_t count)
{
    struct nft_model *m = k->m;
    struct nft_service s = m->services[m->service_count - 1];

    put(k, NFT_TARGET, s.id, common_target(p));
    for (size_t i = 1; i < count; i++) {
        s.id = s.id >> 16 << 16 | link_ports[i];
        s.target = common_target(&p[i]);
        put(k, NFT_TARGET, s.id, s.target);
        if (s.count > 0)
            put(k, NFT_PORT, s.id, s.shared);
        m->services[m->service_count++] = s;
    }
}

/* Tells whether p is the first port that leads to its target in its service's tasks. Only that one
 * can keep the client's port: IPVS could not tell the answers apart if one socket called two. */
static bool claim_target(struct making *k, const struct plan_port *p)
{
    if (k->targets == NULL)
        k->targets = arena_array(k->arena, UINT16_MAX + 1, sizeof(struct target_use *));
    for (const struct target_use *u = k->targets[p->target]; u != NULL; u = u->next)
        if (u->port->protocol == p->protocol && (u->port->service_id == p->service_id ||
                                                 strcmp(u->port->service_id, p->service_id) == 0))
            return false;
    struct target_use *use = ARENA_NEW(k->arena, struct target_use);

    *use = (struct target_use){ p, k->targets[p->target] };
    k->targets[p->target] = use;
    return true;
}

/* Adds count ports from p on, which share a chain if they are several. */
static void add_ports(struct making *k, const struct plan_port *p, const uint16_t *link_ports,
                      size_t count)
{
    bool mesh = !p->host_mode;
    struct nft_service s = {
        .kind = NFT_PORT,
        .id = (uint64_t)nft_protocol_number(p->protocol) << 16 | link_ports[0],
        .snat = mesh && p->source == SKEP__SOURCE_POLICY__SOURCE_SNAT && k->m->self.family == IP_V4,
        .mesh = mesh && k->m->role == NFT_STEER,
        .backends = p->backends,
        .backend_count = p->backend_count,
        .local_only = mesh && p->source == SKEP__SOURCE_POLICY__SOURCE_LOCAL,
        .target = p->target,
    };

    if (mesh && p->source == SKEP__SOURCE_POLICY__SOURCE_PRESERVE)
        k->m->preserve = true;
    s.keeps_port = s.mesh && p->source != SKEP__SOURCE_POLICY__SOURCE_SNAT && claim_target(k, p);
    s.shared = count > 1 ? s.id : 0;
    if ((mesh || k->m->role != NFT_MARKS) && add(k, &s) && count > 1)
        add_followers(k, p, link_ports, count);
}

/* Counts the ports from p on that share a chain; 1 when p has its own. IPVS has a service for each
 * port of the mesh, whose chains use no map. */
static size_t count_sharing(const struct making *k, const struct plan_port *p,
                            const uint16_t *link_ports, size_t left)
{
    size_t count = 0;

    if (k->m->role != NFT_ROUTER && !p->host_mode)
        return 1;
    while (count < left && link_ports[count] != 0 && can_share(p, &p[count]))
        count++;
    return count >= NFT_SHARED_PORTS_MIN ? count : 1;
}

static void add_services(struct making *k, const struct net_plan *p)
{
    uint16_t *link_ports = arena_array(k->arena, p->port_count + 1, sizeof(*link_ports));

    k->m->services =
        arena_array(k->arena, p->service_count + p->port_count + 1, sizeof(struct nft_service));
    for (size_t i = 0; i < p->service_count; i++) {
        const struct plan_service *v = &p->services[i];
        struct nft_service s = { .kind = NFT_VIP,
                                 .id = ip_number(&v->vip),
                                 .backends = v->backends,
                                 .backend_count = v->backend_count };

        if (v->vip.family == IP_V4)
            add(k, &s);
        else
            k->m->left_out++;
    }
    nft_link_ports(p, link_ports);
    for (size_t i = 0, count; i < p->port_count; i += count) {
        count = count_sharing(k, &p->ports[i], &link_ports[i], p->port_count - i);
        if (link_ports[i] != 0)
            add_ports(k, &p->ports[i], &link_ports[i], count);
    }
    if (k->m->service_count > 0)
        qsort(k->m->services, k->m->service_count, sizeof(struct nft_service), nft_service_compare);
}

/* ---- the rest ---- */

/* Gives each peer an index. A peer keeps its index, because connections carry it in their marks. */
static void add_entries(struct making *k, const struct net_plan *p)
{
    CLEANUP_FREE uint8_t *used = xcalloc(NFT_PEERS_MAX + 1, 1);
    const struct nft_set *prev = k->prev != NULL ? &k->prev->sets[NFT_ENTRY] : NULL;
    uint32_t next = 1;

    for (size_t i = 0; prev != NULL && i < prev->count; i++)
        used[prev->items[i].value & NFT_PEERS_MAX] = 1;
    for (size_t i = 0; i < p->peer_count; i++) {
        uint64_t key = nft_peer_key(&p->peers[i].vtep);
        const struct nft_element *was = prev != NULL ? nft_set_find(prev, key) : NULL;

        while (was == NULL && next <= NFT_PEERS_MAX && used[next] != 0)
            next++;
        if (was == NULL && next > NFT_PEERS_MAX)
            k->m->left_out++;
        else if (p->peers[i].vtep.family != 0)
            put(k, NFT_ENTRY, key, was != NULL ? was->value : next++);
    }
}

static void add_subnets(struct making *k, const struct net_plan *p)
{
    CLEANUP_BUF struct buf text = BUF_INIT(800);
    struct nft_model *m = k->m;
    int rc = 0;

    for (size_t i = 0; i < p->subnet_count; i++) {
        char mem[IP_NET_CHARS + 1];
        struct ip_net base = ip_net_base(&p->subnets[i].subnet);

        if (base.address.family != IP_V4)
            continue;
        if (m->gateway.family == 0)
            m->gateway = p->subnets[i].gateway;
        if (rc == 0)
            rc = buf_printf(&text, "%s%s", text.size > 0 ? ", " : "", ip_net_format(&base, mem));
    }
    m->outside = text.size > 0 && rc == 0 ? arena_strdup(k->arena, buf_str(&text)) : NULL;
}

/* Sorts a set and drops duplicate keys, which nodes with the same address cause: the kernel refuses
 * a second value. */
static void set_sort(struct nft_set *s)
{
    size_t kept = 0;

    if (s->count > 1)
        qsort(s->items, s->count, sizeof(*s->items), nft_element_compare);
    for (size_t i = 0; i < s->count; i++)
        if (kept == 0 || s->items[kept - 1].key != s->items[i].key)
            s->items[kept++] = s->items[i];
    s->count = kept;
}

const struct nft_model *nft_model_make(enum nft_role role, const struct net_plan *p,
                                       const struct nft_model *prev, struct arena *a)
{
    struct nft_model *m = ARENA_NEW(a, struct nft_model);
    struct making k = { .arena = a, .m = m, .prev = prev };

    m->role = role;
    m->self = p->self_address;
    m->zones = prev == NULL || prev->zones;
    slots_mark(&k);
    add_subnets(&k, p);
    add_services(&k, p);
    if (role == NFT_MARKS)
        m->preserve = false;
    m->ways_back = p->ways_back && role != NFT_MARKS;
    if (nft_uses_entries(m))
        add_entries(&k, p);
    for (size_t i = 0; role != NFT_MARKS && i < p->endpoint_count; i++)
        if (p->endpoints[i].peer < 0 && p->endpoints[i].v4.family == IP_V4)
            put(&k, NFT_HAIRPIN, ip_number(&p->endpoints[i].v4), 0);
    for (size_t i = 0; i < NFT_KINDS; i++)
        set_sort(&m->sets[i]);
    return m;
}

/* ---- link ports ---- */

/* Gives every port its published number first, then free numbers to those that share one. */
void nft_link_ports(const struct net_plan *p, uint16_t *ret)
{
    uint8_t *taken[SKEP__PROTOCOL__PROTOCOL_SCTP + 1] = { NULL };
    const struct plan_port *a = p->ports;

    for (size_t i = 0; i < p->port_count; i++) {
        uint8_t **t = &taken[a[i].protocol <= SKEP__PROTOCOL__PROTOCOL_SCTP ? a[i].protocol : 0];

        ret[i] = a[i].published;
        if (*t == NULL)
            *t = xcalloc(UINT16_MAX + 1, 1);
        if ((*t)[a[i].published] != 0)
            ret[i] = 0; /* the second loop finds one */
        (*t)[a[i].published] = 1;
    }
    for (size_t i = 0; i < p->port_count; i++) {
        uint8_t *t = taken[a[i].protocol <= SKEP__PROTOCOL__PROTOCOL_SCTP ? a[i].protocol : 0];
        uint16_t at = a[i].published;

        if (ret[i] != 0 || at == 0)
            continue;
        do
            at++;
        while (at != a[i].published && (at == 0 || t[at] != 0));
        ret[i] = at != a[i].published ? at : 0;
        t[at] = 1;
    }
    for (size_t i = 0; i < ARRAY_LEN(taken); i++)
        free(taken[i]);
}
