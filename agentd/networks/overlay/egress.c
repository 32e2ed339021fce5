#include "agentd/networks/overlay/egress.h"

#include <string.h>

#include "agentd/networks/core/plan.h"
#include "agentd/networks/linux/netns.h"
#include "agentd/networks/overlay/bridges.h"
#include "agentd/networks/overlay/ipv6.h"
#include "agentd/networks/overlay/names.h"
#include "common/log.h"

enum { TABLE_TEXT_BYTES_MAX = 1 << 20 };

/* Lets only answers and published ports (DNAT) into the links, and from the links into the engine's
 * bridges. The rules of the last chain follow. */
static const char table_start[] =
    "chain forward { type filter hook forward priority filter; policy accept;\n"
    "ct state established,related accept\n"
    "ct status dnat accept\n"
    "oifname \"" NAMES_HOST_LINK "*\" drop\n"
    "iifname \"" NAMES_HOST_LINK "*\" jump bridges\n}\n"
    "chain post { type nat hook postrouting priority srcnat; policy accept;\n"
    "%s oifname != \"" NAMES_HOST_LINK "*\" masquerade\n}\n"
    "chain bridges {\n";

static const struct netns_setting settings[] = {
    { .path = "ipv4/ip_forward", .value = "1" },
};

static bool is_ours(void *ctx, const struct object *x)
{
    const struct egress_family *f = ctx;
    bool ours = x->device == 0; /* a route or rule */

    for (size_t i = 0; !ours && i < f->egress->link_count; i++)
        ours = f->egress->links[i].device == (int)x->device;
    return ours && x->family == f->family;
}

static void family_init(struct egress_family *f, struct egress *x, uint8_t family, struct nl *nl)
{
    *f = (struct egress_family){ .egress = x, .family = family };
    f->state =
        (struct reconcile){ .nl = nl,
                            .protocol = NAMES_PROTOCOL,
                            .kinds = 1 << OBJECT_ADDRESS | 1 << OBJECT_ROUTE | 1 << OBJECT_RULE,
                            .owns = is_ours,
                            .ctx = f };
    static_table_init(&f->table, x->nft, NAMES_EGRESS_TABLE);
    f->table.family = family == IP_V4 ? "ip" : "ip6";
    f->table.keeps_chains = family == IP_V6; /* its guard changes with every bridge */
}

int egress_open(struct egress *x, int ns, struct nl *nl, struct err *e)
{
    *x = (struct egress){ .ns = ns, .nft = nft_open(ns, e) };
    family_init(&x->v4, x, IP_V4, nl);
    family_init(&x->v6, x, IP_V6, nl);
    return x->nft != NULL ? 0 : -ERR_IO;
}

static int family_remove(struct egress_family *f, struct err *e)
{
    struct differences d = { .repair = true };
    int ns = f->egress->ns;
    int rc = f->family == IP_V6 ? ipv6_forwarding(ns, e) : IPV6_FORWARDS_FOR_OTHERS;

    /* The table guards the host for as long as it forwards. */
    if (rc == IPV6_FORWARDS_FOR_TASKS)
        rc = ipv6_switch_forwarding(ns, f->state.nl, false, e);
    if (rc < 0)
        return rc;
    static_table_remove(&f->table);
    static_table_deinit(&f->table);
    forward_remove(f->table.nft, f->table.family);
    /* Nothing is wanted any more. A rule would outlive its link. */
    return reconcile_check(&f->state, &d, e);
}

static void family_deinit(struct egress_family *f, bool keep)
{
    struct err e = { 0 };

    if (f->table.nft != NULL && !keep && family_remove(f, &e) < 0)
        log_warn("net.failed", "error=\"%s\" retry=no", e.message);
    static_table_deinit(&f->table);
    reconcile_deinit(&f->state);
}

void egress_close(struct egress *x, bool keep)
{
    family_deinit(&x->v4, keep);
    family_deinit(&x->v6, keep);
    nft_close(x->nft);
    free(x->links);
    (void)egress_set_engine_bridges(x, NULL, 0);
    *x = (struct egress){ .ns = -1 };
}

