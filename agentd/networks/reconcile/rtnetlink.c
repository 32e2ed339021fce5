/* Writes objects as rtnetlink messages, and reads them. */
#include "agentd/networks/reconcile/internal.h"

#include <linux/fib_rules.h>
#include <linux/if_addr.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <netinet/in.h>
#include <string.h>

static uint8_t af(uint8_t family)
{
    return family == IP_V6 ? AF_INET6 : AF_INET;
}

static uint16_t bytes_of(uint8_t family)
{
    return family == IP_V6 ? 16 : 4;
}

/* ---- writing ---- */

/* Tells whether an address gets link scope, so that it is never the source of packets to other
 * links: IPv6 link-local ones, and 169.254.x.y/32. The /30s of links to the host are sources, for
 * masquerading. */
static bool is_of_link(const struct object *x)
{
    return x->family == IP_V6 ? x->key[0] == 0xfe
                              : x->key[0] == 169 && x->key[1] == 254 && x->prefix == 32;
}

static void put_address(const struct reconcile *r, const struct object *x, bool add, uint32_t tag)
{
    struct ifaddrmsg m = { .ifa_family = af(x->family),
                           .ifa_prefixlen = x->prefix,
                           .ifa_scope = is_of_link(x) ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE,
                           .ifa_index = x->device };
    struct nlmsghdr *h = nl_message(r->nl, add ? RTM_NEWADDR : RTM_DELADDR,
                                    add ? NLM_F_CREATE | NLM_F_REPLACE : 0, &m, sizeof(m), tag);

    mnl_attr_put(h, IFA_LOCAL, bytes_of(x->family), x->key);
    mnl_attr_put(h, IFA_ADDRESS, bytes_of(x->family), x->key);
    if (add) /* Skep makes the routes itself, and no other host can have the address */
        mnl_attr_put_u32(h, IFA_FLAGS,
                         x->family == IP_V6 ? IFA_F_NOPREFIXROUTE | IFA_F_NODAD
                                            : IFA_F_NOPREFIXROUTE);
}

static void put_neighbour(const struct reconcile *r, const struct object *x, bool add, uint32_t tag)
{
    struct ndmsg m = { .ndm_family = af(x->family),
                       .ndm_ifindex = (int)x->device,
                       .ndm_state = NUD_PERMANENT };
    struct nlmsghdr *h = nl_message(r->nl, add ? RTM_NEWNEIGH : RTM_DELNEIGH,
                                    add ? NLM_F_CREATE | NLM_F_REPLACE : 0, &m, sizeof(m), tag);

    mnl_attr_put(h, NDA_DST, bytes_of(x->family), x->key);
    if (add)
        mnl_attr_put(h, NDA_LLADDR, sizeof(x->mac), x->mac);
}

static void put_fdb(const struct reconcile *r, const struct object *x, bool add, uint32_t tag)
{
    struct ndmsg m = { .ndm_family = AF_BRIDGE,
                       .ndm_ifindex = (int)x->device,
                       .ndm_state = NUD_PERMANENT,
                       .ndm_flags = NTF_SELF };
    struct nlmsghdr *h = nl_message(r->nl, add ? RTM_NEWNEIGH : RTM_DELNEIGH,
                                    add ? NLM_F_CREATE | NLM_F_REPLACE : 0, &m, sizeof(m), tag);

    mnl_attr_put(h, NDA_LLADDR, 6, x->key);
    mnl_attr_put(h, NDA_DST, bytes_of(x->via_family), x->via);
}

static void put_via(struct nlmsghdr *h, const struct object *x)
{
    struct {
        uint16_t family;
        uint8_t address[16];
    } other = { .family = AF_INET6 };

    if (x->via_family == x->family) {
        mnl_attr_put(h, RTA_GATEWAY, bytes_of(x->via_family), x->via);
    } else {
        memcpy(other.address, x->via, sizeof(other.address));
        mnl_attr_put(h, RTA_VIA, sizeof(other), &other);
    }
}

