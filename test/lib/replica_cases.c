#include "test/lib/replica_cases.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <string.h>
#include <unistd.h>

#include "agentd/networks/overlay/net_internal.h"
#include "test/lib/expect.h"
#include "test/lib/networks_text.h"

enum { PORT = 7946, WAIT_MS = 30000, RESEND_MS = 500, LARGE_BYTES = 20000 };

/* The service "one" has one replica, which has the virtual address. "many" has several. */
#define ONE "10.10.1.2"
#define OTHER "10.10.1.3"
#define MANY_VIP "10.10.1.4"
#define FIRST "10.10.1.11"
#define SECOND "10.10.1.12"
#define OUTSIDE "192.168.77.254"
/* Gives a task the address that ends with this number, and its container that of a replica. */
#define AS(number, replica) "n1=10.10.1." #number "/24@" replica "/24"
#define INGRESS " n0=10.10.0.5/24"

static const char cluster[] = "network n0 ingress 10.10.0.0/24 vni=4096 ingress\n"
                              "network n1 front 10.10.1.0/24 fd01::/64 vni=4097\n"
                              "network n2 back 10.10.2.0/24 vni=4098 internal\n"
                              "peer m1 one 192.168.77.1 n0=10.10.0.2/24\n"
                              "peer m2 two 192.168.77.2 n0=10.10.0.3/24\n"
                              "service s1 one vip n1=" ONE "/24@" ONE "/24\n"
                              "service s2 other vip n1=" OTHER "/24@" OTHER "/24\n"
                              "service s3 many vip n1=" MANY_VIP "/24\ncomplete";

static struct nethosts h;

/* ---- tasks ---- */

static void announce(const char *task, const char *service, unsigned host, const char *networks)
{
    nethosts_apply(&h, arena_printf(&h.arena, "endpoint %s %s %s m%u UP %s", task, task, service,
                                    host, networks));
}

static void set_strict_filter(int ns)
{
    EXPECT(netns_sh(ns, "echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter") == 0, "%s", "rp_filter");
}

/* Containers inherit rp_filter from hosts, of which many have the strict one. */
static struct nettask *attach(const char *task, unsigned host, const char *networks)
{
    struct nettask *t = nettask_start(&h);
    struct err e = { 0 };

    set_strict_filter(t->ns);
    EXPECT(nettask_attach(&h, host, t, task, networks, &e) == 0, "%s", e.message);
    return t;
}

static struct nettask *start(const char *task, const char *service, unsigned host,
                             const char *networks)
{
    announce(task, service, host, networks);
    return attach(task, host, networks);
}

static void end(struct nettask *t, const char *task)
{
    nettask_stop(t);
    nethosts_apply(&h, arena_printf(&h.arena, "removed endpoint %s", task));
}

static bool has_forgotten(void *ctx)
{
    (void)ctx;
    for (size_t i = 0; i < h.count; i++) {
        const struct net *n = h.hosts[i].net;

        for (size_t k = 0; k < n->network_count; k++)
            if (n->networks[k]->stale_flows)
                return false;
    }
    return true;
}

/* Waits until the agents have forgotten stale flows. On a slow machine that takes many ticks. */
static void settle(void)
{
    EXPECT(nethosts_until(&h, has_forgotten, NULL), "%s", "stale flows stay");
}

/* ---- sockets ---- */

static struct sockaddr_in at(const char *address, int port)
{
    return (struct sockaddr_in){ .sin_family = AF_INET,
                                 .sin_port = htons((uint16_t)port),
                                 .sin_addr.s_addr = inet_addr(address) };
}

static int open_at(int ns, int type, const char *address, int port)
{
    const struct sockaddr_in own = at(address, port);
    const int on = 1;

    EXPECT(setns(ns, CLONE_NEWNET) == 0, "%s", "setns");
    int fd = socket(AF_INET, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    EXPECT(setns(h.own_ns, CLONE_NEWNET) == 0 && fd >= 0, "%s", "socket");
    EXPECT(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
               bind(fd, (const struct sockaddr *)&own, sizeof(own)) == 0,
           "bind to %s: %s", address, strerror(errno));
    return fd;
}

static int dial(int ns, int type, struct sockaddr_in to)
{
    int fd = open_at(ns, type, "0.0.0.0", 0);

    EXPECT(connect(fd, (const struct sockaddr *)&to, sizeof(to)) == 0 || errno == EINPROGRESS,
           "connect: %s", strerror(errno));
    return fd;
}

static bool has_input(int fd, int wait_ms)
{
    return poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, wait_ms) == 1;
}

