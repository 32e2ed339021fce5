#include "managerd/model/hostnames.h"

#include <string.h>

#include "common/model/compose_rules.h"

enum { RECORDS_PER_SLOT = 3, SHORT_ID_CHARS = 12, HOSTNAME_CHARS_MAX = 63 };

bool hostnames_are_kept(const Skep__ServiceSpec *spec, uint64_t slot)
{
    if (!compose_keeps_replicas(spec) || slot == 0 || slot > REPLICAS_KEPT_MAX)
        return false;
    const Skep__TaskSpec *t = spec->task;

    /* A container that shares a namespace has its owner's hostname, and the engine refuses another.
     */
    return t->container->hostname[0] == '\0' && t->container->uts_mode[0] == '\0' &&
           t->network_of[0] == '\0';
}

const char *hostnames_of_task(struct arena *a, const Skep__Task *t)
{
    const Skep__ContainerStatus *c = t->status != NULL ? t->status->container : NULL;

    if (t->hostname[0] != '\0')
        return t->hostname;
    if (c == NULL || strspn(c->container_id, "0123456789abcdef") < SHORT_ID_CHARS)
        return NULL; /* a node could take any name */
    return arena_printf(a, "%.*s", SHORT_ID_CHARS, c->container_id);
}

const char *hostnames_find(const Skep__Service *service, uint64_t slot, uint64_t digest)
{
    for (size_t i = 0; i < service->n_hostnames; i++) {
        const Skep__ReplicaHostname *h = service->hostnames[i];

        if (h->slot == slot && h->container_digest == digest)
            return h->hostname;
    }
    return NULL;
}

static bool is_hostname(const char *name)
{
    size_t size = strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.");

    return size > 0 && size <= HOSTNAME_CHARS_MAX && name[size] == '\0';
}

bool hostnames_put(struct arena *a, Skep__Service *service, uint64_t slot, uint64_t digest,
                   const char *hostname)
{
    Skep__ReplicaHostname added = SKEP__REPLICA_HOSTNAME__INIT;
    size_t of_slot = 0, count = 0;

    if (!is_hostname(hostname))
        return false;
    Skep__ReplicaHostname **kept =
        arena_array(a, service->n_hostnames + 1, sizeof(Skep__ReplicaHostname *));

    for (size_t i = 0; i < service->n_hostnames; i++)
        of_slot += service->hostnames[i]->slot == slot &&
                   service->hostnames[i]->container_digest != digest;
    for (size_t i = 0; i < service->n_hostnames; i++) {
        Skep__ReplicaHostname *h = service->hostnames[i];

        if (h->slot != slot || (h->container_digest != digest && of_slot-- < RECORDS_PER_SLOT))
            kept[count++] = h;
    }
    added.slot = slot;
    added.container_digest = digest;
    added.hostname = arena_strdup(a, hostname);
    kept[count++] = arena_dup(a, &added, sizeof(added));
    service->hostnames = kept;
    service->n_hostnames = count;
    return true;
}
