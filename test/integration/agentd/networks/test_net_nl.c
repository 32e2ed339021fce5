#include "agentd/networks/linux/nl.h"

#include <pthread.h>
#include <errno.h>
#include <linux/rtnetlink.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agentd/networks/linux/link.h"
#include "agentd/networks/linux/netns.h"
#include "agentd/networks/reconcile/reconcile.h"
#include "test/lib/nethosts.h"
#include "test/lib/unit.h"

FILE_NEEDS("root ip");

static int own_ns = -1, ns = -1; /* ns: where the socket is */
static struct nl n = NL_CLOSED;
static struct err e;
static int lo;
static struct reconcile routes; /* and rules */

/* Every test has a namespace of its own: with nothing but lo. */
static void setup(void)
{
    memset(&e, 0, sizeof(e));
    ck_assert_int_eq(netns_open_own(&own_ns, &e), 0);
    ck_assert_int_eq(unshare(CLONE_NEWNET), 0);
    ck_assert_int_eq(netns_open_own(&ns, &e), 0);
    ck_assert_int_eq(setns(own_ns, CLONE_NEWNET), 0);
    ck_assert_int_eq(nl_open(&n, NETLINK_ROUTE, ns, &e), 0);
    struct link l;
    ck_assert_int_eq(link_find(&n, "lo", &l, &e), 0);
    lo = l.index;
    struct link_change up = { .index = lo, .up = true };
    link_put_change(&n, &up, 0);
    ck_assert_int_eq(nl_commit_all(&n, &e, "lo"), 0);
    routes = (struct reconcile){ .nl = &n,
                                 .protocol = 77,
                                 .kinds = 1 << OBJECT_ROUTE | 1 << OBJECT_RULE };
}

static void teardown(void)
{
    reconcile_deinit(&routes);
    nl_close(&n);
    (void)close(ns);
    (void)close(own_ns);
}

static struct ip v4(uint32_t number)
{
    uint8_t b[4] = { 10, (uint8_t)(number >> 16), (uint8_t)(number >> 8), (uint8_t)number };

    return ip_from_v4(b);
}

/* Wants routes to so many addresses. */
static void want(uint32_t from, uint32_t count)
{
    for (uint32_t i = from; i < from + count; i++)
        objects_add_route(&routes.want,
                          &(struct route){ .destination = { v4(i), 32 }, .device = lo });
}

/* Counts what differs from the routes to so many addresses. */
static size_t differing(uint32_t from, uint32_t count)
{
    struct differences d = { .repair = false };

    want(from, count);
    ck_assert_msg(reconcile_check(&routes, &d, &e) == 0, "%s", e.message);
    return d.count;
}

static void program(uint32_t from, uint32_t count)
{
    want(from, count);
    ck_assert_msg(reconcile_apply(&routes, &e) == 0, "%s", e.message);
}

FIXTURE(setup, teardown);

/* Many batches in one go; the kernel has what was asked for, whether it was read before or not. */
TEST(thousands_of_routes)
{
    program(0, 5000);
    ck_assert_uint_eq(differing(0, 5000), 0);
    ck_assert(routes.known);
    program(2500, 5000);
    ck_assert_uint_eq(differing(2500, 5000), 0);
    ck_assert_uint_eq(differing(0, 5000), 5000);
    ck_assert(!routes.known);
    program(10, 1);
    ck_assert_uint_eq(differing(10, 1), 0);
}

/* Objects of another owner in the same namespace are not seen. */
TEST(owners_share_a_namespace)
{
    struct reconcile other = { .nl = &n, .protocol = 78, .kinds = 1 << OBJECT_ROUTE };

    program(0, 10);
    objects_add_route(&other.want, &(struct route){ .destination = { v4(100), 32 }, .device = lo });
    ck_assert_int_eq(reconcile_apply(&other, &e), 0);
    ck_assert_uint_eq(differing(0, 10), 0);
    ck_assert_int_eq(reconcile_apply(&other, &e), 0); /* wants nothing any more */
    ck_assert_uint_eq(differing(0, 10), 0);
    reconcile_deinit(&other);
}

