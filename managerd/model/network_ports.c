#include "managerd/model/network_ports.h"

#include <string.h>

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

const char *network_ports_advice(const Skep__Network *n)
{
    return n->encryption_port != 0 ? "publish another port, or run " ENCRYPTION_MOVE_COMMAND
                                   : "publish another port";
}

/* ESP uses only the last port of a block. */
static bool some_node_uses_esp(const struct store *s)
{
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(s, o)) {
        const Skep__NodeDescription *d = ((const Skep__Node *)o)->description;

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
                        const Skep__Service *old, struct err *e)
{
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NETWORK); o != NULL;
         o = store_next(s, o)) {
        const Skep__Network *n = (const Skep__Network *)o;
        uint32_t port = network_ports_published(s, n, spec);

        if (port != 0 && (old == NULL || !publishes(old->spec, port)) && takes_all(s, n, spec))
            return err_set(e, ERR_INVALID,
                           "endpoint.ports: port %u/udp carries the traffic of network %.64s; %s",
                           port, object_name(o), network_ports_advice(n));
    }
    return 0;
}

char *network_ports_warning(struct arena *a, const struct store *s, const Skep__ServiceSpec *spec)
{
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NETWORK); o != NULL;
         o = store_next(s, o)) {
        const Skep__Network *n = (const Skep__Network *)o;
        uint32_t port = network_ports_published(s, n, spec);

        if (port != 0)
            return arena_printf(a,
                                "port %u/udp carries the traffic of network %s, so service %s "
                                "cannot use it on that network's nodes; %s",
                                port, object_name(o), spec->annotations->name,
                                network_ports_advice(n));
    }
    return NULL;
}