static const char *address_of(struct sockaddr_in peer)
{
    return arena_strdup(&h.arena, inet_ntoa(peer.sin_addr));
}

/* Returns the source of the next datagram, which must have this size. */
static struct sockaddr_in receive(int fd, size_t bytes)
{
    static char data[LARGE_BYTES + 1];
    struct sockaddr_in from = { 0 };
    socklen_t size = sizeof(from);

    EXPECT(has_input(fd, WAIT_MS), "%s", "no datagram has come");
    ssize_t got = recvfrom(fd, data, sizeof(data), 0, (struct sockaddr *)&from, &size);

    EXPECT(got == (ssize_t)bytes, "%zd of %zu bytes: %s", got, bytes, strerror(errno));
    return from;
}

static void send_to(int fd, struct sockaddr_in to, size_t bytes)
{
    static const char data[LARGE_BYTES] = "not only zeros";

    EXPECT(sendto(fd, data, bytes, 0, (struct sockaddr *)&to, sizeof(to)) == (ssize_t)bytes,
           "send: %s", strerror(errno));
}

/* Repeats a datagram until it arrives, while the agents work. Returns the source that it shows. */
static struct sockaddr_in deliver(int sender, struct sockaddr_in to, int receiver, size_t bytes)
{
    char rest;

    for (int waited = 0; waited < WAIT_MS; waited += RESEND_MS) {
        send_to(sender, to, bytes);
        if (has_input(receiver, RESEND_MS))
            break;
        nethosts_run_ms(&h, RESEND_MS);
    }
    struct sockaddr_in from = receive(receiver, bytes);

    while (recv(receiver, &rest, 1, 0) >= 0)
        continue;
    return from;
}

struct call {
    int client, server; /* namespaces */
    const char *listens_at;
    struct sockaddr_in to;
};

static const char *call_tcp(struct call c)
{
    CLEANUP_CLOSE int listener = open_at(c.server, SOCK_STREAM, c.listens_at, PORT);
    struct sockaddr_in from = { 0 };
    socklen_t size = sizeof(from);

    EXPECT(listen(listener, 1) == 0, "%s", "listen");
    CLEANUP_CLOSE int client = dial(c.client, SOCK_STREAM, c.to);

    EXPECT(has_input(listener, WAIT_MS), "no connection by %s:%d", address_of(c.to),
           ntohs(c.to.sin_port));
    CLEANUP_CLOSE int served = accept(listener, (struct sockaddr *)&from, &size);

    EXPECT(write(served, "x", 1) == 1 && has_input(client, WAIT_MS), "%s", "no answer");
    return address_of(from);
}

/* The client's socket is connected, so it takes only an answer from the address that it asked. */
static const char *call_udp(struct call c, size_t bytes)
{
    CLEANUP_CLOSE int server = open_at(c.server, SOCK_DGRAM, c.listens_at, PORT);
    CLEANUP_CLOSE int client = dial(c.client, SOCK_DGRAM, c.to);
    struct sockaddr_in from = deliver(client, c.to, server, bytes);

    (void)deliver(server, from, client, bytes);
    return address_of(from);
}

/* Expects a call to be answered over TCP and UDP, and the server to see this source. */
static void expect_source(struct call c, const char *wanted)
{
    const char *seen[] = { call_tcp(c), call_udp(c, 1), call_udp(c, LARGE_BYTES) };

    for (size_t i = 0; i < ARRAY_LEN(seen); i++)
        EXPECT(strcmp(seen[i], wanted) == 0, "call %zu to %s:%d comes from %s, not %s", i,
               address_of(c.to), ntohs(c.to.sin_port), seen[i], wanted);
}

static struct call between(const struct nettask *client, const struct nettask *server,
                           const char *address)
{
    return (struct call){ client->ns, server->ns, address, at(address, PORT) };
}

