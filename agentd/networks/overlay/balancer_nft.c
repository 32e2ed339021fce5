/* Balances with nftables in the router itself, by destination NAT. The client's address stays, and
 * established connections do not depend on the rules any more.
 *
 * A virtual address is an address of R ("local … dev lo"). So R answers ARP (proxy_arp) and pings
 * for it, and refuses connections that no rule translates, because the service has no backend, with
 * a TCP reset or an ICMP error. */
#include "agentd/networks/overlay/balancer.h"

#include <linux/netlink.h>

#include "agentd/networks/linux/netns.h"
#include "agentd/networks/overlay/balancer_internal.h"
#include "agentd/networks/overlay/flows.h"
#include "agentd/networks/overlay/nft_table.h"

struct balancer {
    struct balancer_side router;
    struct nl netfilter;
    struct arena memory[2]; /* holds the flows of the last two plans */
    size_t turn;
    const struct flows *flows; /* of the last plan; NULL: none yet */
    bool purge;                /* tracked connections may lead to backends that are gone */
};

static int try_kernel(void *ctx, struct err *e)
{
    struct nft_table *t = nft_table_open(-1, NFT_ROUTER, e);
    const struct nft_model *was;
    int rc;

    (void)ctx;
    if (t == NULL)
        return -ERR_UNSUPPORTED;
    rc = nft_table_apply_plan(t, balancer_trial_plan(), &was, e);
    nft_table_close(t, true);
    return rc;
}

static int probe(struct err *e)
{
    int rc = netns_scratch(try_kernel, NULL, e);

    return rc < 0 ? err_wrap(e, rc, "nftables balancer") : 0;
}

static void close_all(struct balancer *b, bool keep)
{
    if (b == NULL)
        return;
    balancer_side_close(&b->router, keep);
    nl_close(&b->netfilter);
    arena_deinit(&b->memory[0]);
    arena_deinit(&b->memory[1]);
    free(b);
}

static struct balancer *open_in(const struct balancer_router *r, struct err *e)
{
    struct balancer *b = xcalloc(1, sizeof(*b));

    b->router = BALANCER_SIDE_CLOSED;
    b->netfilter = (struct nl)NL_CLOSED;
    b->purge = true;
    if (balancer_side_open(&b->router, r->ns, NFT_ROUTER, e) < 0 ||
        nl_open(&b->netfilter, NETLINK_NETFILTER, r->ns, e) < 0) {
        close_all(b, true);
        return NULL;
    }
    CLEANUP_FREE char *pin = balancer_pin_path(r);

    balancer_remove_namespace(&b->router.route, pin); /* an earlier agent may have used IPVS */
    return b;
}

static int forget_stale(struct balancer *b, struct err *e)
{
    if (!b->purge || b->flows == NULL)
        return 0;
    struct flows flows = *b->flows; /* a copy: the predicate's ctx is not const */
    size_t count;
    int rc;

    rc = conntrack_forget(&b->netfilter, flows_stale, &flows, &count, e);
    if (rc == 0)
        b->purge = false;
    return rc;
}

static int apply(struct balancer *b, const struct net_plan *p, struct err *e)
{
    struct arena *a = &b->memory[b->turn];
    const struct nft_model *was, *want;
    int rc = balancer_side_apply(&b->router, p, &was, e);

    if (rc < 0) {
        b->purge = true; /* the next call cannot tell what changed */
        return rc;
    }
    arena_reset(a);
    want = nft_table_model(b->router.table);
    const struct flows *flows = flows_make(p, want, a);
    bool drained = flows_drained(b->flows, flows);

    b->purge = b->purge || drained || flows_changed(b->flows, flows, was, want);
    b->flows = flows;
    b->turn ^= 1;
    /* When this returns, the managers assume that a draining task gets nothing new, and stop it. */
    if (drained && forget_stale(b, NULL) < 0)
        return 0; /* b->purge stays set: it is tried again */
    return 0;
}

static int check(struct balancer *b, const struct net_plan *p, struct differences *d, struct err *e)
{
    return balancer_side_check(&b->router, p, d, e);
}

const struct balancer_ops balancer_nft = {
    .name = "nftables",
    .probe = probe,
    .open = open_in,
    .close = close_all,
    .apply = apply,
    .forget_stale = forget_stale,
    .check = check,
};
