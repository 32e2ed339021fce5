#include "agentd/networks/overlay/overlay_internal.h"

#include <linux/netlink.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agentd/networks/linux/dial.h"
#include "agentd/networks/linux/netns.h"
#include "agentd/networks/overlay/egress.h"
#include "agentd/networks/overlay/ipv6.h"
#include "agentd/networks/overlay/isolation.h"
#include "agentd/networks/overlay/names.h"
#include "agentd/networks/overlay/net.h"
#include "agentd/networks/overlay/replicas.h"
#include "common/log.h"

enum { PIN_PATH_BYTES = 512, ROUTER_TABLE_BYTES_MAX = 32 << 20 };

static void pin_path(const struct overlay_host *h, const char *id, char ret[PIN_PATH_BYTES])
{
    (void)snprintf(ret, PIN_PATH_BYTES, "%s/%s", h->pin_dir, id);
}

/* Selects the objects that the overlay manages: all in R, except those of the balancer's device. */
static bool is_ours(void *ctx, const struct object *x)
{
    const struct overlay *o = ctx;
    const struct link *l = links_by_index(&o->links, (int)x->device);

    if (x->device == 0)
        return true; /* a route */
    if (x->kind == OBJECT_FDB)
        return (int)x->device == o->vxlan;
    return l != NULL && (l->name[0] == NAMES_TASK_LINK || l->index == o->vxlan ||
                         l->index == o->up || l->index == o->lo);
}

int overlay_open(const struct overlay_host *host, const char *id, uint32_t index,
                 struct overlay **ret, struct err *e)
{
    char path[PIN_PATH_BYTES];
    struct overlay *o = xcalloc(1, sizeof(*o));

    *o = (struct overlay){
        .host = host, .id = xstrdup(id), .index = index, .ns = -1, .nl = NL_CLOSED
    };
    pin_path(host, id, path);
    int rc = netns_open_pin(path, &o->ns, NULL);
    if (rc < 0) {
        netns_unpin(path); /* the file is no namespace any more */
        rc = netns_create(path, &o->ns, e);
    }
    if (rc == 0)
        rc = nl_open(&o->nl, NETLINK_ROUTE, o->ns, e);
    if (rc == 0 && (o->nft = nft_open(o->ns, e)) == NULL)
        rc = -ERR_IO;
    if (rc == 0)
        rc = overlay_links_load(o, e);
    if (rc < 0) {
        overlay_close(o, true);
        return rc;
    }
    static_table_init(&o->router_table, o->nft, NAMES_ROUTER_TABLE);
    o->uplink_table = o->router_table;
    o->uplink_table.family = "netdev";
    o->router_table.keeps_chains = true; /* it changes with every task of a replica */
    o->router_table6 = o->router_table;
    o->router_table6.family = "ip6";
    o->egress_table6 = o->router_table6;
    o->egress_table6.table = NAMES_EGRESS_TABLE;
    o->state = (struct reconcile){ .nl = &o->nl,
                                   .protocol = NAMES_PROTOCOL,
                                   .kinds = 1 << OBJECT_ADDRESS | 1 << OBJECT_NEIGHBOUR |
                                            1 << OBJECT_FDB | 1 << OBJECT_ROUTE,
                                   .owns = is_ours,
                                   .ctx = o };
    *ret = o;
    return 0;
}

/* Removes the devices of R explicitly. A namespace ends some time after its last user, but its VNI
 * and the names of links on the host must be free when the network is removed. */
static void remove_devices(struct nl *n, struct links *l)
{
    if (links_load(l, n, NULL) < 0)
        return;
    for (size_t i = 0; i < l->count; i++)
        if (strcmp(l->items[i].kind, "vxlan") == 0 || strcmp(l->items[i].kind, "veth") == 0)
            link_put_delete(n, l->items[i].index, 0);
    (void)nl_commit(n); /* the rest is removed with the namespace */
}

void overlay_close(struct overlay *o, bool keep)
{
    char path[PIN_PATH_BYTES];

    if (o == NULL)
        return;
    static_table_deinit(&o->router_table);
    static_table_deinit(&o->router_table6);
    static_table_deinit(&o->egress_table6);
    static_table_deinit(&o->uplink_table);
    if (o->nft != NULL)
        nft_close(o->nft);
    if (!keep) {
        if (o->nl.fd >= 0)
            remove_devices(&o->nl, &o->links);
        pin_path(o->host, o->id, path);
        netns_unpin(path);
    }
    nl_close(&o->nl);
    if (o->ns >= 0)
        (void)close(o->ns);
    links_deinit(&o->links);
    reconcile_deinit(&o->state);
    free(o->id);
    free(o);
}

