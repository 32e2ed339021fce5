/* Tests the probes between hosts in the kernel: silent hosts leave balancers and names without any
 * word from a manager, and a test of the paths says what is lost. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <unistd.h>

#include "agentd/networks/linux/netns.h"
#include "agentd/networks/overlay/net_internal.h"
#include "test/lib/nethosts.h"
#include "test/lib/networks_text.h"
#include "test/lib/unit.h"

FILE_NEEDS("root ip nft");

static const char *const underlays[] = {
    "peer m1 one 192.168.77.1\npeer m2 two 192.168.77.2\npeer m3 three 192.168.77.3\n",
    "peer m1 one fd77::1\npeer m2 two fd77::2\npeer m3 three fd77::3\n",
};
static const char tasks[] = "network n1 front 10.10.1.0/24 vni=4097 mtu=1430\n"
                            "service s1 web vip n1=10.10.1.2/24\n"
                            "endpoint t1 client - m1 UP n1=10.10.1.5/24\n"
                            "endpoint t2 web.2 s1 m2 UP n1=10.10.1.6/24\n"
                            "endpoint t3 web.3 s1 m3 UP n1=10.10.1.7/24\ncomplete";

static struct nethosts h;

static void setup(void)
{
    ck_assert(nethosts_begin(&h, 3));
    for (unsigned i = 1; i <= 3; i++)
        nethost_start(&h, i);
}

static void teardown(void)
{
    for (unsigned i = 1; i <= 3; i++)
        if (h.hosts[i - 1].net == NULL) { /* it removes what it adopts */
            nethost_start(&h, i);
            nethost_apply(&h, i, "complete");
        }
    nethosts_end(&h);
}

static void begin(int underlay)
{
    nethosts_apply(&h, arena_printf(&h.arena, "%s%s", underlays[underlay], tasks));
}

/* Drops the VXLAN packets that arrive at a host and match; NULL: none. */
static void drop(unsigned host, const char *match)
{
    ck_assert_int_eq(netns_sh(h.hosts[host - 1].ns,
                              "nft 'table inet t; delete table inet t; table inet t { chain c { "
                              "type filter hook input priority 0; udp dport 4789 %s %s; }; }'",
                              match != NULL ? match : "", match != NULL ? "drop" : "accept"),
                     0);
}

/* Compares the backends in host 1's kernel. */
static bool has_backends(void *want)
{
    nethosts_run_ms(&h, PATHS_TICK_MS);
    return strcmp(want, netns_read(&h, h.hosts[0].net->networks[0]->overlay->ns,
                                   "nft list map ip skep backend | grep -o '10.10.1.[0-9]*' | "
                                   "sort | xargs")) == 0;
}

/* Asks for tasks.web from a task. */
static const char *names(const struct nettask *t)
{
    const char *file = arena_printf(&h.arena, "%s/answer", h.hosts[0].run_dir), *text = "";

    ck_assert_int_eq(
        netns_sh(t->ns,
                 "rm -f %s; (busybox nslookup -timeout=50 -type=a tasks.web. 10.10.1.1 | "
                 "grep -o '10.10.1.[5-9]' | sort | xargs echo is >%s) &",
                 file, file),
        0);
    for (int i = 0; i < 600 && text[0] == '\0'; i++) {
        nethosts_run_ms(&h, 100);
        text = netns_read(&h, t->ns, "cat %s 2>/dev/null", file);
    }
    return text;
}

FIXTURE(setup, teardown);

TEST_LOOP(a_silent_host_leaves_balancer_and_names_and_comes_back, 0, 2)
{
    struct nettask *client = nettask_start(&h);
    struct err e = { 0 };

    begin(_i);
    ck_assert_int_eq(nettask_attach(&h, 1, client, "t1", "n1=10.10.1.5/24", &e), 0);
    nethost_stop(&h, 2); /* its kernel goes on answering */
    drop(3, "");
    ck_assert(nethosts_until(&h, has_backends, (char *)"10.10.1.6"));
    ck_assert_str_eq(names(client), "is 10.10.1.6");

    drop(1, ""); /* now this host hears nobody */
    ck_assert(nethosts_until(&h, has_backends, (char *)"10.10.1.6 10.10.1.7"));
    ck_assert_str_eq(names(client), "is 10.10.1.6 10.10.1.7");

    drop(2, "");
    drop(1, NULL);
    drop(3, NULL);
    ck_assert(nethosts_until(&h, has_backends, (char *)"10.10.1.7"));
    ck_assert_str_eq(names(client), "is 10.10.1.7");
}

