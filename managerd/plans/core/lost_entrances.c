#include "managerd/plans/core/lost_entrances.h"

#include <string.h>

#include "common/model/node.h"
#include "managerd/model/dns_names.h"
#include "managerd/model/floating.h"
#include "managerd/model/visitors.h"

#define FATE(name) SKEP__LOST_ENTRANCE__FATE__##name

static bool has_visitors(const struct store *s)
{
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(s, o)) {
        const Skep__EndpointSpec *endpoint = ((const Skep__Service *)o)->spec->endpoint;

        if (endpoint != NULL && endpoint->n_ports > 0)
            return true;
    }
    return visitors_have_routes(s);
}

static Skep__LostEntrance *add(struct loss *l, const char *address, const char *hostname)
{
    Skep__LostEntrance *entrance = MESSAGE_NEW(l->arena, lost_entrance);

    entrance->address = arena_strdup(l->arena, address);
    entrance->hostname = arena_strdup(l->arena, hostname);
    LIST_ADD(l->arena, l->found->n_entrances, l->found->entrances, entrance);
    return entrance;
}

static void add_hosts(struct loss *l)
{
    const struct store *s = sandbox_store(l->sandbox);

    if (!has_visitors(s))
        return;
    for (size_t i = 0; i < MIN(l->node_count, (size_t)LOSS_LISTED_MAX); i++) {
        const Skep__Node *node = store_node(s, l->node_ids[i]);
        struct ip ips[PUBLIC_ADDRESSES_MAX];

        if (node == NULL)
            continue;
        Skep__LostEntrance *entrance =
            add(l, node->status != NULL ? node->status->address : "", object_name(&node->base));

        /* The records do not change if they name floating addresses, or do not name this host. */
        l->found->dns_follows = floating_settings(s)->n_addresses == 0 && dns_names_follow(s, node);
        if (l->found->dns_follows && dns_node_addresses(node, ips) > 0) {
            entrance->fate = FATE(DNS_FOLLOWS);
            entrance->ttl_seconds = dns_names_ttl_s(s);
        }
    }
}

/* While the hook fails, the visitors depend on the host to which the provider last sent them. */
static void judge_stuck(struct loss *l, const Skep__FloatingAddress *f,
                        Skep__LostEntrance *entrance)
{
    const struct store *s = sandbox_store(l->sandbox);
    const Skep__Node *node = store_node(s, f->arrived ? f->node_id : f->former_node_id);
    bool serves = floating_is_served_by(node, f->address) &&
                  visitors_fault(node, visitors_have_routes(s)) == NULL;

    entrance->hostname = arena_strdup(l->arena, node != NULL ? object_name(&node->base) : "");
    entrance->next_hostname = serves ? entrance->hostname : (char *)"";
    entrance->fate = serves ? FATE(STAYS) : FATE(STRANDED);
    entrance->by_hook = !serves;
}

static void add_floating(struct loss *l)
{
    const struct store *s = sandbox_store(l->sandbox);
    Skep__FloatingAddress **placed;
    size_t count = floating_place(l->arena, s, visitors_have_routes(s), &placed);

    for (size_t i = 0; i < count; i++) {
        const Skep__FloatingAddress *next = placed[i], *now = floating_find(s, next->address);
        Skep__LostEntrance *entrance = add(l, next->address, now != NULL ? now->hostname : "");
        bool awaits_hook = floating_awaits_hook(s, next);

        if (awaits_hook && now != NULL && now->hook_error[0] != '\0') {
            judge_stuck(l, now, entrance);
            continue;
        }
        entrance->next_hostname = arena_strdup(l->arena, next->hostname);
        const bool stays = now != NULL && strcmp(now->node_id, next->node_id) == 0;

        /* A holder that is not ready keeps the address only because no other host can take it. Nor
         * is a move counted on to a host that has failed with this address. */
        if (!node_is_ready(store_node(s, next->node_id)) ||
            (!stays && floating_attempt(now, next->node_id) != NULL))
            entrance->fate = FATE(STRANDED);
        else if (!awaits_hook && stays)
            entrance->fate = FATE(STAYS);
        else
            entrance->fate = FATE(MOVES);
        entrance->by_hook = entrance->fate == FATE(MOVES) && floating_settings(s)->hook[0] != '\0';
    }
}

void lost_entrances_find(struct loss *l)
{
    add_floating(l);
    add_hosts(l);
}