void overlay_remove_pin(const struct overlay_host *host, const char *id)
{
    char path[PIN_PATH_BYTES];
    CLEANUP_CLOSE int ns = -1;
    struct nl n = NL_CLOSED;
    struct links l = { 0 };

    pin_path(host, id, path);
    if (netns_open_pin(path, &ns, NULL) == 0 && nl_open(&n, NETLINK_ROUTE, ns, NULL) == 0)
        remove_devices(&n, &l);
    links_deinit(&l);
    nl_close(&n);
    netns_unpin(path);
}

void overlay_doubt(struct overlay *o)
{
    o->state.known = false;
    o->devices_known = false;
}

/* ---- programming ---- */

enum { RESOLVER_RULE_BYTES = 64 + IP_CHARS };

/* Writes the rule that hands packets for 127.0.0.11 to the DNS server on a gateway. They are
 * translated before they are routed, so R goes on refusing all other loopback addresses. */
static const char *resolver_rule(const struct net_plan *p, char ret[RESOLVER_RULE_BYTES])
{
    char gateway[IP_CHARS + 1];

    for (size_t i = 0; i < p->subnet_count; i++) {
        if (p->subnets[i].gateway.family != IP_V4)
            continue;
        (void)snprintf(ret, RESOLVER_RULE_BYTES, "ip daddr " NAMES_RESOLVER_ADDRESS " dnat to %s\n",
                       ip_format(&p->subnets[i].gateway, gateway));
        return ret;
    }
    return "";
}

enum { SILENCE_RULES_BYTES = 256 + 2 * IP_CHARS };

/* Writes the rules that keep the kernel from refusing DNS queries while agentd restarts. A resolver
 * gives up at once when it is refused, but repeats a query that gets no answer. */
static const char *silence_rules(const struct net_plan *p, char ret[SILENCE_RULES_BYTES])
{
    char gateway[IP_CHARS + 1];

    for (size_t i = 0; i < p->subnet_count; i++) {
        if (p->subnets[i].gateway.family != IP_V4)
            continue;
        (void)ip_format(&p->subnets[i].gateway, gateway);
        /* Only the reset that answers a SYN has sequence number 0. */
        (void)snprintf(ret, SILENCE_RULES_BYTES,
                       "icmp type destination-unreachable ct protocol udp ct reply ip saddr %s "
                       "ct reply proto-src 53 drop\n"
                       "ip saddr %s tcp sport 53 tcp flags & rst == rst tcp sequence 0 drop\n",
                       gateway, gateway);
        return ret;
    }
    return "";
}

enum { PROXY_RULE_BYTES = 2 * (80 + 2 * IP_CHARS) };

/* Writes the rules that give the connections of the host's proxy this node's address, to which
 * every other router has a route. */
static const char *proxy_rule(const struct net_plan *p, char ret[PROXY_RULE_BYTES])
{
    char requests[IP_CHARS + 1], tunnels[IP_CHARS + 1], self[IP_CHARS + 1];

    if (!p->proxied || p->self_address.family != IP_V4)
        return "";
    (void)ip_format(&p->self_address, self);
    (void)snprintf(ret, PROXY_RULE_BYTES,
                   "iifname \"" NAMES_UP "\" ip saddr %s meta l4proto tcp snat to %s:%d-65535\n"
                   "iifname \"" NAMES_UP "\" ip saddr %s meta l4proto tcp snat to %s:1024-%d\n",
                   ip_format(&PLAN_PROXY_SOURCE, requests), self, PLAN_REQUEST_PORT_MIN,
                   ip_format(&PLAN_TUNNEL_SOURCE, tunnels), self, PLAN_REQUEST_PORT_MIN - 1);
    return ret;
}

/* Makes the ingress network's R itself refuse the neighbours' TCP probes, so that the answer
 * depends on no task, and no balancer counts them. The first translation of a connection is its
 * only one. R's own probes get the node's address, to which the other routers have a route. */