/* The ports of a range lead to the same backends, which silence changes for all of them. */
TEST(a_range_of_ports_follows_silence)
{
    enum { COUNT = 10001 };
    Skep__NetworksResponse *r = networks_parse(
        &h.arena, "service s1 web vip n1=10.10.1.2/24 publish=10000:10000/udp/ingress");
    Skep__NetworkService *s = r->records[0]->service;
    Skep__PortConfig port = *s->ports[0];
    const Skep__NetworkDifference *found;

    s->ports = arena_array(&h.arena, COUNT, sizeof(Skep__PortConfig *));
    for (s->n_ports = 0; s->n_ports < COUNT; port.published_port++, port.target_port++)
        s->ports[s->n_ports++] = arena_dup(&h.arena, &port, sizeof(port));
    begin(0);
    nethosts_apply(&h,
                   "network n1 front 10.10.1.0/24 vni=4097 mtu=1430 ingress\nendpoint t3 web.3 s1 "
                   "m3 STARTING n1=10.10.1.7/24\nendpoint t2 web.2 s1 m2 STARTING n1=10.10.1.6/24");
    net_apply(h.hosts[0].net, r);
    nethosts_apply(
        &h,
        "endpoint t3 web.3 s1 m3 UP n1=10.10.1.7/24\nendpoint t2 web.2 s1 m2 UP n1=10.10.1.6/24");
    ck_assert(nethosts_until(&h, has_backends, (char *)"10.10.1.6 10.10.1.6 10.10.1.7 10.10.1.7"));
    drop(3, "");
    ck_assert(nethosts_until(&h, has_backends, (char *)"10.10.1.6 10.10.1.6"));
    ck_assert_uint_eq(net_check(h.hosts[0].net, &found, 1), 0);
}

/* An agent with many networks or ports has more descriptors than select() can watch. */
TEST(nftables_works_with_many_descriptors)
{
    struct rlimit files;
    int fds[FD_SETSIZE];

    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &files), 0);
    files.rlim_cur = files.rlim_max;
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &files), 0);
    for (size_t i = 0; i < ARRAY_LEN(fds); i++)
        fds[i] = fcntl(h.own_ns, F_DUPFD_CLOEXEC, 0);
    begin(0);
    ck_assert(has_backends((char *)"10.10.1.6 10.10.1.7"));
    for (size_t i = 0; i < ARRAY_LEN(fds); i++)
        ck_assert_int_eq(close(fds[i]), 0);
}

static const char *check(void)
{
    return nethost_check(&h, 1, 0);
}

TEST(a_stalled_agent_finds_no_broken_path)
{
    begin(0);
    ck_assert_str_eq(nethost_check(&h, 1, PATHS_TEST_TICKS * PATHS_TICK_MS / 2), "");
}

TEST(a_check_names_the_host_and_what_is_lost)
{
    begin(0);
    ck_assert_str_eq(check(), "");
    drop(2, "");
    drop(3, "meta length >= 1480"); /* exactly the largest packets */
    ck_assert_str_eq(
        check(), "path to two (192.168.77.2): no answer over VXLAN\n"
                 "path to three (192.168.77.3): loses packets of 1430 bytes, small ones pass\n");
    drop(2, NULL);
    drop(3, "meta length > 1480");
    ck_assert_str_eq(check(), "");
}

/* Of ten nodes, m6 is the only one that is no neighbour of m1. Seven share m1's address, so it
 * skips them. */
TEST(closed_ports_are_no_differences_and_far_managers_are_not_called)
{
    char *managers[] = { arena_strdup(&h.arena, "192.168.77.2:2377"),
                         arena_strdup(&h.arena, "192.168.77.3:2377") };
    const char *peers = "peer m1 one 192.168.77.1\npeer m2 two 192.168.77.2\n"
                        "peer m6 far 192.168.77.3\n";

    for (const char *id = "345789a"; *id != '\0'; id++)
        peers = arena_printf(&h.arena, "%speer m%c twin 192.168.77.1\n", peers, *id);
    nethost_apply(&h, 1, arena_printf(&h.arena, "%scomplete", peers));
    for (unsigned i = 1; i < 3; i++)
        ck_assert_int_eq(netns_sh(h.hosts[i].ns,
                                  "nft 'table ip t { chain c { type filter hook input priority 0; "
                                  "tcp dport { 2378, 4782, 7899 } reject; }; }'"),
                         0);
    net_test_ports(h.hosts[0].net,
                   &(struct net_listeners){ 4782, managers, ARRAY_LEN(managers), 7899, 0 });
    ck_assert_str_eq(nethost_check(&h, 1, 0),
                     "warning 2378/tcp of two (192.168.77.2): closed to this node\n"
                     "warning 4782/tcp of two (192.168.77.2): closed to this node\n"
                     "warning 7899/tcp of two (192.168.77.2): closed to this node\n");
}

