/* Tests the tasks' way out by IPv6, and what it leaves of the host. The underlay is the host's
 * router and has the address WORLD. Host 2 runs no agent, and is a machine on a private link. */
#include "agentd/networks/overlay/net.h"

#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "agentd/entrance/addresses.h"
#include "agentd/networks/overlay/net_internal.h"
#include "test/lib/nethosts.h"
#include "test/lib/unit.h"

FILE_NEEDS("root ip nft ip6tables ping busybox");

#define WORLD "2001:db8:99::1"
#define PING "ping -q -c 1 -W 60 >/dev/null "
#define NO_PING "! ping -q -c 1 -W 1 >/dev/null 2>&1 "
#define REFUSED "busybox nc -w 60 " WORLD " 80 </dev/null 2>&1 | grep -q refused"
#define FORWARDING(value) "grep -qx " value " /proc/sys/net/ipv6/conf/all/forwarding"
#define IN_FOUR "n1=10.10.1.5/24"
#define IN_CLOSED "n2=10.10.2.5/24+fd12::5/64"
#define IN_SIX "n3=10.10.3.5/24+fd13::5/64"
#define OTHERS                                                                                     \
    "network n1 four 10.10.1.0/24 vni=4097\n"                                                      \
    "network n2 closed 10.10.2.0/24 fd12::/64 vni=4098 internal\n"                                 \
    "peer m1 one 192.168.77.1\n"
#define RUN(ns, command) ck_assert_msg(netns_sh(ns, "%s", command) == 0, "%s", command)

static const char all[] = OTHERS "network n3 six 10.10.3.0/24 fd13::/64 vni=4099 mtu=1400\n"
                                 "network n4 next 10.10.4.0/24 fd14::/64 vni=4100\n"
                                 "endpoint t1 a - m1 UP " IN_FOUR " " IN_CLOSED " " IN_SIX "\n"
                                 "endpoint t2 b - m1 UP n2=10.10.2.6/24+fd12::6/64\n"
                                 "endpoint t3 c - m1 UP n4=10.10.4.5/24+fd14::5/64\ncomplete";

static struct nethosts h;
static int host, world, private;

static void setup(void)
{
    ck_assert(nethosts_begin(&h, 2));
    host = h.hosts[0].ns;
    private = h.hosts[1].ns;
    world = h.underlay_ns;
    RUN(world, "ip link set lo up && ip addr add " WORLD " dev lo && "
               "ip addr add fd77::fe/64 dev br0 nodad");
    RUN(host, "ip -6 route add default via fd77::fe && ip addr add fe80::11/64 dev eth0 nodad");
    nethost_start(&h, 1);
}

static void teardown(void)
{
    nethosts_end(&h);
}

FIXTURE(setup, teardown);

static int attach(const char *task, const char *networks)
{
    struct nettask *t = nettask_start(&h);
    struct err e = { 0 };

    ck_assert_msg(nettask_attach(&h, 1, t, task, networks, &e) == 0, "%s", e.message);
    return t->ns;
}

/* Starts a task of whose networks only the last leads out by IPv6. */
static int start(void)
{
    nethosts_apply(&h, all);
    return attach("t1", IN_FOUR " " IN_CLOSED " " IN_SIX);
}

static void restart(const char *tables)
{
    nethost_stop(&h, 1);
    nethost_start(&h, 1);
    nethosts_apply(&h, tables);
}

struct condition {
    int ns;
    const char *command;
};

static bool holds(void *ctx)
{
    const struct condition *c = ctx;

    nethosts_run_ms(&h, 200);
    return netns_sh(c->ns, "{ %s; } >/dev/null 2>&1", c->command) == 0;
}

static void eventually(int ns, const char *command)
{
    ck_assert_msg(nethosts_until(&h, holds, &(struct condition){ ns, command }), "%s", command);
}

static const char *check(void)
{
    return nethost_check(&h, 1, 0);
}

static const char *host_state(void)
{
    return netns_read(&h, host,
                      "cd /proc/sys/net/ipv6/conf; for d in all default eth0; do "
                      "cat $d/*forwarding $d/accept_ra; done; nft list tables ip6; "
                      "ip6tables -S; ip -6 -o addr show scope global");
}

