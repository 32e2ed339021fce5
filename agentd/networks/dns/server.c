/* Opens the server's sockets in the networks, and answers queries that come by UDP. */
#include "agentd/networks/dns/dns.h"

#include <errno.h>
#include <ifaddrs.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agentd/networks/dns/internal.h"
#include "agentd/networks/linux/conntrack.h"
#include "agentd/networks/linux/netns.h"
#include "common/assert.h"
#include "common/log.h"
#include "common/random.h"

enum { TCP_BACKLOG = 128, UDP_RECEIVE_BYTES = 1 << 20, AWAITED_MAX = 16 };

/* ---- addresses ---- */

socklen_t address_bytes(const union address *a)
{
    return a->any.sa_family == AF_INET ? sizeof(a->v4) : sizeof(a->v6);
}

struct ip ip_of_address(const union address *a)
{
    return a->any.sa_family == AF_INET ? ip_from_v4(&a->v4.sin_addr) : ip_from_v6(&a->v6.sin6_addr);
}

union address address_of(const struct ip *ip, uint16_t port)
{
    union address a;

    memset(&a, 0, sizeof(a));
    if (ip->family == IP_V4) {
        a.v4.sin_family = AF_INET;
        a.v4.sin_port = htons(port);
        memcpy(&a.v4.sin_addr, ip->bytes, 4);
    } else {
        a.v6.sin6_family = AF_INET6;
        a.v6.sin6_port = htons(port);
        memcpy(&a.v6.sin6_addr, ip->bytes, 16);
    }
    return a;
}

/* ---- a query ---- */

static enum verdict refuse(const struct dns_query *q, enum dns_rcode rcode, uint8_t *answer,
                           size_t *ret_size)
{
    *ret_size = dns_encode_refusal(answer, DNS_UDP_BYTES_MIN, q, rcode);
    return VERDICT_REPLY;
}

enum verdict dns_handle(struct dns *d, const struct incoming *in, struct dns_query *ret_query,
                        uint8_t *answer, size_t answer_max, size_t *ret_size)
{
    int rcode = dns_decode_query(in->bytes, in->size, ret_query);

    if (rcode == DNS_DROP)
        return VERDICT_DROP;
    if (rcode != DNS_NOERROR)
        return refuse(ret_query, (enum dns_rcode)rcode, answer, ret_size);
    struct answer_request r = { .query = ret_query,
                                .tables = d->tables,
                                .network_id = in->listener->network->id,
                                .source = in->source,
                                .tcp = in->tcp,
                                .random = &d->random };

    if (answer_query(&r, answer, answer_max, ret_size) == ANSWER_FORWARD)
        return VERDICT_FORWARD;
    return VERDICT_REPLY;
}

/* ---- UDP ---- */

static void prepare_batch(struct udp_batch *b)
{
    for (size_t i = 0; i < UDP_BATCH; i++) {
        b->in_parts[i] = (struct iovec){ b->queries[i], sizeof(b->queries[i]) };
        b->in[i].msg_hdr = (struct msghdr){ .msg_name = &b->from[i],
                                            .msg_namelen = sizeof(b->from[i]),
                                            .msg_iov = &b->in_parts[i],
                                            .msg_iovlen = 1 };
    }
}

static void queue_answer(struct udp_batch *b, unsigned *count, unsigned query, size_t size)
{
    unsigned i = (*count)++;

    b->out_parts[i] = (struct iovec){ b->answers[query], size };
    b->out[i].msg_hdr = (struct msghdr){ .msg_name = &b->from[query],
                                         .msg_namelen = address_bytes(&b->from[query]),
                                         .msg_iov = &b->out_parts[i],
                                         .msg_iovlen = 1 };
}

/* Sends answers. Drops the rest when the socket's buffer is full: clients ask again. */
static void send_answers(struct dns *d, int fd, unsigned count)
{
    for (unsigned done = 0; done < count;) {
        int sent = sendmmsg(fd, &d->batch.out[done], count - done, MSG_DONTWAIT);

        if (sent > 0) {
            done += (unsigned)sent;
            continue;
        }
        if (errno == EINTR)
            continue;
        if (errno == EAGAIN || errno == ENOBUFS)
            return;
        done++; /* this answer cannot be sent: no route, or a bad address */
    }
}

/* Tells whether a failure is withheld because the tables may only be late. Proxies such as nginx
 * ask 127.0.0.11; they take SERVFAIL as final, but repeat an unanswered query. A task's libc asks
 * the gateway, and needs the failure to go on to its search domains. */
