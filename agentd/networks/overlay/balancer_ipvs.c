/* Balances with IPVS, in a namespace L beside the router R. In R itself, IPVS would mistake the
 * answers of a backend that a task also talks to directly, from the same port, for its own. So R
 * sends packets for virtual addresses to L, with source ports below the ephemeral ones. L sends
 * what it balanced back to R, which marks these connections and returns their answers through L:
 *
 *   client -> R: VIP via lb0, source port to 1024..32767 -> L: mark by VIP -> IPVS: backend -> R ->
 *   backend -> R: connection came out of L -> L: from VIP -> R: source port back -> client
 *
 * The client's address stays. Published ports of the mesh come to R by up0 and go on to the mesh
 * address in L. Their clients cannot call a backend directly, so they keep their source ports. R
 * itself translates host-mode ports. */
#include <arpa/inet.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <netinet/in.h>
#include <unistd.h>

#include "agentd/networks/overlay/balancer.h"
#include "agentd/networks/overlay/balancer_internal.h"
#include "agentd/networks/overlay/flows.h"
#include "agentd/networks/linux/ipvs.h"
#include "agentd/networks/linux/link.h"
#include "agentd/networks/linux/netns.h"
#include "agentd/networks/overlay/nft_table.h"
#include "agentd/networks/overlay/names.h"
#include "common/assert.h"
#include "agentd/networks/linux/pairs.h"

struct balancer {
    char *pin; /* where L is pinned */
    struct balancer_side router, balancer;
    int router_ns;   /* borrowed */
    struct nl links; /* in R */
    struct ipvs ipvs;
    bool ready;                /* L, its link and its sockets exist */
    bool tuned;                /* router_wait() succeeded */
    bool is_new;               /* L is, so R may still track flows that nftables has balanced */
    bool has_had_replicas;     /* their connections outlast the last one */
    struct nl netfilter;       /* in R */
    const struct flows *flows; /* against which R's connections are to be checked; NULL: none */
    struct arena memory[2];
    size_t turn;
    const struct ipvs_state *state; /* as programmed last; NULL: unknown, read it from the kernel */
};

/* Timeouts in seconds for TCP, TCP after a FIN, and UDP. TCP has two hours and ten minutes, beyond
 * the kernel's first keepalive (7200 s): Docker Swarm's 900 s reset connections that were only
 * silent. UDP has as long as R remembers an answered flow; after that R may give its source port to
 * another flow. */
static const uint32_t timeouts[3] = { 7800, 120, 120 };

/* Settings of L. Connections whose backend is gone are reset at their next packet; a port that is
 * used again may go to another backend; persistence ends with its backend; statistics estimators
 * are off, for they cost time per service. */
static const struct netns_setting ipvs_settings[] = {
    { "ipv4/ip_forward", "1", false },
    { "ipv4/conf/all/rp_filter", "0", false },
    { "ipv4/conf/default/rp_filter", "0", false },
    { "ipv4/conf/all/send_redirects", "0", false },
    { "ipv4/conf/default/send_redirects", "0", false },
    { "ipv4/vs/expire_nodest_conn", "1", false },
    { "ipv4/vs/conn_reuse_mode", "1", false },
    { "ipv4/vs/expire_quiescent_template", "1", false },
    { "ipv4/vs/conntrack", "0", false },
    { "ipv4/vs/sloppy_tcp", "0", false },
    { "ipv4/vs/snat_reroute", "1", false },
    { "ipv4/vs/run_estimation", "0", true },
};

/* An ICMP error about a packet from L has the link's address, which leads it back through L
 * (balancer_side.c). Only L can translate the packet that it quotes. */
static const struct netns_setting router_settings[] = {
    { "ipv4/icmp_errors_use_inbound_ifaddr", "1", false },
    { "ipv4/conf/" NAMES_TO_BALANCER "/rp_filter", "0", false },
    { "ipv4/conf/" NAMES_TO_BALANCER "/send_redirects", "0", false },
};

/* ---- L ---- */

static void close_balancer(struct balancer *b, bool keep)
{
    if (b->ready)
        ipvs_close(&b->ipvs);
    b->ready = false;
    b->state = NULL;
    if (b->balancer.ns >= 0)
        close(b->balancer.ns);
    balancer_side_close(&b->balancer, true); /* removing the namespace removes its contents */
    if (!keep)
        balancer_remove_namespace(&b->links, b->pin);
}

