#include "agentd/networks/overlay/attach.h"

#include <inttypes.h>
#include <linux/rtnetlink.h>
#include <stdio.h>

#include "agentd/networks/linux/netns.h"
#include "agentd/networks/linux/nft.h"
#include "agentd/networks/overlay/answers.h"
#include "agentd/networks/overlay/names.h"
#include "agentd/networks/overlay/replicas.h"
#include "common/assert.h"
#include "common/hash.h"
#include "common/log.h"

enum { TABLE_BASE = 7700, PREFERENCE_BASE = 7700, INTERFACES_MAX = 256 };

struct leg { /* one network of the task */
    const struct attach_network *network;
    struct ip_net v4, v6; /* the task's own; family 0 = none */
    struct ip_net shown;  /* what the container has in place of v4 (replicas.h) */
    const struct plan_subnet *subnet4, *subnet6;
    int device;
};

struct work {
    const struct attach *a;
    struct nl nl; /* in the task's namespace */
    struct links links;
    struct leg legs[ATTACH_NETWORKS_MAX];
    size_t count;
    /* The network of a replica's hostname, and that of its published ports; NULL = none. */
    const struct leg *home, *published;
    bool other_default, other_default6; /* the engine made a default route */
    struct reconcile state;             /* addresses, routes, rules */
    bool changed;
};

/* ---- what it should have ---- */

static const struct plan_subnet *subnet_of(const struct net_plan *p, const struct ip *ip)
{
    for (size_t i = 0; i < p->subnet_count; i++)
        if (ip_net_has(&p->subnets[i].subnet, ip))
            return &p->subnets[i];
    return NULL;
}

static int leg_init(struct leg *leg, const struct attach_network *n, struct err *e)
{
    *leg = (struct leg){ .network = n };
    for (size_t i = 0; i < n->attachment->n_addresses; i++) {
        struct ip_net x;
        int rc = ip_net_parse(n->attachment->addresses[i], &x, e);

        if (rc < 0)
            return rc;
        if (x.address.family == IP_V4 && leg->v4.address.family == 0)
            leg->v4 = x;
        else if (x.address.family == IP_V6 && leg->v6.address.family == 0)
            leg->v6 = x;
    }
    if (ip_net_parse(n->attachment->replica_address, &leg->shown, NULL) < 0 ||
        leg->shown.address.family != IP_V4)
        leg->shown = leg->v4;
    if (leg->v4.address.family != 0)
        leg->subnet4 = subnet_of(n->plan, &leg->v4.address);
    if (leg->v6.address.family != 0)
        leg->subnet6 = subnet_of(n->plan, &leg->v6.address);
    if (leg->subnet4 == NULL && leg->subnet6 == NULL)
        return err_set(e, ERR_INVALID, "no address in a subnet of the network");
    return 0;
}

/* Finds the network for the default route: the first that leads out of the cluster, ingress only
 * when there is no other. */
static const struct leg *default_leg(const struct work *w, uint8_t family)
{
    const struct leg *ingress = NULL;

    for (size_t i = 0; i < w->count; i++) {
        const struct net_plan *p = w->legs[i].network->plan;

        if (family == IP_V6 && w->legs[i].subnet6 == NULL)
            continue;
        if (!p->internal && !p->ingress)
            return &w->legs[i];
        if (p->ingress && ingress == NULL)
            ingress = &w->legs[i];
    }
    return ingress;
}

/* Adds a default route as its two halves, which take precedence over the engine's. */
static void want_halves(struct work *w, struct route half)
{
    half.destination.prefix = 1;
    objects_add_route(&w->state.want, &half);
    half.destination.address.bytes[0] = 0x80;
    objects_add_route(&w->state.want, &half);
}

