#include "test/lib/datagram_cases.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "test/lib/expect.h"
#include "test/lib/networks_text.h"

enum { WAIT_MS = 30000, RESEND_MS = 500, HEADER_BYTES = 28, LARGEST_BYTES = 65507 };
enum { ENCRYPTED_MTU = 1370, PLAIN_MTU = 1450, HOST_MTU = 1500 };
/* A port leads to the same number in the task, except TWIN, which shares that of PRESERVE. */
enum { SNAT = 8080, PRESERVE, LOCAL, TWIN, HOST_MODE };

#define OUTSIDE "192.168.77.254"
#define VIP "10.10.1.2"
#define INGRESS " n0=10.10.0.5/24"
#define FRONT " n1=10.10.1.5/24"
#define INTERNAL " n2=10.10.2.5/24"

static struct nethosts h;
static struct datagram_setup setup;
static bool routers_fragment; /* also a datagram that has "don't fragment" */
static int errors_with_mtu;   /* that senders have got */

/* ---- the cluster ---- */

static void describe_cluster(const char *endpoint)
{
    static const Skep__SourcePolicy policies[] = { SKEP__SOURCE_POLICY__SOURCE_SNAT,
                                                   SKEP__SOURCE_POLICY__SOURCE_PRESERVE,
                                                   SKEP__SOURCE_POLICY__SOURCE_LOCAL,
                                                   SKEP__SOURCE_POLICY__SOURCE_PRESERVE };
    Skep__NetworksResponse *r = networks_parse(
        &h.arena,
        arena_printf(&h.arena,
                     "service s1 echo vip n1=" VIP "/24 n0=10.10.0.9/24 "
                     "publish=8080:8080/udp/ingress publish=8081:8081/udp/ingress "
                     "publish=8082:8082/udp/ingress publish=8083:8081/udp/ingress\n"
                     "network n0 ingress 10.10.0.0/24 vni=4096 mtu=%d ingress%s\n"
                     "network n1 front 10.10.1.0/24 vni=4097\n"
                     "network n2 back 10.10.2.0/24 vni=4098 internal\n"
                     "peer m1 one 192.168.77.1 n0=10.10.0.2/24\n"
                     "peer m2 two 192.168.77.2 n0=10.10.0.3/24\n%scomplete",
                     ENCRYPTED_MTU, setup.encrypted ? " encrypted ports=51820 key=1/7 send=1" : "",
                     endpoint));

    for (size_t i = 0; i < ARRAY_LEN(policies); i++)
        r->records[0]->service->ports[i]->source = policies[i];
    for (size_t i = 0; i < h.count; i++)
        net_apply(h.hosts[i].net, r);
}

static void announce(const char *task, const char *service, unsigned host, const char *networks)
{
    nethosts_apply(&h, arena_printf(&h.arena, "endpoint %s %s %s m%u UP %s", task, task, service,
                                    host, networks));
}

/* Containers inherit rp_filter from hosts, of which many have the strict one. */
static void attach(struct nettask *t, const char *task, unsigned host, const char *networks)
{
    struct err e = { 0 };

    EXPECT(netns_sh(t->ns, "echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter") == 0, "%s", "filter");
    EXPECT(nettask_attach(&h, host, t, task, networks, &e) == 0, "%s", e.message);
}

static struct nettask *start(const char *task, const char *service, unsigned host,
                             const char *networks)
{
    struct nettask *t = nettask_start(&h);

    announce(task, service, host, networks);
    attach(t, task, host, networks);
    return t;
}

/* Removes the tasks of a case, t1 and up, so that the next case can use the same hosts. */
static void remove_tasks(void)
{
    for (; h.task_count > 0; h.task_count--) {
        const char *task = arena_printf(&h.arena, "t%zu", h.task_count);

        for (size_t i = 0; i < h.count; i++)
            net_detach(h.hosts[i].net, networks_id(&h.arena, task));
        nettask_stop(&h.tasks[h.task_count - 1]);
        nethosts_apply(&h, arena_printf(&h.arena, "removed endpoint %s", task));
    }
}