static void put_route(const struct reconcile *r, const struct object *x, bool add, uint32_t tag)
{
    const uint8_t none[4] = { 0 };
    struct rtmsg m = { .rtm_family = af(x->family),
                       .rtm_dst_len = x->prefix,
                       .rtm_table = x->table < 256 ? (uint8_t)x->table : RT_TABLE_UNSPEC,
                       .rtm_protocol = r->protocol,
                       .rtm_scope = x->type == RTN_LOCAL ? RT_SCOPE_HOST
                                    : x->out != 0 && x->via_family == 0 && x->family == IP_V4
                                        ? RT_SCOPE_LINK
                                        : RT_SCOPE_UNIVERSE,
                       .rtm_type = x->type,
                       .rtm_flags = x->via_family != 0 ? RTNH_F_ONLINK : 0 };

    if (!add && x->family == IP_V4)
        m.rtm_scope = RT_SCOPE_NOWHERE; /* RT_SCOPE_NOWHERE matches any scope */
    struct nlmsghdr *h = nl_message(r->nl, add ? RTM_NEWROUTE : RTM_DELROUTE,
                                    add ? NLM_F_CREATE | NLM_F_REPLACE : 0, &m, sizeof(m), tag);
    if (x->prefix > 0)
        mnl_attr_put(h, RTA_DST, bytes_of(x->family), x->key);
    mnl_attr_put_u32(h, RTA_TABLE, x->table);
    if (x->preference != 0)
        mnl_attr_put_u32(h, RTA_PRIORITY, x->preference);
    if (x->out != 0)
        mnl_attr_put_u32(h, RTA_OIF, x->out);
    if (x->via_family != 0)
        put_via(h, x);
    if (add && memcmp(x->source, none, sizeof(none)) != 0)
        mnl_attr_put(h, RTA_PREFSRC, sizeof(x->source), x->source);
}

/* Adds or removes a rule. A rule cannot be replaced: its key is the whole rule. A removal names
 * only what identifies Skep's rules, so it also removes one that somebody gave other conditions. */
static void put_rule(const struct reconcile *r, const struct object *x, bool add, uint32_t tag)
{
    const struct fib_rule_port_range port = { (uint16_t)x->port, (uint16_t)x->port };
    const struct fib_rule_port_range source = { port.start, (uint16_t)(port.start + 1) };
    struct fib_rule_hdr m = { .family = af(x->family), .src_len = x->prefix };

    if (add)
        m.action = x->table != 0 ? FR_ACT_TO_TBL : FR_ACT_PROHIBIT;
    struct nlmsghdr *h = nl_message(r->nl, add ? RTM_NEWRULE : RTM_DELRULE,
                                    add ? NLM_F_CREATE | NLM_F_EXCL : 0, &m, sizeof(m), tag);

    if (add) /* without NLM_F_EXCL the kernel would add it twice */
        r->nl->slots[r->nl->count - 1].exists_ok = true;
    mnl_attr_put_u32(h, FRA_PRIORITY, x->preference);
    mnl_attr_put_u8(h, FRA_PROTOCOL, r->protocol);
    if (x->table != 0)
        mnl_attr_put_u32(h, FRA_TABLE, x->table);
    if (x->prefix > 0)
        mnl_attr_put(h, FRA_SRC, bytes_of(x->family), x->key);
    if (x->mark_mask != 0) {
        mnl_attr_put_u32(h, FRA_FWMARK, x->mark);
        mnl_attr_put_u32(h, FRA_FWMASK, x->mark_mask);
    }
    if (x->port == 0)
        return;
    mnl_attr_put(h, FRA_DPORT_RANGE, sizeof(port), &port);
    if (add) {
        mnl_attr_put(h, FRA_SPORT_RANGE, sizeof(source), &source);
        mnl_attr_put_u8(h, FRA_IP_PROTO, IPPROTO_UDP);
        mnl_attr_put_strz(h, FRA_IIFNAME, "lo"); /* packets that this host itself sends */
    }
}