static void expect_no_difference(void)
{
    const Skep__NetworkDifference *d;

    for (size_t i = 0; i < h.count; i++)
        EXPECT(net_check(h.hosts[i].net, &d, 1) == 0, "%s %s %s", d->what, d->object, d->problem);
}

/* ---- between tasks ---- */

static void sources(void)
{
    const struct nettask *one = start("t1", "s1", 1, AS(21, ONE));
    const struct nettask *first = start("t2", "s3", 1, "n1=10.10.1.22/24+fd01::22/64@" FIRST "/24");
    const struct nettask *second = start("t3", "s3", 2, AS(23, SECOND));
    const struct nettask *plain = start("t4", "-", 2, "n1=10.10.1.24/24");

    expect_source(between(first, one, ONE), FIRST);
    expect_source(between(second, one, ONE), SECOND);
    expect_source(between(one, first, FIRST), ONE);
    expect_source(between(one, second, SECOND), ONE);
    expect_source(between(plain, first, FIRST), "10.10.1.24");
    expect_source(between(one, plain, "10.10.1.24"), ONE);
    expect_source((struct call){ plain->ns, one->ns, ONE, at("10.10.1.21", PORT) }, "10.10.1.24");
    expect_source((struct call){ one->ns, h.underlay_ns, OUTSIDE, at(OUTSIDE, PORT) },
                  "192.168.77.1");
    EXPECT(netns_sh(first->ns, "ip address | grep -q fd01::22") == 0, "%s", "no IPv6 address");
    expect_no_difference();
}

/* The first replica keeps the virtual address, by which only its siblings mean that replica. */
static void scaled_up(void)
{
    const struct nettask *one = start("t1", "s1", 1, AS(21, ONE));
    const struct nettask *sibling = start("t2", "s1", 2, AS(22, SECOND));

    for (int i = 0; i < 2; i++)
        expect_source(between(sibling, one, ONE), SECOND);
    expect_source(between(one, sibling, SECOND), ONE);
}

/* A balancer may send a replica's call to the replica itself. */
static void hairpin(void)
{
    const struct nettask *first = start("t1", "s3", 1, AS(21, FIRST));

    expect_source((struct call){ first->ns, first->ns, FIRST, at(MANY_VIP, PORT) }, "10.10.1.1");
}

/* A connection that is older than the news of its client would keep the task's address. */
static void unknown_client(void)
{
    const struct nettask *one = start("t1", "s1", 1, AS(21, ONE));
    const char *news = "endpoint t2 t2 s3 m2 UP " AS(22, FIRST);

    announce("t3", "-", 2, "n1=10.10.1.23/24"); /* so that host 1 accepts VXLAN from host 2 */
    nethost_apply(&h, 2, news);
    const struct nettask *early = attach("t2", 2, AS(22, FIRST));
    CLEANUP_CLOSE int server = open_at(one->ns, SOCK_DGRAM, ONE, PORT);
    CLEANUP_CLOSE int client = dial(early->ns, SOCK_DGRAM, at(ONE, PORT));

    send_to(client, at(ONE, PORT), 1);
    (void)has_input(server, RESEND_MS);
    nethost_apply(&h, 1, news);
    const char *seen = address_of(deliver(client, at(ONE, PORT), server, 1));

    EXPECT(strcmp(seen, FIRST) == 0, "it comes from %s", seen);
}

struct member {
    int fd;
    const char *address;
};

/* IPVS gives a call to a virtual address a port of its own choice, so only the address counts. */
static void gossip(struct member from, struct member to)
{
    struct sockaddr_in seen = deliver(from.fd, at(to.address, PORT), to.fd, 1);

    EXPECT(strcmp(address_of(seen), from.address) == 0, "it comes from %s", address_of(seen));
    EXPECT(ntohs(seen.sin_port) == PORT || h.balancer == NET_BALANCER_IPVS, "it has port %d",
           ntohs(seen.sin_port));
    seen = deliver(to.fd, seen, from.fd, 1);
    EXPECT(strcmp(address_of(seen), to.address) == 0, "the answer is from %s", address_of(seen));
}

