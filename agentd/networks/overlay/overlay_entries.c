/* Translates a plan into the addresses, routes, neighbours and FDB entries of a network's
 * router. */
#include "agentd/networks/overlay/overlay_internal.h"

#include "agentd/networks/overlay/ipv6.h"
#include "agentd/networks/overlay/names.h"

static void route(struct overlay *o, const struct ip *to, int device, const struct ip *via)
{
    struct route r = { .destination = { *to, (uint8_t)ip_bits(to) }, .device = device };

    if (via != NULL)
        r.via = *via;
    objects_add_route(&o->state.want, &r);
}

/* Adds the gateways (on lo of every node's R) and an unreachable route per subnet: an address that
 * no task has is refused at once, instead of leaving by the default route. */
static void want_subnets(struct overlay *o, const struct net_plan *p)
{
    for (size_t i = 0; i < p->subnet_count; i++) {
        const struct plan_subnet *s = &p->subnets[i];
        struct route none = { .destination = s->subnet };

        if (s->gateway.family != 0)
            objects_add_address(&o->state.want, o->lo, &s->gateway, (uint8_t)ip_bits(&s->gateway));
        objects_add_route(&o->state.want, &none);
    }
}

static void want_uplink(struct overlay *o, const struct net_plan *p, uint8_t family)
{
    struct names_link l = names_link_of(o->index, family);
    struct route here = { .destination = { l.router, l.prefix },
                          .device = o->up,
                          .source = l.router };
    struct route out = { .destination = { .address = { .family = family } },
                         .device = o->up,
                         .via = l.host };

    if (o->up == 0)
        return;
    objects_add_address(&o->state.want, o->up, &l.router, l.prefix);
    objects_add_route(&o->state.want, &here);
    if (family == IP_V6) /* R asks for the host's MAC address only from a link-local address */
        objects_add_address(&o->state.want, o->up, &NAMES_ROUTER6, 64);
    if (!p->internal)
        objects_add_route(&o->state.want, &out);
}

/* Adds a neighbour and an FDB entry per node. Routes to a node name its label (names_label()) as
 * next hop, which exists only as a neighbour on vxlan0. */
static void want_peers(struct overlay *o, const struct net_plan *p)
{
    for (size_t i = 0; o->vxlan != 0 && i < p->peer_count; i++) {
        const struct plan_peer *peer = &p->peers[i];
        struct ip v4 = names_label(&peer->vtep, IP_V4), v6 = names_label(&peer->vtep, IP_V6);
        uint8_t mac[6];

        if (peer->vtep.family != p->self_vtep.family)
            continue; /* the device sends over one family only */
        names_mac(&peer->vtep, mac);
        objects_add_neighbour(&o->state.want, o->vxlan, &v4, mac);
        if (o->v6 && !ip_equal(&v4, &v6))
            objects_add_neighbour(&o->state.want, o->vxlan, &v6, mac);
        objects_add_fdb(&o->state.want, o->vxlan, mac, &peer->vtep);
        if (peer->address.family != 0)
            route(o, &peer->address, o->vxlan, &v4);
    }
}

static void want_remote(struct overlay *o, const struct net_plan *p, const struct plan_endpoint *x)
{
    const struct plan_peer *peer = &p->peers[x->peer];

    if (o->vxlan == 0 || peer->vtep.family != p->self_vtep.family)
        return;
    if (x->v4.family != 0) {
        struct ip label = names_label(&peer->vtep, IP_V4);

        route(o, &x->v4, o->vxlan, &label);
    }
    if (o->v6 && x->v6.family != 0) {
        struct ip label = names_label(&peer->vtep, IP_V6);

        route(o, &x->v6, o->vxlan, &label);
    }
}

static void want_local(struct overlay *o, const struct plan_endpoint *x)
{
    const struct ip *key = x->v4.family != 0 ? &x->v4 : &x->v6;
    int device = overlay_task_link(o, x->task_id);
    uint8_t mac[6];

    if (device == 0)
        return; /* not attached yet */
    names_task_mac(key, mac);
    if (x->v4.family != 0) {
        objects_add_neighbour(&o->state.want, device, &x->v4, mac);
        route(o, &x->v4, device, NULL);
    }
    if (o->v6 && x->v6.family != 0) {
        objects_add_address(&o->state.want, device, &NAMES_ROUTER6, 64);
        objects_add_neighbour(&o->state.want, device, &x->v6, mac);
        route(o, &x->v6, device, NULL);
    }
}

void overlay_want(struct overlay *o, const struct net_plan *p)
{
    want_subnets(o, p);
    want_uplink(o, p, IP_V4);
    if (o->egress_table6.dump != NULL && ipv6_is_on_link(o->host->ns, o->index))
        want_uplink(o, p, IP_V6);
    want_peers(o, p);
    for (size_t i = 0; i < p->endpoint_count; i++) {
        if (p->endpoints[i].peer >= 0)
            want_remote(o, p, &p->endpoints[i]);
        else
            want_local(o, &p->endpoints[i]);
    }
}