void object_put(const struct reconcile *r, const struct object *x, bool add, uint32_t tag)
{
    static void (*const puts[OBJECT_KINDS])(const struct reconcile *r, const struct object *x,
                                            bool add, uint32_t tag) = {
        [OBJECT_ADDRESS] = put_address, [OBJECT_NEIGHBOUR] = put_neighbour, [OBJECT_FDB] = put_fdb,
        [OBJECT_ROUTE] = put_route,     [OBJECT_RULE] = put_rule,
    };

    puts[x->kind](r, x, add, tag);
}

/* ---- reading ---- */

struct load {
    struct reconcile *r;
    uint8_t kind;
    size_t begin; /* where this dump's objects begin in r->found */
};

/* Adds an object of the kernel, if it belongs to the owner. */
static void add_found(struct load *l, const struct object *x)
{
    if (l->r->owns == NULL || l->r->owns(l->r->ctx, x))
        *objects_append(&l->r->found) = *x;
}

enum { ATTRIBUTES_MAX = 32 };

static int on_attribute(const struct nlattr *a, void *ctx)
{
    const struct nlattr **all = ctx;

    if (mnl_attr_get_type(a) < ATTRIBUTES_MAX)
        all[mnl_attr_get_type(a)] = a;
    return MNL_CB_OK;
}

/* Indexes a message's attributes by type. header is the size of the message's fixed part. */
static bool parse(const struct nlmsghdr *nlh, size_t header,
                  const struct nlattr *ret[ATTRIBUTES_MAX])
{
    memset(ret, 0, ATTRIBUTES_MAX * sizeof(*ret));
    return mnl_nlmsg_get_payload_len(nlh) >= header &&
           mnl_attr_parse(nlh, (unsigned)header, on_attribute, ret) >= 0;
}

static void on_address(struct load *l, const struct nlmsghdr *nlh)
{
    const struct nlattr *a[ATTRIBUTES_MAX];
    const struct ifaddrmsg *m = mnl_nlmsg_get_payload(nlh);

    if (!parse(nlh, sizeof(*m), a))
        return;
    struct object x = { .kind = OBJECT_ADDRESS,
                        .family = m->ifa_family == AF_INET6 ? IP_V6 : IP_V4,
                        .prefix = m->ifa_prefixlen,
                        .device = m->ifa_index };
    if (!nl_copy(a[a[IFA_LOCAL] != NULL ? IFA_LOCAL : IFA_ADDRESS], x.key, bytes_of(x.family)))
        return;
    struct ip ip = x.family == IP_V4 ? ip_from_v4(x.key) : ip_from_v6(x.key);
    struct ip router = { .family = IP_V6, .bytes = { 0xfe, 0x80, [15] = 1 } };
    if (ip_is_loopback(&ip) ||
        (x.family == IP_V6 && ip_is_link_local(&ip) && !ip_equal(&ip, &router)))
        return; /* the kernel made it */
    add_found(l, &x);
}

static void on_neighbour(struct load *l, const struct nlmsghdr *nlh)
{
    const struct nlattr *a[ATTRIBUTES_MAX];
    const struct ndmsg *m = mnl_nlmsg_get_payload(nlh);
    struct object x = { .kind = l->kind };

    if (!parse(nlh, sizeof(*m), a))
        return;
    x.device = (uint32_t)m->ndm_ifindex;
    if (l->kind == OBJECT_FDB) {
        if (!nl_copy(a[NDA_LLADDR], x.key, 6))
            return;
        if (a[NDA_DST] != NULL) {
            x.via_family = mnl_attr_get_payload_len(a[NDA_DST]) == 16 ? IP_V6 : IP_V4;
            (void)nl_copy(a[NDA_DST], x.via, bytes_of(x.via_family));
        }
    } else {
        x.family = m->ndm_family == AF_INET6 ? IP_V6 : IP_V4;
        if ((m->ndm_state & NUD_PERMANENT) == 0 || (m->ndm_flags & NTF_PROXY) != 0)
            return; /* the kernel resolved it by itself */
        if (!nl_copy(a[NDA_DST], x.key, bytes_of(x.family)))
            return;
        (void)nl_copy(a[NDA_LLADDR], x.mac, sizeof(x.mac));
    }
    add_found(l, &x);
}