static int put_probe_rules(const struct overlay *o, const struct net_plan *p, struct buf *text)
{
    const struct ip router = names_link(o->index).router;
    char self[IP_CHARS + 1], own[IP_CHARS + 1];

    if (!p->ingress || p->self_address.family != IP_V4)
        return 0;
    (void)ip_format(&p->self_address, self);
    (void)ip_format(&router, own);
    return buf_printf(
        text,
        "chain probed { type nat hook prerouting priority dstnat - 1; policy accept;\n"
        "iifname \"" NAMES_UP "\" ip ttl %d-%d meta l4proto tcp "
        "tcp option maxseg size %d dnat to %s:%d\n"
        "ip daddr %s tcp dport %d dnat to %s\n}\n"
        "chain probing { type nat hook postrouting priority srcnat - 1; policy accept;\n"
        "tcp dport %d fib saddr type local snat to %s\n}\n",
        DIAL_MARK_TTL_MIN, DIAL_MARK_TTL, DIAL_MARK_MSS, own, NET_PROBE_PORT, self, NET_PROBE_PORT,
        own, NET_PROBE_PORT, self);
}

/* A node whose agent is silent has no routes to tasks that have started since. Packets of other
 * nodes keep their TTL, because an outdated route may lead them in a circle. */
static int put_unheard_rules(const struct net_plan *p, struct buf *text)
{
    char task[IP_CHARS + 1];
    int rc = buf_append_str(
        text, "chain unheard { type filter hook forward priority filter; policy accept;\n");

    for (size_t i = 0; rc == 0 && p->ways_back && i < p->endpoint_count; i++) {
        const struct plan_endpoint *x = &p->endpoints[i];

        if (x->peer >= 0 && p->peers[x->peer].unheard && x->v4.family == IP_V4)
            rc = buf_printf(text,
                            "ip daddr %s iifname != \"" NAMES_VXLAN
                            "\" ip ttl set " NAMES_WAY_BACK_TTL "\n",
                            ip_format(&x->v4, task));
    }
    return rc == 0 ? buf_append_str(text, "}\n") : rc;
}

/* Lets R fragment a UDP datagram that does not fit into the network. Linux sets "don't fragment" on
 * every datagram that fits its own link, and few programs send a lost one again. A sender that sets
 * this flag may leave the id 0 (RFC 6864), so the checksum then tells its fragments apart.
 *
 * Only the uplink brings larger packets. The chain is on that device, because recent kernels let no
 * later hook write the flag. If the kernel refuses the chain, senders get an error with the MTU. */
static void program_fragments(struct overlay *o, const struct net_plan *p)
{
    if (o->fragments_up == o->up && o->fragments_mtu == p->mtu)
        return;
    CLEANUP_FREE char *text =
        xasprintf("chain fragments { type filter hook ingress device \"" NAMES_UP "\" "
                  "priority filter; policy accept;\n"
                  "ip length <= %u accept\n"
                  "ip protocol udp ip frag-off 0x4000 ip id 0 ip id set udp checksum\n"
                  "ip protocol udp ip frag-off 0x4000 ip frag-off set 0\n}\n",
                  p->mtu);
    struct err e = { 0 };

    o->fragments_up = o->up;
    o->fragments_mtu = p->mtu;
    static_table_deinit(&o->uplink_table); /* the chain may have gone with an earlier device */
    if (static_table_apply(&o->uplink_table, text, &e) == 0)
        return;
    static_table_deinit(&o->uplink_table);
    log_warn("net.fragments", "network=%s error=\"%s\"", o->id, e.message);
}

/* Writes the chains of the link to the host. Packets that tasks send there get the link's address,
 * so that networks may have the same subnets. An internal network sends only answers. Tasks cannot
 * send VXLAN to a node, which would take it for another node's packet of any network. */
static int put_uplink_rules(const struct net_plan *p, const char *more_nat, struct buf *text)
{
    CLEANUP_FREE char *vxlan = xasprintf("udp dport %u ", p->data_path_port);

    return buf_printf(text,
                      "chain forward { type filter hook forward priority filter; policy accept;\n"
                      "iifname \"" NAMES_UP "\" oifname \"" NAMES_UP "\" drop\n"
                      "oifname \"" NAMES_UP "\" %sct state new drop\n}\n"
                      "chain post { type nat hook postrouting priority srcnat; policy accept;\n"
                      "oifname \"" NAMES_UP "\" masquerade\n%s}\n",
                      p->internal ? "" : vxlan, more_nat);
}

