/* Gives subnets that users specify precedence over automatically chosen ones: an unused network
 * with an automatic subnet gets another one when it is in the way. */
#include <utlist.h>

#include "managerd/tasks/core/allocator/internal.h"

/* Adds to tx an update that gives n another subnet; false if none is free. */
static bool move(struct allocator *a, const struct net *n, struct store_tx *tx)
{
    Skep__Network next =
        *(const Skep__Network *)store_get(a->store, SKEP__KIND__KIND_NETWORK, n->id);
    Skep__IpamConfig **ipam = arena_array(&a->scratch, next.n_ipam, sizeof(*ipam));
    struct ip_net subnet;

    if (!subnet_find(a, &subnet))
        return false;
    for (size_t i = 0; i < next.n_ipam; i++)
        ipam[i] = next.ipam[i];
    ipam[0] = ipam_config(a, NULL, &subnet); /* the IPv4 subnet comes first */
    next.ipam = ipam;
    store_tx_update(tx, &next.base, next.meta->version, 0);
    return true;
}

/* Moves a network that clashes with a subnet in the spec of the waiting network n. */
static bool clear_way(struct allocator *a, const struct net *n, struct store_tx *tx)
{
    const Skep__Network *object =
        (const Skep__Network *)store_get(a->store, SKEP__KIND__KIND_NETWORK, n->id);

    for (size_t i = 0; object != NULL && i < object->spec->n_ipam; i++) {
        struct ip_net subnet;
        const struct net *other;

        if (ip_net_parse(object->spec->ipam[i]->subnet, &subnet, NULL) < 0 ||
            subnet.address.family != IP_V4)
            continue;
        other = subnet_clash(a, &subnet, n);
        if (other != NULL && net_may_move(a, other))
            return move(a, other, tx);
    }
    return false;
}

bool nets_make_room(struct allocator *a, struct store_tx *tx)
{
    const struct net *n;

    DL_FOREACH(a->nets, n)
    {
        if (n->overlay && !n->allocated && clear_way(a, n, tx))
            return true; /* one at a time: the next choice must see this one */
    }
    return false;
}