/* Moves a replica from host to host, while it and a peer talk from and to the same UDP port. */
static void follow(const char *const services[2], const char *stays, const char *moves)
{
    const struct nettask *peer =
        start("t1", services[0], 1, arena_printf(&h.arena, AS(21, "%s"), stays));
    CLEANUP_CLOSE int peer_fd = open_at(peer->ns, SOCK_DGRAM, stays, PORT);

    for (unsigned i = 0; i < 4; i++) {
        const char *task = arena_printf(&h.arena, "t%u", i + 2);
        struct nettask *t = start(task, services[1], i == 2 ? 1 : 2,
                                  arena_printf(&h.arena, "n1=10.10.1.%u/24@%s/24", 22 + i, moves));
        CLEANUP_CLOSE int fd = open_at(t->ns, SOCK_DGRAM, moves, PORT);
        const struct member members[] = { { peer_fd, stays }, { fd, moves } };

        gossip(members[i % 2], members[1 - i % 2]);
        gossip(members[1 - i % 2], members[i % 2]);
        end(t, task);
        nethosts_run_ms(&h, 1500); /* the agents forget its flows at their next tick */
    }
}

static void moves(void)
{
    follow((const char *[]){ "s3", "s3" }, FIRST, SECOND);
}

static void moves_with_virtual_address(void)
{
    follow((const char *[]){ "s1", "s2" }, ONE, OTHER);
}

static void side_by_side(void)
{
    const struct nettask *client = start("t1", "s1", 1, AS(21, ONE));
    const struct nettask *old = start("t2", "s3", 2, AS(22, FIRST));
    CLEANUP_CLOSE int server = open_at(old->ns, SOCK_DGRAM, FIRST, PORT + 1);
    CLEANUP_CLOSE int held = dial(client->ns, SOCK_DGRAM, at(FIRST, PORT + 1));

    (void)deliver(held, at(FIRST, PORT + 1), server, 1);
    const struct nettask *next = start("t3", "s3", 2, AS(23, FIRST));

    expect_source(between(old, client, ONE), FIRST);
    expect_source(between(next, client, ONE), FIRST);
    nethosts_apply(&h, "endpoint t2 t2 s3 m2 DRAINING " AS(22, FIRST));
    expect_source(between(client, next, FIRST), ONE);
    (void)deliver(held, at(FIRST, PORT + 1), server, 1); /* a silent flow expires after 30 s */
    settle();
    (void)deliver(held, at(FIRST, PORT + 1), server, 1);
}

/* ---- ICMP errors ---- */

static void expect_error(int fd, struct sockaddr_in to, size_t bytes, int wanted)
{
    int error = 0;
    socklen_t size = sizeof(error);

    send_to(fd, to, bytes);
    (void)has_input(fd, WAIT_MS);
    EXPECT(getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0 && error == wanted, "%s: %s",
           address_of(to), strerror(error));
}

static void expect_refusal(int ns, struct sockaddr_in to)
{
    CLEANUP_CLOSE int fd = dial(ns, SOCK_DGRAM, to);

    expect_error(fd, to, 1, ECONNREFUSED);
}

static void closed_port(void)
{
    const struct nettask *one = start("t1", "s1", 1, AS(21, ONE));
    const struct nettask *first = start("t2", "s3", 1, AS(22, FIRST));
    const struct nettask *second = start("t3", "s3", 2, AS(23, SECOND));

    expect_refusal(first->ns, at(ONE, PORT));
    expect_refusal(second->ns, at(ONE, PORT));
    expect_refusal(one->ns, at(FIRST, PORT));
    expect_refusal(one->ns, at(SECOND, PORT));
    expect_refusal(one->ns, at(OUTSIDE, PORT));
}

static void smaller_mtu(void)
{
    enum { MTU = 1300 };
    const struct nettask *one = start("t1", "s1", 1, AS(21, ONE));
    CLEANUP_CLOSE int fd = dial(one->ns, SOCK_DGRAM, at(OUTSIDE, PORT));
    const int never_fragment = IP_PMTUDISC_DO;
    int mtu = 0;
    socklen_t size = sizeof(mtu);

    EXPECT(netns_sh(h.hosts[0].ns, "ip route add " OUTSIDE " dev eth0 mtu lock %d", MTU) == 0 &&
               setsockopt(fd, IPPROTO_IP, IP_MTU_DISCOVER, &never_fragment, size) == 0,
           "%s", "setup");
    expect_error(fd, at(OUTSIDE, PORT), MTU + 1, EMSGSIZE);
    EXPECT(getsockopt(fd, IPPROTO_IP, IP_MTU, &mtu, &size) == 0 && mtu == MTU, "MTU %d", mtu);
}

