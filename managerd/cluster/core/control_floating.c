#include "managerd/cluster/core/control_floating.h"

#include "common/message.h"
#include "common/model/subnet_edge.h"
#include "common/text_list.h"
#include "managerd/model/floating.h"
#include "managerd/store/each.h"

#define ENGINE_SUBNET "172.17.0.0/16" /* of docker0, unless the engine is told otherwise */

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
    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        const Skep__NodeDescription *d = node->description;

        for (size_t i = 0; d != NULL && d->network != NULL && i < d->network->n_routes; i++) {
            if (ip_net_parse(d->network->routes[i], &route, NULL) == 0 && ip_net_has(&route, &ip))
                return true;
        }
    }
    return false;
}

/* The agents judge exactly, but only after the present address has been given up. */
static int check_routes(const Skep__Node *node, const char *address, struct err *e)
{
    const Skep__NodeNetwork *n = node->description != NULL ? node->description->network : NULL;
    struct ip_net route;
    struct ip ip, own;

    for (size_t i = 0; n != NULL && i < n->n_routes; i++) {
        if (ip_parse(address, &ip, NULL) < 0 || ip_net_parse(n->routes[i], &route, NULL) < 0 ||
            !ip_net_has(&route, &ip))
            continue;
        if (subnet_is_edge(&route, &ip))
            return err_set(e, ERR_INVALID,
                           "--floating-address: %s is the first or the last address of %.49s, "
                           "which no host can have; choose another one",
                           address, n->routes[i]);
        if (strcmp(n->routes[i], ENGINE_SUBNET) == 0 &&
            ip_parse(n->data_path_address, &own, NULL) == 0 && !ip_net_has(&route, &own))
            return err_set(e, ERR_INVALID,
                           "--floating-address: %s lies in " ENGINE_SUBNET ", which Docker uses "
                           "inside node %.64s; choose an address of the hosts' own network",
                           address, object_name(&node->base));
    }
    return 0;
}

/* With a hook, hosts may have the address configured, which their agents judge. */
static int check_unused(const struct store *s, const char *address, bool by_hook, struct err *e)
{
    struct ip ip;
    int rc = ip_parse(address, &ip, e);

    if (rc < 0)
        return rc;
    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        if (floating_is_own(node, &ip, !by_hook))
            return err_set(e, ERR_INVALID,
                           "--floating-address: %s is an address of node %.64s; choose one that "
                           "no host has, because Skep adds it by itself",
                           address, object_name(&node->base));
    }
    EACH_OBJECT (Skep__Network, n, s, SKEP__KIND__KIND_NETWORK) {
        const char *subnet = n->vni != 0 ? subnet_with(n->ipam, n->n_ipam, &ip) : NULL;

        if (subnet != NULL)
            return err_set(e, ERR_INVALID,
                           "--floating-address: %s lies in %s, the subnet of network %.64s; "
                           "choose an address of the hosts' own network",
                           address, subnet, object_name(&n->base));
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
        int rc = check_unused(s, address, next->hook[0] != '\0', e);

        for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_NODE);
             rc == 0 && o != NULL; o = store_next(s, o))
            rc = check_routes((const Skep__Node *)o, address, e);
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

void control_floating_await_hook(const struct control_env *env, Skep__Cluster *cluster)
{
    const Skep__FloatingSettings *next = cluster->spec->floating;

    if (next == NULL || cluster->n_floating == 0)
        return;
    bool had_hook = floating_settings(env->core->store)->hook[0] != '\0';
    bool same_hook =
        next->hook[0] == '\0' || strcmp(next->hook, floating_settings(env->core->store)->hook) == 0;

    if (message_equal(&next->base, &floating_settings(env->core->store)->base) &&
        !message_equal(&cluster->spec->base, &store_cluster(env->core->store)->spec->base))
        return;
    cluster->floating = arena_dup(env->arena, cluster->floating,
                                  cluster->n_floating * sizeof(Skep__FloatingAddress *));
    for (size_t i = 0; i < cluster->n_floating; i++) {
        Skep__FloatingAddress *f = arena_dup(env->arena, cluster->floating[i], sizeof(*f));

        if (f->arrived && !same_hook) /* only a hook shows that the provider routes there */
            f->former_node_id = had_hook ? f->node_id : (char *)"";
        f->arrived &= same_hook;
        f->hook_error = (char *)"";
        f->n_tried = 0;
        cluster->floating[i] = f;
    }
}