static int program_table(struct overlay *o, const struct net_plan *p, struct err *e)
{
    CLEANUP_BUF struct buf text = BUF_INIT(ROUTER_TABLE_BYTES_MAX);
    char resolver[RESOLVER_RULE_BYTES], silence[SILENCE_RULES_BYTES], proxy[PROXY_RULE_BYTES];
    int rc = buf_printf(&text,
                        "chain pre { type nat hook prerouting priority dstnat; policy accept;\n"
                        "%s}\n"
                        "chain output { type filter hook output priority filter; policy accept;\n"
                        "%s}\n",
                        resolver_rule(p, resolver), silence_rules(p, silence));

    if (rc < 0 || put_uplink_rules(p, proxy_rule(p, proxy), &text) < 0 ||
        put_probe_rules(o, p, &text) < 0 || replicas_write_router(p, &text) < 0 ||
        put_unheard_rules(p, &text) < 0 || isolation_write(p, IP_V4, &text) < 0)
        return err_set(e, ERR_TOO_BIG, "nftables: the router's table is too large");
    return static_table_apply(&o->router_table, buf_str(&text), e);
}

static int program_table6(struct overlay *o, const struct net_plan *p, struct err *e)
{
    CLEANUP_BUF struct buf text = BUF_INIT(ROUTER_TABLE_BYTES_MAX);

    if (isolation_write(p, IP_V6, &text) < 0)
        return err_set(e, ERR_TOO_BIG, "nftables: the router's table is too large");
    return static_table_apply(&o->router_table6, buf_str(&text), e);
}

/* A failure costs the network only its way out by IPv6, to which R then gets no route. */
static void keep_egress6(struct overlay *o, const struct net_plan *p, struct differences *d)
{
    CLEANUP_BUF struct buf text = BUF_INIT(ROUTER_TABLE_BYTES_MAX);
    struct err e = { 0 };

    if (!o->egress6 || put_uplink_rules(p, "", &text) < 0 ||
        (!ipv6_is_on_link(o->host->ns, o->index) &&
         buf_append_str(&text, EGRESS_REFUSAL(NAMES_TASK_LINKS)) < 0))
        return;
    int rc = d->repair ? static_table_apply(&o->egress_table6, buf_str(&text), &e) : 0;

    if (rc == 0 && o->egress_table6.dump != NULL)
        rc = static_table_check(&o->egress_table6, d, &e);
    if (d->repair)
        egress_note_error(&o->egress_error6, rc, &e);
}

static int begin(struct overlay *o, const struct net_plan *p, struct err *e)
{
    o->v6 = false;
    for (size_t i = 0; i < p->subnet_count; i++)
        o->v6 = o->v6 || p->subnets[i].subnet.address.family == IP_V6;
    o->egress6 = o->v6 && !p->internal;
    if (p->self_vtep.family == 0)
        return err_set(e, ERR_UNAVAILABLE, "the managers do not know this node's address yet");
    if (p->vni == 0 || p->vni >= 1u << 24)
        return err_set(e, ERR_INVALID, "VNI %u", p->vni);
    return 0;
}

int overlay_apply(struct overlay *o, const struct net_plan *p, struct err *e)
{
    struct differences d = { .repair = true };
    int rc = begin(o, p, e);

    if (rc == 0 && (!o->devices_known || o->mtu != p->mtu || o->vni != p->vni ||
                    o->port != p->vxlan_port || !ip_equal(&o->vtep, &p->self_vtep))) {
        o->state.known = false;
        rc = overlay_devices(o, p, &d, e);
        o->devices_known = rc == 0;
    }
    /* The tables come first: a route to a new task lets connections in (replicas.h, isolation.h).
     */
    if (rc == 0)
        rc = program_table(o, p, e);
    if (rc == 0 && p->ingress && o->v6)
        rc = program_table6(o, p, e);
    if (rc == 0) {
        program_fragments(o, p);
        keep_egress6(o, p, &d);
        overlay_want(o, p);
        rc = reconcile_apply(&o->state, e);
    }
    if (rc < 0)
        overlay_doubt(o);
    return rc;
}

int overlay_check(struct overlay *o, const struct net_plan *p, struct differences *d, struct err *e)
{
    size_t before = d->count;
    int rc = begin(o, p, e);

    if (rc == 0)
        rc = overlay_devices(o, p, d, e);
    if (rc == 0) {
        keep_egress6(o, p, d);
        overlay_want(o, p);
        rc = reconcile_check(&o->state, d, e);
    }
    if (rc == 0)
        rc = static_table_check(&o->router_table, d, e);
    if (rc == 0)
        rc = static_table_check(&o->router_table6, d, e);
    if (rc == 0 && d->repair)
        program_fragments(o, p);
    if (rc == 0)
        rc = static_table_check(&o->uplink_table, d, e);
    if (rc < 0 || (!d->repair && d->count > before))
        overlay_doubt(o);
    return rc;
}