/* ---- sockets ---- */

static struct sockaddr_in at(const char *address, int port)
{
    return (struct sockaddr_in){ .sin_family = AF_INET,
                                 .sin_port = htons((uint16_t)port),
                                 .sin_addr.s_addr = inet_addr(address) };
}

static struct sockaddr_in at_host(int host, int port)
{
    return at(arena_printf(&h.arena, "192.168.77.%d", host), port);
}

static void set_option(int fd, int name, int value)
{
    EXPECT(setsockopt(fd, IPPROTO_IP, name, &value, sizeof(value)) == 0, "option %d", name);
}

/* Binds to 0.0.0.0, so that the kernel chooses the source of what the socket sends. */
static int open_port(int ns, int port)
{
    const struct sockaddr_in own = at("0.0.0.0", port);

    EXPECT(setns(ns, CLONE_NEWNET) == 0, "%s", "setns");
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    EXPECT(setns(h.own_ns, CLONE_NEWNET) == 0 && fd >= 0, "%s", "socket");
    EXPECT(bind(fd, (const struct sockaddr *)&own, sizeof(own)) == 0, "%s", strerror(errno));
    return fd;
}

/* Returns a new port of the ephemeral range each time, so that no flow meets an earlier one. */
static int next_port(void)
{
    static int port = 45000;

    return ++port;
}

static bool has_input(int fd, int wait_ms)
{
    return poll(&(struct pollfd){ .fd = fd, .events = POLLIN }, 1, wait_ms) == 1;
}

static bool is_same(struct sockaddr_in a, struct sockaddr_in b)
{
    return a.sin_addr.s_addr == b.sin_addr.s_addr && a.sin_port == b.sin_port;
}

static const char *text_of(struct sockaddr_in a)
{
    return arena_printf(&h.arena, "%s:%d", inet_ntoa(a.sin_addr), ntohs(a.sin_port));
}

static uint8_t pattern[LARGEST_BYTES];

static void send_to(int fd, struct sockaddr_in to, size_t bytes)
{
    EXPECT(sendto(fd, pattern, bytes, 0, (struct sockaddr *)&to, sizeof(to)) == (ssize_t)bytes,
           "%zu bytes to %s: %s", bytes, text_of(to), strerror(errno));
}

/* Sends a datagram. If the sender is told a smaller MTU, it sends the datagram again. */
static void send_and_learn(int sender, struct sockaddr_in to, int receiver, size_t bytes)
{
    struct pollfd either[] = { { .fd = sender }, { .fd = receiver, .events = POLLIN } };
    int error = 0;
    socklen_t size = sizeof(error);

    set_option(sender, IP_RECVERR, 1);
    send_to(sender, to, bytes);
    EXPECT(poll(either, 2, WAIT_MS) > 0, "%zu bytes to %s vanish", bytes, text_of(to));
    EXPECT(getsockopt(sender, SOL_SOCKET, SO_ERROR, &error, &size) == 0 &&
               (error == 0 || error == EMSGSIZE),
           "%s: %s", text_of(to), strerror(error));
    set_option(sender, IP_RECVERR, 0);
    if (error == 0)
        return;
    errors_with_mtu++;
    set_option(sender, IP_MTU_DISCOVER, IP_PMTUDISC_WANT);
    send_to(sender, to, bytes);
    EXPECT(netns_sh(h.underlay_ns, "ip route flush cache") == 0, "%s", "forget the MTU");
}

/* Sends a datagram, only once where routers fragment. It must arrive whole. Returns the source that
 * it shows. */
static struct sockaddr_in pass(int sender, struct sockaddr_in to, int receiver, size_t bytes)
{
    static uint8_t data[LARGEST_BYTES + 1];
    struct sockaddr_in from = { 0 };
    ssize_t got;

