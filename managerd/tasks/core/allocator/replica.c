/* Gives the replicas of a Compose project addresses that outlast their tasks.
 *
 * Two tasks of a replica may run at once, so each task still has an address of its own, by which
 * packets are routed. The container and its peers see the replica's address in its place
 * (agentd/networks/overlay/replicas.h). A service that begins with one replica lends it the virtual
 * address, so that its name gives the replica's address. The two may part when it gets a sibling.
 */
#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/node.h"
#include "common/model/service.h"
#include "common/model/task.h"
#include "managerd/model/hostnames.h"
#include "managerd/model/spec.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/core/allocator/internal.h"

static bool applies(const struct allocator *a, const Skep__ServiceSpec *spec)
{
    return compose_keeps_replicas(spec) && level_of_cluster(a->store) >= LEVEL_6;
}

static bool agents_have(const struct allocator *a, uint32_t level)
{
    EACH_OBJECT (Skep__Node, node, a->store, SKEP__KIND__KIND_NODE) {
        if (node->description != NULL && !node_is_down(node) && level_of_node(node) < level)
            return false;
    }
    return true;
}

static Skep__ReplicaAddress *find(Skep__ReplicaAddress *const *list, size_t count,
                                  const struct net *n, uint64_t slot)
{
    struct ip_net address;

    for (size_t i = 0; i < count; i++) {
        if (list[i]->slot == slot && strcmp(list[i]->network_id, n->id) == 0 &&
            ip_net_parse_host(list[i]->address, &address, NULL) == 0 &&
            ip_net_has(&n->pools[0].subnet, &address.address))
            return list[i];
    }
    return NULL;
}

static Skep__ReplicaAddress *held(const Skep__Endpoint *e, const struct net *n, uint64_t slot)
{
    return e != NULL ? find(e->replica_addresses, e->n_replica_addresses, n, slot) : NULL;
}

static char *vip_in(const Skep__Endpoint *e, const char *network_id)
{
    for (size_t i = 0; i < e->n_virtual_ips; i++) {
        if (strcmp(e->virtual_ips[i]->network_id, network_id) == 0)
            return e->virtual_ips[i]->address;
    }
    return NULL;
}

static bool is_vip(const Skep__Endpoint *e, const char *network_id, const char *address)
{
    const char *vip = vip_in(e, network_id);

    return vip != NULL && strcmp(vip, address) == 0;
}

void replicas_move(struct allocator *a, const Skep__Endpoint *e, bool take)
{
    for (size_t i = 0; i < e->n_replica_addresses; i++) {
        const Skep__ReplicaAddress *r = e->replica_addresses[i];

        if (!is_vip(e, r->network_id, r->address))
            net_hold(a, r->network_id, r->address, take);
    }
}

/* ---- choosing ---- */

static const Skep__ReplicaAddress *wished(const Skep__Service *s, const struct net *n,
                                          uint64_t slot)
{
    const Skep__Endpoint *e = s->endpoint;

    return e != NULL ? find(e->wished_addresses, e->n_wished_addresses, n, slot) : NULL;
}

static char *claim_wished(struct allocator *a, struct net *n, const Skep__ReplicaAddress *wish)
{
    struct pool *p = &n->pools[0];
    struct ip_net address;
    uint64_t number;

    fixed_mark(a, n, p);
    if (wish == NULL || ip_net_parse_host(wish->address, &address, NULL) < 0 ||
        !pool_number(p, &address.address, &number) || bits_has(&p->fixed, number))
        return NULL;
    pool_spare_lower_half(p); /* the project's other services will ask for theirs */
    return pool_claim_this(a, p, &address.address);
}

/* The first service of a take-over may have no wish, as when its container has completed. The
 * network then has the subnet of Compose's bridge, whose addresses are from the bottom. */
static void spare_named_subnet(const struct allocator *a, const Skep__Service *s, struct net *n)
{
    const ProtobufCMessage *o = store_get(a->store, SKEP__KIND__KIND_NETWORK, n->id);

    if (compose_rules_apply(s->spec) && !n->ingress && o != NULL &&
        ((const Skep__Network *)o)->spec->n_ipam > 0)
        pool_spare_lower_half(&n->pools[0]);
}

char *replicas_claim_wished_vip(struct allocator *a, const Skep__Service *s, struct net *n)
{
    const Skep__ReplicaAddress *wish = wished(s, n, 0);

    spare_named_subnet(a, s, n);
    if (wish == NULL && service_has_one_replica(s->spec))
        wish = wished(s, n, 1);
    return claim_wished(a, n, wish);
}

/* Tasks need the addresses more, and a replica has two tasks during an update. Without a lasting
 * address, it shows that of its task. */
static bool has_room(const struct pool *p, uint64_t replicas)
{
    return pool_used(p) < p->capacity / 2 && replicas <= (p->capacity - pool_used(p) - 1) / 2;
}

/* Tells whether a proxy may have resolved the service's name once, and expects to reach all
 * replicas at that address. A worker that registers its own address has no such clients. */
static bool has_clients(const struct store *store, const Skep__ServiceSpec *spec)
{
    EACH_OBJECT (Skep__Service, service, store, SKEP__KIND__KIND_SERVICE) {
        const Skep__ServiceSpec *other = service->spec;

        for (size_t i = 0; i < other->n_depends_on; i++) {
            if (strcmp(other->depends_on[i]->service, spec->annotations->name) == 0)
                return true;
        }
    }
    return service_joins_ingress(spec);
}