/* Host 3 holds no mirror, so nobody misses its packets. */
TEST(the_port_of_encrypted_mirrors_is_tested_between_their_hosts)
{
    begin(0);
    ck_assert_int_eq(netns_sh(h.hosts[0].ns, "nft 'table ip t { chain c { type filter hook input "
                                             "priority 0; udp dport 7899 drop; }; }'"),
                     0);
    for (unsigned i = 0; i < 3; i++)
        net_test_ports(h.hosts[i].net,
                       &(struct net_listeners){ .mirror_udp_port = i < 2 ? 7899 : 0 });
    ck_assert_str_eq(check(), "warning 7899/udp of this node: closed to two\n");
}

/* ---- connections to a lost task ---- */

static int socket_in(const struct nettask *t)
{
    int previous = -1;

    ck_assert_int_eq(netns_enter(t->ns, &previous, NULL), 0);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    netns_leave(previous);
    return fd;
}

static bool is_reset(void *fd)
{
    return poll(&(struct pollfd){ .fd = *(int *)fd, .events = POLLIN }, 1, 0) == 1;
}

/* Lets the time pass in which host 1 prods its clients. */
static void prod_to_the_end(void)
{
    struct network *w = h.hosts[0].net->networks[0];

    nethosts_run_ms(&h, NET_TICK_MS);
    for (uint64_t hours = 1; hours <= 10; hours++)
        resets_run(&w->resets, w->overlay, clock_now_ms() + hours * 3600 * 1000);
}

TEST(an_idle_client_is_reset_when_a_slow_successor_has_the_replicas_address)
{
    struct nettask *client = nettask_start(&h), *lost = nettask_start(&h),
                   *next = nettask_start(&h);
    struct sockaddr_in address = { .sin_family = AF_INET, .sin_port = htons(80) };
    struct err e = { 0 };

    begin(0);
    nethosts_apply(&h, "service s2 db dnsrr n1=\n"
                       "endpoint t4 db.1.t4 s2 m2 UP n1=10.10.1.8/24@10.10.1.20/24");
    ck_assert_int_eq(nettask_attach(&h, 1, client, "t1", "n1=10.10.1.5/24", &e), 0);
    ck_assert_int_eq(nettask_attach(&h, 2, lost, "t4", "n1=10.10.1.8/24", &e), 0);
    CLEANUP_CLOSE int listener = socket_in(lost);
    CLEANUP_CLOSE int fd = socket_in(client);

    ck_assert_int_eq(bind(listener, (struct sockaddr *)&address, sizeof(address)), 0);
    ck_assert_int_eq(listen(listener, 1), 0);
    address.sin_addr.s_addr = inet_addr("10.10.1.20");
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);

    drop(2, "");
    nethost_apply(&h, 1, "removed peer m2\nremoved endpoint t2\nremoved endpoint t4");
    prod_to_the_end();
    ck_assert(!is_reset(&fd)); /* the node may still return */

    drop(3, "");
    nethost_apply(&h, 1, "endpoint t5 db.1.t5 s2 m3 STARTING n1=10.10.1.9/24@10.10.1.20/24");
    prod_to_the_end();
    ck_assert(!is_reset(&fd));

    drop(3, NULL);
    nethosts_apply(&h, "endpoint t5 db.1.t5 s2 m3 UP n1=10.10.1.9/24@10.10.1.20/24");
    ck_assert_int_eq(nettask_attach(&h, 3, next, "t5", "n1=10.10.1.9/24", &e), 0);
    ck_assert(nethosts_until(&h, is_reset, &fd));
}

TEST(an_idle_client_of_a_global_service_is_reset_although_no_successor_comes)
{
    struct nettask *client = nettask_start(&h), *lost = nettask_start(&h);
    struct sockaddr_in address = { .sin_family = AF_INET, .sin_port = htons(80) };
    struct err e = { 0 };

    begin(0);
    nethosts_apply(&h, "service s2 bus dnsrr n1=\n"
                       "endpoint t4 bus.2222222222222222222222222.t4 s2 m2 UP n1=10.10.1.8/24\n"
                       "endpoint t5 bus.3333333333333333333333333.t5 s2 m3 UP n1=10.10.1.9/24");
    ck_assert_int_eq(nettask_attach(&h, 1, client, "t1", "n1=10.10.1.5/24", &e), 0);
    ck_assert_int_eq(nettask_attach(&h, 2, lost, "t4", "n1=10.10.1.8/24", &e), 0);
    CLEANUP_CLOSE int listener = socket_in(lost);
    CLEANUP_CLOSE int fd = socket_in(client);

    ck_assert_int_eq(bind(listener, (struct sockaddr *)&address, sizeof(address)), 0);
    ck_assert_int_eq(listen(listener, 1), 0);
    address.sin_addr.s_addr = inet_addr("10.10.1.8");
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);

    drop(2, "");
    nethost_apply(&h, 1, "removed peer m2\nremoved endpoint t2\nremoved endpoint t4");
    ck_assert(nethosts_until(&h, is_reset, &fd));
}