    if (routers_fragment)
        send_to(sender, to, bytes);
    else
        send_and_learn(sender, to, receiver, bytes);
    do { /* skips the late ones of await_path() */
        socklen_t size = sizeof(from);

        EXPECT(has_input(receiver, WAIT_MS), "%zu bytes to %s are lost", bytes, text_of(to));
        got = recvfrom(receiver, data, sizeof(data), 0, (struct sockaddr *)&from, &size);
    } while (got == 2);
    EXPECT(got == (ssize_t)bytes && memcmp(data, pattern, bytes) == 0, "%zd of %zu bytes to %s",
           got, bytes, text_of(to));
    return from;
}

/* Repeats a datagram of two bytes until one arrives, while the agents work and tunnels open. */
static void await_path(int sender, struct sockaddr_in to, int receiver)
{
    uint16_t data;

    for (int waited = 0; waited < WAIT_MS; waited += RESEND_MS) {
        send_to(sender, to, 2);
        if (has_input(receiver, RESEND_MS) && recv(receiver, &data, sizeof(data), 0) == 2)
            return;
        nethosts_run_ms(&h, RESEND_MS);
    }
    EXPECT(false, "nothing arrives by %s", text_of(to));
}

/* ---- calls ---- */

struct call {
    int client, server; /* namespaces */
    struct sockaddr_in to;
    const char *source; /* that the server must see */
};

/* Returns the source that the server sees. */
static struct sockaddr_in exchange(int client, struct sockaddr_in to, int server, size_t bytes)
{
    struct sockaddr_in seen = pass(client, to, server, bytes);
    struct sockaddr_in answerer = pass(server, seen, client, bytes);

    EXPECT(is_same(answerer, to), "%s answers for %s", text_of(answerer), text_of(to));
    return seen;
}

/* Makes the first datagram of a new flow this large. mode is an IP_PMTUDISC_*. */
static void expect_size(struct call c, int server, size_t bytes, int mode)
{
    int port = next_port();
    CLEANUP_CLOSE int client = open_port(c.client, port);

    set_option(client, IP_MTU_DISCOVER, mode);
    set_option(server, IP_MTU_DISCOVER, mode == IP_PMTUDISC_DO ? IP_PMTUDISC_WANT : mode);
    struct sockaddr_in seen = exchange(client, c.to, server, bytes);

    EXPECT(seen.sin_addr.s_addr == inet_addr(c.source), "%s sees %s", text_of(c.to), text_of(seen));
    if (strcmp(c.source, OUTSIDE) == 0)
        EXPECT(ntohs(seen.sin_port) == port, "port %d became %s", port, text_of(seen));
}

static void expect_all_sizes(struct call c)
{
    static const size_t mtus[] = { ENCRYPTED_MTU, PLAIN_MTU, HOST_MTU };
    /* The links inside a host have an MTU of 9216. */
    static const size_t others[] = { 0, 1, 3000, 9188, 9189, LARGEST_BYTES };
    size_t own_mtu = c.client == h.underlay_ns ? HOST_MTU : ENCRYPTED_MTU;
    CLEANUP_CLOSE int server = open_port(c.server, ntohs(c.to.sin_port));
    CLEANUP_CLOSE int scout = open_port(c.client, next_port());

    await_path(scout, c.to, server);
    for (size_t i = 0; i < 2 * ARRAY_LEN(mtus); i++) {
        size_t packet_bytes = mtus[i / 2] + i % 2;

        expect_size(c, server, packet_bytes - HEADER_BYTES, IP_PMTUDISC_WANT);
        expect_size(c, server, packet_bytes - HEADER_BYTES, IP_PMTUDISC_DONT);
        if (packet_bytes <= own_mtu)
            expect_size(c, server, packet_bytes - HEADER_BYTES, IP_PMTUDISC_DO);
    }
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        expect_size(c, server, others[i], IP_PMTUDISC_WANT);
}