static void want_routes(struct work *w, const struct leg *leg, const struct ip_net *own,
                        const struct plan_subnet *subnet, uint32_t table)
{
    bool v4 = own->address.family == IP_V4;
    const struct ip *via = v4 ? &subnet->gateway : &NAMES_ROUTER6;
    bool is_default = leg == default_leg(w, own->address.family);
    bool other_default = v4 ? w->other_default : w->other_default6;
    struct route gateway = { .destination = { *via, (uint8_t)ip_bits(via) },
                             .device = leg->device,
                             .source = own->address };
    struct route all = { .destination = { .address = { .family = own->address.family } },
                         .device = leg->device,
                         .via = *via,
                         .source = own->address };
    struct route rest = all;

    rest.destination = subnet->subnet;
    if (v4 && leg == w->published) /* all that arrives there is for the address of the hostname */
        gateway.source = rest.source = w->home->shown.address;
    objects_add_address(&w->state.want, leg->device, &own->address, subnet->subnet.prefix);
    if (v4)
        objects_add_route(&w->state.want, &gateway);
    objects_add_route(&w->state.want, &rest);
    if (is_default && !other_default)
        objects_add_route(&w->state.want, &all);
    else if (is_default && w->a->overrides_default)
        want_halves(w, all);
    /* IPv6 would note a path's MTU in the address's table, which unbound sockets do not read. */
    if (!other_default && (w->count == 1 || (!v4 && is_default)))
        return;
    all.table = table;
    objects_add_route(&w->state.want, &all);
    objects_add_rule(&w->state.want,
                     &(struct rule){ .preference = table - TABLE_BASE + PREFERENCE_BASE,
                                     .source = own->address,
                                     .table = table });
}

/* Finds the network that answers at 127.0.0.11: the first one, as in resolv.conf. */
static const struct leg *resolver_leg(const struct work *w)
{
    for (size_t i = 0; i < w->count; i++)
        if (w->legs[i].subnet4 != NULL)
            return &w->legs[i];
    return NULL;
}

/* Routes 127.0.0.11 to the gateway. The route is in the local table, where it is more specific than
 * the kernel's 127.0.0.0/8. Unlike a socket in the task, it leaves port 53 to the application; and
 * unlike address translation there, it needs no connection tracking. There is no such route when
 * the engine's own name server has the address. */
static void want_resolver(struct work *w)
{
    const struct leg *leg = resolver_leg(w);

    if (leg == NULL || w->a->engine_resolver)
        return;
    objects_add_route(&w->state.want, &(struct route){ .destination = { NAMES_RESOLVER, 32 },
                                                       .device = leg->device,
                                                       .via = leg->subnet4->gateway,
                                                       .source = leg->shown.address,
                                                       .table = RT_TABLE_LOCAL });
}

/* Leads the answers of a published port from the address of the hostname back into the ingress
 * network: by their destination there, or by the mark of a client from outside. */
static void want_published(struct work *w)
{
    if (w->published == NULL)
        return;
    objects_add_route(&w->state.want,
                      &(struct route){ .destination = w->published->subnet4->subnet,
                                       .device = w->published->device,
                                       .via = w->published->subnet4->gateway,
                                       .table = (uint32_t)(TABLE_BASE + w->home->device) });
    objects_add_rule(&w->state.want,
                     &(struct rule){ .preference = PREFERENCE_BASE,
                                     .source = w->home->shown.address,
                                     .mark = REPLICAS_MARK_PUBLISHED,
                                     .mark_mask = UINT32_MAX,
                                     .table = (uint32_t)(TABLE_BASE + w->published->device) });
}

static void want(struct work *w)
{
    for (size_t i = 0; i < w->count; i++) {
        const struct leg *leg = &w->legs[i];
        uint32_t table = (uint32_t)(TABLE_BASE + leg->device);

        if (leg->subnet4 != NULL)
            want_routes(w, leg, &leg->shown, leg->subnet4, table);
        if (leg->subnet6 != NULL)
            want_routes(w, leg, &leg->v6, leg->subnet6, table);
    }
    want_resolver(w);
    want_published(w);
}

/* ---- interfaces ---- */

static int load(struct work *w, struct err *e)
{
    return links_load(&w->links, &w->nl, e);
}

static int free_name(const struct work *w, char ret[NAMES_BYTES], struct err *e)
{
    for (unsigned i = 0; i < INTERFACES_MAX; i++) {
        (void)snprintf(ret, NAMES_BYTES, "eth%u", i);
        if (links_by_name(&w->links, ret) == NULL)
            return 0;
    }
    return err_set(e, ERR_TOO_BIG, "no name left for an interface");
}

