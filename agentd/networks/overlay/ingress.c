#include "agentd/networks/overlay/ingress.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/netlink.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agentd/networks/linux/conntrack.h"
#include "agentd/networks/linux/netns.h"
#include "agentd/networks/overlay/claims.h"
#include "agentd/networks/overlay/health.h"
#include "agentd/networks/overlay/names.h"
#include "agentd/networks/overlay/nft_table.h"
#include "common/log.h"

enum { PROBLEM_BYTES = 512, REASON_BYTES = 160, CLOSED_SERVICES_MAX = 64 };

struct ingress {
    struct loop *loop;
    int ns; /* the host's */
    struct nft_table *table;
    struct nl netfilter;
    struct health *health;
    struct claims claims;
    Skep__ClosedPorts *closed[CLOSED_SERVICES_MAX];
    size_t closed_count;
    struct arena closed_arena;
    bool programmed;
    char problem[PROBLEM_BYTES];
    size_t problem_plans; /* length of the part that the plans cause: only a new plan changes it */
};

static const char *protocol_name(uint8_t number)
{
    return number == IPPROTO_UDP ? "udp" : number == IPPROTO_SCTP ? "sctp" : "tcp";
}

/* ---- what is wanted ---- */

static int local_tasks(const struct plan_port *p)
{
    int count = 0;

    for (size_t i = 0; i < p->backend_count; i++)
        count += p->backends[i].local && !p->backends[i].draining;
    return count;
}

static void problem_add(struct ingress *in, const char *format, ...) PRINTF(2, 3);
static void problem_add(struct ingress *in, const char *format, ...)
{
    size_t at = strlen(in->problem);
    va_list args;

    if (at > 0 && at + 2 < sizeof(in->problem)) {
        memcpy(in->problem + at, "; ", 3);
        at += 2;
    }
    va_start(args, format);
    /* May be truncated. */
    (void)vsnprintf(in->problem + at, sizeof(in->problem) - at, format, args);
    va_end(args);
}

static uint32_t host_of(const struct ip *address)
{
    if (address->family == 0 || ip_is_any(address))
        return 0;
    return address->family == IP_V4 ? ip_number(address) : CLAIM_IPV6;
}

static void want_ports(struct claim_list *l, const struct ingress_network *n)
{
    const struct net_plan *p = n->plan;
    uint16_t *link_ports = xcalloc(p->port_count + 1, sizeof(*link_ports));

    nft_link_ports(p, link_ports);
    for (size_t i = 0; i < p->port_count; i++) {
        const struct plan_port *port = &p->ports[i];

        if (link_ports[i] == 0)
            continue;
        struct claim *w = &l->items[l->count++];

        *w = (struct claim){
            .protocol = nft_protocol_number(port->protocol),
            .port = port->published,
            .host = host_of(&port->host_ip),
            .router = ip_number(&n->router_address),
            .link_port = link_ports[i],
            .mesh_local = !port->host_mode && port->source == SKEP__SOURCE_POLICY__SOURCE_LOCAL,
            .local_tasks = local_tasks(port),
            .fd = -1,
        };
        if (port->service_id != NULL)
            (void)snprintf(w->service.s, sizeof(w->service.s), "%s", port->service_id);
    }
    free(link_ports);
}

/* Collects the ports of all networks, sorted. When two networks want the same port, the first one
 * gets it. */
static struct claim_list wanted_of(struct ingress *in, const struct ingress_network *networks,
                                   size_t count)
{
    struct claim_list l = { NULL, 0 };
    size_t room = 1, kept = 0;

    for (size_t i = 0; i < count; i++)
        room += networks[i].plan->port_count;
    l.items = xcalloc(room, sizeof(*l.items));
    for (size_t i = 0; i < count; i++)
        want_ports(&l, &networks[i]);
    if (l.count > 0)
        qsort(l.items, l.count, sizeof(*l.items), claim_compare);
    for (size_t i = 0; i < l.count; i++) {
        if (kept > 0 && claim_compare(&l.items[kept - 1], &l.items[i]) == 0)
            problem_add(in, "port %u/%s is asked for twice", l.items[i].port,
                        protocol_name(l.items[i].protocol));
        else
            l.items[kept++] = l.items[i];
    }
    l.count = kept;
    return l;
}