/* The task is on host 1. Its own calls to the outside must not take the way of its answers. */
static void expect_mesh(const struct nettask *t, const char *own_source)
{
    const Skep__NetworkDifference *d;
    const int outside = h.underlay_ns;

    expect_all_sizes((struct call){ outside, t->ns, at_host(1, SNAT), "10.10.0.2" });
    expect_all_sizes((struct call){ outside, t->ns, at_host(2, SNAT), "10.10.0.3" });
    expect_all_sizes((struct call){ outside, t->ns, at_host(1, PRESERVE), OUTSIDE });
    expect_all_sizes((struct call){ outside, t->ns, at_host(2, PRESERVE), OUTSIDE });
    expect_all_sizes((struct call){ outside, t->ns, at_host(1, LOCAL), OUTSIDE });
    const char *route = netns_read(&h, t->ns, "ip route get " OUTSIDE);

    EXPECT(strstr(route, own_source) != NULL, "%s", route);
    expect_all_sizes((struct call){ t->ns, outside, at(OUTSIDE, PRESERVE), "192.168.77.1" });
    for (size_t i = 0; i < h.count; i++)
        EXPECT(net_check(h.hosts[i].net, &d, 1) == 0, "%s %s %s", d->what, d->object, d->problem);
}

/* ---- cases ---- */

static void only_ingress(void)
{
    const struct nettask *t = start("t1", "s1", 1, INGRESS);

    expect_mesh(t, "src 10.10.0.5");
    expect_all_sizes((struct call){ h.hosts[1].ns, t->ns, at_host(2, SNAT), "10.10.0.3" });
}

static void further_network(void)
{
    expect_mesh(start("t1", "s1", 1, FRONT INGRESS), "src 10.10.1.5");
}

/* The replica's hostname is in one network, and its default route in another. */
static void replica(void)
{
    expect_mesh(start("t1", "s1", 1, INTERNAL "@10.10.2.2/24" FRONT INGRESS), "src 10.10.1.5");
}

/* A network of the engine has the default route. */
static void engine_network(void)
{
    struct nettask *t = nettask_start(&h);

    EXPECT(netns_sh(t->ns, "ip link add lan type veth peer name other && ip link set other up && "
                           "ip link set lan up && ip address add 172.18.0.2/16 dev lan && "
                           "ip route add default via 172.18.0.1") == 0,
           "%s", "lan");
    announce("t1", "s1", 1, INGRESS);
    attach(t, "t1", 1, INGRESS);
    expect_all_sizes((struct call){ h.underlay_ns, t->ns, at_host(2, PRESERVE), OUTSIDE });
}

/* The container translates the port to an address of its own, and routes the answers itself. */
static void own_translation(void)
{
    const struct nettask *t = start("t1", "s1", 1, FRONT INGRESS);

    EXPECT(netns_sh(t->ns, "ip address add 10.99.0.1/32 dev lo && "
                           "ip route add " OUTSIDE " via 10.10.0.1 src 10.99.0.1 && "
                           "nft 'table ip own { chain c { type nat hook prerouting priority -100; "
                           "udp dport 8081 dnat to 10.99.0.1; }; }'") == 0,
           "%s", "own rules");
    CLEANUP_CLOSE int server = open_port(t->ns, PRESERVE);
    CLEANUP_CLOSE int client = open_port(h.underlay_ns, next_port());

    (void)exchange(client, at_host(1, PRESERVE), server, 1);
}

/* The kernel refuses the table for answers, because a program in the task owns its name. */
static void table_refused(void)
{
    struct nettask *t = nettask_start(&h);

    EXPECT(netns_sh(t->ns,
                    "{ echo 'add table ip skep-answers { flags owner; }'; "
                    "while [ -d /proc/%d ]; do sleep 1; done; } | nft -i >/dev/null & "
                    "for i in $(seq 30); do nft list tables | grep -q answers && exit; sleep 1; "
                    "done; false",
                    (int)t->pid) == 0,
           "%s", "owner");
    announce("t1", "s1", 1, FRONT INGRESS);
    attach(t, "t1", 1, FRONT INGRESS);
    CLEANUP_CLOSE int server = open_port(t->ns, SNAT);
    CLEANUP_CLOSE int client = open_port(h.underlay_ns, next_port());

    (void)exchange(client, at_host(1, SNAT), server, 1);
}