bool egress_set_engine_bridges(struct egress *x, const char *const *names, size_t count)
{
    bool same = count == x->engine_bridge_count;

    for (size_t i = 0; same && i < count; i++)
        same = strcmp(names[i], x->engine_bridges[i]) == 0;
    if (same)
        return false;
    for (size_t i = 0; i < x->engine_bridge_count; i++)
        free(x->engine_bridges[i]);
    free(x->engine_bridges);
    x->engine_bridges = count > 0 ? xcalloc(count, sizeof(*x->engine_bridges)) : NULL;
    for (size_t i = 0; i < count; i++)
        x->engine_bridges[i] = xstrdup(names[i]);
    x->engine_bridge_count = count;
    x->known = false;
    return true;
}

/* Programs the table for the devices that the host has now. Changes nothing when the text stays. */
static int program_table(struct egress_family *f, struct err *e)
{
    struct egress *x = f->egress;
    bool v6 = f->family == IP_V6;
    int forwarding = v6 ? ipv6_forwarding(x->ns, e) : IPV6_FORWARDS_FOR_OTHERS;
    const char *from_links = v6 ? "ip6 saddr " NAMES_LINKS6 : "ip saddr 169.254.64.0/18";
    CLEANUP_BUF struct buf text = BUF_INIT(TABLE_TEXT_BYTES_MAX);
    struct links devices = { 0 };
    int rc = forwarding < 0 ? forwarding : links_load(&devices, f->state.nl, e);

    if (rc == 0) {
        x->unclear_bridges = bridges_unclear(&devices);
        if (buf_printf(&text, table_start, from_links) < 0 ||
            bridges_rules(&devices, x->engine_bridges, x->engine_bridge_count, &text) < 0 ||
            buf_append_str(&text, "}\n") < 0 ||
            (v6 && buf_append_str(&text, EGRESS_REFUSAL(NAMES_HOST_LINK "*")) < 0) ||
            (forwarding != IPV6_FORWARDS_FOR_OTHERS &&
             ipv6_write_guard(x->ns, &devices, &text) < 0))
            rc = err_set(e, ERR_TOO_BIG, "the host has too many bridges");
    }
    links_deinit(&devices);
    return rc < 0 ? rc : static_table_apply(&f->table, buf_str(&text), e);
}

/* Routes by the source address, because the host may use the ingress network's subnet too. The
 * address has link scope and is not masqueraded, so it reaches nothing else if the rule is lost. */
static void want_proxy_path(struct objects *want, int device, const struct ip *router)
{
    const struct route route = { .destination.address.family = IP_V4,
                                 .device = device,
                                 .via = *router,
                                 .table = NAMES_PROXY_TABLE };
    const struct ip sources[] = { PLAN_PROXY_SOURCE, PLAN_TUNNEL_SOURCE };

    objects_add_route(want, &route);
    for (size_t i = 0; i < ARRAY_LEN(sources); i++) {
        const struct rule rule = { .preference = NAMES_PROXY_PREFERENCE,
                                   .source = sources[i],
                                   .table = NAMES_PROXY_TABLE };

        objects_add_address(want, device, &rule.source, 32);
        objects_add_rule(want, &rule);
    }
}

static bool carries(const struct egress_family *f, const struct egress_link *link)
{
    return f->family == IP_V4 || (link->v6 && ipv6_is_on_link(f->egress->ns, link->index));
}

static int compare_links(struct egress_family *f, struct differences *d, struct err *e)
{
    for (size_t i = 0; i < f->egress->link_count; i++) {
        const struct egress_link *link = &f->egress->links[i];
        struct names_link l = names_link_of(link->index, f->family);
        struct route r = { .destination = { l.host, l.prefix },
                           .device = link->device,
                           .source = l.host };

        if (!carries(f, link))
            continue;
        /* The host learns this neighbour from R. It cannot ask for one in a link's first seconds.
         */
        if (f->family == IP_V6)
            r.via = NAMES_ROUTER6;
        objects_add_address(&f->state.want, link->device, &l.host, l.prefix);
        objects_add_route(&f->state.want, &r);
        if (link->proxied && f->family == IP_V4)
            want_proxy_path(&f->state.want, link->device, &l.router);
    }
    int rc = reconcile_check(&f->state, d, e);
    return rc < 0 ? err_wrap(e, rc, "host") : 0;
}