/* Compares rules and routes of every form with the kernel; counts what differs. */
static size_t compare_forms(struct differences *d)
{
    objects_add_rule(
        &routes.want,
        &(struct rule){ .preference = 10, .source = { IP_V4, { 10, 0, 0, 1 } }, .table = 300 });
    objects_add_rule(&routes.want,
                     &(struct rule){ .preference = 11, .mark = 7, .mark_mask = 0xff, .table = 7 });
    objects_add_rule(&routes.want, &(struct rule){ .preference = 12, .port = 4790, .table = 300 });
    objects_add_rule(&routes.want, &(struct rule){ .preference = 13, .port = 4790 });
    objects_add_route(&routes.want, &(struct route){ .destination = { v4(2), 32 },
                                                     .device = lo,
                                                     .local = true,
                                                     .table = RT_TABLE_LOCAL });
    objects_add_route(&routes.want, &(struct route){ .destination = { v4(3), 32 } });
    d->count = 0;
    ck_assert_msg(reconcile_check(&routes, d, &e) == 0, "%s", e.message);
    return d->count;
}

/* What was made is found again as it was made; what somebody changed is told in the words of
 * iproute2, and mended. */
TEST(every_form_comes_back)
{
    static const struct {
        const char *by_hand, *object, *problem;
    } cases[] = {
        { "ip rule del pref 10", "from 10.0.0.1 lookup 300", "missing" },
        { "ip rule del pref 11", "fwmark 0x7/0xff lookup 7", "missing" },
        { "ip rule del pref 12", "sport 4790 dport 4790 lookup 300", "missing" },
        { "ip rule del pref 13", "sport 4790 dport 4790 prohibit", "missing" },
        { "ip rule add pref 14 to 10.9.9.9 prohibit protocol 77", "from 0.0.0.0 prohibit",
          "unexpected" },
        { "ip route del local 10.0.0.2 table local", "local 10.0.0.2/32 dev lo table 255",
          "missing" },
        { "ip route replace 10.0.0.3 dev lo proto 77", "unreachable 10.0.0.3/32",
          "differs: 10.0.0.3/32 dev lo" },
        { "ip route add blackhole 10.0.0.9 proto 77", "unreachable 10.0.0.9/32", "unexpected" },
    };
    CLEANUP_ARENA struct arena a = { 0 };
    struct differences d = { .arena = &a, .repair = true };

    ck_assert_uint_eq(compare_forms(&d), 6);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        ck_assert_uint_eq(compare_forms(&d), 0);
        ck_assert_int_eq(netns_sh(ns, "%s", cases[i].by_hand), 0);
        ck_assert_uint_eq(compare_forms(&d), 1);
        ck_assert_str_eq(d.items[0]->object, cases[i].object);
        ck_assert_str_eq(d.items[0]->problem, cases[i].problem);
    }
    ck_assert_uint_eq(compare_forms(&d), 0);
}

/* An error names its message, in the kernel's words, and stops none of the others. */
TEST(an_error_in_the_middle)
{
    want(0, 300);
    objects_add_route(&routes.want,
                      &(struct route){ .destination = { v4(300), 32 }, .device = 999 });
    want(301, 99);
    ck_assert_int_lt(reconcile_apply(&routes, &e), 0);
    ck_assert_ptr_nonnull(strstr(e.message, "add route 10.0.1.44/32 dev device 999"));
    ck_assert_uint_eq(differing(0, 400), 1);
}

/* When acknowledgements do not fit the socket's buffer, the outcome is unknown: it is said, and the
 * next look tells what became of it. */
TEST(lost_acknowledgements)
{
    const int least = 1;

    ck_assert_uint_eq(differing(0, 0), 0);
    want(0, 1000);
    routes.known = true; /* a dump would not fit either */
    ck_assert_int_eq(setsockopt(n.fd, SOL_SOCKET, SO_RCVBUF, &least, sizeof(least)), 0);
    ck_assert_int_lt(reconcile_apply(&routes, &e), 0);
    ck_assert_ptr_nonnull(strstr(e.message, "No buffer space"));
    ck_assert(!routes.known);
}