static bool should_ask_again(const struct listener *l, const union address *from)
{
    const struct dns *d = l->network->dns;

    if (tables_complete(d->tables) || loop_now_ms(d->loop) >= l->network->restarted_until_ms ||
        from->any.sa_family != AF_INET || d->never_withholds)
        return false;
    /* The router has translated the destination, so only connection tracking still knows it. */
    const union address to = address_of(&ENGINE_RESOLVER, DNS_PORT);
    const struct conntrack_flow f = { .protocol = IPPROTO_UDP,
                                      .source = ntohl(from->v4.sin_addr.s_addr),
                                      .source_port = ntohs(from->v4.sin_port),
                                      .destination = ntohl(to.v4.sin_addr.s_addr),
                                      .destination_port = DNS_PORT };
    CLEANUP_CLOSE int ns = ioctl(l->udp, SIOCGSKNS);

    return ns >= 0 && conntrack_has(ns, &f);
}

void dns_never_withhold(struct dns *d)
{
    d->never_withholds = true;
}

static void handle_datagram(struct dns *d, struct listener *l, unsigned i, unsigned *answers)
{
    struct udp_batch *b = &d->batch;
    struct incoming in = { .listener = l,
                           .source = ip_of_address(&b->from[i]),
                           .bytes = b->queries[i],
                           .size = b->in[i].msg_len };
    struct dns_query q;
    size_t size;

    if ((b->in[i].msg_hdr.msg_flags & MSG_TRUNC) != 0)
        return;
    enum verdict v = dns_handle(d, &in, &q, b->answers[i], sizeof(b->answers[i]), &size);

    if (v == VERDICT_FORWARD) {
        struct forward_origin o = { .listener = l, .from = b->from[i], .source = in.source };

        if (forward_start(d, &o, &q))
            return;
        v = refuse(&q, DNS_SERVFAIL, b->answers[i], &size);
    }
    if (v != VERDICT_REPLY)
        return;
    if (dns_rcode_of(b->answers[i]) != DNS_SERVFAIL || !should_ask_again(l, &b->from[i]))
        queue_answer(b, answers, i, size);
}

static void on_udp(void *ctx, int fd, uint32_t events)
{
    struct listener *l = ctx;
    struct dns *d = l->network->dns;

    (void)events;
    for (int round = 0; round < UDP_ROUNDS_MAX; round++) {
        unsigned answers = 0;

        for (unsigned i = 0; i < UDP_BATCH; i++)
            d->batch.in[i].msg_hdr.msg_namelen = sizeof(d->batch.from[i]);
        int got = recvmmsg(fd, d->batch.in, UDP_BATCH, MSG_DONTWAIT, NULL);

        if (got <= 0)
            return;
        for (int i = 0; i < got; i++)
            handle_datagram(d, l, (unsigned)i, &answers);
        send_answers(d, fd, answers);
        if (got < UDP_BATCH)
            return;
    }
}

/* ---- sockets ---- */

/* Opens a socket on an address, which need not exist yet. Answers leave from the address that the
 * socket is bound to. */
static int open_socket(const struct ip *ip, int type, struct err *e)
{
    union address a = address_of(ip, DNS_PORT);
    int on = 1, bytes = UDP_RECEIVE_BYTES;
    char text[IP_CHARS + 1];
    CLEANUP_CLOSE int fd = socket(a.any.sa_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return err_errno(e, errno, "socket for DNS on %s", ip_format(ip, text));
    if (setsockopt(fd, SOL_IP, IP_FREEBIND, &on, sizeof(on)) < 0 ||
        (ip->family == IP_V6 && setsockopt(fd, SOL_IPV6, IPV6_V6ONLY, &on, sizeof(on)) < 0) ||
        (type == SOCK_STREAM && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) < 0))
        return err_errno(e, errno, "options of DNS on %s", ip_format(ip, text));
    if (type == SOCK_DGRAM) /* on failure, the default buffer will do */
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof(bytes));
    if (bind(fd, &a.any, address_bytes(&a)) < 0)
        return err_errno(e, errno, "bind DNS to %s", ip_format(ip, text));
    if (type == SOCK_STREAM && listen(fd, TCP_BACKLOG) < 0)
        return err_errno(e, errno, "listen for DNS on %s", ip_format(ip, text));
    return TAKE_FD(fd);
}

