/* Finds where the searches for free numbers go on after a change of leaders. */
#include <utlist.h>

#include "managerd/tasks/core/allocator/internal.h"

static void go_on_behind(struct allocator *a, const char *network_id, const char *address)
{
    struct net *n = net_find(a, network_id);
    struct ip_net net;

    if (n == NULL || ip_net_parse_host(address, &net, NULL) < 0)
        return;
    for (size_t i = 0; i < n->pool_count; i++) {
        struct numbers *numbers = &n->pools[i].numbers;
        uint64_t at;

        if (pool_number(&n->pools[i], &net.address, &at))
            numbers->next = at >= numbers->first && at + 1 < numbers->end ? at + 1 : numbers->first;
    }
}

/* Ended tasks count: their addresses rest. */
void cursors_task(struct allocator *a, const Skep__Task *t)
{
    for (size_t i = 0; i < t->n_networks; i++) {
        struct net *n = net_find(a, t->networks[i]->network_id);

        if (n == NULL || t->meta->created_at < n->newest_ns)
            continue;
        n->newest_ns = t->meta->created_at;
        for (size_t k = 0; k < t->networks[i]->n_addresses; k++)
            go_on_behind(a, n->id, t->networks[i]->addresses[k]);
    }
}

void cursors_networks(struct allocator *a)
{
    int64_t newest_ns = INT64_MIN;
    const struct net *n;

    DL_FOREACH(a->nets, n)
    {
        const ProtobufCMessage *o = store_get(a->store, SKEP__KIND__KIND_NETWORK, n->id);

        if (o == NULL || !n->allocated || object_meta(o)->created_at < newest_ns)
            continue;
        newest_ns = object_meta(o)->created_at;
        struct ip last = ip_net_last(&n->pools[0].subnet);

        a->subnet_next = ip_add(&last, 1);
        if (n->vni >= a->vnis.first && n->vni + 1 < a->vnis.end)
            a->vnis.next = n->vni + 1;
    }
}