/* ---- ports that cannot be opened ---- */

/* Counts through the claims of ports, then through those of single addresses. NULL at the end. */
static const struct claim *claim_at(const struct claims *c, size_t i)
{
    if (i < c->ports.count)
        return &c->ports.items[i];
    i -= c->ports.count;
    return i < c->addresses.count ? &c->addresses.items[i] : NULL;
}

/* Writes what follows "port 80/tcp ". */
static const char *why_closed(const struct claim *w, char ret[REASON_BYTES])
{
    const struct in_addr host = { htonl(w->host) };
    char address[INET_ADDRSTRLEN] = "this host";

    if (w->host != 0)
        (void)inet_ntop(AF_INET, &host, address, sizeof(address));
    if (w->host == CLAIM_IPV6)
        (void)snprintf(ret, REASON_BYTES, "cannot be published on an IPv6 address");
    else if (w->error == EADDRINUSE)
        (void)snprintf(ret, REASON_BYTES, "is in use on %s", address);
    else
        (void)snprintf(ret, REASON_BYTES, "cannot be opened on %s: %s", address,
                       strerror(w->error));
    return ret;
}

/* Notes the first closed port of each service, and counts its further ones. */
static void note_closed(struct ingress *in)
{
    size_t more[CLOSED_SERVICES_MAX] = { 0 };
    char why[REASON_BYTES];
    const struct claim *w;

    arena_reset(&in->closed_arena);
    in->closed_count = 0;
    for (size_t i = 0; (w = claim_at(&in->claims, i)) != NULL; i++) {
        size_t at = 0;

        if (!claim_failed(&in->claims, w))
            continue;
        problem_add(in, "port %u/%s %s", w->port, protocol_name(w->protocol), why_closed(w, why));
        while (at < in->closed_count && strcmp(in->closed[at]->service_id, w->service.s) != 0)
            at++;
        if (at < in->closed_count) {
            more[at]++;
        } else if (at < CLOSED_SERVICES_MAX) {
            Skep__ClosedPorts *x = MESSAGE_NEW(&in->closed_arena, closed_ports);

            x->service_id = arena_strdup(&in->closed_arena, w->service.s);
            x->reason = arena_printf(&in->closed_arena, "port %u/%s %s", w->port,
                                     protocol_name(w->protocol), why);
            in->closed[in->closed_count++] = x;
        }
    }
    for (size_t i = 0; i < in->closed_count; i++)
        if (more[i] > 0)
            in->closed[i]->reason = arena_printf(&in->closed_arena, "%s (and %zu more)",
                                                 in->closed[i]->reason, more[i]);
}

/* ---- health ---- */

static int count_tasks(void *ctx, uint8_t protocol, uint16_t port)
{
    const struct ingress *in = ctx;
    int count = -1;

    for (size_t i = 0; i < in->claims.ports.count; i++) {
        const struct claim *w = &in->claims.ports.items[i];

        if (w->mesh_local && w->protocol == protocol && w->port == port)
            count = MAX(count, 0) + (w->error == 0 ? w->local_tasks : 0);
    }
    return count;
}

static int listen_in(void *ctx, struct err *e)
{
    struct ingress *in = ctx;

    in->health = health_new(in->loop, INGRESS_HEALTH_PORT, count_tasks, in, e);
    return in->health != NULL ? 0 : -ERR_BUSY;
}

static void serve_health(struct ingress *in)
{
    struct err e = { 0 };
    bool wanted = false;

    for (size_t i = 0; i < in->claims.ports.count; i++)
        wanted |= in->claims.ports.items[i].mesh_local;
    if (!wanted || in->loop == NULL) {
        health_free(in->health);
        in->health = NULL;
    } else if (in->health == NULL && netns_inside(in->ns, listen_in, in, &e) < 0) {
        problem_add(in, "%s", e.message);
    }
}