static void add_private_link(void)
{
    ck_assert_int_eq(netns_sh(host,
                              "ip link add eth1 type veth peer name eth1 netns /proc/%d/fd/%d",
                              (int)getpid(), private),
                     0);
    RUN(host, "ip addr add fd88::1/64 dev eth1 nodad && ip link set eth1 up");
    RUN(private, "ip link del eth0 && ip addr add fd88::2/64 dev eth1 nodad && "
                 "ip link set eth1 up && ip -6 route add default via fd88::1 && " PING "fd88::1");
    RUN(world, "ip -6 route add default via fd77::1");
}

TEST(only_the_way_out_is_open)
{
    int task = start(), closed = attach("t2", "n2=10.10.2.6/24+fd12::6/64");
    int next = attach("t3", "n4=10.10.4.5/24+fd14::5/64");

    RUN(task, PING WORLD " && " PING "fd12::6");
    RUN(next, PING WORLD);
    ck_assert_str_eq(check(), "");
    RUN(closed, "ip -6 route add default via fe80::1 dev eth0 && " NO_PING WORLD);
    add_private_link();
    RUN(task, PING "fd88::2");
    RUN(host, "for d in $(ip -o addr | awk '/fd73/ { print $2 }'); do "
              "ip route replace fd13::/64 via fe80::1 dev $d; "
              "ping -q -c 1 -W 2 fd13::5 >/dev/null && exit; done; false");
    RUN(next, NO_PING "fd13::5");
    RUN(world, NO_PING "fd13::5 && " NO_PING "fd88::2");
    restart(all);
    RUN(task, PING WORLD);
    RUN(world, NO_PING "fd88::2");
    RUN(host, "nft flush ruleset");
    eventually(host, "nft list chain ip6 skep-egress guard");
    /* The operator may make the host a router, which it then stays. */
    RUN(host, "sysctl -qw net.ipv6.conf.all.forwarding=1");
    eventually(world, "ping -c 1 -W 1 fd88::2");
    RUN(world, NO_PING "fd13::5");
    net_clear(h.hosts[0].net);
    RUN(host, FORWARDING("1"));
}

TEST(a_router_stays_one)
{
    add_private_link();
    RUN(host, "sysctl -qw net.ipv6.conf.all.forwarding=2");
    (void)start();
    eventually(world, "ping -c 1 -W 1 fd88::2");
    net_clear(h.hosts[0].net);
    RUN(host, FORWARDING("2"));
}

TEST(the_guard_outlasts_a_lack_of_descriptors)
{
    struct differences d = { .repair = true };
    struct rlimit limit;
    struct err e = { 0 };

    nethosts_apply(&h, all);
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 3, limit.rlim_max }), 0);
    int rc = egress_check(&h.hosts[0].net->egress, &d, &e);

    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    ck_assert_int_lt(rc, 0);
    RUN(host, "nft list chain ip6 skep-egress guard | grep -q drop");
    RUN(host, "ip -6 addr | grep -q fd73");
}

TEST(the_links_are_no_addresses_of_the_host)
{
    struct addresses before, after;

    ck_assert_int_eq(addresses_load(&h.hosts[0].net->host_nl, &before, NULL), 0);
    nethosts_apply(&h, all);
    ck_assert_int_eq(addresses_load(&h.hosts[0].net->host_nl, &after, NULL), 0);
    ck_assert_uint_eq(after.count, before.count);
}

TEST(a_bridge_still_bridges)
{
    add_private_link();
    RUN(host, "ip link add lan up type bridge nf_call_ip6tables 1 && "
              "ip link set eth0 master lan && ip link set eth1 master lan");
    RUN(private, "ip addr add fd77::2/64 dev eth1 nodad");
    (void)start();
    eventually(private, "ping -c 1 -W 1 fd77::fe");
}

TEST(the_host_is_changed_only_while_a_network_needs_it)
{
    RUN(host, "ip6tables -P FORWARD DROP");
    const char *before = host_state();

    nethosts_apply(&h, OTHERS "complete");
    ck_assert_str_eq(host_state(), before);
    ck_assert_str_eq(check(), "");
    nethosts_apply(&h, all);
    RUN(host, FORWARDING("2"));
    restart(OTHERS "complete");
    ck_assert_str_eq(host_state(), before);
    nethosts_apply(&h, all);
    RUN(host, FORWARDING("2"));
    net_clear(h.hosts[0].net);
    ck_assert_str_eq(host_state(), before);
}