/* Opens the sockets inside a namespace, in which they stay. */
static int open_sockets(int netns_fd, const struct ip *ip, int ret[2], struct err *e)
{
    int own, rc = netns_enter(netns_fd, &own, e);

    if (rc < 0)
        return rc;
    CLEANUP_CLOSE int udp = open_socket(ip, SOCK_DGRAM, e);
    CLEANUP_CLOSE int tcp = udp < 0 ? udp : open_socket(ip, SOCK_STREAM, e);
    netns_leave(own);

    if (udp < 0 || tcp < 0)
        return MIN(udp, tcp);
    ret[0] = TAKE_FD(udp);
    ret[1] = TAKE_FD(tcp);
    return 0;
}

/* ---- listeners ---- */

static void listener_close(struct listener *l)
{
    struct dns *d = l->network->dns;

    d->resolvers.read = false;
    clients_close(l->network, l);
    forwards_cancel(d, l);
    loop_timer_cancel(d->loop, &l->accept_pause);
    loop_unwatch_fd(d->loop, l->udp);
    loop_unwatch_fd(d->loop, l->tcp);
    (void)close(l->udp);
    (void)close(l->tcp);
    free(l);
}

static bool contains(const struct ip *addresses, size_t count, const struct ip *ip)
{
    for (size_t i = 0; i < count; i++) {
        if (ip_equal(&addresses[i], ip))
            return true;
    }
    return false;
}

static void close_listeners(struct dns_network *n, const struct ip *keep, size_t count)
{
    for (struct listener **at = &n->listeners; *at != NULL;) {
        struct listener *l = *at;

        if (contains(keep, count, &l->address)) {
            at = &l->next;
            continue;
        }
        *at = l->next;
        listener_close(l);
    }
}

static struct listener *find_listener(const struct dns_network *n, const struct ip *ip)
{
    for (struct listener *l = n->listeners; l != NULL; l = l->next) {
        if (ip_equal(&l->address, ip))
            return l;
    }
    return NULL;
}

static int listener_open(struct dns_network *n, int netns_fd, const struct ip *ip, struct err *e)
{
    int fds[2] = { -1, -1 };
    int rc = open_sockets(netns_fd, ip, fds, e);

    if (rc < 0)
        return rc;
    struct listener *l = xcalloc(1, sizeof(*l));

    l->network = n;
    l->address = *ip;
    l->udp = fds[0];
    l->tcp = fds[1];
    l->next = n->listeners;
    n->listeners = l;
    n->dns->resolvers.read = false; /* resolv.conf may name this new listener */
    return 0;
}

static struct dns_network *find_network(const struct dns *d, const char *network_id)
{
    for (struct dns_network *n = d->networks; n != NULL; n = n->next) {
        if (strcmp(n->id, network_id) == 0)
            return n;
    }
    return NULL;
}

static struct dns_network *open_network(struct dns *d, const char *network_id)
{
    struct dns_network *n = find_network(d, network_id);

    if (n != NULL)
        return n;
    n = xcalloc(1, sizeof(*n));
    n->dns = d;
    memcpy(n->id, id_from_str(network_id).s, sizeof(n->id));
    n->next = d->networks;
    d->networks = n;
    return n;
}

static int open_listeners(struct dns *d, const char *network_id, int netns_fd,
                          const struct ip *addresses, size_t count, struct err *e)
{
    struct dns_network *n = open_network(d, network_id);
    struct stat st;
    int rc = 0;

    n->wanted = count;
    if (fstat(netns_fd, &st) < 0)
        return err_errno(e, errno, "network %s: its namespace", network_id);
    if (st.st_dev != n->ns_device || st.st_ino != n->ns_inode)
        close_listeners(n, NULL, 0); /* the listeners are in a former namespace */
    n->ns_device = st.st_dev;
    n->ns_inode = st.st_ino;
    close_listeners(n, addresses, count);
    for (size_t i = 0; i < count && rc == 0; i++) {
        if (find_listener(n, &addresses[i]) == NULL)
            rc = listener_open(n, netns_fd, &addresses[i], e);
    }
    return rc < 0 ? err_wrap(e, rc, "network %s", network_id) : 0;
}

static int watch_listeners(struct dns_network *n, struct err *e)
{
    struct loop *loop = n->dns->loop;

    loop_timer_cancel(loop, &n->await_timer);
    for (struct listener *l = n->listeners; l != NULL; l = l->next)
        if (loop_watch_fd(loop, l->udp, EPOLLIN, on_udp, l) < 0 ||
            loop_watch_fd(loop, l->tcp, EPOLLIN, listener_on_tcp, l) < 0)
            return err_set(e, ERR_IO, "cannot watch the sockets of DNS");
    return 0;
}