/* The port leads into the task's first network, which does not have the default route. */
static void host_mode(void)
{
    const struct nettask *t = start("t1", "-", 1, INTERNAL FRONT " publish=8084:8084/udp/host");

    expect_all_sizes((struct call){ h.underlay_ns, t->ns, at_host(1, HOST_MODE), OUTSIDE });
}

static void virtual_address(void)
{
    const struct nettask *t = start("t1", "s1", 1, FRONT INGRESS);
    const struct nettask *near = start("t2", "-", 1, "n1=10.10.1.6/24");
    const struct nettask *far = start("t3", "-", 2, "n1=10.10.1.7/24 n0=10.10.0.7/24");

    expect_all_sizes((struct call){ near->ns, t->ns, at(VIP, SNAT), "10.10.1.6" });
    expect_all_sizes((struct call){ far->ns, t->ns, at(VIP, SNAT), "10.10.1.7" });
    expect_all_sizes((struct call){ far->ns, t->ns, at("10.10.0.9", SNAT), "10.10.0.7" });
    expect_all_sizes((struct call){ t->ns, t->ns, at(VIP, SNAT), "10.10.1.1" });
}

/* The rules for large datagrams come back with a link to the host that was deleted. */
static void new_uplink(void)
{
    const struct nettask *t = start("t1", "s1", 1, INGRESS);

    EXPECT(netns_sh(h.own_ns, "nsenter --net=%s/netns/%s ip link delete up0", h.hosts[1].run_dir,
                    networks_id(&h.arena, "n0")) == 0,
           "%s", "delete");
    expect_all_sizes((struct call){ h.underlay_ns, t->ns, at_host(2, SNAT), "10.10.0.3" });
}

/* Stands for a kernel without nftables' family netdev. */
static void sender_learns_mtu(void)
{
    const struct nettask *t = start("t1", "s1", 1, INGRESS);

    for (size_t i = 0; i < h.count; i++)
        EXPECT(netns_sh(h.own_ns,
                        "nsenter --net=%s/netns/%s nft flush chain netdev skep-router fragments",
                        h.hosts[i].run_dir, networks_id(&h.arena, "n0")) == 0,
               "%s", "flush");
    routers_fragment = false;
    errors_with_mtu = 0;
    for (int i = 0; i < 5; i++) {
        const struct sockaddr_in to = at_host(1 + i % 2, SNAT + i / 2);
        CLEANUP_CLOSE int server = open_port(t->ns, SNAT + i / 2);
        CLEANUP_CLOSE int client = open_port(h.underlay_ns, next_port());

        (void)exchange(client, to, server, HOST_MTU - HEADER_BYTES);
        EXPECT(errors_with_mtu == i + 1, "no error from %s", text_of(to));
    }
}

/* One socket calls two published ports that lead to the same port of the task. */
static void same_target(void)
{
    const struct nettask *t = start("t1", "s1", 1, FRONT INGRESS);
    CLEANUP_CLOSE int server = open_port(t->ns, PRESERVE);
    CLEANUP_CLOSE int client = open_port(h.underlay_ns, next_port());

    for (int i = 0; i < 4; i++)
        (void)exchange(client, at_host(1, i % 2 == 0 ? PRESERVE : TWIN), server, 1);
}

/* Each router on the way reports a datagram that expires there, as traceroute expects. */
static void errors_of_routers(void)
{
    const struct nettask *t = start("t1", "s1", 1, INGRESS);

    for (int port = SNAT; port <= PRESERVE; port++) {
        const struct sockaddr_in to = at_host(2, port);
        CLEANUP_CLOSE int server = open_port(t->ns, port);
        CLEANUP_CLOSE int scout = open_port(h.underlay_ns, next_port());
        char rest;

        await_path(scout, to, server);
        while (has_input(server, RESEND_MS))
            (void)recv(server, &rest, 1, 0);
        for (int ttl = 2; !has_input(server, 0); ttl++) {
            CLEANUP_CLOSE int client = open_port(h.underlay_ns, next_port());
            struct pollfd either[] = { { .fd = client }, { .fd = server, .events = POLLIN } };

            set_option(client, IP_RECVERR, 1);
            set_option(client, IP_TTL, ttl);
            send_to(client, to, 1);
            EXPECT(poll(either, 2, WAIT_MS) > 0, "no error for TTL %d at port %d", ttl, port);
        }
    }
}

