/* Remembers the virtual addresses of removed services and the subnets of removed networks, so that
 * a service or network of the same name gets them back. Proxies such as nginx look a name up once.
 *
 * The list is bounded and only a preference: an address in it goes to others when no other is free.
 * It is stored in the cluster object from feature level 4 on; below, it ends with the leadership.
 */
#include <string.h>

#include "common/message.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/core/allocator/internal.h"

static void forget(struct former *f, size_t i)
{
    free(f->items[i]);
    memmove(&f->items[i], &f->items[i + 1], (--f->count - i) * sizeof(Skep__FormerAddress *));
}

/* Returns the index of the entry, or f->count. */
static size_t find(const struct former *f, const char *network, const char *service)
{
    size_t i = 0;

    while (i < f->count && (strcmp(f->items[i]->service, service) != 0 ||
                            strcmp(f->items[i]->network, network) != 0))
        i++;
    return i;
}

static void append(struct former *f, const Skep__FormerAddress *item)
{
    size_t i = find(f, item->network, item->service);

    if (i < f->count)
        forget(f, i);
    if (f->count == ALLOCATOR_FORMER_MAX)
        forget(f, 0);
    f->items[f->count++] = (Skep__FormerAddress *)message_clone(&item->base);
    f->version++;
}

void former_add(struct allocator *a, const struct net *n, const char *service, const char *address)
{
    Skep__FormerAddress item = SKEP__FORMER_ADDRESS__INIT;

    item.network = text(n->name);
    item.service = text(service);
    item.address = text(address);
    append(&a->former, &item);
    a->former.unsaved = true;
}

bool former_find(const struct allocator *a, const struct net *n, const char *service,
                 struct ip_net *ret)
{
    size_t i = find(&a->former, n->name, service);

    return i < a->former.count && ip_net_parse(a->former.items[i]->address, ret, NULL) == 0;
}

void former_mark(const struct allocator *a, const struct net *n, struct pool *p)
{
    const struct former *f = &a->former;

    if (p->former_version == f->version)
        return;
    p->former_version = f->version;
    bits_deinit(&p->former);
    for (size_t i = 0; i < f->count; i++) {
        struct ip_net address;
        uint64_t number;

        if (f->items[i]->service[0] != '\0' && strcmp(f->items[i]->network, n->name) == 0 &&
            ip_net_parse(f->items[i]->address, &address, NULL) == 0 &&
            pool_number(p, &address.address, &number))
            (void)bits_add(&p->former, number);
    }
}

void former_load(struct allocator *a)
{
    const Skep__Cluster *cluster = store_cluster(a->store);

    for (size_t i = 0; cluster != NULL && i < cluster->n_former_addresses; i++)
        append(&a->former, cluster->former_addresses[i]);
}

static bool is_stored(const struct former *f, const Skep__Cluster *cluster)
{
    bool same = f->count == cluster->n_former_addresses;

    for (size_t i = 0; same && i < f->count; i++)
        same = message_equal(&f->items[i]->base, &cluster->former_addresses[i]->base);
    return same;
}

/* The list stays unsaved until the store has it, so a refused transaction is repeated. */
void former_save(struct allocator *a, struct store_tx *tx)
{
    struct former *f = &a->former;
    const Skep__Cluster *cluster = store_cluster(a->store);

    if (!f->unsaved || level_of_cluster(a->store) < LEVEL_4)
        return;
    f->unsaved = !is_stored(f, cluster);
    if (!f->unsaved)
        return;
    Skep__Cluster next = *cluster;

    next.former_addresses = f->items;
    next.n_former_addresses = f->count;
    store_tx_update(tx, &next.base, cluster->meta->version, 0);
}

void former_clear(struct allocator *a)
{
    while (a->former.count > 0)
        free(a->former.items[--a->former.count]);
}