/* ---- published ports ---- */

#define PUBLISH(port, mode) " publish=" #port ":7946/tcp/" mode " publish=" #port ":7946/udp/" mode
#define MESH_PORTS PUBLISH(8080, "ingress") PUBLISH(8081, "ingress") PUBLISH(8082, "ingress")

/* Publishes 8080 with source=snat, 8081 with preserve and 8082 with local. */
static void publish(void)
{
    static const Skep__SourcePolicy policies[] = { SKEP__SOURCE_POLICY__SOURCE_SNAT,
                                                   SKEP__SOURCE_POLICY__SOURCE_PRESERVE,
                                                   SKEP__SOURCE_POLICY__SOURCE_LOCAL };
    Skep__NetworksResponse *r =
        networks_parse(&h.arena, "service s1 one vip n1=" ONE "/24 n0=10.10.0.9/24" MESH_PORTS);
    Skep__NetworkService *s = r->records[0]->service;

    for (size_t i = 0; i < s->n_ports; i++)
        s->ports[i]->source = policies[i / 2];
    for (size_t i = 0; i < h.count; i++)
        net_apply(h.hosts[i].net, r);
}

static struct call from_outside(const struct nettask *t, const char *listens_at, int host, int port)
{
    return (struct call){ h.underlay_ns, t->ns, listens_at,
                          at(arena_printf(&h.arena, "192.168.77.%d", host), port) };
}

static void mesh(void)
{
    publish();
    const struct nettask *one = start("t1", "s1", 1, AS(21, ONE) INGRESS);

    for (int any = 0; any < 2; any++) {
        const char *address = any ? "0.0.0.0" : ONE;

        expect_source(from_outside(one, address, 1, 8080), "10.10.0.2");
        expect_source(from_outside(one, address, 2, 8080), "10.10.0.3");
        expect_source(from_outside(one, address, 1, 8081), OUTSIDE);
        expect_source(from_outside(one, address, 2, 8081), OUTSIDE);
        expect_source(from_outside(one, address, 1, 8082), OUTSIDE);
    }
    expect_refusal(h.underlay_ns, at("192.168.77.2", 8080));
    expect_refusal(h.underlay_ns, at("192.168.77.1", 8082));
    expect_no_difference();
}

/* A proxy in a container may take a task's address in the ingress network for its backend. */
static void calls_into_ingress(void)
{
    const struct nettask *one = start("t1", "s1", 1, AS(21, ONE) INGRESS);
    const struct nettask *other = start("t2", "s2", 2, AS(22, OTHER) " n0=10.10.0.6/24");

    expect_source((struct call){ one->ns, other->ns, OTHER, at("10.10.0.6", PORT) }, "10.10.0.5");
}

/* The ingress network is then the only way out. */
static void only_internal_networks(void)
{
    publish();
    const struct nettask *t = start("t1", "s1", 1, "n2=10.10.2.21/24@10.10.2.2/24" INGRESS);

    expect_source((struct call){ t->ns, h.underlay_ns, OUTSIDE, at(OUTSIDE, PORT) },
                  "192.168.77.1");
    expect_source(from_outside(t, "0.0.0.0", 2, 8080), "10.10.0.3");
    expect_source(from_outside(t, "0.0.0.0", 2, 8081), OUTSIDE);
}

static void internal_network_first(void)
{
    publish();
    const struct nettask *t =
        start("t1", "s1", 1, "n2=10.10.2.21/24@10.10.2.2/24 " AS(21, ONE) INGRESS);

    expect_source((struct call){ t->ns, h.underlay_ns, OUTSIDE, at(OUTSIDE, PORT) },
                  "192.168.77.1");
    expect_source(from_outside(t, "10.10.2.2", 2, 8080), "10.10.0.3");
    expect_source(from_outside(t, "10.10.2.2", 2, 8081), OUTSIDE);
}

