/* Filters a node's description of itself before it is stored. Workers are not fully trusted: names
 * are sanitized, the bytes that managers store per node are rate-limited, and a worker cannot
 * choose to which host other nodes send their VXLAN packets. */
#include "managerd/tasks/core/dispatcher/internal.h"

#include <string.h>

#include "common/ip.h"
#include "common/message.h"
#include "common/utf8.h"
#include "managerd/model/floating.h"
#include "managerd/model/host_name.h"
#include "managerd/model/spec.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"

enum { AGAIN_MS = 5000, PREFIX_MIN_V4 = 8, PREFIX_MIN_V6 = 16, TEXT_BYTES_MAX = 256 };

bool allowance_take(struct allowance *a, size_t bytes, int64_t full, int64_t per_second,
                    uint64_t now_ms)
{
    int64_t more = a->since_ms == 0 ? full : (int64_t)(now_ms - a->since_ms) * per_second / 1000;

    if (more > 0) {
        a->left = MIN(full, a->left + more);
        a->since_ms = now_ms;
    }
    if (a->left <= 0)
        return false;
    a->left -= (int64_t)bytes;
    return true;
}

/* ---- where it takes part in overlay networks ---- */

static const char *claimed(const Skep__NodeDescription *d)
{
    return d != NULL && d->network != NULL ? d->network->data_path_address : "";
}

/* Tells whether the node has a route to ip. Ignores very short prefixes: the default route and
 * halves of the address space match any address. */
static bool leads_to(const Skep__Node *node, const struct ip *ip)
{
    const Skep__NodeNetwork *n = node->description != NULL ? node->description->network : NULL;

    for (size_t i = 0; n != NULL && i < n->n_routes; i++) {
        struct ip_net net;

        if (ip_net_parse(n->routes[i], &net, NULL) == 0 && net.address.family == ip->family &&
            net.prefix >= (ip->family == IP_V4 ? PREFIX_MIN_V4 : PREFIX_MIN_V6) &&
            ip_net_has(&net, ip))
            return true;
    }
    return false;
}

/* Returns why the node may not claim this data path address, or NULL if it may. The address given
 * at join is trusted as the operator's (--data-path-addr), and the address that managers see is
 * proven. A changed address must be in a network that other nodes know too, and no node may take
 * another node's address. */
static char *address_problem(const struct core_env *env, const Skep__Node *old,
                             const struct node_change *c, struct arena *a)
{
    const char *address = claimed(c->description);
    const char *seen =
        c->address[0] != '\0' || old->status == NULL ? c->address : old->status->address;
    bool first = old->description == NULL || old->description->network == NULL, known = first;
    struct ip ip;

    if (address[0] == '\0' || strcmp(address, seen) == 0 ||
        (!first && strcmp(address, claimed(old->description)) == 0) ||
        ip_parse(address, &ip, NULL) < 0)
        return NULL;
    EACH_OBJECT (Skep__Node, node, env->store, SKEP__KIND__KIND_NODE) {
        if (strcmp(node->id, old->id) == 0)
            continue;
        if (node->status != NULL && node->status->state != SKEP__NODE_STATE__NODE_DOWN &&
            strcmp(node_data_path(node), address) == 0)
            return arena_printf(a, "data path address %s is not used: it is node %s's", address,
                                node->id);
        known = known || leads_to(node, &ip);
    }
    return known
               ? NULL
               : arena_printf(a,
                              "data path address %s is not used: no other node has a route there; "
                              "let this one leave and join again",
                              address);
}

/* ---- floating addresses ---- */

/* An agent that has just started does not know the addresses yet, and must not lose them for it. */
static Skep__FloatingReport *floating_of(const struct store *s, const Skep__NodeDescription *old,
                                         const Skep__FloatingReport *sent, struct arena *a)
{
    if (sent == NULL)
        return NULL;
    if (!sent->assigned)
        return old != NULL && floating_settings(s)->n_addresses > 0 ? old->floating : NULL;
    Skep__FloatingReport *r = MESSAGE_NEW(a, floating_report);

    for (size_t i = 0; i < MIN(sent->n_own_addresses, (size_t)FLOATING_OWN_ADDRESSES_MAX); i++)
        LIST_ADD(a, r->n_own_addresses, r->own_addresses,
                 utf8_clean_head(a, sent->own_addresses[i], TEXT_BYTES_MAX));
    for (size_t i = 0; i < MIN(sent->n_statuses, (size_t)FLOATING_ADDRESSES_MAX); i++) {
        Skep__FloatingStatus *status = MESSAGE_NEW(a, floating_status);

        status->address = utf8_clean_head(a, sent->statuses[i]->address, TEXT_BYTES_MAX);
        status->held = sent->statuses[i]->held;
        status->error = utf8_clean_head(a, sent->statuses[i]->error, TEXT_BYTES_MAX);
        status->link_address = utf8_clean_head(a, sent->statuses[i]->link_address, TEXT_BYTES_MAX);
        LIST_ADD(a, r->n_statuses, r->statuses, status);
    }
    return r;
}