/* The namespace of the socket counts, not that of the caller. */
TEST(sockets_stay_in_their_namespace)
{
    struct links here = { 0 };
    struct nl own = NL_CLOSED;

    struct link_veth v = { .name = "a0", .peer_name = "b0", .peer_ns = own_ns, .mtu = 1400 };
    ck_assert_int_eq(unshare(CLONE_NEWNET), 0);
    int other = -1;
    ck_assert_int_eq(netns_open_own(&other, &e), 0);
    ck_assert_int_eq(setns(own_ns, CLONE_NEWNET), 0);
    v.peer_ns = other;
    link_put_veth(&n, &v, 0);
    ck_assert_msg(nl_commit_all(&n, &e, "veth") == 0, "%s", e.message);
    ck_assert_int_eq(links_load(&here, &n, &e), 0);
    ck_assert_ptr_nonnull(links_by_name(&here, "a0"));
    ck_assert_ptr_null(links_by_name(&here, "b0"));
    ck_assert_uint_eq(links_by_name(&here, "a0")->mtu, 1400);
    ck_assert_str_eq(links_by_name(&here, "a0")->kind, "veth");
    ck_assert_int_eq(nl_open(&own, NETLINK_ROUTE, other, &e), 0);
    ck_assert_int_eq(links_load(&here, &own, &e), 0);
    ck_assert_ptr_nonnull(links_by_name(&here, "b0"));
    struct link x;
    ck_assert_int_eq(link_find(&own, "none", &x, &e), -ERR_NOT_FOUND);
    link_put_veth(&n, &v, 0);
    ck_assert_int_eq(nl_commit_all(&n, &e, "veth"), -ERR_EXISTS);
    links_deinit(&here);
    nl_close(&own);
    (void)close(other);
}

static void on_message(void *ctx, const struct nlmsghdr *nlh)
{
    if (nlh != NULL)
        ++*(unsigned *)ctx;
}

/* A listener hears changes, and says when it lost some. */
TEST(listening)
{
    const unsigned groups[] = { RTNLGRP_IPV4_ROUTE };
    struct nl monitor = NL_CLOSED;
    unsigned heard = 0;
    const int least = 1;

    ck_assert_int_eq(nl_monitor_open(&monitor, NETLINK_ROUTE, ns, groups, 1, &e), 0);
    ck_assert(nl_monitor_read(&monitor, on_message, &heard));
    heard = 0;
    program(0, 10);
    ck_assert(nl_monitor_read(&monitor, on_message, &heard));
    ck_assert_uint_eq(heard, 10);
    ck_assert_int_eq(setsockopt(monitor.fd, SOL_SOCKET, SO_RCVBUF, &least, sizeof(least)), 0);
    program(1000, 2000);
    ck_assert(!nl_monitor_read(&monitor, on_message, &heard));
    nl_close(&monitor);
}

static void count_loopback(void *count, const struct nlmsghdr *m)
{
    if (m != NULL && m->nlmsg_type == RTM_NEWLINK)
        *(int *)count += ((const struct ifinfomsg *)mnl_nlmsg_get_payload(m))->ifi_index == 1;
}

static int ask_for_link(int index, nl_message_fn *fn, int *count)
{
    const struct ifinfomsg which = { .ifi_index = index };
    struct nl_request request;
    struct nl own;

    ck_assert_int_eq(nl_open(&own, NETLINK_ROUTE, -1, NULL), 0);
    (void)nl_request(&request, RTM_GETLINK, 0, &which, sizeof(which));
    int rc = nl_ask(&own, &request, fn, count, NULL);

    nl_close(&own);
    return rc;
}

static void *ask_in_vain(void *count)
{
    (void)ask_for_link(INT32_MAX, count_loopback, count);
    return NULL;
}

static void count_after_other_thread(void *count, const struct nlmsghdr *m)
{
    pthread_t other;

    ck_assert_int_eq(pthread_create(&other, NULL, ask_in_vain, count), 0);
    ck_assert_int_eq(pthread_join(other, NULL), 0);
    count_loopback(count, m);
}

TEST(threads_do_not_share_their_answers)
{
    int count = 0;

    ck_assert_int_eq(ask_for_link(1, count_after_other_thread, &count), 0);
    ck_assert_int_eq(count, 1);
}