static int make_interface(struct work *w, struct leg *leg, struct err *e)
{
    const struct attach_network *n = leg->network;
    const struct link *l;
    char name[NAMES_BYTES];
    struct overlay_task t = { .task_id = w->a->task_id,
                              .ns = w->a->ns,
                              .name = name,
                              .v4 = leg->v4.address,
                              .v6 = leg->v6.address };
    int rc;

    w->changed = true;
    /* Removes the link that an agent which died in here has left, before a name is chosen: without
     * its tag the task's end looks foreign, and the new interface would be eth1. */
    overlay_remove_task(n->overlay, w->a->task_id);
    rc = load(w, e);
    l = rc == 0 ? links_by_tag(&w->links, n->plan->id) : NULL;
    if (l != NULL) { /* its other end is gone or belongs to another task */
        link_put_delete(&w->nl, l->index, 0);
        rc = nl_commit_all(&w->nl, e, "remove %s", l->name);
        if (rc == 0)
            rc = load(w, e);
    }
    if (rc == 0)
        rc = free_name(w, name, e);
    if (rc == 0)
        rc = overlay_add_task(n->overlay, n->plan, &t, e);
    if (rc == 0)
        rc = load(w, e);
    l = rc == 0 ? links_by_name(&w->links, name) : NULL;
    if (rc == 0 && l == NULL)
        rc = err_set(e, ERR_IO, "%s did not appear", name);
    if (rc < 0)
        return rc;
    struct link_change c = { .index = l->index, .tag = n->plan->id };
    link_put_change(&w->nl, &c, 0);
    return nl_commit_all(&w->nl, e, "tag %s", name);
}

static int allow_v6(const struct work *w, const char *device, struct err *e)
{
    char off[64], ra[64], lo[] = "ipv6/conf/lo/disable_ipv6";
    struct netns_setting s[] = {
        { .path = lo, .value = "0" },
        { .path = off, .value = "0" },
        { .path = ra, .value = "0" },
    };

    (void)snprintf(off, sizeof(off), "ipv6/conf/%s/disable_ipv6", device);
    (void)snprintf(ra, sizeof(ra), "ipv6/conf/%s/accept_ra", device);
    return netns_settings(w->a->ns, s, ARRAY_LEN(s), true, NULL, e);
}

/* Lets answers from 127.0.0.11 in. Only R is on the link, and it forwards no packet from or to a
 * loopback address, so what the task serves on 127.0.0.1 stays private. */
static int allow_resolver(struct work *w, struct err *e)
{
    const struct leg *leg = resolver_leg(w);
    const struct link *l = leg != NULL ? links_by_index(&w->links, leg->device) : NULL;
    char path[64];
    struct netns_setting s = { .path = path, .value = "1" };
    size_t changed = 0;

    if (l == NULL)
        return 0;
    (void)snprintf(path, sizeof(path), "ipv4/conf/%s/route_localnet", l->name);
    int rc = netns_settings(w->a->ns, &s, 1, true, &changed, e);
    w->changed = w->changed || changed > 0;
    return rc;
}

static int leg_devices(struct work *w, struct leg *leg, struct err *e)
{
    const struct attach_network *n = leg->network;
    const struct link *l = links_by_tag(&w->links, n->plan->id);
    int rc = 0;

    if (l == NULL || overlay_task_link(n->overlay, w->a->task_id) == 0)
        rc = make_interface(w, leg, e);
    if (rc == 0)
        rc = load(w, e);
    l = rc == 0 ? links_by_tag(&w->links, n->plan->id) : NULL;
    if (rc == 0 && l == NULL)
        rc = err_set(e, ERR_IO, "its interface vanished");
    if (rc == 0 && leg->subnet6 != NULL)
        rc = allow_v6(w, l->name, e);
    if (rc < 0)
        return rc;
    leg->device = l->index;
    if (!l->up || l->mtu != n->plan->mtu) {
        struct link_change c = { .index = l->index, .up = true, .mtu = n->plan->mtu };

        w->changed = true;
        link_put_change(&w->nl, &c, 0);
        rc = nl_commit_all(&w->nl, e, "set %s", l->name);
    }
    return rc;
}

static int lo_up(struct work *w, struct err *e)
{
    const struct link *lo = links_by_name(&w->links, "lo");
    struct link_change c = { .up = true };

    if (lo == NULL || lo->up)
        return 0;
    c.index = lo->index;
    link_put_change(&w->nl, &c, 0);
    return nl_commit_all(&w->nl, e, "set lo");
}

/* ---- a replica's address ---- */

static void find_home(struct work *w)
{
    const struct leg *first = &w->legs[0];

    if (w->count == 0 || first->subnet4 == NULL ||
        first->network->attachment->replica_address[0] == '\0')
        return;
    w->home = first;
    /* A task whose only way out is the ingress network needs its own address there. */
    for (const struct leg *leg = first + 1; leg < w->legs + w->count; leg++)
        if (leg->network->plan->ingress && leg->subnet4 != NULL && leg != default_leg(w, IP_V4))
            w->published = leg;
}