static void on_route(struct load *l, const struct nlmsghdr *nlh)
{
    const struct nlattr *a[ATTRIBUTES_MAX];
    const struct rtmsg *m = mnl_nlmsg_get_payload(nlh);

    if (!parse(nlh, sizeof(*m), a) || m->rtm_protocol != l->r->protocol ||
        (m->rtm_flags & RTM_F_CLONED) != 0)
        return;
    struct object x = { .kind = OBJECT_ROUTE,
                        .family = m->rtm_family == AF_INET6 ? IP_V6 : IP_V4,
                        .prefix = m->rtm_dst_len,
                        .table = m->rtm_table,
                        .type = m->rtm_type };
    (void)nl_copy(a[RTA_TABLE], &x.table, sizeof(x.table));
    (void)nl_copy(a[RTA_DST], x.key, bytes_of(x.family));
    if (m->rtm_type != RTN_UNREACHABLE)
        (void)nl_copy(a[RTA_OIF], &x.out, sizeof(x.out));
    /* IPv6 reports a metric that it chose itself, and lo for unreachable routes. */
    if (x.family == IP_V4)
        (void)nl_copy(a[RTA_PRIORITY], &x.preference, sizeof(x.preference));
    if (a[RTA_GATEWAY] != NULL) {
        x.via_family = x.family;
        (void)nl_copy(a[RTA_GATEWAY], x.via, bytes_of(x.family));
    } else if (a[RTA_VIA] != NULL && mnl_attr_get_payload_len(a[RTA_VIA]) == 18) {
        x.via_family = IP_V6;
        memcpy(x.via, (const uint8_t *)mnl_attr_get_payload(a[RTA_VIA]) + 2, sizeof(x.via));
    }
    if (x.family == IP_V4)
        (void)nl_copy(a[RTA_PREFSRC], x.source, sizeof(x.source));
    add_found(l, &x);
}

/* Tells whether a rule has conditions or an action that object_put() never sets. */
static bool is_foreign(const struct fib_rule_hdr *m, const struct nlattr *const *a)
{
    struct fib_rule_port_range from = { 0 }, to = { 0 };
    uint8_t transport = 0;
    bool local = a[FRA_IIFNAME] != NULL;

    (void)nl_copy(a[FRA_SPORT_RANGE], &from, sizeof(from));
    (void)nl_copy(a[FRA_DPORT_RANGE], &to, sizeof(to));
    (void)nl_copy(a[FRA_IP_PROTO], &transport, sizeof(transport));
    return m->dst_len != 0 || m->tos != 0 || (m->flags & FIB_RULE_INVERT) != 0 ||
           m->action != (m->table != 0 ? FR_ACT_TO_TBL : FR_ACT_PROHIBIT) ||
           from.start != to.start || from.end != (to.end != 0 ? to.end + 1 : 0) ||
           to.start != to.end || transport != (to.start != 0 ? IPPROTO_UDP : 0) ||
           local != (to.start != 0) ||
           (local && strcmp(mnl_attr_get_str(a[FRA_IIFNAME]), "lo") != 0);
}

