/* Tests the checks PATH, ENTRANCE and GATEWAY in the kernel, as the first of four hosts sees them.
 */
#include "agentd/entrance/checks.h"

#include <net/if.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <string.h>
#include <unistd.h>

#include "agentd/networks/linux/dial.h"
#include "common/model/host_check.h"
#include "common/model/legacy_text.h"
#include "test/lib/nethosts.h"
#include "test/lib/networks_text.h"
#include "test/lib/unit.h"

FILE_NEEDS("root ip nft");

enum { HOSTS = 4, RESULTS = 2 * (HOSTS - 1) + 1 };

static struct nethosts h;
static struct entrance_facts facts;
static struct entrance_checks *checks;
static int listeners[HOSTS];
static unsigned failures, excuses;
static const char *said;

static void on(unsigned host, const char *command)
{
    ck_assert_int_eq(netns_sh(h.hosts[host - 1].ns, "%s", command), 0);
}

static void filter(unsigned host, const char *family, const char *hook, const char *rule)
{
    on(host, arena_printf(&h.arena,
                          "nft 'table %s t { chain c { type filter hook %s priority -5; %s; }; }'",
                          family, hook, rule));
}

static void on_failure(void *ctx)
{
    (void)ctx;
    failures++;
}

/* Tells whether all results are there, and those that do not pass are the wanted lines. */
static bool says(void *want)
{
    Skep__NodeHealth health = SKEP__NODE_HEALTH__INIT;

    net_list_checks(facts.net, &h.arena, &health);
    entrance_checks_list(checks, &h.arena, &health);
    said = "";
    excuses = 0;
    for (size_t i = 0; i < health.n_checks; i++) {
        const Skep__HostCheck *c = health.checks[i];

        excuses += c->result == SKEP__HOST_CHECK__RESULT__PASSES &&
                   strstr(c->detail, "80/tcp does not answer; 8080/tcp") != NULL &&
                   c->n_excused >= 2 && c->excused[1]->port == 8080;
        /* Agents of 0.6.0 have the same words, and must agree with this one. */
        ck_assert(c->result == SKEP__HOST_CHECK__RESULT__PASSES ||
                  symptom_equal(*c->symptom, legacy_symptom(c->kind, c->detail)));
        if (c->result != SKEP__HOST_CHECK__RESULT__PASSES)
            said = arena_printf(&h.arena, "%s%.2s%s: %s\n", said, c->node_id,
                                c->result == SKEP__HOST_CHECK__RESULT__FAILS ? "" : " never",
                                c->detail);
    }
    return health.n_checks == RESULTS && strcmp(said, want) == 0;
}

static void await(const char *want)
{
    bool found = nethosts_until(&h, says, (char *)want);

    ck_assert_msg(found, "wanted:\n%sfound:\n%s", want, said);
}

static bool full_size_has_passed(void *ctx)
{
    (void)ctx;
    return net_neighbours(facts.net).paths[HOSTS - 2]->full_size.has_passed;
}

static void await_passing(void)
{
    await("");
    ck_assert(nethosts_until(&h, full_size_has_passed, NULL));
}

/* Port 80 is always closed, and the published port's only task does not run. */
static void setup(void)
{
    const struct sockaddr_in https = { .sin_family = AF_INET, .sin_port = htons(443) };

    ck_assert(nethosts_begin(&h, HOSTS));
    for (unsigned i = 0; i < HOSTS; i++) {
        nethost_start(&h, i + 1);
        ck_assert_int_eq(dial_socket(h.hosts[i].ns, SOCK_STREAM, &listeners[i], NULL), 0);
        ck_assert_int_eq(bind(listeners[i], (const struct sockaddr *)&https, sizeof(https)), 0);
        ck_assert_int_eq(listen(listeners[i], 16), 0);
    }
    nethosts_apply(&h, "network n1 ingress 10.10.1.0/24 vni=4097 mtu=1430 ingress\n"
                       "peer m1 one 192.168.77.1 n1=10.10.1.251/24\n"
                       "peer m2 two 192.168.77.2 n1=10.10.1.252/24\n"
                       "peer m3 three 192.168.77.3 n1=10.10.1.253/24\n"
                       "peer m4 four 192.168.77.4 n1=10.10.1.254/24\n"
                       "service s1 web vip n1=10.10.1.2/24 publish=8080:80/tcp/ingress\n"
                       "endpoint t1 web.1 s1 m1 UP n1=10.10.1.5/24\ncomplete");
    on(1, "ip route add default via 192.168.77.254");
    on(4, "ip addr add 192.168.77.50/32 dev eth0");
    ck_assert_int_eq(setns(h.hosts[0].ns, CLONE_NEWNET), 0);
    facts = (struct entrance_facts){ .net = h.hosts[0].net, .has_routes = true };
    facts.floating[0].address = (struct ip){ IP_V4, { 192, 168, 77, 50 } };
    facts.floating[0].link = (int)if_nametoindex("eth0");
    memcpy(facts.floating[0].holder.s, networks_id(&h.arena, "m4"), sizeof(struct id));
    failures = 0;
    checks = entrance_checks_new(h.loop, &facts, on_failure, NULL);
    entrance_checks_wake(checks);
}

static void teardown(void)
{
    entrance_checks_free(checks);
    for (unsigned i = 0; i < HOSTS; i++) {
        ck_assert_int_eq(accept4(listeners[i], NULL, NULL, SOCK_CLOEXEC), -1);
        (void)close(listeners[i]);
        on(i + 1, "nft 'table ip t; delete table ip t; table arp t; delete table arp t'");
    }
    ck_assert_int_eq(setns(h.own_ns, CLONE_NEWNET), 0);
    nethosts_end(&h);
}

