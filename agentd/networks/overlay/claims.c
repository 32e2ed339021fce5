#include "agentd/networks/overlay/claims.h"

#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agentd/networks/linux/netns.h"
#include "agentd/networks/overlay/names.h"

/* Ports times addresses; further ports are not shared. */
enum { SHARED_CLAIMS_MAX = 1 << 16 };

int claim_compare(const void *a, const void *b)
{
    const struct claim *x = a, *y = b;

    if (x->protocol != y->protocol)
        return x->protocol < y->protocol ? -1 : 1;
    if (x->port != y->port)
        return x->port < y->port ? -1 : 1;
    return x->host < y->host ? -1 : x->host > y->host;
}

size_t claims_find(const struct claim_list *list, uint8_t protocol, uint16_t port)
{
    const struct claim key = { .protocol = protocol, .port = port };
    size_t low = 0, high = list->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (claim_compare(&list->items[middle], &key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low < list->count && list->items[low].protocol == protocol &&
                   list->items[low].port == port
               ? low
               : list->count;
}

static struct claim *find(const struct claim_list *list, const struct claim *x)
{
    return list->count > 0 ? bsearch(x, list->items, list->count, sizeof(*x), claim_compare) : NULL;
}

/* Moves the sockets of ports that are still wanted to the new list, and closes the others. */
static void replace(struct claims *c, struct claim_list *list, struct claim_list wanted)
{
    for (size_t i = 0; i < list->count; i++) {
        const struct claim *x = &list->items[i];
        struct claim *next = find(&wanted, x);

        if (next != NULL) {
            next->fd = x->fd;
            next->taken = x->taken;
            next->shared = x->shared;
        } else if (x->fd >= 0) {
            (void)close(x->fd);
            c->held--;
        }
    }
    free(list->items);
    *list = wanted;
}

void claims_set(struct claims *c, struct claim_list wanted)
{
    replace(c, &c->ports, wanted);
    for (size_t i = 0; i < c->addresses.count; i++) { /* a new port may want one of these */
        struct claim *x = &c->addresses.items[i], all = *x;

        all.host = 0;
        if (x->fd < 0 || (find(&c->ports, &all) != NULL && find(&c->ports, x) == NULL))
            continue;
        (void)close(x->fd);
        x->fd = -1;
        x->taken = false;
        c->held--;
    }
}

void claims_deinit(struct claims *c)
{
    replace(c, &c->ports, (struct claim_list){ 0 });
    replace(c, &c->addresses, (struct claim_list){ 0 });
}

/* ---- sockets ---- */

static size_t held_max(void)
{
    struct rlimit files = { 0 };

    return getrlimit(RLIMIT_NOFILE, &files) == 0 ? (size_t)(files.rlim_cur / 4) : 0;
}

/* Binds a port without listening on it. Other programs cannot bind it, and a connection that no
 * rule translates is reset. */
static void take(struct claims *c, struct claim *x, uint32_t address)
{
    const struct sockaddr_in to = { .sin_family = AF_INET,
                                    .sin_port = htons(x->port),
                                    .sin_addr.s_addr = htonl(address) };
    int type = x->protocol == IPPROTO_UDP ? SOCK_DGRAM : SOCK_STREAM, on = 1, off = 0;
    int fd = socket(AF_INET, type | SOCK_CLOEXEC | SOCK_NONBLOCK, x->protocol);

    if (fd < 0) { /* a kernel without SCTP lets no program take the port either */
        x->taken = errno == EPROTONOSUPPORT || errno == ESOCKTNOSUPPORT;
        x->error = x->taken ? 0 : errno;
        return;
    }
    (void)setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &on, sizeof(on)); /* the address may come later */
    if (type == SOCK_STREAM) /* ignore connections in TIME_WAIT */
        (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    x->taken = bind(fd, (const struct sockaddr *)&to, sizeof(to)) == 0;
    x->error = x->taken ? 0 : errno;
    if (!x->taken || c->held >= held_max()) {
        (void)close(fd);
        return;
    }
    if (type == SOCK_STREAM) /* else another program could bind it too */
        (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &off, sizeof(off));
    /* Leaves the low numbers to libnftables, which aborts on higher ones
     * (agentd/networks/linux/nft.c). */
    x->fd = fcntl(fd, F_DUPFD_CLOEXEC, FD_SETSIZE);
    if (x->fd >= 0)
        (void)close(fd);
    else
        x->fd = fd;
    c->held++;
}

static void take_port(struct claims *c, struct claim *x)
{
    if (x->host == CLAIM_IPV6) {
        x->error = EAFNOSUPPORT;
        return;
    }
    take(c, x, x->host);
    if (x->error != EADDRINUSE || x->host != 0)
        return;
    /* No host has this address, so it is in use only when a program has the port on all of them. */
    take(c, x, NAMES_MESH);
    x->shared = x->taken;
}

/* ---- shared ports ---- */

/* Adds a claim of the port for each IPv4 address of the host that has none of its own. */
static void add_addresses(const struct claims *c, const struct claim *port,
                          const struct ifaddrs *all, struct claim_list *to)
{
    for (const struct ifaddrs *a = all; a != NULL; a = a->ifa_next) {
        struct claim x = *port;
        struct sockaddr_in address;

        if (a->ifa_addr == NULL || a->ifa_addr->sa_family != AF_INET)
            continue;
        memcpy(&address, a->ifa_addr, sizeof(address));
        x.host = ntohl(address.sin_addr.s_addr);
        x.fd = -1;
        x.taken = x.shared = false;
        if (find(&c->ports, &x) == NULL)
            to->items[to->count++] = x;
    }
}

static void follow_addresses(struct claims *c, size_t shared)
{
    struct ifaddrs *all = NULL;
    size_t count = 0, kept = 0;

    if (shared > 0 && getifaddrs(&all) != 0)
        return; /* the next call tries again */
    for (const struct ifaddrs *a = all; a != NULL; a = a->ifa_next)
        count += a->ifa_addr != NULL && a->ifa_addr->sa_family == AF_INET;
    size_t room = MIN(shared * count, (size_t)SHARED_CLAIMS_MAX);
    struct claim_list l = { xcalloc(room + 1, sizeof(*l.items)), 0 };

    for (size_t i = 0; i < c->ports.count; i++) {
        struct claim *x = &c->ports.items[i];

        if (x->shared)
            x->error = l.count + count <= room ? 0 : EADDRINUSE;
        if (x->shared && x->error == 0)
            add_addresses(c, x, all, &l);
    }
    if (all != NULL)
        freeifaddrs(all);
    qsort(l.items, l.count, sizeof(*l.items), claim_compare);
    for (size_t i = 0; i < l.count; i++) /* two devices may have the same address */
        if (kept == 0 || claim_compare(&l.items[kept - 1], &l.items[i]) != 0)
            l.items[kept++] = l.items[i];
    l.count = kept;
    replace(c, &c->addresses, l);
}

static int take_in(void *ctx, struct err *e)
{
    struct claims *c = ctx;
    size_t shared = 0;

    (void)e;
    for (size_t i = 0; i < c->ports.count; i++) {
        if (!c->ports.items[i].taken)
            take_port(c, &c->ports.items[i]);
        shared += c->ports.items[i].shared;
    }
    follow_addresses(c, shared);
    for (size_t i = 0; i < c->addresses.count; i++)
        if (!c->addresses.items[i].taken)
            take(c, &c->addresses.items[i], c->addresses.items[i].host);
    return 0;
}

void claims_bind(struct claims *c, int ns)
{
    if (netns_inside(ns, take_in, c, NULL) == 0)
        return;
    for (size_t i = 0; i < c->ports.count; i++)
        if (!c->ports.items[i].taken)
            c->ports.items[i].error = EIO;
}

bool claim_failed(const struct claims *c, const struct claim *x)
{
    return x->error != 0 && (x->host >> 24 != IN_LOOPBACKNET || find(&c->ports, x) != NULL);
}
