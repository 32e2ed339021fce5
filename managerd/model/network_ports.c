#include "managerd/model/network_ports.h"

#include <stdlib.h>
#include <string.h>

#include "managerd/store/each.h"

/* The managers do not learn whether the agents were given another one. */
enum { USUAL_TRANSFER_PORT = 4782 };

bool network_ports_in_range(uint32_t port, uint32_t first)
{
    return port >= first && port + ENCRYPTION_BLOCK_PORTS <= first + ENCRYPTION_RANGE_PORTS;
}

uint32_t network_ports_first(const struct store *s)
{
    const Skep__Cluster *cluster = store_cluster(s);

    return encryption_first_port(cluster != NULL ? cluster->spec->encryption_port : 0);
}

static bool has_port(const struct store *s, const Skep__Network *n, uint32_t port)
{
    const Skep__Cluster *cluster = store_cluster(s);

    if (n->encryption_port != 0)
        return port >= n->encryption_port && port < n->encryption_port + ENCRYPTION_BLOCK_PORTS;
    return n->vni != 0 && cluster != NULL && port == cluster->spec->data_path_port;
}

static size_t port_count(const Skep__ServiceSpec *spec)
{
    return spec != NULL && spec->endpoint != NULL ? spec->endpoint->n_ports : 0;
}

/* Returns 0 for another protocol, and for a port that the allocator chooses. */
static uint32_t udp_port_at(const Skep__ServiceSpec *spec, size_t i)
{
    const Skep__PortConfig *p = spec->endpoint->ports[i];

    return p->protocol == SKEP__PROTOCOL__PROTOCOL_UDP ? p->published_port : 0;
}

static bool publishes(const Skep__ServiceSpec *spec, uint32_t port)
{
    for (size_t i = 0; i < port_count(spec); i++) {
        if (udp_port_at(spec, i) == port)
            return true;
    }
    return false;
}

uint32_t network_ports_published(const struct store *s, const Skep__Network *n,
                                 const Skep__ServiceSpec *spec)
{
    for (size_t i = 0; i < port_count(spec); i++) {
        uint32_t port = udp_port_at(spec, i);

        if (port != 0 && has_port(s, n, port))
            return port;
    }
    return 0;
}

static const Skep__Network *find_conflict(const struct store *s, const Skep__ServiceSpec *spec)
{
    const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NETWORK);

    while (o != NULL && network_ports_published(s, (const Skep__Network *)o, spec) == 0)
        o = store_next(s, o);
    return (const Skep__Network *)o;
}

uint32_t network_ports_of_any(const struct store *s, const Skep__ServiceSpec *spec)
{
    const Skep__Network *n = find_conflict(s, spec);

    return n != NULL ? network_ports_published(s, n, spec) : 0;
}

static bool publishes_tcp(const Skep__ServiceSpec *spec, uint32_t port)
{
    for (size_t i = 0; i < port_count(spec); i++) {
        const Skep__PortConfig *p = spec->endpoint->ports[i];

        if (p->protocol == SKEP__PROTOCOL__PROTOCOL_TCP && p->published_port == port)
            return true;
    }
    return false;
}

uint32_t network_ports_of_skep(const struct store *s, const Skep__ServiceSpec *spec)
{
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE);
         o != NULL && port_count(spec) > 0; o = store_next(s, o)) {
        const Skep__ManagerStatus *m = ((const Skep__Node *)o)->manager;
        const char *colon = m != NULL ? strrchr(m->address, ':') : NULL;
        uint32_t port = colon != NULL ? (uint32_t)strtoul(colon + 1, NULL, 10) : 0;

        if (port != 0 && publishes_tcp(spec, port))
            return port;
        if (port != 0 && publishes_tcp(spec, port + 1)) /* it issues certificates */
            return port + 1;
    }
    return publishes_tcp(spec, USUAL_TRANSFER_PORT) ? USUAL_TRANSFER_PORT : 0;
}

const char *network_ports_advice(const Skep__Network *n)
{
    return n->encryption_port != 0 ? "publish another port, or run " ENCRYPTION_MOVE_COMMAND
                                   : "publish another port";
}

/* ESP uses only the last port of a block. */
static bool some_node_uses_esp(const struct store *s)
{
    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        const Skep__NodeDescription *d = node->description;

        if (d != NULL && d->network != NULL && strcmp(d->network->encryption, "esp") == 0)
            return true;
    }
    return false;
}

/* Tells whether the network has all UDP ports of the spec on every node. Only the ingress network
 * is on every node. */
static bool takes_all(const struct store *s, const Skep__Network *n, const Skep__ServiceSpec *spec)
{
    for (size_t i = 0; i < port_count(spec); i++) {
        const Skep__PortConfig *p = spec->endpoint->ports[i];

        if (p->protocol == SKEP__PROTOCOL__PROTOCOL_UDP && !has_port(s, n, p->published_port))
            return false;
    }
    return n->spec->ingress && (n->encryption_port == 0 || !some_node_uses_esp(s));
}

int network_ports_check(const struct store *s, const Skep__ServiceSpec *spec,
                        const Skep__Service *old, bool deployer, struct err *e)
{
    EACH_OBJECT (Skep__Mirror, mirror, s, SKEP__KIND__KIND_MIRROR) {
        uint32_t port = mirror->port;

        if (port != 0 && (publishes_tcp(spec, port) || publishes(spec, port)))
            return err_set(e, ERR_INVALID,
                           "endpoint.ports: port %u carries the traffic of a mirror; publish "
                           "another port",
                           port);
    }
    EACH_OBJECT (Skep__Network, n, s, SKEP__KIND__KIND_NETWORK) {
        uint32_t port = network_ports_published(s, n, spec);

        if (port == 0 || (old != NULL && publishes(old->spec, port)) || !takes_all(s, n, spec))
            continue;
        if (deployer)
            return err_set(e, ERR_INVALID,
                           "endpoint.ports: port %u/udp " NETWORK_PORTS_FOR_DEPLOYERS, port);
        return err_set(e, ERR_INVALID,
                       "endpoint.ports: port %u/udp carries the traffic of network %.64s; %s", port,
                       object_name(&n->base), network_ports_advice(n));
    }
    return 0;
}

char *network_ports_warning(struct arena *a, const struct store *s, const Skep__ServiceSpec *spec,
                            bool deployer)
{
    const Skep__Network *n = find_conflict(s, spec);

    if (n == NULL)
        return NULL;
    uint32_t port = network_ports_published(s, n, spec);

    if (deployer)
        return arena_printf(a, "port %u/udp of service %s " NETWORK_PORTS_FOR_DEPLOYERS, port,
                            spec->annotations->name);
    return arena_printf(a,
                        "port %u/udp carries the traffic of network %s, so service %s "
                        "cannot use it on that network's nodes; %s",
                        port, object_name(&n->base), spec->annotations->name,
                        network_ports_advice(n));
}