static int add_address(struct nl *n, int device, const char *text, struct err *e)
{
    struct ifaddrmsg m = { .ifa_family = AF_INET,
                           .ifa_prefixlen = 30,
                           .ifa_index = (uint32_t)device };
    struct ip ip = { 0 };
    struct nlmsghdr *h;

    ASSERT(ip_parse(text, &ip, NULL) == 0);
    h = nl_message(n, RTM_NEWADDR, NLM_F_CREATE, &m, sizeof(m), 0);
    mnl_attr_put(h, IFA_LOCAL, 4, ip.bytes);
    mnl_attr_put(h, IFA_ADDRESS, 4, ip.bytes);
    return nl_commit_all(n, e, "address %s", text);
}

/* Sets one end of the link up and gives it its address. */
static int set_up(struct nl *n, const char *device, const char *address, struct err *e)
{
    struct link_change change = { .up = true };
    struct link link;
    int rc = link_find(n, device, &link, e);

    if (rc < 0)
        return rc;
    change.index = link.index;
    link_put_change(n, &change, 0);
    rc = nl_commit_all(n, e, "device %s", device);
    return rc < 0 || address == NULL ? rc : add_address(n, link.index, address, e);
}

/* Makes the link between R and L; replaces it when one end is missing. */
static int join(struct balancer *b, struct nl *inside, struct err *e)
{
    struct link_veth veth = { .name = NAMES_TO_BALANCER,
                              .peer_name = NAMES_TO_ROUTER,
                              .peer_ns = b->balancer.ns,
                              .mtu = 9216 };
    struct link here, there;
    bool have = link_find(&b->links, NAMES_TO_BALANCER, &here, NULL) == 0;
    int rc = 0;

    if (have && link_find(inside, NAMES_TO_ROUTER, &there, NULL) < 0) {
        link_put_delete(&b->links, here.index, 0);
        rc = nl_commit_all(&b->links, e, "device %s", NAMES_TO_BALANCER);
        have = false;
    }
    if (rc == 0 && !have) {
        link_put_veth(&b->links, &veth, 0);
        rc = nl_commit_all(&b->links, e, "device %s", NAMES_TO_BALANCER);
    }
    if (rc == 0)
        rc = set_up(&b->links, NAMES_TO_BALANCER, NAMES_ROUTER_ADDRESS, e);
    if (rc == 0)
        rc = set_up(inside, "lo", NULL, e);
    if (rc == 0)
        rc = set_up(inside, NAMES_TO_ROUTER, NAMES_BALANCER_ADDRESS, e);
    if (rc == 0)
        rc = netns_settings(b->router_ns, router_settings, ARRAY_LEN(router_settings), true, NULL,
                            e);
    return rc;
}

/* Opens the existing namespace L, or makes it. */
static int open_balancer(struct balancer *b, struct err *e)
{
    struct nl inside = NL_CLOSED;
    int ns = -1, rc = netns_open_pin(b->pin, &ns, e);

    if (rc == -ERR_NOT_FOUND) {
        netns_unpin(b->pin); /* the file is no namespace any more */
        rc = netns_create(b->pin, &ns, e);
        b->is_new = true;
    }
    if (rc == 0) {
        rc = balancer_side_open(&b->balancer, ns, NFT_MARKS, e);
        if (rc == 0)
            rc = nl_open(&inside, NETLINK_ROUTE, ns, e);
    }
    if (rc == 0)
        rc = join(b, &inside, e);
    nl_close(&inside);
    if (rc == 0)
        rc = ipvs_open(&b->ipvs, ns, e);
    if (rc == 0) {
        b->ready = true;
        rc = ipvs_set_timeouts(&b->ipvs, timeouts, e);
    }
    if (rc == 0)
        rc = netns_settings(ns, ipvs_settings, ARRAY_LEN(ipvs_settings), true, NULL, e);
    if (rc < 0)
        close_balancer(b, true);
    return rc;
}

/* Tells whether L and its link still exist. */
static bool is_whole(struct balancer *b)
{
    struct link link;

    return b->ready && link_find(&b->links, NAMES_TO_BALANCER, &link, NULL) == 0 && link.running;
}

/* ---- services ---- */

static_assert(NFT_SLOTS_MAX <= NFT_MARK_UDP, "a mark is a slot and this bit");

/* Adds a service and its backends. A draining backend is left out for UDP, so that its flows move
 * to others, unless it is the only one. */
static void add_service(struct ipvs_state *s, const struct nft_service *v, bool udp)
{
    uint32_t mark = (NFT_MARK_BASE + v->slot) | (udp ? NFT_MARK_UDP : 0);

    s->entries[s->count++] = (struct ipvs_entry){ .mark = mark };
    for (size_t k = 0; k < v->backend_count; k++) {
        const struct plan_backend *b = &v->backends[k];

        if (b->address.family == IP_V4 && (b->local || !v->local_only) &&
            !(udp && b->draining && v->count > 0))
            s->entries[s->count++] =
                (struct ipvs_entry){ mark, ip_number(&b->address),
                                     b->target != 0 ? b->target : v->target, b->draining ? 0 : 1 };
    }
}

