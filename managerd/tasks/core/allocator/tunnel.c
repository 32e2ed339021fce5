/* Chooses the UDP ports of encrypted networks. They get the lowest free block, because firewalls
 * name a range. That is rare, so the taken ports are read from the store when they are needed. */
#include <stdio.h>
#include <string.h>

#include "common/model/ports.h"
#include "common/model/task.h"
#include "managerd/model/network_ports.h"
#include "managerd/store/each.h"
#include "managerd/tasks/core/allocator/internal.h"

static void add_ports(struct port_set *set, uint32_t first, uint32_t count)
{
    for (uint32_t i = 0; first != 0 && i < count; i++)
        port_set_add(set, SKEP__PROTOCOL__PROTOCOL_UDP, first + i);
}

static void add_published(struct port_set *set, const Skep__ServiceSpec *spec)
{
    const Skep__EndpointSpec *e = spec != NULL ? spec->endpoint : NULL;

    for (size_t i = 0; e != NULL && i < e->n_ports; i++)
        port_set_add(set, e->ports[i]->protocol, e->ports[i]->published_port);
}

static bool has_tasks(const struct store *s, const char *network_id)
{
    EACH_OBJECT (Skep__Task, t, s, SKEP__KIND__KIND_TASK) {
        for (size_t i = 0; i < t->n_networks; i++) {
            if (!task_has_ended(t) && strcmp(t->networks[i]->network_id, network_id) == 0)
                return true;
        }
    }
    return false;
}

static void forget_ended(struct allocator *a)
{
    size_t kept = 0;

    for (size_t i = 0; i < a->leaving_count; i++) {
        if (has_tasks(a->store, a->leaving[i].id))
            a->leaving[kept++] = a->leaving[i];
    }
    a->leaving_count = kept;
}

static struct port_set *find_taken(struct allocator *a)
{
    struct port_set *set = ARENA_NEW(&a->scratch, struct port_set);
    const Skep__Cluster *cluster = store_cluster(a->store);

    add_ports(set, ALLOCATOR_PORT_FIRST, ALLOCATOR_PORT_LAST - ALLOCATOR_PORT_FIRST + 1);
    add_ports(set, cluster != NULL ? cluster->spec->data_path_port : 0, 1);
    EACH_OBJECT (Skep__Network, network, a->store, SKEP__KIND__KIND_NETWORK)
        add_ports(set, network->encryption_port, ENCRYPTION_BLOCK_PORTS);
    EACH_OBJECT (Skep__Service, service, a->store, SKEP__KIND__KIND_SERVICE) {
        add_published(set, service->spec);
        add_published(set, service->previous_spec); /* for a rollback */
    }
    forget_ended(a);
    for (size_t i = 0; i < a->leaving_count; i++)
        add_ports(set, a->leaving[i].port, ENCRYPTION_BLOCK_PORTS);
    return set;
}

static bool is_free(const struct port_set *taken, uint32_t port)
{
    for (uint32_t i = 0; i < ENCRYPTION_BLOCK_PORTS; i++) {
        if (port_set_has(taken, SKEP__PROTOCOL__PROTOCOL_UDP, port + i))
            return false;
    }
    return true;
}

uint32_t tunnel_choose(struct allocator *a, char *reason)
{
    const uint32_t first = network_ports_first(a->store);

    if (a->taken_ports == NULL)
        a->taken_ports = find_taken(a);
    /* A routing rule also names the port after the block, and cannot name 65535. */
    for (uint32_t port = first; port + ENCRYPTION_BLOCK_PORTS < UINT16_MAX;
         port += ENCRYPTION_BLOCK_PORTS) {
        if (is_free(a->taken_ports, port)) {
            add_ports(a->taken_ports, port, ENCRYPTION_BLOCK_PORTS);
            return port;
        }
    }
    (void)snprintf(reason, TEXT_BYTES_MAX,
                   "all UDP ports from %u on are published or belong to other networks; choose "
                   "lower ones with 'ctl cluster update --encryption-port'",
                   first);
    return 0;
}

static bool is_misplaced(const struct store *s, const Skep__Network *n)
{
    EACH_OBJECT (Skep__Service, service, s, SKEP__KIND__KIND_SERVICE) {
        if (network_ports_published(s, n, service->spec) != 0)
            return true;
    }
    return !network_ports_in_range(n->encryption_port, network_ports_first(s));
}

bool tunnel_move(struct allocator *a, Skep__Network *n)
{
    char reason[TEXT_BYTES_MAX];

    if (!n->move_requested)
        return false;
    uint32_t port = is_misplaced(a->store, n) ? tunnel_choose(a, reason) : 0;

    n->move_requested = false;
    if (port != 0) /* else the network keeps its ports, and its warning or problem */
        n->encryption_port = port;
    return true;
}

void tunnel_leave(struct allocator *a, const Skep__Network *removed)
{
    if (removed->encryption_port == 0)
        return;
    a->leaving = xrealloc_array(a->leaving, a->leaving_count + 1, sizeof(*a->leaving));
    struct leaving *l = &a->leaving[a->leaving_count++];

    (void)snprintf(l->id, sizeof(l->id), "%s", removed->id);
    l->port = removed->encryption_port;
}

char *tunnel_warning(struct allocator *a, const Skep__Network *n)
{
    const uint32_t port = n->encryption_port, first = network_ports_first(a->store);

    /* Firewalls still name the default range if a network stayed there when the setting changed. */
    if (port == 0 || network_ports_in_range(port, first) ||
        network_ports_in_range(port, ENCRYPTION_PORT_DEFAULT))
        return text("");
    return arena_printf(&a->scratch,
                        "its ports %u-%u/udp lie outside the range %u-%u; let them pass your "
                        "firewalls, or make room there and run 'ctl cluster update "
                        "--move-networks'",
                        port, port + ENCRYPTION_BLOCK_PORTS - 1, first,
                        first + ENCRYPTION_RANGE_PORTS - 1);
}