static void host_mode(void)
{
    announce("t1", "s1", 1, AS(21, ONE) INGRESS PUBLISH(8080, "host"));
    expect_source(from_outside(attach("t1", 1, AS(21, ONE) INGRESS), ONE, 1, 8080), OUTSIDE);
}

/* ---- tasks with routes (agentd/networks/overlay/isolation.h) ---- */

#define ROUTE " https=one.test:80"
#define ROUTED "10.10.0.5"
#define ROUTED_VIP "10.10.0.9"

static void routed_mesh(void)
{
    publish();
    struct nettask *one = start("t1", "s1", 1, AS(21, ONE) INGRESS);

    announce("t1", "s1", 1, AS(21, ONE) INGRESS ROUTE);
    const struct nettask *other = start("t2", "s2", 2, AS(22, OTHER) " n0=10.10.0.6/24");

    expect_source(from_outside(one, ONE, 1, 8080), "10.10.0.2");
    expect_source(from_outside(one, ONE, 2, 8080), "10.10.0.3");
    expect_source(from_outside(one, ONE, 1, 8081), OUTSIDE);
    expect_source(from_outside(one, ONE, 2, 8081), OUTSIDE);
    expect_source(from_outside(one, ONE, 1, 8082), OUTSIDE);
    expect_source((struct call){ other->ns, one->ns, ONE, at("192.168.77.2", 8080) }, "10.10.0.3");
    expect_source((struct call){ one->ns, other->ns, OTHER, at("10.10.0.6", PORT) }, ROUTED);
    expect_source(between(other, one, ONE), OTHER);
    expect_refusal(one->ns, at("10.10.0.6", PORT));
    nettask_serve(one, "web");
    for (unsigned host = 1; host <= 2; host++)
        EXPECT(strcmp(nethost_ask_as_proxy(&h, host, ROUTED), "web") == 0, "host %u", host);
    expect_no_difference();
}

/* Sends a datagram and a SYN from this source to the routed task's address and to its virtual
 * address. Nothing of it may arrive. */
static void expect_barred(const struct nettask *from, const char *source, const struct nettask *to)
{
    static const char *const targets[] = { ROUTED, ROUTED_VIP };
    CLEANUP_CLOSE int udp = open_at(to->ns, SOCK_DGRAM, "0.0.0.0", PORT);
    CLEANUP_CLOSE int tcp = open_at(to->ns, SOCK_STREAM, "0.0.0.0", PORT);

    EXPECT(listen(tcp, 8) == 0, "%s", "listen");
    for (size_t i = 0; i < ARRAY_LEN(targets); i++) {
        const struct sockaddr_in target = at(targets[i], PORT);
        CLEANUP_CLOSE int sender = open_at(from->ns, SOCK_DGRAM, source, 0);
        CLEANUP_CLOSE int client = open_at(from->ns, SOCK_STREAM, source, 0);

        send_to(sender, target, 1);
        (void)connect(client, (const struct sockaddr *)&target, sizeof(target));
        EXPECT(!has_input(udp, RESEND_MS / 5) && !has_input(tcp, 0), "%s reaches %s", source,
               targets[i]);
    }
}

static void expect_open(const struct nettask *from, const char *source, const struct nettask *to)
{
    expect_source((struct call){ from->ns, to->ns, ONE, at(ROUTED, PORT) }, source);
    expect_source((struct call){ from->ns, to->ns, ONE, at(ROUTED_VIP, PORT) }, source);
}