static const struct ipvs_state *state_of(const struct nft_model *m, struct arena *a)
{
    struct ipvs_state *s = ARENA_NEW(a, struct ipvs_state);
    size_t most = 0;

    for (size_t i = 0; i < m->service_count; i++)
        most += 2 * (1 + m->services[i].backend_count);
    s->entries = arena_array(a, most + 1, sizeof(*s->entries));
    for (size_t i = 0; i < m->service_count; i++) {
        const struct nft_service *v = &m->services[i];
        bool udp = v->kind == NFT_PORT && v->id >> 16 == IPPROTO_UDP;

        if (!udp)
            add_service(s, v, false);
        if (udp || v->kind == NFT_VIP)
            add_service(s, v, true);
    }
    ipvs_sort(s);
    return s;
}

static int apply_services(struct balancer *b, struct arena *a, struct err *e)
{
    const struct ipvs_state *want = state_of(nft_table_model(b->balancer.table), a);
    struct ipvs_state found;
    int rc = 0;

    if (b->state == NULL)
        rc = ipvs_dump(&b->ipvs, &found, a, e);
    if (rc == 0)
        rc = ipvs_change(&b->ipvs, b->state != NULL ? b->state : &found, want, e);
    b->state = rc == 0 ? want : NULL;
    return rc;
}

/* Shortens R's TIME_WAIT. R gives each connection a source port of its own until it forgets the
 * connection; with the kernel's two minutes, 264 new connections per second used up all ports. The
 * ingress network needs a full minute, as the backends have it: many clients may share one address
 * there. */
static void router_wait(struct balancer *b, const struct net_plan *p)
{
    const struct netns_setting wait = { "netfilter/nf_conntrack_tcp_timeout_time_wait",
                                        p->ingress ? "60" : "10", true };

    b->tuned = netns_settings(b->router_ns, &wait, 1, true, NULL, NULL) == 0;
}

/* Lists the flows that R translates itself, of host-mode ports and of replicas' addresses; NULL
 * when there are none. */
static const struct flows *host_flows(struct balancer *b, const struct net_plan *p, struct arena *a)
{
    b->has_had_replicas |= p->replica_count > 0;
    if (b->has_had_replicas)
        return flows_make(p, NULL, a);
    for (size_t i = 0; i < p->port_count; i++) {
        if (p->ports[i].host_mode)
            return flows_make(p, NULL, a);
    }
    return NULL;
}

/* Forgets, once for a new L, the flows that nftables has balanced. A flow to a replica's address
 * looks the same, so apply() does this at once, before tasks begin such flows. */
static int forget_bypasses(struct balancer *b, struct err *e)
{
    size_t count;
    int rc = b->is_new ? conntrack_forget(&b->netfilter, flows_bypass_ipvs, NULL, &count, e) : 0;

    if (rc == 0)
        b->is_new = false;
    return rc;
}

/* Programs L before R, so that L knows a service before packets for it arrive. */
static int apply(struct balancer *b, const struct net_plan *p, struct err *e)
{
    struct arena *a = &b->memory[b->turn];
    const struct nft_model *was;
    int rc = 0;

    if (!b->ready)
        rc = open_balancer(b, e);
    if (rc < 0)
        return err_wrap(e, rc, "ipvs balancer");
    if (!b->tuned)
        router_wait(b, p);
    arena_reset(a);
    b->turn ^= 1;
    b->flows = NULL;
    rc = balancer_side_apply(&b->balancer, p, &was, e);
    if (rc == 0)
        rc = apply_services(b, a, e);
    if (rc == 0)
        rc = balancer_side_apply(&b->router, p, &was, e);
    if (rc == 0) {
        b->flows = host_flows(b, p, a);
        (void)forget_bypasses(b, NULL); /* forget_stale() tries again and reports a failure */
        return 0;
    }
    /* The arena of b->state is reset by the next call but one. */
    b->state = NULL;
    return err_wrap(e, rc, "ipvs balancer");
}

static int forget_stale(struct balancer *b, struct err *e)
{
    size_t count;
    int rc = forget_bypasses(b, e);

    if (rc < 0 || b->flows == NULL)
        return rc;
    struct flows flows = *b->flows;

    rc = conntrack_forget(&b->netfilter, flows_stale_port, &flows, &count, e);
    if (rc == 0)
        b->flows = NULL;
    return rc;
}

static void compare_services(const struct ipvs_state *want, const struct ipvs_state *have,
                             struct differences *d)
{
    struct pairs p = PAIRS(have->entries, have->count, want->entries, want->count, ipvs_compare);