static void on_rule(struct load *l, const struct nlmsghdr *nlh)
{
    const struct nlattr *a[ATTRIBUTES_MAX];
    const struct fib_rule_hdr *m = mnl_nlmsg_get_payload(nlh);
    uint8_t protocol = 0;
    uint16_t port = 0;

    if (!parse(nlh, sizeof(*m), a) || !nl_copy(a[FRA_PROTOCOL], &protocol, 1) ||
        protocol != l->r->protocol)
        return;
    struct object x = { .kind = OBJECT_RULE,
                        .family = m->family == AF_INET6 ? IP_V6 : IP_V4,
                        .prefix = m->src_len,
                        .foreign = is_foreign(m, a),
                        .table = m->table };
    (void)nl_copy(a[FRA_TABLE], &x.table, sizeof(x.table));
    (void)nl_copy(a[FRA_PRIORITY], &x.preference, sizeof(x.preference));
    (void)nl_copy(a[FRA_SRC], x.key, bytes_of(x.family));
    (void)nl_copy(a[FRA_FWMARK], &x.mark, sizeof(x.mark));
    (void)nl_copy(a[FRA_FWMASK], &x.mark_mask, sizeof(x.mark_mask));
    (void)nl_copy(a[FRA_DPORT_RANGE], &port, sizeof(port)); /* the range's first port */
    x.port = port;
    add_found(l, &x);
}

static void on_message(void *ctx, const struct nlmsghdr *nlh)
{
    struct load *l = ctx;

    if (nlh == NULL)
        l->r->found.count = l->begin;
    else if (nlh->nlmsg_type == RTM_NEWADDR && l->kind == OBJECT_ADDRESS)
        on_address(l, nlh);
    else if (nlh->nlmsg_type == RTM_NEWNEIGH &&
             (l->kind == OBJECT_NEIGHBOUR || l->kind == OBJECT_FDB))
        on_neighbour(l, nlh);
    else if (nlh->nlmsg_type == RTM_NEWROUTE && l->kind == OBJECT_ROUTE)
        on_route(l, nlh);
    else if (nlh->nlmsg_type == RTM_NEWRULE && l->kind == OBJECT_RULE)
        on_rule(l, nlh);
}

/* Asks for all objects of one kind and family. */
static int dump(struct load *l, uint8_t family, struct err *e)
{
    struct nl_request q;
    struct ifaddrmsg address = { .ifa_family = family };
    struct ndmsg neighbour = { .ndm_family = family };
    struct rtmsg route = { .rtm_family = family, .rtm_protocol = l->r->protocol };
    struct fib_rule_hdr rule = { .family = family };

    l->begin = l->r->found.count;
    if (l->kind == OBJECT_ADDRESS)
        (void)nl_request(&q, RTM_GETADDR, NLM_F_DUMP, &address, sizeof(address));
    else if (l->kind == OBJECT_ROUTE)
        (void)nl_request(&q, RTM_GETROUTE, NLM_F_DUMP, &route, sizeof(route));
    else if (l->kind == OBJECT_RULE)
        (void)nl_request(&q, RTM_GETRULE, NLM_F_DUMP, &rule, sizeof(rule));
    else
        (void)nl_request(&q, RTM_GETNEIGH, NLM_F_DUMP, &neighbour, sizeof(neighbour));
    int rc = nl_ask(l->r->nl, &q, on_message, l, e);
    return rc < 0 ? err_wrap(e, rc, "dump") : 0;
}

int objects_load(struct reconcile *r, struct err *e)
{
    /* A kernel that was booted with ipv6.disable=1 refuses to list the rules of AF_INET6. */
    static const struct {
        uint8_t kind, family;
    } dumps[] = {
        { OBJECT_ADDRESS, AF_UNSPEC }, { OBJECT_NEIGHBOUR, AF_UNSPEC }, { OBJECT_FDB, AF_BRIDGE },
        { OBJECT_ROUTE, AF_INET },     { OBJECT_ROUTE, AF_INET6 },      { OBJECT_RULE, AF_UNSPEC },
    };
    int rc = 0;

    r->found.count = 0;
    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(dumps); i++) {
        struct load l = { .r = r, .kind = dumps[i].kind };

        if ((r->kinds & 1u << l.kind) != 0)
            rc = dump(&l, dumps[i].family, e);
    }
    objects_sort(&r->found);
    return rc;
}