/* Checks iptables' chains when anything in nftables has changed since the last check. */
static int check_iptables(struct egress_family *f, struct differences *d, struct err *e)
{
    uint32_t generation = 0;
    size_t before = d->count;
    int rc = nft_generation(f->table.nft, &generation, e);

    if (rc < 0 || generation == f->filter_generation)
        return rc;
    rc = forward_check(f->table.nft, f->table.family, d, e);
    if (rc == 0 && d->count == before)
        f->filter_generation = generation;
    return rc;
}

static int compare_rules(struct egress_family *f, struct differences *d, struct err *e)
{
    /* A text that the kernel has refused may name a device that is gone, so it is written anew. */
    int rc = f->table.dump != NULL || !d->repair ? static_table_check(&f->table, d, e) : 0;

    if (rc == 0 && d->repair && f->egress->known)
        rc = program_table(f, e);
    return rc == 0 ? check_iptables(f, d, e) : rc;
}

/* The rules come before forwarding, which they guard. The addresses come last: without them, R
 * tells a task that the host is unreachable. */
static int compare_v6(struct egress *x, struct differences *d, struct err *e)
{
    int rc = compare_rules(&x->v6, d, e);

    if (rc == 0 && ipv6_forwarding(x->ns, NULL) == IPV6_FORWARDS_NOT) {
        differences_add(d, "setting", "differs", "net.ipv6.conf.all.forwarding of the host");
        if (d->repair && (rc = ipv6_switch_forwarding(x->ns, x->v6.state.nl, true, e)) == 0)
            log_warn("net.forwarding", "setting=net.ipv6.conf.all.forwarding value=2 was=0");
    }
    return rc == 0 ? compare_links(&x->v6, d, e) : rc;
}

void egress_note_error(struct err *kept, int rc, const struct err *e)
{
    if (rc < 0 && strcmp(kept->message, e->message) != 0)
        log_warn("net.failed", "family=ipv6 error=\"%s\" retry=yes", e->message);
    *kept = rc < 0 ? *e : (struct err){ 0 };
}

static void keep_v6(struct egress *x, struct differences *d)
{
    struct err e = { 0 };
    bool needed = false;
    int rc = 0;

    if (!x->known || (!d->repair && x->error6.code != 0))
        return;
    for (size_t i = 0; !needed && i < x->link_count; i++)
        needed = carries(&x->v6, &x->links[i]);
    if (needed)
        rc = compare_v6(x, d, &e);
    else if (d->repair && !x->clean6)
        rc = family_remove(&x->v6, &e);
    if (d->repair)
        x->clean6 = !needed && rc == 0;
    egress_note_error(&x->error6, rc, &e);
}

int egress_apply(struct egress *x, const struct egress_link *links, size_t count, struct err *e)
{
    bool same = count == x->link_count;
    struct differences d = { .repair = true };
    size_t settings_changed = 0;

    for (size_t i = 0; same && i < count; i++)
        same = links[i].index == x->links[i].index && links[i].device == x->links[i].device &&
               links[i].proxied == x->links[i].proxied && links[i].v6 == x->links[i].v6;
    if (same && x->known)
        return 0;
    x->known = false;
    if (!same) {
        free(x->links);
        x->links = count > 0 ? xmemdup(links, count * sizeof(*links)) : NULL;
        x->link_count = count;
    }
    int rc = compare_links(&x->v4, &d, e);
    if (rc == 0)
        rc = netns_settings(x->ns, settings, ARRAY_LEN(settings), true, &settings_changed, e);
    /* Docker enables forwarding too, and drops in FORWARD by default. */
    if (rc == 0 && settings_changed > 0)
        log_warn("net.forwarding", "setting=net.ipv4.ip_forward value=1 was=0");
    if (rc == 0)
        rc = program_table(&x->v4, e);
    if (rc == 0)
        rc = forward_check(x->nft, "ip", &d, e);
    x->known = rc == 0;
    keep_v6(x, &d);
    return rc;
}

int egress_check(struct egress *x, struct differences *d, struct err *e)
{
    size_t changed = 0;
    int rc = compare_links(&x->v4, d, e);

    if (rc == 0)
        rc = netns_settings(x->ns, settings, ARRAY_LEN(settings), d->repair, &changed, e);
    if (rc == 0 && changed > 0)
        differences_add(d, "setting", "differs", "net.ipv4.ip_forward of the host");
    if (rc == 0)
        rc = compare_rules(&x->v4, d, e);
    keep_v6(x, d);
    return rc;
}