static size_t replica_links(const struct work *w, struct replica_link ret[ATTACH_NETWORKS_MAX])
{
    size_t count = 0;

    for (const struct leg *leg = w->legs; leg < w->legs + w->count; leg++) {
        bool published = leg == w->published;
        struct replica_link l = { .device = leg->device,
                                  .task = leg->v4.address,
                                  .replica = (published ? w->home : leg)->shown.address,
                                  .ingress = published ? &leg->subnet4->subnet : NULL };

        if (leg->subnet4 != NULL && !ip_equal(&l.task, &l.replica))
            ret[count++] = l;
    }
    return count;
}

static int write_table(struct work *w, const char *text, struct err *e)
{
    /* They let the answers to a marked connection have its mark. */
    static const struct netns_setting marks[] = {
        { .path = "ipv4/tcp_fwmark_accept", .value = "1" },
        { .path = "ipv4/fwmark_reflect", .value = "1" },
        { .path = "ipv4/conf/all/src_valid_mark", .value = "1" },
    };
    size_t count = w->published != NULL ? ARRAY_LEN(marks) : 0;
    int rc = netns_settings(w->a->ns, marks, count, true, NULL, e);

    if (rc < 0)
        return rc;
    struct nft *nft = nft_open(w->a->ns, e);

    if (nft == NULL)
        return -e->code;
    rc = nft_apply(nft, text, e);
    nft_close(nft);
    return rc;
}

/* Writes a table of the task when it is missing or outdated, as after `nft flush ruleset` in the
 * container. An empty chain is named after the table's text, so that one request tells. Returns 1
 * if it has written the table. */
static int keep_table(struct work *w, const char *table, const char *text, struct err *e)
{
    char stamp[32];

    (void)snprintf(stamp, sizeof(stamp), "text-%016" PRIx64, hash_str(text, 0));
    if (nft_has_chain(w->a->ns, table, stamp))
        return 0;
    CLEANUP_FREE char *stamped = xasprintf("%sadd chain ip %s %s\n", text, table, stamp);
    int rc = write_table(w, stamped, e);

    return rc < 0 ? rc : 1;
}

static int translate(struct work *w, struct err *e)
{
    CLEANUP_BUF struct buf text = BUF_INIT(ATTACH_NETWORKS_MAX * 2048);
    struct replica_link links[ATTACH_NETWORKS_MAX];
    size_t count = replica_links(w, links);

    if (count == 0)
        return 0;
    if (replicas_write_task(links, count, &text) < 0)
        return err_set(e, ERR_TOO_BIG, "nftables: the task's table is too large");
    int rc = keep_table(w, NAMES_REPLICA_TABLE, buf_str(&text), e);

    w->changed = w->changed || rc > 0;
    return MIN(rc, 0);
}

/* ---- answers to datagrams ---- */

static bool has_default_route(const struct work *w, const struct leg *leg)
{
    return leg == default_leg(w, IP_V4) && (!w->other_default || w->a->overrides_default);
}

/* A new table does not count as a repair, because a port may be published after the task's start.
 * A failure does not stop the task, whose other traffic works without the table. */
static void lead_answers(struct work *w)
{
    CLEANUP_BUF struct buf text = BUF_INIT(ATTACH_NETWORKS_MAX * 2048);
    struct answers_link links[ATTACH_NETWORKS_MAX];
    struct err e = { 0 };
    size_t count = 0;

    for (const struct leg *leg = w->legs; leg < w->legs + w->count; leg++) {
        bool published = leg == w->published;

        if (leg->subnet4 == NULL || has_default_route(w, leg) ||
            !answers_needed(leg->network->plan, w->a->task_id))
            continue;
        links[count++] =
            (struct answers_link){ .device = leg->device,
                                   .subnet = ip_net_base(&leg->subnet4->subnet),
                                   .address = (published ? w->home : leg)->shown.address,
                                   .mark = published ? REPLICAS_MARK_PUBLISHED : 0 };
    }
    if (count == 0)
        return;
    int rc = answers_write(links, count, &text);

    if (rc == 0)
        rc = keep_table(w, NAMES_ANSWERS_TABLE, buf_str(&text), &e);
    if (rc < 0)
        log_warn("net.answers", "task=%s error=\"%s\" retry=yes", w->a->task_id,
                 err_message(&e, rc));
}