/* ---- the kernel ---- */

static const struct nft_model *make(void *ctx, const struct nft_model *prev, struct arena *a)
{
    const struct ingress *in = ctx;
    struct nft_model *m = ARENA_NEW(a, struct nft_model);
    struct nft_set *all = &m->sets[NFT_HOST_PORT], *one = &m->sets[NFT_HOST_ADDRESS];
    const struct claim *w;

    (void)prev;
    m->role = NFT_HOST;
    all->items = arena_array(a, in->claims.ports.count + 1, sizeof(*all->items));
    one->items = arena_array(a, in->claims.ports.count + in->claims.addresses.count + 1,
                             sizeof(*one->items));
    for (size_t i = 0; (w = claim_at(&in->claims, i)) != NULL; i++) {
        struct nft_set *s = w->host == 0 ? all : one;
        uint64_t key = (uint64_t)w->protocol << 16 | w->port;

        if (w->error == 0 && !w->shared)
            s->items[s->count++] = (struct nft_element){
                w->host == 0 ? key : (uint64_t)w->host << 24 | key,
                (uint64_t)w->router << 16 | w->link_port,
            };
    }
    if (one->count > 1)
        qsort(one->items, one->count, sizeof(*one->items), nft_element_compare);
    return m;
}

/* Matches UDP flows that do not lead where their port leads now: the kernel would keep translating
 * them as before. */
static bool stale(void *ctx, const struct conntrack_flow *f)
{
    const struct ingress *in = ctx;
    bool known = false;

    if (f->protocol != IPPROTO_UDP)
        return false;
    for (size_t i = claims_find(&in->claims.ports, f->protocol, f->destination_port);
         i < in->claims.ports.count; i++) {
        const struct claim *w = &in->claims.ports.items[i];

        if (w->protocol != f->protocol || w->port != f->destination_port)
            break;
        if (w->error != 0)
            continue;
        if (w->router == f->server)
            return false;
        known = true;
    }
    /* The port is not published any more, or the flow began before it was. */
    return names_is_link(f->server) || (known && f->server == f->destination);
}

static int program(struct ingress *in, struct err *e)
{
    const struct nft_model *was, *now;
    size_t count;
    int rc;

    claims_bind(&in->claims, in->ns);
    note_closed(in);
    serve_health(in);
    rc = nft_table_apply(in->table, make, in, &was, e);
    now = nft_table_model(in->table);
    if (rc == 0 && (!in->programmed || was == NULL || !nft_sets_equal(was, now)))
        rc = conntrack_forget(&in->netfilter, stale, in, &count, e);
    in->programmed = rc == 0;
    return rc < 0 ? err_wrap(e, rc, "published ports") : 0;
}

static int tune_links(const struct ingress *in, const struct ingress_network *networks,
                      size_t count, struct err *e)
{
    const struct netns_setting forward = { "ipv4/ip_forward", "1", false };
    int rc = netns_settings(in->ns, &forward, 1, true, NULL, e);

    if (conntrack_be_patient(in->ns))
        log_info("net.forwarding",
                 "setting=net.netfilter.nf_conntrack_tcp_timeout_close_wait was=less");
    for (size_t i = 0; rc == 0 && i < count; i++) {
        CLEANUP_FREE char *name = xasprintf("ipv4/conf/%s/route_localnet", networks[i].link);
        const struct netns_setting localnet = { name, "1", false };

        rc = netns_settings(in->ns, &localnet, 1, true, NULL, e);
    }
    return rc;
}

struct ingress *ingress_new(struct loop *loop, struct err *e)
{
    struct ingress *in = xcalloc(1, sizeof(*in));

    in->loop = loop;
    in->netfilter = (struct nl)NL_CLOSED;
    in->ns = -1;
    if (netns_open_own(&in->ns, e) == 0)
        in->table = nft_table_open(in->ns, NFT_HOST, e);
    if (in->table != NULL && nl_open(&in->netfilter, NETLINK_NETFILTER, in->ns, e) == 0)
        return in;
    ingress_free(in, true);
    return NULL;
}