static void restart_with(enum net_balancer balancer)
{
    h.balancer = balancer;
    for (unsigned host = 1; host <= h.count; host++) {
        nethost_stop(&h, host);
        nethost_start(&h, host);
    }
    describe_cluster("endpoint t1 t1 s1 m1 UP" INGRESS "\n");
    nethosts_run_ms(&h, 1500); /* the agents forget flows at their next tick */
}

/* A flow that never pauses goes on after each switch, and then follows its service. */
static void switch_balancer(void)
{
    const struct nettask *t = start("t1", "s1", 1, INGRESS);
    const struct sockaddr_in to = at_host(2, PRESERVE);
    CLEANUP_CLOSE int server = open_port(t->ns, PRESERVE);
    CLEANUP_CLOSE int client = open_port(h.underlay_ns, next_port());

    await_path(client, to, server);
    (void)exchange(client, to, server, 1);
    restart_with(NET_BALANCER_NFT);
    (void)exchange(client, to, server, 1);
    const char *left = netns_read(&h, h.own_ns,
                                  "for f in %s/netns/*; do echo $f; nsenter --net=$f sh -c "
                                  "'ip link; ip rule; ip route show table all'; done | "
                                  "grep -E 'balancer|lb0|lookup 200'",
                                  h.hosts[1].run_dir);

    EXPECT(left[0] == '\0', "%s", left);
    restart_with(NET_BALANCER_IPVS);
    (void)exchange(client, to, server, 1);
    CLEANUP_CLOSE int next = open_port(start("t2", "s1", 1, "n0=10.10.0.6/24")->ns, PRESERVE);

    nethosts_apply(&h, "removed endpoint t1");
    await_path(client, to, next);
}

static const struct datagram_case {
    const char *name;
    void (*run)(void);
    bool also_encrypted; /* it takes every path between the hosts */
    bool needs_ipvs;
} cases[] = {
    { "only_ingress", .run = only_ingress },
    { "further_network", .run = further_network, .also_encrypted = true },
    { "replica", .run = replica },
    { "engine_network", .run = engine_network },
    { "own_translation", .run = own_translation },
    { "table_refused", .run = table_refused },
    { "host_mode", .run = host_mode },
    { "virtual_address", .run = virtual_address },
    { "same_target", .run = same_target },
    { "errors_of_routers", .run = errors_of_routers },
    /* These change the hosts, so they come last. */
    { "new_uplink", .run = new_uplink },
    { "sender_learns_mtu", .run = sender_learns_mtu },
    { "switch_balancer", .run = switch_balancer, .needs_ipvs = true },
};

size_t datagram_cases_run(struct datagram_setup wanted)
{
    size_t count = 0;

    EXPECT(nethosts_begin(&h, 2), "%s", "needs root");
    for (size_t i = 0; i < sizeof(pattern); i++)
        pattern[i] = (uint8_t)(i % 251);
    setup = wanted;
    h.balancer = setup.balancer;
    nethost_start(&h, 1);
    nethost_start(&h, 2);
    routers_fragment = true;
    describe_cluster("");
    for (const struct datagram_case *c = cases; c < cases + ARRAY_LEN(cases); c++) {
        if ((setup.encrypted && !c->also_encrypted) ||
            (c->needs_ipvs && setup.balancer != NET_BALANCER_IPVS))
            continue;
        (void)fprintf(stderr, "case %s\n", c->name);
        c->run();
        remove_tasks();
        count++;
    }
    nethosts_end(&h);
    return count;
}