/* Tells whether a replica that has the virtual address gets its first sibling. One that has had a
 * sibling keeps sharing it, because clients balance by it. An older agent would cut its
 * connections. */
static bool must_part(const struct allocator *a, const Skep__Service *s, const struct net *n)
{
    const Skep__ReplicaAddress *first = held(s->endpoint, n, 1);

    return first != NULL && applies(a, s->spec) && is_vip(s->endpoint, n->id, first->address) &&
           s->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED &&
           s->spec->replicated->replicas > 1 && held(s->endpoint, n, 2) == NULL &&
           has_room(&n->pools[0], s->spec->replicated->replicas) && agents_have(a, LEVEL_7) &&
           !has_clients(a->store, s->spec);
}

bool replicas_take_vip(const struct allocator *a, const Skep__Service *s, const struct net *n)
{
    struct store_iter it;

    if (!must_part(a, s, n))
        return false;
    for (const Skep__Task *t = store_slot_tasks(a->store, s->id, 1, &it); t != NULL && t->slot == 1;
         t = store_iter_next(&it)) {
        for (size_t i = 0; i < t->n_networks; i++) {
            if (is_vip(s->endpoint, n->id, t->networks[i]->replica_address))
                return true;
        }
    }
    return false;
}

static char *choose(struct allocator *a, const Skep__Service *s, const Skep__Endpoint *next,
                    struct net *n, uint64_t slot)
{
    const Skep__ReplicaAddress *had = held(s->endpoint, n, slot), *wish = wished(s, n, slot);
    char *vip = vip_in(next, n->id);

    /* The service has kept the virtual address if no container has had it. */
    if (had != NULL && !(is_vip(next, n->id, had->address) && must_part(a, s, n)))
        return had->address;
    spare_named_subnet(a, s, n);
    if (wish != NULL && is_vip(next, n->id, wish->address) && slot == 1)
        return vip;
    char *address = claim_wished(a, n, wish);

    if (address != NULL)
        return address;
    if (vip != NULL && service_has_one_replica(s->spec))
        return vip;
    return has_room(&n->pools[0], s->spec->replicated->replicas) ? pool_claim(a, n, 0) : NULL;
}

static void add_network(struct allocator *a, const Skep__Service *s, struct net *n,
                        Skep__Endpoint *next)
{
    uint64_t replicas = s->spec->replicated->replicas;

    for (uint64_t slot = 1; slot <= REPLICAS_KEPT_MAX; slot++) {
        Skep__ReplicaAddress r = SKEP__REPLICA_ADDRESS__INIT;
        bool paused = replicas == 0 && (held(s->endpoint, n, slot) || wished(s, n, slot));

        r.slot = slot;
        r.network_id = n->id;
        r.address = slot <= replicas || paused ? choose(a, s, next, n, slot) : NULL;
        if (r.address != NULL)
            LIST_ADD(&a->scratch, next->n_replica_addresses, next->replica_addresses,
                     (Skep__ReplicaAddress *)arena_dup(&a->scratch, &r, sizeof(r)));
    }
}

bool replicas_await_network(const struct allocator *a, const Skep__ServiceSpec *spec, char *reason)
{
    for (size_t i = 0; applies(a, spec) && i < spec->task->n_networks; i++) {
        const struct net *n = net_find(a, spec->task->networks[i]->target);

        if (n != NULL && n->overlay && !n->allocated) {
            say_unallocated(a, n, reason);
            return true;
        }
    }
    return false;
}

void replicas_choose(struct allocator *a, const Skep__Service *s, Skep__Endpoint *next)
{
    if (!applies(a, s->spec) || s->spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
        return;
    for (size_t i = 0; i < s->spec->task->n_networks; i++) {
        struct net *n = net_find(a, s->spec->task->networks[i]->target);

        if (n != NULL && n->overlay && n->allocated && n->pools[0].subnet.address.family == IP_V4 &&
            service_spec_address(s->spec, n->id) == NULL)
            add_network(a, s, n, next);
    }
}

/* ---- tasks ---- */

bool replicas_are_served(const struct allocator *a, const Skep__ServiceSpec *spec)
{
    return applies(a, spec) && agents_have(a, LEVEL_6);
}

static bool is_shown_by_sibling(const struct store *s, const Skep__Task *t, const char *address)
{
    struct store_iter it;

    for (const Skep__Task *other = store_service_tasks(s, t->service_id, &it); other != NULL;
         other = store_iter_next(&it)) {
        for (size_t i = 0; other->slot != t->slot && task_is_live(other) && i < other->n_networks;
             i++) {
            if (strcmp(other->networks[i]->replica_address, address) == 0)
                return true;
        }
    }
    return false;
}

char *replicas_address_of(const struct allocator *a, const Skep__Task *t, const struct net *n,
                          char *own)
{
    const Skep__Service *s = store_service(a->store, t->service_id);

    if (n->ingress || n->pools[0].subnet.address.family != IP_V4)
        return text("");
    const Skep__ReplicaAddress *r = held(s->endpoint, n, t->slot);

    /* A service that was scaled down may be left with another slot than the first. */
    if (r == NULL && service_has_one_replica(s->spec))
        r = held(s->endpoint, n, 1);
    if (r == NULL || (r->slot == 1 && is_shown_by_sibling(a->store, t, r->address)))
        return own;
    return r->address;
}