void ingress_free(struct ingress *in, bool keep)
{
    if (in == NULL)
        return;
    health_free(in->health);
    nft_table_close(in->table, keep);
    nl_close(&in->netfilter);
    claims_deinit(&in->claims);
    arena_deinit(&in->closed_arena);
    if (in->ns >= 0)
        close(in->ns);
    free(in);
}

int ingress_apply(struct ingress *in, const struct ingress_network *networks, size_t count,
                  struct err *e)
{
    struct claim_list wanted;
    int rc;

    in->problem[0] = '\0';
    in->problem_plans = 0;
    rc = tune_links(in, networks, count, e);
    if (rc < 0)
        return err_wrap(e, rc, "published ports");
    wanted = wanted_of(in, networks, count);
    in->problem_plans = strlen(in->problem);
    claims_set(&in->claims, wanted);
    return program(in, e);
}

/* Matches UDP flows that began while nftables was flushed, also those that tasks sent: the kernel
 * would never translate them. */
static bool flushed(void *ctx, const struct conntrack_flow *f)
{
    return stale(ctx, f) ||
           (f->protocol == IPPROTO_UDP && names_is_link(f->source) && !names_is_link(f->server));
}

int ingress_check(struct ingress *in, struct differences *d, struct err *e)
{
    bool waiting = in->problem[in->problem_plans] != '\0' || !in->programmed ||
                   in->claims.addresses.count > 0; /* the host's addresses may change */
    const struct claim *w;
    char why[REASON_BYTES];
    size_t before, count;
    int rc;

    if (d->repair && waiting && in->claims.ports.items != NULL) {
        in->problem[in->problem_plans] = '\0';
        rc = program(in, e);
        if (rc < 0)
            return rc;
    }
    for (size_t i = 0; (w = claim_at(&in->claims, i)) != NULL; i++)
        if (claim_failed(&in->claims, w))
            differences_add(d, "port", why_closed(w, why), "%u/%s", w->port,
                            protocol_name(w->protocol));
    before = d->count;
    rc = nft_table_check(in->table, d, e);
    if (rc == 0 && d->repair && d->count > before)
        rc = conntrack_forget(&in->netfilter, flushed, in, &count, e);
    return rc;
}

int ingress_port_free(const struct ingress *in, const Skep__PortConfig *c, struct err *e)
{
    const struct claim_list *own = &in->claims.ports;
    struct claim port = { .protocol = nft_protocol_number(c->protocol),
                          .port = (uint16_t)c->published_port,
                          .fd = -1 };
    struct claims trial = { 0 };
    const struct claim *w;
    char why[REASON_BYTES];
    struct ip_net host;
    int rc = 0;

    if (c->host_ip[0] != '\0' && ip_net_parse_host(c->host_ip, &host, NULL) == 0)
        port.host = host_of(&host.address);
    for (size_t i = claims_find(own, port.protocol, port.port);
         i < own->count && own->items[i].protocol == port.protocol &&
         own->items[i].port == port.port;
         i++)
        if (own->items[i].taken)
            return 0; /* the port's previous task holds it */
    claims_set(&trial, (struct claim_list){ xmemdup(&port, sizeof(port)), 1 });
    claims_bind(&trial, in->ns);
    for (size_t i = 0; rc == 0 && (w = claim_at(&trial, i)) != NULL; i++)
        if (w->error == EADDRINUSE && claim_failed(&trial, w))
            rc = err_set(e, ERR_CONFLICT, "port %u/%s %s", w->port, protocol_name(w->protocol),
                         why_closed(w, why));
    claims_deinit(&trial);
    return rc;
}

size_t ingress_closed(struct ingress *in, Skep__ClosedPorts ***ret)
{
    *ret = in->closed;
    return in->closed_count;
}

const char *ingress_problem(const struct ingress *in)
{
    return in->problem;
}
