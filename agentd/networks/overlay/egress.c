#include "agentd/networks/overlay/egress.h"

#include <string.h>

#include "agentd/networks/core/plan.h"
#include "agentd/networks/linux/netns.h"
#include "agentd/networks/overlay/bridges.h"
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
    "ip saddr 169.254.64.0/18 oifname != \"" NAMES_HOST_LINK "*\" masquerade\n}\n"
    "chain bridges {\n";

static const struct netns_setting settings[] = {
    { .path = "ipv4/ip_forward", .value = "1" },
};

static bool is_ours(void *ctx, const struct object *x)
{
    const struct egress *g = ctx;

    for (size_t i = 0; i < g->link_count; i++)
        if (g->links[i].device == (int)x->device)
            return true;
    return x->device == 0; /* a route or rule */
}

int egress_open(struct egress *x, int ns, struct nl *nl, struct err *e)
{
    *x = (struct egress){ .ns = ns };
    x->state =
        (struct reconcile){ .nl = nl,
                            .protocol = NAMES_PROTOCOL,
                            .kinds = 1 << OBJECT_ADDRESS | 1 << OBJECT_ROUTE | 1 << OBJECT_RULE,
                            .owns = is_ours,
                            .ctx = x };
    x->nft = nft_open(ns, e);
    if (x->nft == NULL)
        return -ERR_IO;
    static_table_init(&x->table, x->nft, NAMES_EGRESS_TABLE);
    return 0;
}

void egress_close(struct egress *x, bool keep)
{
    if (x->nft != NULL && !keep) {
        struct differences d = { .repair = true };
        struct err e = { 0 };

        /* Nothing is wanted any more. A rule would outlive its link. */
        if (reconcile_check(&x->state, &d, &e) < 0)
            log_warn("net.failed", "error=\"%s\" retry=no", e.message);
        static_table_remove(&x->table);
        forward_remove(x->nft);
    }
    static_table_deinit(&x->table);
    if (x->nft != NULL)
        nft_close(x->nft);
    reconcile_deinit(&x->state);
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
static int program_table(struct egress *x, struct err *e)
{
    CLEANUP_BUF struct buf text = BUF_INIT(TABLE_TEXT_BYTES_MAX);
    struct links devices = { 0 };
    int rc = links_load(&devices, x->state.nl, e);

    if (rc == 0) {
        x->unclear_bridges = bridges_unclear(&devices);
        if (buf_append_str(&text, table_start) < 0 ||
            bridges_rules(&devices, x->engine_bridges, x->engine_bridge_count, &text) < 0 ||
            buf_append_str(&text, "}\n") < 0)
            rc = err_set(e, ERR_TOO_BIG, "the host has too many bridges");
    }
    links_deinit(&devices);
    return rc < 0 ? rc : static_table_apply(&x->table, buf_str(&text), e);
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

static int compare_links(struct egress *x, struct differences *d, struct err *e)
{
    for (size_t i = 0; i < x->link_count; i++) {
        struct names_link l = names_link(x->links[i].index);
        struct route r = { .destination = { l.host, 30 },
                           .device = x->links[i].device,
                           .source = l.host };

        objects_add_address(&x->state.want, x->links[i].device, &l.host, 30);
        objects_add_route(&x->state.want, &r);
        if (x->links[i].proxied)
            want_proxy_path(&x->state.want, x->links[i].device, &l.router);
    }
    int rc = reconcile_check(&x->state, d, e);
    return rc < 0 ? err_wrap(e, rc, "host") : 0;
}

int egress_apply(struct egress *x, const struct egress_link *links, size_t count, struct err *e)
{
    bool same = count == x->link_count;
    struct differences d = { .repair = true };
    size_t settings_changed = 0;

    for (size_t i = 0; same && i < count; i++)
        same = links[i].index == x->links[i].index && links[i].device == x->links[i].device &&
               links[i].proxied == x->links[i].proxied;
    if (same && x->known)
        return 0;
    x->known = false;
    if (!same) {
        free(x->links);
        x->links = count > 0 ? xmemdup(links, count * sizeof(*links)) : NULL;
        x->link_count = count;
    }
    int rc = compare_links(x, &d, e);
    if (rc == 0)
        rc = netns_settings(x->ns, settings, ARRAY_LEN(settings), true, &settings_changed, e);
    /* Docker enables forwarding too, and drops in FORWARD by default. */
    if (rc == 0 && settings_changed > 0)
        log_warn("net.forwarding", "setting=net.ipv4.ip_forward value=1 was=0");
    if (rc == 0)
        rc = program_table(x, e);
    if (rc == 0)
        rc = forward_check(x->nft, &d, e);
    x->known = rc == 0;
    return rc;
}

/* Checks iptables' chains when anything in nftables has changed since the last check. */
static int check_iptables(struct egress *x, struct differences *d, struct err *e)
{
    uint32_t generation = 0;
    size_t before = d->count;
    int rc = nft_generation(x->nft, &generation, e);

    if (rc < 0 || generation == x->filter_generation)
        return rc;
    rc = forward_check(x->nft, d, e);
    if (rc == 0 && d->count == before)
        x->filter_generation = generation;
    return rc;
}

int egress_check(struct egress *x, struct differences *d, struct err *e)
{
    size_t changed = 0;
    int rc = compare_links(x, d, e);

    if (rc == 0)
        rc = netns_settings(x->ns, settings, ARRAY_LEN(settings), d->repair, &changed, e);
    if (rc == 0 && changed > 0)
        differences_add(d, "setting", "differs", "net.ipv4.ip_forward of the host");
    if (rc == 0)
        rc = static_table_check(&x->table, d, e);
    if (rc == 0 && d->repair && x->known)
        rc = program_table(x, e);
    if (rc == 0)
        rc = check_iptables(x, d, e);
    return rc;
}
