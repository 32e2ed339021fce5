#include "common/model/service_ports.h"

#include <string.h>

#include "common/message.h"
#include "common/model/ports.h"
#include "common/model/route.h"

bool service_has_routed_ports(const Skep__ServiceSpec *spec)
{
    return spec->https != NULL && spec->https->n_routes > 0;
}

static const struct port_set *routed_ports(struct arena *a, const Skep__ServiceSpec *spec)
{
    struct port_set *ports = ARENA_NEW(a, struct port_set);
    struct route *routes;
    size_t count = routes_of(a, spec->https, &routes);

    for (size_t i = 0; i < count; i++) {
        if (routes[i].redirect == NULL)
            port_set_add(ports, SKEP__PROTOCOL__PROTOCOL_TCP, routes[i].port);
    }
    return ports;
}

bool service_same_routed_ports(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    CLEANUP_ARENA struct arena scratch = { 0 };

    if (message_equal((const ProtobufCMessage *)a->https, (const ProtobufCMessage *)b->https))
        return true;
    if (service_has_routed_ports(a) && service_has_routed_ports(b) &&
        a->https->task_tls != b->https->task_tls)
        return false;
    return memcmp(routed_ports(&scratch, a), routed_ports(&scratch, b), sizeof(struct port_set)) ==
           0;
}

bool service_same_ports(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    return message_equal((const ProtobufCMessage *)a->endpoint,
                         (const ProtobufCMessage *)b->endpoint) &&
           service_same_routed_ports(a, b);
}

bool port_listed(const uint32_t *ports, size_t count, uint32_t port)
{
    for (size_t i = 0; i < count; i++) {
        if (ports[i] == port)
            return true;
    }
    return false;
}
