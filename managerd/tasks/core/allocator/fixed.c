/* Keeps the addresses that services ask for (ipv4_address) from everyone else, also while no task
 * has them, and passes such an address on when its task's node is down. */

#include "managerd/model/spec.h"
#include "managerd/model/volume_moves.h"
#include "managerd/tasks/core/allocator/internal.h"

static void mark_service(const Skep__ServiceSpec *spec, const struct net *n, struct pool *p)
{
    const char *address = service_spec_address(spec, n->id);
    struct ip ip;
    uint64_t number;

    if (address != NULL && ip_parse(address, &ip, NULL) == 0 && pool_number(p, &ip, &number))
        (void)bits_add(&p->fixed, number);
}

void fixed_mark(const struct allocator *a, const struct net *n, struct pool *p)
{
    if (p->fixed_version == a->fixed_version)
        return;
    p->fixed_version = a->fixed_version;
    bits_deinit(&p->fixed);
    for (const ProtobufCMessage *o = store_first(a->store, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(a->store, o))
        mark_service(((const Skep__Service *)o)->spec, n, p);
}

static bool is_on_lost_node(const struct allocator *a, const Skep__Task *t)
{
    const Skep__Node *node = store_node(a->store, t->node_id);

    if (node == NULL)
        return t->node_id[0] != '\0';
    return node_is_down(node) || volume_fences_task(a->store, t);
}

bool fixed_is_stranded(const struct allocator *a, const char *service_id, const struct net *n,
                       const struct ip *ip)
{
    struct store_iter it;
    bool stranded = false;

    for (const Skep__Task *t = store_service_tasks(a->store, service_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (!task_has_address(t, n->id, ip))
            continue;
        if (!is_on_lost_node(a, t))
            return false;
        stranded = true;
    }
    return stranded;
}