/* ---- addresses and routes ---- */

static bool is_ours(void *ctx, const struct object *x)
{
    const struct work *w = ctx;
    const struct link *l = links_by_index(&w->links, (int)x->device);

    return x->kind != OBJECT_ADDRESS || (l != NULL && link_tag(l) != NULL);
}

static void on_default(void *ctx, const struct nlmsghdr *nlh)
{
    bool *found = ctx;

    if (nlh == NULL) {
        *found = false;
        return;
    }
    const struct rtmsg *m = mnl_nlmsg_get_payload(nlh);
    if (nlh->nlmsg_type == RTM_NEWROUTE && mnl_nlmsg_get_payload_len(nlh) >= sizeof(*m) &&
        m->rtm_dst_len == 0 && m->rtm_type == RTN_UNICAST && m->rtm_table == RT_TABLE_MAIN &&
        m->rtm_protocol != NAMES_PROTOCOL)
        *found = true;
}

static int find_default(struct work *w, uint8_t af, bool *found, struct err *e)
{
    struct nl_request r;
    struct rtmsg m = { .rtm_family = af };

    (void)nl_request(&r, RTM_GETROUTE, NLM_F_DUMP, &m, sizeof(m));
    return nl_ask(&w->nl, &r, on_default, found, e);
}

static int program(struct work *w, struct err *e)
{
    struct differences d = { .repair = true };
    int rc = find_default(w, AF_INET, &w->other_default, e);

    if (rc == 0 && default_leg(w, IP_V6) != NULL)
        rc = find_default(w, AF_INET6, &w->other_default6, e);
    if (rc < 0)
        return rc;
    want(w);
    rc = reconcile_check(&w->state, &d, e);
    w->changed = w->changed || d.count > 0;
    return rc;
}

static int attach_in(struct work *w, struct err *e)
{
    int rc = load(w, e);

    for (size_t i = 0; rc == 0 && i < w->a->network_count; i++) {
        const struct attach_network *n = &w->a->networks[i];

        rc = leg_init(&w->legs[i], n, e);
        if (rc == 0)
            rc = overlay_links_load(n->overlay, e);
        if (rc == 0)
            rc = leg_devices(w, &w->legs[i], e);
        if (rc < 0)
            return err_wrap(e, rc, "network %s", n->plan->name);
        w->count++;
    }
    if (rc == 0)
        rc = lo_up(w, e);
    if (rc == 0)
        rc = allow_resolver(w, e);
    find_home(w);
    if (rc == 0)
        rc = translate(w, e);
    if (rc == 0)
        rc = program(w, e);
    if (rc == 0)
        lead_answers(w);
    for (size_t i = 0; rc == 0 && i < w->count; i++) {
        const struct attach_network *n = &w->a->networks[i];

        rc = overlay_apply(n->overlay, n->plan, e);
        if (rc < 0)
            return err_wrap(e, rc, "network %s", n->plan->name);
    }
    return rc;
}

int attach_task(const struct attach *a, bool *ret_changed, struct err *e)
{
    struct work *w;

    ASSERT(a->network_count <= ATTACH_NETWORKS_MAX);
    if (netns_same(a->ns, a->host_ns))
        return err_set(e, ERR_INVALID, "the task has the host's network namespace");
    for (size_t i = 0; i < a->network_count; i++)
        if (netns_same(a->ns, a->networks[i].overlay->ns))
            return err_set(e, ERR_INVALID, "the task has a router's network namespace");
    w = xcalloc(1, sizeof(*w));
    w->a = a;
    w->nl.fd = -1;
    w->state =
        (struct reconcile){ .nl = &w->nl,
                            .protocol = NAMES_PROTOCOL,
                            .kinds = 1 << OBJECT_ADDRESS | 1 << OBJECT_ROUTE | 1 << OBJECT_RULE,
                            .owns = is_ours,
                            .ctx = w };
    int rc = nl_open(&w->nl, NETLINK_ROUTE, a->ns, e);
    if (rc == 0)
        rc = attach_in(w, e);
    if (rc == 0)
        *ret_changed = w->changed;
    nl_close(&w->nl);
    links_deinit(&w->links);
    reconcile_deinit(&w->state);
    free(w);
    return rc;
}