FIXTURE(setup, teardown);

TEST(closed_entrances_and_a_lost_route_fail_until_they_are_repaired)
{
    await_passing();
    on(1, "ip route del default");
    filter(2, "ip", "input", "tcp dport 443 drop");
    filter(3, "ip", "forward", "reject");
    filter(4, "arp", "input", "arp daddr ip 192.168.77.50 drop");
    await(": there is no default route\nm2: 443/tcp does not answer\nm3: 8080/tcp does not answer\n"
          "m4: the floating address 192.168.77.50 does not answer\n");
    ck_assert_uint_gt(failures, 0);
    on(1, "ip route add default via 192.168.77.254");
    on(2, "nft delete table ip t");
    on(3, "nft delete table ip t");
    on(4, "nft delete table arp t");
    await("");
}

TEST(a_port_that_fails_only_at_the_floating_address_says_so)
{
    filter(4, "ip", "input", "ip daddr 192.168.77.50 drop");
    await("m4 never: 443/tcp does not answer at the floating address\n");
}

static bool lists_only_the_gateway(void *ctx)
{
    Skep__NodeHealth health = SKEP__NODE_HEALTH__INIT;

    (void)ctx;
    entrance_checks_list(checks, &h.arena, &health);
    return health.n_checks == 1;
}

TEST(a_port_that_closes_while_its_host_is_away_has_passed_before)
{
    await_passing();
    facts.net = NULL;
    ck_assert(nethosts_until(&h, lists_only_the_gateway, NULL));
    filter(2, "ip", "input", "tcp dport 443 drop");
    facts.net = h.hosts[0].net;
    await("m2: 443/tcp does not answer\n");
}

TEST(a_port_that_is_closed_everywhere_hides_no_other)
{
    await_passing();
    filter(2, "ip", "forward", "reject");
    await("m2: 8080/tcp does not answer\n");
    filter(3, "ip", "forward", "reject");
    filter(4, "ip", "forward", "reject");
    await("");
    ck_assert_uint_eq(excuses, HOSTS - 1);
    on(2, "nft delete table ip t");
    on(4, "nft delete table ip t");
    await("m3: 8080/tcp does not answer\n");
}

TEST(the_paths_to_hosts_without_tasks_say_what_is_lost)
{
    await_passing();
    filter(2, "ip", "input", "udp dport 4789 drop");
    filter(3, "ip", "input", "udp dport 4789 meta length >= 1480 drop");
    filter(4, "ip", "input", "udp dport 4789 @th,224,16 0x0800 @th,312,8 6 drop");
    filter(1, "arp", "input", "arp saddr ip 192.168.77.254 drop");
    await(
        "m2: the overlay on 4789/udp does not answer\nm3: overlay packets of 1430 bytes are lost\n"
        "m4: TCP is lost in the overlay, although other packets pass\n"
        ": the gateway 192.168.77.254 does not answer\n");
}

/* Host 4 stands for an older agent, and the gateway's entry is an operator's. */
TEST(what_never_worked_is_no_failure)
{
    filter(2, "ip", "input", "tcp dport 443 drop");
    filter(3, "ip", "input", "udp dport 4789 meta length >= 1480 drop");
    ck_assert_int_eq(
        netns_sh(net_neighbours(h.hosts[3].net).router_ns, "nft flush chain ip skep-router probed"),
        0);
    nethost_stop(&h, 4);
    on(1, "ip neigh replace 192.168.77.254 lladdr 02:00:00:00:00:07 dev eth0");
    await("m3 never: overlay packets of 1430 bytes are lost\nm2 never: 443/tcp does not answer\n");
    ck_assert_uint_eq(failures, 0);
    on(1, "ip neigh show 192.168.77.254 | grep -q PERMANENT");
    nethost_start(&h, 4); /* it removes what it adopts */
    nethost_apply(&h, 4, "complete");
}

TEST(a_gateway_of_ipv6_is_asked_by_ndp)
{
    facts.floating[1].address = (struct ip){ IP_V6, { 0xfd, 0x77, [15] = 0x50 } };
    facts.floating[0] = (struct floating_fact){ 0 };
    facts.has_routes = false;
    on(1, "ip -6 route add default via fd77::2");
    await("");
    on(2, "ip addr del fd77::2/64 dev eth0");
    await(": the gateway fd77::2 does not answer\n");
}

TEST(a_port_whose_firewall_limits_each_client_has_never_passed)
{
    filter(2, "ip", "input",
           "tcp dport 443 tcp flags syn limit rate over 1/hour burst 5 packets reject");
    await("m2 never: 443/tcp does not answer\n");
}

/* The router's chain counts what the load balancer has sent on towards the task. */
TEST(a_client_with_the_segment_size_of_a_probe_reaches_the_balancer)
{
    const int router = net_neighbours(h.hosts[1].net).router_ns, mss = DIAL_MARK_MSS;
    const struct ip host = { IP_V4, { 192, 168, 77, 2 } };
    CLEANUP_CLOSE int fd = -1;

    ck_assert_int_eq(netns_sh(router, "nft 'table ip t { chain c { type filter hook postrouting "
                                      "priority 0; ip daddr 10.10.1.5 counter; }; }'"),
                     0);
    ck_assert_int_eq(dial_socket(-1, SOCK_STREAM, &fd, NULL), 0);
    ck_assert_int_eq(setsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &mss, sizeof(mss)), 0);
    ck_assert_int_eq(dial_start(fd, &host, 8080), 0);
    (void)poll(&(struct pollfd){ .fd = fd, .events = POLLOUT }, 1, 2000);
    ck_assert_int_eq(netns_sh(router, "nft list table ip t | grep -q 'packets [1-9]'"), 0);
}
