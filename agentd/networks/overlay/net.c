#include "agentd/networks/overlay/net.h"

#include <inttypes.h>
#include <linux/netlink.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agentd/networks/linux/netns.h"
#include "agentd/networks/overlay/net_internal.h"
#include "common/log.h"

/* ---- life ---- */

static void pick_balancer(struct net *n)
{
    const struct balancer_ops *all[] = { &balancer_ipvs, &balancer_nft }; /* the best first */
    struct err e = { 0 };

    (void)snprintf(e.message, sizeof(e.message), "not known to this agent");
    for (size_t i = 0; i < ARRAY_LEN(all); i++) {
        if ((n->options.balancer == NET_BALANCER_NFT && strcmp(all[i]->name, "nftables") != 0) ||
            (n->options.balancer == NET_BALANCER_IPVS && strcmp(all[i]->name, "ipvs") != 0))
            continue;
        if (all[i]->probe(&e) == 0) {
            n->balancer = all[i];
            log_info("net.balancer", "name=%s", all[i]->name);
            return;
        }
        log_info("net.balancer_unavailable", "name=%s reason=\"%s\"", all[i]->name, e.message);
    }
    (void)snprintf(n->host_error, sizeof(n->host_error), "no balancer works: %.200s", e.message);
}

/* Checks that the kernel can make VXLAN devices, in a temporary namespace. */
static int probe_vxlan(struct net *n, struct err *e)
{
    CLEANUP_FREE char *path = xasprintf("%s/.probe", n->pin_dir);
    CLEANUP_CLOSE int ns = -1;
    struct nl nl = NL_CLOSED;
    const uint8_t mac[6] = { 0x02, 0x43 };
    struct link_vxlan v = { .name = NAMES_VXLAN, .vni = 1, .mtu = 1450, .port = 4789, .mac = mac };
    int rc;

    netns_unpin(path);
    rc = netns_create(path, &ns, e);
    if (rc == 0)
        rc = nl_open(&nl, NETLINK_ROUTE, ns, e);
    if (rc == 0) {
        v.ns = ns;
        link_put_vxlan(&nl, &v, 0);
        rc = nl_commit_all(&nl, e, "VXLAN");
    }
    nl_close(&nl);
    netns_unpin(path);
    return rc;
}

static int open_host(struct net *n, struct err *e)
{
    int rc = netns_open_own(&n->host_ns, e);

    if (rc == 0)
        rc = netns_dir_open(n->pin_dir, e);
    if (rc == 0)
        networks_await(n); /* first: resolvers in tasks are waiting for answers */
    if (rc == 0)
        rc = probe_vxlan(n, e);
    if (rc == 0)
        rc = nl_open(&n->host_nl, NETLINK_ROUTE, n->host_ns, e);
    if (rc == 0)
        rc = egress_open(&n->egress, n->host_ns, &n->host_nl, e);
    if (rc == 0 && (n->ingress = ingress_new(n->loop, e)) == NULL)
        rc = -ERR_UNSUPPORTED;
    if (rc == 0 && (n->encrypt = encrypt_new(n->host_ns, e)) == NULL)
        rc = -ERR_UNSUPPORTED;
    if (rc == 0 && (n->peers = peers_new(n->host_ns, e)) == NULL)
        rc = -ERR_UNSUPPORTED;
    if (rc == 0)
        rc = net_watch_start(n, e);
    n->host = (struct overlay_host){ .ns = n->host_ns,
                                     .nl = &n->host_nl,
                                     .pin_dir = n->pin_dir,
                                     .data_path = n->options.data_path };
    return rc;
}

void net_set_data_path(struct net *n, const struct ip *address, const struct ip *manager)
{
    n->options.data_path = n->host.data_path = *address;
    n->manager = *manager;
    describe_update(n, true);
}

static void open_dns(struct net *n)
{
    const struct dns_options o = { .resolv_conf = "/etc/resolv.conf",
                                   .engine_conf = NET_ENGINE_CONF,
                                   .find_asker = tasks_find_asker,
                                   .ctx = n };

    n->dns = dns_new(n->loop, n->tables, &o);
}

