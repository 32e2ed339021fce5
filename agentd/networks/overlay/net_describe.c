/* Describes this node's networking for the managers: the MTU toward other nodes, the balancer,
 * encryption, routes, errors. */
#include "agentd/networks/overlay/net_internal.h"

#include <linux/rtnetlink.h>
#include <stdio.h>
#include <string.h>

#include "common/hash.h"
#include "common/log.h"

/* ---- the path to the other nodes ---- */

struct hop { /* device and MTU of the route to an address */
    uint32_t device, mtu;
};

static void on_route(void *ctx, const struct nlmsghdr *nlh)
{
    struct hop *h = ctx;

    memset(h, 0, sizeof(*h));
    if (nlh == NULL || nlh->nlmsg_type != RTM_NEWROUTE)
        return;
    h->device = nl_number(nl_attribute(nlh, sizeof(struct rtmsg), RTA_OIF));
    h->mtu = nl_number(nl_inner(nl_attribute(nlh, sizeof(struct rtmsg), RTA_METRICS), RTAX_MTU));
}

static const struct link *first_hop(struct net *n, const struct links *devices, const struct ip *to,
                                    struct hop *ret)
{
    struct rtmsg m = { .rtm_family = to->family == IP_V6 ? AF_INET6 : AF_INET,
                       .rtm_dst_len = (uint8_t)ip_bits(to) };
    struct nl_request r;
    struct nlmsghdr *h = nl_request(&r, RTM_GETROUTE, 0, &m, sizeof(m));

    mnl_attr_put(h, RTA_DST, ip_bytes(to), to->bytes);
    return nl_ask(&n->host_nl, &r, on_route, ret, NULL) < 0
               ? NULL
               : links_by_index(devices, (int)ret->device);
}

/* Finds the MTU toward an address; 0 = none. */
static uint32_t mtu_to(struct net *n, const struct links *devices, const struct ip *to)
{
    struct hop hop;
    const struct link *l = first_hop(n, devices, to, &hop);

    if (l == NULL || strcmp(l->name, "lo") == 0)
        return 0;
    return hop.mtu != 0 && hop.mtu < l->mtu ? hop.mtu : l->mtu;
}

void describe_outside(struct net *n, uint8_t family, char ret[NAMES_BYTES])
{
    const struct ip anywhere = { .family = IP_V4, .bytes = { 192, 0, 2, 1 } }; /* RFC 5737 */
    const struct ip anywhere6 = { .family = IP_V6, .bytes = { 0x20, 1, 0xd, 0xb8, [15] = 1 } };
    struct links devices = { 0 };
    const struct link *l = NULL;
    struct hop hop;

    if (links_load(&devices, &n->host_nl, NULL) == 0)
        l = first_hop(n, &devices, family == IP_V4 ? &anywhere : &anywhere6, &hop);
    (void)snprintf(ret, NAMES_BYTES, "%s", l != NULL ? l->name : "");
    links_deinit(&devices);
}

/* Finds the MTU of the device that has the address. For a node that knows no other nodes yet. */
static uint32_t mtu_of(struct net *n, const struct links *devices, const struct ip *own)
{
    struct ip out = { .family = own->family };
    struct ip next = ip_add(own, 1);
    uint32_t mtu = next.family != 0 ? mtu_to(n, devices, &next) : 0;

    return mtu != 0 ? mtu : mtu_to(n, devices, &out);
}

void describe_overlap(struct network *w, const struct net_plan *p)
{
    const struct ip_net *route = w->overlap_told ? NULL : routes_overlap(w->net, p);
    char text[IP_NET_CHARS + 1];

    w->overlap_told = true;
    if (route != NULL)
        log_warn("net.overlap",
                 "network=%s name=%s route=%s effect=\"its tasks do not reach what this "
                 "host's route leads to\"",
                 w->id, p->name, ip_net_format(route, text));
}

static uint32_t find_mtu(struct net *n)
{
    enum { PEERS_MAX = 64 }; /* more peers would use the same devices */
    struct links devices = { 0 };
    const Skep__NetworkPeer *self = tables_peer(n->tables, n->node_id);
    struct ip_net own = { .address = n->options.data_path };
    const struct ip any = { .family = IP_V4 };
    uint32_t least = 0;
    size_t seen = 0;

    if (links_load(&devices, &n->host_nl, NULL) < 0)
        return n->mtu;
    for (const Skep__NetworkPeer *p = tables_peer_after(n->tables, "");
         p != NULL && seen < PEERS_MAX; p = tables_peer_after(n->tables, p->node_id), seen++) {
        struct ip_net to;
        uint32_t mtu;

        if (p == self || ip_net_parse_host(p->address, &to, NULL) < 0)
            continue;
        mtu = mtu_to(n, &devices, &to.address);
        if (mtu != 0 && (least == 0 || mtu < least))
            least = mtu;
    }
    if (own.address.family == 0 && self != NULL)
        (void)(ip_net_parse_host(self->address, &own, NULL) == 0);
    /* The first networks get their MTU before any node knows another, and the default route may
     * use another device than the cluster. */
    if (least == 0 && own.address.family == 0 && n->manager.family != 0) {
        least = mtu_to(n, &devices, &n->manager);
        own.address = n->manager; /* if there is no such way, the manager is this host */
    }
    if (least == 0)
        least = mtu_of(n, &devices, own.address.family != 0 ? &own.address : &any);
    links_deinit(&devices);
    return least;
}