    while (pairs_next(&p)) {
        const struct ipvs_entry *x = p.have, *y = p.want, *either = y != NULL ? y : x;
        const char *problem = x == NULL                ? "missing"
                              : y == NULL              ? "unexpected"
                              : x->weight != y->weight ? "differs: weight"
                                                       : NULL;
        char text[INET_ADDRSTRLEN];
        struct in_addr in = { .s_addr = htonl(either->address) };

        if (problem != NULL && either->address == 0)
            differences_add(d, "ipvs", problem, "mark 0x%x", either->mark);
        else if (problem != NULL)
            differences_add(d, "ipvs", problem, "mark 0x%x to %s:%u", either->mark,
                            inet_ntop(AF_INET, &in, text, sizeof(text)), either->port);
    }
}

static int check_services(struct balancer *b, struct differences *d, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct ipvs_state have;
    size_t before = d->count;
    int rc;

    if (b->state == NULL)
        return 0;
    rc = ipvs_dump(&b->ipvs, &have, &a, e);
    if (rc < 0)
        return rc;
    compare_services(b->state, &have, d);
    return d->repair && d->count > before ? ipvs_change(&b->ipvs, &have, b->state, e) : 0;
}

static int check(struct balancer *b, const struct net_plan *p, struct differences *d, struct err *e)
{
    size_t changed = 0;
    int rc;

    if (!is_whole(b)) {
        differences_add(d, "link", "missing", NAMES_TO_BALANCER);
        if (!d->repair)
            return 0;
        close_balancer(b, true);
        b->router.state.known = false; /* the link's routes were removed with it */
        rc = apply(b, p, e);
        if (rc < 0)
            return rc;
    }
    rc = netns_settings(b->balancer.ns, ipvs_settings, ARRAY_LEN(ipvs_settings), d->repair,
                        &changed, e);
    if (rc == 0 && changed > 0)
        differences_add(d, "setting", "differs: was changed", "%zu of the balancer", changed);
    if (rc == 0)
        rc = balancer_side_check(&b->balancer, p, d, e);
    if (rc == 0)
        rc = check_services(b, d, e);
    if (rc == 0)
        rc = balancer_side_check(&b->router, p, d, e);
    return rc;
}

/* ---- life ---- */

static void close_all(struct balancer *b, bool keep)
{
    if (b == NULL)
        return;
    balancer_side_close(&b->router, keep);
    close_balancer(b, keep);
    nl_close(&b->links);
    nl_close(&b->netfilter);
    arena_deinit(&b->memory[0]);
    arena_deinit(&b->memory[1]);
    free(b->pin);
    free(b);
}

static struct balancer *open_at(const struct balancer_router *r, struct err *e)
{
    struct balancer *b = xcalloc(1, sizeof(*b));

    b->pin = balancer_pin_path(r);
    b->router_ns = r->ns;
    b->links = b->netfilter = (struct nl)NL_CLOSED;
    b->balancer = b->router = BALANCER_SIDE_CLOSED;
    if (nl_open(&b->links, NETLINK_ROUTE, r->ns, e) < 0 ||
        nl_open(&b->netfilter, NETLINK_NETFILTER, r->ns, e) < 0 ||
        balancer_side_open(&b->router, r->ns, NFT_STEER, e) < 0 || open_balancer(b, e) < 0) {
        close_all(b, true);
        return NULL;
    }
    return b;
}

/* Makes a service with a scheduler, and loads both nftables tables. */
static int try_kernel(void *ctx, struct err *e)
{
    struct ipvs_entry service = { .mark = NFT_MARK_BASE };
    const struct ipvs_state none = { NULL, 0 }, one = { &service, 1 };
    const enum nft_role roles[] = { NFT_MARKS, NFT_STEER };
    const struct nft_model *was;
    struct ipvs v;
    int rc = ipvs_open(&v, -1, e);

    (void)ctx;
    if (rc < 0)
        return rc;
    rc = ipvs_change(&v, &none, &one, e);
    if (rc == 0)
        rc = ipvs_change(&v, &one, &none, e);
    ipvs_close(&v);
    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(roles); i++) {
        struct nft_table *t = nft_table_open(-1, roles[i], e);

        rc = t != NULL ? nft_table_apply_plan(t, balancer_trial_plan(), &was, e) : -ERR_UNSUPPORTED;
        nft_table_close(t, true);
    }
    return rc;
}

static int probe(struct err *e)
{
    int rc = netns_scratch(try_kernel, NULL, e);

    return rc < 0 ? err_wrap(e, rc, "ipvs balancer") : 0;
}

const struct balancer_ops balancer_ipvs = {
    .name = "ipvs",
    .probe = probe,
    .open = open_at,
    .close = close_all,
    .apply = apply,
    .check = check,
    .forget_stale = forget_stale,
};