struct net *net_new(struct loop *l, const struct net_options *o, struct err *e)
{
    struct net *n = xcalloc(1, sizeof(*n));

    n->loop = l;
    n->options = *o;
    n->host_ns = -1;
    n->host_nl.fd = n->host_monitor.fd = -1;
    n->pin_dir = xasprintf("%s/netns", o->run_dir);
    n->node_id = xstrdup("");
    n->tables = tables_new();
    n->epoch = 1;
    open_dns(n);
    if (open_host(n, e) < 0) {
        net_free(n);
        return NULL;
    }
    networks_learn_owners(n);
    pick_balancer(n);
    describe_update(n, false);
    return n;
}

void net_free(struct net *n)
{
    if (n == NULL)
        return;
    net_watch_stop(n);
    tasks_free(n);
    networks_free(n, true);
    encrypt_free(n->encrypt, true);
    peers_free(n->peers, true);
    ingress_free(n->ingress, true);
    if (n->egress.nft != NULL)
        egress_close(&n->egress, true);
    dns_free(n->dns);
    nl_close(&n->host_nl);
    if (n->host_ns >= 0)
        (void)close(n->host_ns);
    tables_free(n->tables);
    arena_deinit(&n->check_arena);
    arena_deinit(&n->described_arena);
    free(n->owners);
    free(n->node_id);
    free(n->pin_dir);
    free(n);
}

/* Replaces the tables and the DNS server, which borrows them. */
static void forget_tables(struct net *n)
{
    dns_free(n->dns);
    tables_free(n->tables);
    n->tables = tables_new();
    open_dns(n);
    n->epoch++;
}

void net_clear(struct net *n)
{
    struct err e = { 0 };

    tasks_free(n);
    networks_free(n, false);
    encrypt_free(n->encrypt, false);
    peers_free(n->peers, false);
    ingress_free(n->ingress, false);
    egress_close(&n->egress, false);
    netns_dir_close(n->pin_dir);
    forget_tables(n);
    n->egress_ready = n->ingress_ready = n->pins_swept = false;
    n->ingress = ingress_new(n->loop, &e);
    n->encrypt = encrypt_new(n->host_ns, &e);
    n->peers = peers_new(n->host_ns, &e);
    if (egress_open(&n->egress, n->host_ns, &n->host_nl, &e) < 0 || n->ingress == NULL ||
        n->encrypt == NULL || n->peers == NULL)
        (void)snprintf(n->host_error, sizeof(n->host_error), "%.*s", ERR_MESSAGE_BYTES_MAX - 1,
                       e.message);
    log_info("net.cleared", "dir=%s", n->pin_dir);
}

/* ---- what the engine says ---- */

uint64_t net_unclear_bridges(const struct net *n)
{
    return n->egress.unclear_bridges;
}

void net_set_engine_bridges(struct net *n, const char *const *names, size_t count)
{
    if (!egress_set_engine_bridges(&n->egress, names, count))
        return;
    n->egress_ready = false;
    networks_sync(n, false);
}

/* ---- what the managers say ---- */

void net_set_identity(struct net *n, const char *node_id)
{
    if (strcmp(n->node_id, node_id) == 0)
        return;
    if (n->node_id[0] != '\0')
        forget_tables(n);
    free(n->node_id);
    n->node_id = xstrdup(node_id);
    n->epoch++;
    networks_sync(n, true);
}

const struct tables *net_tables(const struct net *n)
{
    return n->tables;
}

void net_apply(struct net *n, const Skep__NetworksResponse *resp)
{
    const char *why = "";
    uint64_t refused = tables_refused(n->tables, &why);

    (void)tables_apply(n->tables, resp); /* versions tell what changed */
    if (tables_refused(n->tables, &why) > refused)
        log_warn("net.refused", "records=%" PRIu64 " last=\"%s\" next=go_on_without_them",
                 tables_refused(n->tables, &why) - refused, why);
    n->epoch++;
    networks_sync(n, false);
}

void net_expect_complete(struct net *n)
{
    tables_expect_complete(n->tables);
}

uint64_t net_digest(const struct net *n)
{
    return tables_digest(n->tables);
}