/* ---- description ---- */

bool describe_busy_port(const struct network *w, struct err *e)
{
    uint16_t port = encrypt_busy_port(w->net->encrypt, w->id);

    if (w->lacks_port)
        (void)err_set(e, ERR_CONFLICT, "%s", w->error);
    else if (port != 0)
        (void)encrypt_port_error(port, e);
    return w->lacks_port || port != 0;
}

/* Lists the ports that this host cannot open: those of networks, then the published ones. */
static size_t list_closed(struct net *n, Skep__ClosedPorts ***ret)
{
    enum { NETWORKS_MAX = 16 }; /* the managers limit the length of the list */
    struct arena *a = &n->described_arena;
    Skep__ClosedPorts **published = NULL;
    size_t more = n->ingress != NULL ? ingress_closed(n->ingress, &published) : 0, count = 0;

    arena_reset(a);
    *ret = arena_array(a, NETWORKS_MAX + more, sizeof(Skep__ClosedPorts *));
    for (size_t i = 0; i < n->network_count && count < NETWORKS_MAX; i++) {
        const Skep__NetworkHead *h = tables_network(n->tables, n->networks[i]->id);
        struct err e = { 0 };

        if (h == NULL || !describe_busy_port(n->networks[i], &e))
            continue;
        Skep__ClosedPorts *x = MESSAGE_NEW(a, closed_ports);

        x->service_id = arena_strdup(a, h->id);
        x->reason = arena_printf(a, "network %.64s: %.160s", h->name, e.message);
        (*ret)[count++] = x;
    }
    for (size_t i = 0; i < more; i++)
        (*ret)[count++] = published[i];
    return count;
}

static uint64_t hash_busy_ports(const struct net *n)
{
    uint64_t hash = 0;

    for (size_t i = 0; i < n->network_count; i++) {
        struct err e = { 0 };

        if (describe_busy_port(n->networks[i], &e))
            hash = hash_str(e.message, hash);
    }
    return hash;
}

/* Finds the first error of this host. Leaves out networks that wait for the managers, and encrypted
 * networks without a tunnel, because an error keeps the tasks of all networks off the node.
 * NodeNetwork.encryption or closed_ports gives their reason. */
static void describe_error(const struct net *n, char ret[ERR_MESSAGE_BYTES_MAX])
{
    ret[0] = '\0';
    if (n->host_error[0] != '\0') {
        (void)snprintf(ret, ERR_MESSAGE_BYTES_MAX, "%s", n->host_error);
        return;
    }
    for (size_t i = 0; i < n->network_count; i++) {
        const struct network *w = n->networks[i];
        const Skep__NetworkHead *h = tables_network(n->tables, w->id);

        if (w->error[0] == '\0' || h == NULL || tables_peer(n->tables, n->node_id) == NULL)
            continue;
        if (h->encrypted &&
            (encrypt_kind(n->encrypt)[0] == '\0' || encrypt_problem(n->encrypt, w->id)[0] != '\0'))
            continue;
        (void)snprintf(ret, ERR_MESSAGE_BYTES_MAX, "network %.64s: %.160s", h->name, w->error);
        return;
    }
}

void describe_update(struct net *n, bool look)
{
    char error[ERR_MESSAGE_BYTES_MAX];
    uint64_t ports = hash_busy_ports(n);

    describe_error(n, error);
    n->change_pending |= ports != n->described_ports;
    n->described_ports = ports;
    if (look || n->mtu == 0) {
        n->mtu = find_mtu(n);
        n->change_pending |= routes_look(n);
    }
    n->change_pending |= n->described_bridges != n->egress.unclear_bridges;
    n->described_bridges = n->egress.unclear_bridges;
    if (strcmp(error, n->described) != 0 || n->mtu != n->described_mtu ||
        strcmp(encrypt_instance(n->encrypt), n->described_instance) != 0)
        n->change_pending = true;
    (void)snprintf(n->described_instance, sizeof(n->described_instance), "%s",
                   encrypt_instance(n->encrypt));
    (void)snprintf(n->described, sizeof(n->described), "%s", error);
    n->described_mtu = n->mtu;
    if (n->change_pending && n->options.on_change != NULL) {
        n->change_pending = false;
        n->options.on_change(n->options.ctx);
    }
}

void net_describe(struct net *n, Skep__NodeNetwork *ret)
{
    skep__node_network__init(ret);
    n->address[0] = '\0';
    if (n->options.data_path.family != 0)
        (void)ip_format(&n->options.data_path, n->address);
    ret->data_path_address = n->address;
    ret->mtu = n->mtu;
    if (n->balancer != NULL)
        ret->balancer = (char *)n->balancer->name;
    ret->encryption = (char *)encrypt_kind(n->encrypt);
    ret->encryption_instance = (char *)encrypt_instance(n->encrypt);
    ret->error = n->described;
    ret->routes = n->routes.list;
    ret->n_routes = n->routes.count;
    ret->n_closed_ports = list_closed(n, &ret->closed_ports);
}

const char *net_firewall(const struct net *n)
{
    return n->firewall;
}

uint64_t net_repair_count(const struct net *n)
{
    return n->repair_count;
}
