#include "managerd/cluster/core/control_floating.h"

#include "common/text_list.h"
#include "managerd/model/floating.h"

static const char *subnet_with(Skep__IpamConfig *const *ipam, size_t count, const struct ip *ip)
{
    struct ip_net subnet;

    for (size_t i = 0; i < count; i++) {
        if (ip_net_parse(ipam[i]->subnet, &subnet, NULL) == 0 && ip_net_has(&subnet, ip))
            return ipam[i]->subnet;
    }
    return NULL;
}

/* Agents tell their links only after they have heard of an address, but their routes always. */
static bool has_route(const struct store *s, const char *address)
{
    struct ip_net route;
    struct ip ip;

    if (ip_parse(address, &ip, NULL) < 0)
        return false;
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(s, o)) {
        const Skep__NodeDescription *d = ((const Skep__Node *)o)->description;

        for (size_t i = 0; d != NULL && d->network != NULL && i < d->network->n_routes; i++) {
            if (ip_net_parse(d->network->routes[i], &route, NULL) == 0 && ip_net_has(&route, &ip))
                return true;
        }
    }
    return false;
}

static int check_unused(const struct store *s, const char *address, struct err *e)
{
    struct ip ip;
    int rc = ip_parse(address, &ip, e);

    if (rc < 0)
        return rc;
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(s, o)) {
        if (floating_is_own((const Skep__Node *)o, &ip))
            return err_set(e, ERR_INVALID,
                           "--floating-address: %s is an address of node %.64s; choose one that "
                           "no host has, because Skep adds it by itself",
                           address, object_name(o));
    }
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NETWORK); o != NULL;
         o = store_next(s, o)) {
        const Skep__Network *n = (const Skep__Network *)o;
        const char *subnet = n->vni != 0 ? subnet_with(n->ipam, n->n_ipam, &ip) : NULL;

        if (subnet != NULL)
            return err_set(e, ERR_INVALID,
                           "--floating-address: %s lies in %s, the subnet of network %.64s; "
                           "choose an address of the hosts' own network",
                           address, subnet, object_name(o));
    }
    return 0;
}

int control_floating_check(const struct control_env *env, const Skep__ClusterSpec *spec,
                           struct control_subject *subject, struct err *e)
{
    const struct store *s = env->core->store;
    const Skep__FloatingSettings *old = floating_settings(s), *next = spec->floating;

    for (size_t i = 0; next != NULL && i < next->n_addresses; i++) {
        const char *address = next->addresses[i];

        if (text_list_has(old->addresses, old->n_addresses, address))
            continue;
        int rc = check_unused(s, address, e);

        if (rc < 0)
            return rc;
        if (next->hook[0] == '\0' && !has_route(s, address) &&
            subject->warning_count < CONTROL_WARNINGS_MAX)
            subject->warnings[subject->warning_count++] =
                arena_printf(env->arena,
                             "no host is known to be in the subnet of %s; if a cloud provider "
                             "routes it, add --floating-hook",
                             address);
    }
    return 0;
}