int dns_listen(struct dns *d, const char *network_id, int netns_fd, const struct ip *addresses,
               size_t count, struct err *e)
{
    int rc = open_listeners(d, network_id, netns_fd, addresses, count, e);

    return rc < 0 ? rc : watch_listeners(find_network(d, network_id), e);
}

struct standing {
    struct ip addresses[AWAITED_MAX];
    size_t count;
    bool leads_out;
};

/* Tells whether the thread's namespace has a default route. */
static bool has_default_route(void)
{
    FILE *routes = fopen("/proc/thread-self/net/route", "re");
    char device[32], to[16];
    bool found = false;

    while (routes != NULL && !found && fscanf(routes, "%31s %15s%*[^\n]", device, to) == 2)
        found = strcmp(to, "00000000") == 0;
    if (routes != NULL)
        (void)fclose(routes);
    return found;
}

static int find_standing(void *ctx, struct err *e)
{
    struct standing *s = ctx;
    struct ifaddrs *all;

    if (getifaddrs(&all) < 0)
        return err_errno(e, errno, "list addresses");
    for (const struct ifaddrs *a = all; a != NULL && s->count < AWAITED_MAX; a = a->ifa_next) {
        const union address *at = (const void *)a->ifa_addr;

        if (at == NULL || strcmp(a->ifa_name, "lo") != 0 ||
            (at->any.sa_family != AF_INET && at->any.sa_family != AF_INET6))
            continue;
        struct ip ip = ip_of_address(at);
        if (!ip_is_loopback(&ip))
            s->addresses[s->count++] = ip;
    }
    freeifaddrs(all);
    s->leads_out = has_default_route();
    return 0;
}

static void on_awaited(void *ctx, uint64_t now_ms)
{
    struct dns_network *n = ctx;
    struct err e = { 0 };

    (void)now_ms;
    if (watch_listeners(n, &e) < 0)
        log_warn("dns.failed", "network=%s error=\"%s\"", n->id, e.message);
}

int dns_await(struct dns *d, const char *network_id, int netns_fd, struct err *e)
{
    struct standing s = { .count = 0 };
    int rc = netns_inside(netns_fd, find_standing, &s, e);

    if (rc == 0)
        rc = open_listeners(d, network_id, netns_fd, s.addresses, s.count, e);
    if (rc < 0)
        return rc;
    struct dns_network *n = find_network(d, network_id);

    n->restarted_until_ms = loop_now_ms(d->loop) + RESTART_MS;
    if (s.leads_out)
        loop_timer_set(d->loop, &n->await_timer, loop_now_ms(d->loop) + AWAIT_MS, on_awaited, n);
    return 0;
}

void dns_close(struct dns *d, const char *network_id)
{
    for (struct dns_network **at = &d->networks; *at != NULL; at = &(*at)->next) {
        struct dns_network *n = *at;

        if (strcmp(n->id, network_id) != 0)
            continue;
        loop_timer_cancel(d->loop, &n->await_timer);
        close_listeners(n, NULL, 0);
        *at = n->next;
        free(n);
        return;
    }
}

bool dns_listening(const struct dns *d, const char *network_id)
{
    const struct dns_network *n = find_network(d, network_id);
    size_t count = 0;

    if (n == NULL)
        return false;
    for (const struct listener *l = n->listeners; l != NULL; l = l->next)
        count++;
    return count == n->wanted;
}

/* ---- life ---- */

struct dns *dns_new(struct loop *l, const struct tables *t, const struct dns_options *o)
{
    struct dns *d = xcalloc(1, sizeof(*d));

    d->loop = l;
    d->tables = t;
    d->options = *o;
    d->resolvers.host.path = xstrdup(o->resolv_conf);
    d->resolvers.engine.path = o->engine_conf != NULL ? xstrdup(o->engine_conf) : NULL;
    prng_init(&d->random, random_u64());
    prepare_batch(&d->batch);
    return d;
}

void dns_free(struct dns *d)
{
    if (d == NULL)
        return;
    while (d->networks != NULL)
        dns_close(d, d->networks->id);
    ASSERT(d->forwards == NULL);
    free(d->resolvers.host.path);
    free(d->resolvers.engine.path);
    free(d);
}