static void routed_isolation(void)
{
    /* The nodes, the gateway, the proxy, the balancer's link, and a client of the mesh. */
    static const char *const borrowed[] = { "10.10.0.2",    "10.10.0.3",   "10.10.0.1",
                                            "169.254.7.10", "169.254.7.2", OUTSIDE };

    publish();
    const struct nettask *one = start("t1", "s1", 1, AS(21, ONE) INGRESS);
    const struct nettask *near = start("t2", "-", 1, "n0=10.10.0.6/24");
    const struct nettask *far = start("t3", "-", 2, "n0=10.10.0.7/24");

    expect_open(near, "10.10.0.6", one);
    expect_open(far, "10.10.0.7", one);
    /* Host 2 does not know of the route, and so stands for an older agent. */
    nethost_apply(&h, 1, "endpoint t1 t1 s1 m1 UP " AS(21, ONE) INGRESS ROUTE);
    expect_barred(near, "10.10.0.6", one);
    expect_barred(far, "10.10.0.7", one);
    announce("t1", "s1", 1, AS(21, ONE) INGRESS ROUTE);
    EXPECT(netns_sh(one->ns, "for f in /proc/sys/net/ipv4/conf/*/rp_filter; do echo 0 >$f; done") ==
               0,
           "%s", "rp_filter");
    for (size_t i = 0; i < 2 * ARRAY_LEN(borrowed); i++) {
        const struct nettask *t = i % 2 == 0 ? near : far;

        EXPECT(netns_sh(t->ns, "ip address add %s/32 dev lo", borrowed[i / 2]) == 0, "%s", "add");
        expect_barred(t, borrowed[i / 2], one);
        EXPECT(netns_sh(t->ns, "ip address del %s/32 dev lo", borrowed[i / 2]) == 0, "%s", "del");
    }
    expect_source((struct call){ near->ns, far->ns, "0.0.0.0", at("10.10.0.7", PORT) },
                  "10.10.0.6");
    announce("t1", "s1", 1, AS(21, ONE) INGRESS);
    expect_open(near, "10.10.0.6", one);
    expect_open(far, "10.10.0.7", one);
}

/* ---- connections to a lost task (agentd/networks/overlay/resets.h) ---- */

enum { HELD = 7 };

struct held {
    int clients[HELD], served[HELD];
};

#define LOST(task, host, number)                                                                   \
    "endpoint " task " one.1." task " s1 " host " UP " AS(number, ONE) " n0=10.10.0." #number "/2" \
                                                                       "4"

/* Connects from host 1 to a task on host 2 in every way, and then cuts that host off. */
static struct held hold_and_lose(void)
{
    publish();
    const struct nettask *client = start("t1", "s3", 1, AS(21, FIRST));

    nethosts_apply(&h, LOST("t2", "m2", 22) ROUTE);
    nethosts_apply(&h, "endpoint t3 many.2.t3 s3 m2 UP " AS(23, SECOND));
    nethosts_apply(&h, "endpoint t1 many.1.t1 s3 m1 STARTING " AS(21, FIRST));
    const struct nettask *one = attach("t2", 2, AS(22, ONE) " n0=10.10.0.22/24");
    const struct nettask *second = attach("t3", 2, AS(23, SECOND));
    const struct call calls[HELD] = {
        between(client, one, ONE),
        { client->ns, one->ns, ONE, at("10.10.1.22", PORT) },
        between(client, second, SECOND),
        { client->ns, second->ns, SECOND, at(MANY_VIP, PORT) },
        from_outside(one, ONE, 1, 8080),
        from_outside(one, ONE, 1, 8081),
        { h.hosts[0].ns, one->ns, ONE, at("10.10.0.22", PORT) },
    };
    struct held held;

    for (size_t i = 0; i < HELD; i++) {
        CLEANUP_CLOSE int listener = open_at(calls[i].server, SOCK_STREAM, "0.0.0.0", PORT);
        const char *proxy = i == HELD - 1 ? "169.254.7.10" : "0.0.0.0";

        held.clients[i] = open_at(calls[i].client, SOCK_STREAM, proxy, 0);
        EXPECT(listen(listener, 1) == 0, "%s", "listen");
        (void)connect(held.clients[i], (const struct sockaddr *)&calls[i].to, sizeof(calls[i].to));
        EXPECT(has_input(listener, WAIT_MS), "no connection %zu", i);
        held.served[i] = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    }
    EXPECT(netns_sh(h.hosts[1].ns, "nft 'table ip cut { chain out { type filter hook output "
                                   "priority 0; policy drop; }; }'") == 0,
           "%s", "cut");
    nethost_apply(&h, 1, "removed endpoint t2\nremoved endpoint t3\nremoved peer m2");
    nethosts_run_ms(&h, 1500);
    for (size_t i = 0; i < HELD; i++)
        EXPECT(!has_input(held.clients[i], 0), "connection %zu has ended early", i);
    return held;
}