/* Runs a daemon that advertises the router, until the host has its route over the device. */
static void advertise(const char *device)
{
    const char *pid = netns_read(
        &h, world,
        "timeout 70 dnsmasq -d -C /dev/null -p 0 --leasefile-ro --dhcp-range=fd77::,ra-only "
        "--ra-param=br0,4,1800 >/dev/null 2>&1 & echo $!");

    eventually(host,
               arena_printf(&h.arena, "ip -6 route show default dev %s | grep 'proto ra'", device));
    ck_assert_int_eq(netns_sh(world, "kill %s", pid), 0);
}

TEST(the_host_keeps_its_advertised_route)
{
    NEEDS("dnsmasq");
    RUN(world, "sysctl -qw net.ipv6.conf.all.forwarding=1");
    RUN(host, "ip -6 route del default");
    advertise("eth0");
    int task = start();

    RUN(host, PING WORLD);
    RUN(task, PING WORLD);
    /* ifupdown writes this setting whenever it brings an interface up. */
    RUN(host, "sysctl -qw net.ipv6.conf.eth0.accept_ra=1 && ip -6 route del default");
    advertise("eth0");
    RUN(host, "ip link add later link eth0 up type macvlan");
    advertise("later");
    RUN(host, "ip link del later");
    /* `sysctl --system` does this on a hardened host. */
    RUN(host, "sysctl -qw net.ipv6.conf.all.forwarding=0");
    eventually(host, FORWARDING("2"));
    net_clear(h.hosts[0].net);
    RUN(host, PING WORLD);
}

TEST(a_host_without_ipv6_refuses)
{
    RUN(host, "sysctl -qw net.ipv6.conf.all.disable_ipv6=1");
    int task = start();

    RUN(task, REFUSED " && " PING "192.168.77.254");
    RUN(host, FORWARDING("0"));
    ck_assert_str_eq(check(), "warning outgoing IPv6: IPv6 is disabled on the host\n");
    RUN(host, "sysctl -qw net.ipv6.conf.all.disable_ipv6=0 && ip addr add fd77::1/64 dev eth0");
    eventually(task, "ping -c 1 -W 1 fd77::fe");
    RUN(task, REFUSED);
    ck_assert_ptr_nonnull(strstr(check(), "the host has no default route for IPv6"));
}

/* The kernel lets nobody else change a table that a running program owns. */
TEST(a_failure_leaves_ipv4_alone)
{
    const char *pid = netns_read(
        &h, host,
        "{ echo 'add table ip6 skep-egress { flags owner; }'; while sleep 1; do echo; done; } "
        "2>&- | timeout 120 nft -i >/dev/null 2>&1 & echo $!");
    Skep__NodeNetwork d;

    eventually(host, "nft list table ip6 skep-egress");
    int task = start();

    RUN(task, PING "192.168.77.254");
    RUN(host, FORWARDING("0"));
    net_describe(h.hosts[0].net, &d);
    ck_assert_str_eq(d.error, "");
    const char *said = check();

    ck_assert_msg(strstr(said, "warning outgoing IPv6: nftables table") == said, "%s", said);
    ck_assert_int_eq(netns_sh(host, "kill %s", pid), 0);
    eventually(task, "ping -c 1 -W 1 " WORLD);
    ck_assert_str_eq(check(), "");
}

TEST(firewalls)
{
    RUN(host, "ip6tables -P FORWARD DROP");
    int task = start();

    RUN(task, PING WORLD);
    RUN(host, "ip6tables -F FORWARD");
    eventually(task, "ping -c 1 -W 1 " WORLD);
    RUN(host, "nft 'add table ip6 own; add chain ip6 own out "
              "{ type filter hook forward priority 0; policy drop; }'");
    const Skep__NetworkDifference *warning;

    ck_assert_uint_eq(net_warnings(h.hosts[0].net, &h.arena, &warning, 1), 1);
    RUN(task, NO_PING WORLD);
    ck_assert_int_eq(netns_sh(host, "%s", warning->problem + strcspn(warning->problem, ":") + 1),
                     0);
    RUN(task, PING WORLD);
    ck_assert_str_eq(check(), "");
}

TEST(both_ends_learn_the_mtu)
{
    int task = start();

    eventually(task, "ping -c 1 -W 1 -s 1440 " WORLD);
    RUN(world, "ip route get fd77::1 from " WORLD " | grep -q 'mtu 1400'");
    RUN(host, "ip link set eth0 mtu 1300");
    eventually(task, "ping -c 1 -W 1 -s 1340 " WORLD "; ip route get " WORLD " | grep 'mtu 1300'");
}
