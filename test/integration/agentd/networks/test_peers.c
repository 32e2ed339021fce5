/* Only nodes of a network may send to it: agentd/networks/overlay/peers.c in the kernel, with an
 * agent on each host and a stranger beside them. */
#include "agentd/networks/overlay/peers.h"

#include <stdlib.h>
#include <string.h>

#include "agentd/networks/overlay/net_internal.h"
#include "common/text.h"
#include "test/lib/nethosts.h"
#include "test/lib/unit.h"

FILE_NEEDS("root ip nft");

/* m1 and m2 are in front; m3 is a node that is only in back, as m1 is. */
#define NODES                                                                                      \
    "network n1 front 10.10.1.0/24 vni=4097\nnetwork n2 back 10.10.2.0/24 vni=4098\n"              \
    "peer m1 one 192.168.77.1\npeer m2 two 192.168.77.2\npeer m3 three 192.168.77.3\n"
static const char two_networks[] = NODES "endpoint t1 a - m1 UP n1=10.10.1.5/24 n2=10.10.2.5/24\n"
                                         "endpoint t2 b - m2 UP n1=10.10.1.6/24\n"
                                         "endpoint t3 c - m3 UP n2=10.10.2.7/24\ncomplete";

static struct nethosts h;
static struct nettask *task;
static struct err e;

static void setup(void)
{
    ck_assert(nethosts_begin(&h, 3));
    nethost_start(&h, 1);
    nethost_start(&h, 2);
    nethosts_apply(&h, two_networks);
    task = nettask_start(&h);
    ck_assert_int_eq(nettask_attach(&h, 1, task, "t1", "n1=10.10.1.5/24 n2=10.10.2.5/24", &e), 0);
}

static void teardown(void)
{
    nethosts_end(&h);
}

/* By hand, as whoever knows address and VNI can: from host 3, with the MAC address of m1's device.
 */
static void send_from_three(unsigned vni, unsigned net)
{
    ck_assert_int_eq(
        netns_sh(h.hosts[2].ns,
                 "ip link add vx type vxlan id %u dstport 4789 remote 192.168.77.1 nolearning && "
                 "ip addr add 10.10.%u.99/24 dev vx && ip link set vx up && "
                 "ip neigh add 10.10.%u.5 lladdr 02:43:c0:a8:4d:01 dev vx && "
                 "bash -c 'for i in 1 2 3; do echo >/dev/udp/10.10.%u.5/9; done'; ip link del vx",
                 vni, net, net, net),
        0);
}

/* Datagrams that the task got; nobody reads them. */
static uint64_t heard(void)
{
    uint64_t count;
    const char *text = netns_read(&h, task->ns, "awk '/^Udp: [0-9]/ { print $3 }' /proc/net/snmp");

    ck_assert_int_eq(text_parse_u64(text, &count, NULL), 0);
    return count;
}

static bool has_heard(void *ctx)
{
    return heard() == *(const uint64_t *)ctx;
}

static bool hears(uint64_t count)
{
    return nethosts_until(&h, has_heard, &count);
}

/* Counts what differs. */
static size_t check(bool repair)
{
    struct differences d = { .arena = &h.arena, .network_id = "", .repair = repair };

    ck_assert_msg(peers_check(h.hosts[0].net->peers, &d, &e) == 0, "%s", e.message);
    return d.count;
}

FIXTURE(setup, teardown);

TEST(only_nodes_of_the_network_are_heard)
{
    send_from_three(4097, 1);
    ck_assert_uint_eq(heard(), 0);
    ck_assert_uint_eq(check(false), 0);
    ck_assert_uint_ge(peers_strangers(h.hosts[0].net->peers), 3);
    ck_assert_uint_eq(peers_strangers(h.hosts[0].net->peers), 0);
    send_from_three(4098, 2); /* it is a node of that one */
    ck_assert(hears(3));
}

/* Another program's VXLAN on the same port. */
TEST(other_networks_are_let_alone)
{
    ck_assert_int_eq(netns_sh(h.hosts[0].ns,
                              "ip link add other type vxlan id 99 dstport 4789 nolearning "
                              "remote 192.168.77.3 && ip addr add 10.9.9.1/24 dev other && "
                              "ip link set other up"),
                     0);
    ck_assert_int_eq(
        netns_sh(h.hosts[2].ns,
                 "ip link add other type vxlan id 99 dstport 4789 nolearning "
                 "remote 192.168.77.1 && ip addr add 10.9.9.3/24 dev other && "
                 "ip link set other up && ping -q -c 2 -i 0.02 -W 60 10.9.9.1 >/dev/null"),
        0);
}