static void release(const struct held *held)
{
    for (size_t i = 0; i < HELD; i++) {
        (void)close(held->clients[i]);
        (void)close(held->served[i]);
    }
}

static bool has_news(void *fd)
{
    return has_input(*(int *)fd, 0);
}

static void replaced_task_resets_idle_clients(void)
{
    struct held held = hold_and_lose();
    char byte;

    nethost_apply(&h, 1, LOST("t4", "m1", 24) ROUTE);
    nethost_apply(&h, 1, "endpoint t5 many.2.t5 s3 m1 STARTING " AS(25, SECOND));
    (void)attach("t4", 1, AS(24, ONE) " n0=10.10.0.24/24");
    (void)attach("t5", 1, AS(25, SECOND));
    for (size_t i = 0; i < HELD; i++) {
        EXPECT(nethosts_until(&h, has_news, &held.clients[i]), "connection %zu hangs", i);
        EXPECT(read(held.clients[i], &byte, 1) < 0 && errno == ECONNRESET, "%zu is not reset", i);
    }
    release(&held);
}

/* The balancers have forgotten their connections, so only the others can go on. */
static void returning_task_keeps_its_clients(void)
{
    const struct held held = hold_and_lose();

    EXPECT(netns_sh(h.hosts[1].ns, "nft delete table ip cut") == 0, "%s", "heal");
    nethost_apply(&h, 1, "peer m2 two 192.168.77.2 n0=10.10.0.3/24\n" LOST("t2", "m2", 22) ROUTE);
    nethost_apply(&h, 1, LOST("t4", "m1", 24) ROUTE); /* as in an update that starts first */
    nethosts_run_ms(&h, 1500);
    for (size_t i = 0; i < HELD; i++)
        EXPECT(!has_input(held.clients[i], 0), "connection %zu has ended", i);
    EXPECT(write(held.clients[1], "x", 1) == 1 && has_input(held.served[1], WAIT_MS), "%s",
           "nothing arrives");
    release(&held);
}

/* ---- repairs ---- */

static bool has_table(void *task)
{
    return netns_sh(((struct nettask *)task)->ns, "nft list tables | grep -q skep") == 0;
}

/* The entry points of VPN and firewall containers begin like this. */
static void container_flushes_its_rules(void)
{
    struct nettask *one = start("t1", "s1", 1, AS(21, ONE));
    const struct nettask *first = start("t2", "s3", 2, AS(22, FIRST));

    EXPECT(netns_sh(one->ns, "nft flush ruleset") == 0, "%s", "flush");
    EXPECT(nethosts_until(&h, has_table, one), "%s", "the table stays away");
    expect_source(between(one, first, FIRST), ONE);
}

const struct replica_case replica_cases[] = {
    { "sources", sources },
    { "scaled_up", scaled_up },
    { "hairpin", hairpin },
    { "unknown_client", unknown_client },
    { "moves", moves },
    { "moves_with_virtual_address", moves_with_virtual_address },
    { "side_by_side", side_by_side },
    { "closed_port", closed_port },
    { "smaller_mtu", smaller_mtu },
    { "mesh", mesh },
    { "calls_into_ingress", calls_into_ingress },
    { "routed_mesh", routed_mesh },
    { "routed_isolation", routed_isolation },
    { "only_internal_networks", only_internal_networks },
    { "internal_network_first", internal_network_first },
    { "host_mode", host_mode },
    { "replaced_task_resets_idle_clients", replaced_task_resets_idle_clients },
    { "returning_task_keeps_its_clients", returning_task_keeps_its_clients },
    { "container_flushes_its_rules", container_flushes_its_rules },
};
const size_t replica_case_count = ARRAY_LEN(replica_cases);

bool replica_case_run(const struct replica_case *c, enum net_balancer balancer)
{
    if (!nethosts_begin(&h, 2))
        return false;
    h.balancer = balancer;
    nethost_start(&h, 1);
    nethost_start(&h, 2);
    nethosts_apply(&h, cluster);
    c->run();
    nethosts_end(&h);
    return true;
}
