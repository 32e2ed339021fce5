/* Tests the path from a host's proxy to the tasks of the ingress network, in the kernel. */
#include <unistd.h>

#include "test/lib/nethosts.h"
#include "test/lib/networks_text.h"
#include "test/lib/unit.h"

FILE_NEEDS("root ip busybox");

static const char network[] = "network n0 ingress 10.10.0.0/24 vni=4096 ingress\n"
                              "peer m1 one 192.168.77.1 n0=10.10.0.2/24\n"
                              "peer m2 two 192.168.77.2 n0=10.10.0.3/24\n"
                              "service s1 web vip n0=10.10.0.9/24\ncomplete\n";
static const char task[] = "endpoint t1 web.1 s1 m2 UP n0=10.10.0.5/24 https=web.test:80";

static struct nethosts h;

static void setup(void)
{
    struct err e = { 0 };

    ck_assert(nethosts_begin(&h, 2));
    nethost_start(&h, 1);
    nethost_start(&h, 2);
    nethosts_apply(&h, network);
    nethosts_apply(&h, task);
    struct nettask *t = nettask_start(&h);

    ck_assert_int_eq(nettask_attach(&h, 2, t, "t1", "n0=10.10.0.5/24", &e), 0);
    nettask_serve(t, "web");
}

static void teardown(void)
{
    nethosts_end(&h);
}

static void assert_reached(void)
{
    ck_assert_str_eq(nethost_ask_as_proxy(&h, 1, "10.10.0.5"), "web");
    ck_assert_str_eq(nethost_ask_as_proxy(&h, 2, "10.10.0.5"), "web");
}

static bool is_repaired(void *ctx)
{
    const Skep__NetworkDifference *first;

    (void)ctx;
    return net_check(h.hosts[0].net, &first, 1) == 0;
}

static const char *count_objects(unsigned host)
{
    return netns_read(&h, h.hosts[host - 1].ns, "(ip rule; ip address) | grep -cF 169.254.7.10");
}

FIXTURE(setup, teardown);

TEST(the_host_keeps_its_own_route_to_the_same_subnet)
{
    ck_assert_int_eq(netns_sh(h.hosts[0].ns, "echo 1 >/proc/sys/net/ipv4/conf/all/rp_filter && "
                                             "ip route add 10.10.0.0/24 via 192.168.77.2"),
                     0);
    assert_reached();
    ck_assert_int_eq(netns_sh(h.hosts[0].ns, "ip route get 10.10.0.5 | grep -q 'via 192.168.77.2'"),
                     0);
}

TEST(the_path_outlives_the_agent_and_is_repaired)
{
    nethost_stop(&h, 1);
    assert_reached();
    nethost_start(&h, 1);
    nethosts_run_ms(&h, 600);
    assert_reached();
    nethost_apply(&h, 1, arena_printf(&h.arena, "%s%s", network, task));
    ck_assert(is_repaired(NULL));
    ck_assert_int_eq(
        netns_sh(h.hosts[0].ns, "ip rule del from 169.254.7.10 && ip -4 address flush sk0"), 0);
    ck_assert(!is_repaired(NULL));
    ck_assert(nethosts_until(&h, is_repaired, NULL));
    assert_reached();
}

TEST(the_path_ends_with_the_last_routed_task_or_the_membership)
{
    ck_assert_str_eq(count_objects(1), "2");
    nethost_apply(&h, 1, "removed endpoint t1");
    ck_assert_str_eq(count_objects(1), "0");
    net_clear(h.hosts[1].net);
    ck_assert_str_eq(count_objects(2), "0");
}

static bool pings(const struct nettask *from, const char *address, int wait_s)
{
    return netns_sh(from->ns, "busybox ping -c 1 -w %d %s >/dev/null 2>&1", wait_s, address) == 0;
}

static struct nettask *start(const char *id, unsigned host, const char *networks, const char *more)
{
    struct nettask *t = nettask_start(&h);
    struct err e = { 0 };

    nethosts_apply(
        &h, arena_printf(&h.arena, "endpoint %s %s - m%u UP %s %s", id, id, host, networks, more));
    ck_assert_msg(nettask_attach(&h, host, t, id, networks, &e) == 0, "%s", e.message);
    return t;
}

TEST(other_tasks_do_not_reach_a_routed_task_by_ipv6)
{
    SKIP_UNLESS(access("/proc/net/if_inet6", F_OK) == 0, "it needs IPv6");
    nethosts_apply(&h, "network n0 ingress 10.10.0.0/24 fd00::/64 vni=4096 ingress");
    const struct nettask *routed = start("t2", 1, "n0=10.10.0.6/24+fd00::6/64", "https=a.test:80");
    const struct nettask *near = start("t3", 1, "n0=10.10.0.7/24+fd00::7/64", "");
    const struct nettask *far = start("t4", 2, "n0=10.10.0.8/24+fd00::8/64", "");

    ck_assert_int_eq(netns_sh(routed->ns, "ip address add fe80::6/64 dev eth0 nodad"), 0);
    ck_assert(pings(routed, "fd00::7", 30) && pings(routed, "fd00::8", 30));
    ck_assert(pings(near, "fd00::8", 30));
    ck_assert(!pings(near, "fd00::6", 1) && !pings(far, "fd00::6", 1));
    ck_assert(!pings(near, "fe80::6%eth0", 1));
}

TEST(isolation_outlasts_the_agent_and_is_checked)
{
    const struct nettask *other = start("t2", 1, "n0=10.10.0.6/24", "");

    nethost_stop(&h, 1);
    ck_assert(!pings(other, "10.10.0.5", 1));
    nethost_start(&h, 1);
    nethosts_apply(&h, arena_printf(&h.arena, "%s\nendpoint t2 t2 - m1 UP n0=10.10.0.6/24\n%s",
                                    task, network));
    ck_assert(!pings(other, "10.10.0.5", 1));
    assert_reached();
    ck_assert_int_eq(netns_sh(h.hosts[0].ns,
                              "nsenter --net=%s/netns/%s nft flush chain ip skep-router isolation",
                              h.hosts[0].run_dir, networks_id(&h.arena, "n0")),
                     0);
    ck_assert(!is_repaired(NULL));
    ck_assert(nethosts_until(&h, is_repaired, NULL));
}