/* ---- the whole ---- */

/* Merges a new node description with the stored one. An agent that has just started describes only
 * its host: the engine's data stays until the engine answers, or running tasks would seem not to
 * fit any more. A hostname that was stored before names were restricted stays while the host keeps
 * it, because constraints may use it (node.hostname==…). All other hostnames are cleaned. */
static Skep__NodeDescription *described(const Skep__NodeDescription *old,
                                        const Skep__NodeDescription *new, struct arena *a)
{
    Skep__NodeDescription *d = arena_dup(a, new, sizeof(*new));

    if (new->engine == NULL && old != NULL && old->engine != NULL) {
        d->engine = old->engine;
        d->resources = old->resources;
        d->host_access = old->host_access;
        d->host_id = old->host_id;
    }
    if (new->disk_unknown &&
        old != NULL) /* or a full node would get tasks whenever its agent starts */
        d->disk_full = old->disk_full;
    d->disk_unknown = false;
    d->no_proxy = utf8_clean_head(a, new->no_proxy, TEXT_BYTES_MAX);
    d->reboot_reason = utf8_clean_head(a, new->reboot_reason, TEXT_BYTES_MAX);
    if (old == NULL || strcmp(old->hostname, new->hostname) != 0) {
        d->hostname = arena_alloc(a, HOST_NAME_CHARS + 1);
        host_name_clean(new->hostname, d->hostname);
    }
    return d;
}

/* Keeps the description in the session for a later try, replacing an older one. Pointers borrowed
 * from it stay valid for this transaction. */
static void hold(struct session *s, struct node_change *c, uint64_t now_ms)
{
    free(s->held);
    s->held = TAKE_PTR(c->description);
    memcpy(s->held_address, c->address, sizeof(s->held_address));
    s->held_ms = now_ms + AGAIN_MS;
}

static bool may_write(struct session *s, const Skep__NodeDescription *d, uint64_t now_ms)
{
    return s == NULL || allowance_take(&s->descriptions, skep__node_description__get_packed_size(d),
                                       DISPATCHER_DESCRIPTIONS_BYTES,
                                       DISPATCHER_DESCRIPTIONS_BYTES_PER_S, now_ms);
}

Skep__NodeDescription *describe_node(struct dispatcher *d, const struct core_env *env,
                                     const Skep__Node *old, struct node_change *c, struct arena *a)
{
    struct session *s = session_find(d, c->node_id);
    Skep__NodeDescription *now = described(old->description, c->description, a);
    char *problem = address_problem(env, old, c, a);

    now->floating = floating_of(env->store, old->description, now->floating, a);
    /* Below that level they are omitted, and would count as a change. */
    if (level_of_cluster(env->store) < LEVEL_6) {
        now->floating = NULL;
        now->proxy_fails = false;
    }
    if (level_of_cluster(env->store) < LEVEL_8 && now->engine != NULL) {
        now->engine = arena_dup(a, now->engine, sizeof(*now->engine));
        now->engine->n_insecure_registries = 0;
    }
    if (problem != NULL) {
        now->network = arena_dup(a, now->network, sizeof(*now->network));
        now->network->data_path_address = (char *)(uintptr_t)claimed(old->description);
    }
    c->problem = problem;
    bool same = old->description != NULL && message_equal(&now->base, &old->description->base);
    bool late = !same && !may_write(s, now, env->now_ms);

    d->limits.descriptions += late;
    if (s != NULL && (late || problem != NULL)) {
        hold(s, c, env->now_ms);
    } else if (s != NULL) {
        free(s->held);
        s->held = NULL;
    }
    return same || late ? old->description : now;
}

void describe_again(struct dispatcher *d, struct session *s, uint64_t now_ms)
{
    if (s->held == NULL || s->closed || s->missed || now_ms < s->held_ms)
        return;
    struct node_change *c = xcalloc(1, sizeof(*c));

    memcpy(c->node_id, s->node_id, sizeof(c->node_id));
    memcpy(c->address, s->held_address, sizeof(c->address));
    c->state = SKEP__NODE_STATE__NODE_READY;
    c->description = TAKE_PTR(s->held);
    node_change_add(d, c);
}

void dispatcher_limits(const struct dispatcher *d, struct dispatcher_limits *ret)
{
    *ret = d->limits;
}