/* Whoever comes is let in before it is told that it may send; whoever leaves is out. */
TEST(nodes_come_and_go)
{
    nethosts_apply(&h, "endpoint t4 d - m3 STARTING n1=10.10.1.8/24");
    send_from_three(4097, 1);
    ck_assert(hears(3));
    nethosts_apply(&h, "removed endpoint t4");
    send_from_three(4097, 1);
    ck_assert(hears(3));
    nethosts_apply(&h, "removed network n1"); /* its VNI is anybody's */
    ck_assert_str_eq(netns_read(&h, h.hosts[0].ns,
                                "nft list set ip skep-peers network | grep -o '0x.*[0-9a-f]'"),
                     "0x1002");
    ck_assert_uint_eq(check(false), 0);
}

static const char *const damages[] = {
    "flush ruleset",
    "flush set ip skep-peers peer",
    "delete element ip skep-peers peer { 192.168.77.2 . 4097 }",
    "add element ip skep-peers peer { 192.168.77.3 . 4097 }",
    "delete element ip skep-peers network { 4097 }",
    "flush chain ip skep-peers arrive",
    "insert rule ip skep-peers arrive accept",
};

TEST_LOOP(damage_is_told_and_mended, 0, ARRAY_LEN(damages))
{
    ck_assert_uint_eq(check(false), 0);
    ck_assert_int_eq(netns_sh(h.hosts[0].ns, "nft '%s'", damages[_i]), 0);
    ck_assert_uint_ge(check(false), 1);
    ck_assert_uint_ge(check(true), 1);
    ck_assert_uint_eq(check(false), 0);
}

/* Somebody has flushed the rules, and a node comes before anybody has looked. */
TEST(a_change_finds_the_table_gone)
{
    ck_assert_int_eq(netns_sh(h.hosts[0].ns, "nft flush set ip skep-peers peer"), 0);
    ck_assert_int_eq(netns_sh(h.hosts[0].ns, "nft flush ruleset"), 0);
    nethosts_apply(&h, "endpoint t4 d - m3 STARTING n1=10.10.1.8/24");
    ck_assert_uint_eq(check(false), 0);
    send_from_three(4097, 1);
    ck_assert(hears(3));
}

/* Thousands of nodes: one more costs a message, not a table. */
TEST(many_nodes)
{
    enum { COUNT = 5000 };
    struct plan_peer *peers = xcalloc(COUNT, sizeof(*peers));
    struct net_plan p = {
        .vni = 77, .data_path_port = 4789, .peers = peers, .peer_count = COUNT - 1
    };

    ck_assert_int_eq(ip_parse("192.168.77.1", &p.self_vtep, NULL), 0);
    for (size_t i = 0; i < COUNT; i++)
        peers[i].vtep =
            (struct ip){ .family = IP_V4, .bytes = { 10, 7, (uint8_t)(i >> 8), (uint8_t)i } };
    peers_set(h.hosts[0].net->peers, &p);
    ck_assert_uint_eq(check(false), 0);
    const char *before = netns_read(&h, h.hosts[0].ns, "nft -a list chain ip skep-peers arrive");
    p.peer_count = COUNT;
    peers_set(h.hosts[0].net->peers, &p);
    ck_assert_uint_eq(check(false), 0);
    ck_assert_str_eq(netns_read(&h, h.hosts[0].ns, "nft -a list chain ip skep-peers arrive"),
                     before);
    peers_remove(h.hosts[0].net->peers, 77);
    ck_assert_uint_eq(check(false), 0);
    free(peers);
}

/* Nodes that reach each other by IPv6; and back. */
TEST(the_underlay_may_change)
{
    static const char six[] = "peer m1 one fd77::1\npeer m2 two fd77::2\npeer m3 three fd77::3";
    static const char four[] =
        "peer m1 one 192.168.77.1\npeer m2 two 192.168.77.2\npeer m3 three 192.168.77.3";

    nethosts_apply(&h, six);
    ck_assert_uint_eq(check(false), 0);
    ck_assert_str_eq(netns_read(&h, h.hosts[0].ns, "nft list tables | grep peers"),
                     "table ip6 skep-peers");
    ck_assert_ptr_nonnull(strstr(netns_read(&h, h.hosts[0].ns, "nft list set ip6 skep-peers peer"),
                                 "fd77::2 . 0x1001"));
    nethosts_apply(&h, four);
    ck_assert_uint_eq(check(false), 0);
    ck_assert_str_eq(netns_read(&h, h.hosts[0].ns, "nft list tables | grep peers"),
                     "table ip skep-peers");
    send_from_three(4097, 1);
    ck_assert_uint_eq(heard(), 0);
}
