/* agentd/networks/overlay/forward.c against iptables itself: the operator's rules come first,
 * whoever loads what when, and what iptables, Docker and we wrote stays readable for each other. */
#include "agentd/networks/overlay/egress.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "test/lib/nethosts.h"
#include "test/lib/netns_lab.h"
#include "test/lib/unit.h"

FILE_NEEDS("root ip nft iptables");

/* What dockerd 20.10 does to iptables when it starts: its rules go to the top, again each time. */
#define ENGINE                                                                                     \
    "engine() { iptables -P FORWARD DROP; for c in DOCKER-USER DOCKER-ISOLATION-STAGE-1; do "      \
    "iptables -N $c; iptables -C $c -j RETURN || iptables -A $c -j RETURN; done; "                 \
    "iptables -C FORWARD -i docker0 ! -o docker0 -j ACCEPT || "                                    \
    "iptables -I FORWARD -i docker0 ! -o docker0 -j ACCEPT; "                                      \
    "iptables -D FORWARD -j DOCKER-ISOLATION-STAGE-1; "                                            \
    "iptables -I FORWARD -j DOCKER-ISOLATION-STAGE-1; "                                            \
    "iptables -D FORWARD -j DOCKER-USER; iptables -I FORWARD -j DOCKER-USER; } 2>/dev/null; "
#define OURS "-o sk+ skep ACCEPT, -i sk+ skep ACCEPT"
#define OURS_LAST "-i sk+ skep ACCEPT, -o sk+ skep ACCEPT"
#define BRIDGE "DOCKER-ISOLATION-STAGE-1, -i docker0 ! -o docker0 ACCEPT"

struct order {
    const char *before; /* the agent looks */
    const char *after;  /* and before it looks again; NULL = nothing happens */
    const char *forward, *operators;
};
/* clang-format off */
static const struct order orders[] = {
    /* At every boot. */
    { "iptables -N DOCKER-USER; iptables -A DOCKER-USER -s 192.0.2.1 -j DROP; engine", NULL,
      "DOCKER-USER, " OURS ", " BRIDGE, "-s 192.0.2.1/32 DROP, RETURN" },
    /* As with the ports that Docker publishes, FORWARD alone closes nothing. */
    { "iptables -A FORWARD -i eth0 -j REJECT; engine", NULL,
      "DOCKER-USER, " OURS ", " BRIDGE ", -i eth0 REJECT", "RETURN" },
    { "iptables -A FORWARD -i eth0 -j REJECT", "engine",
      "DOCKER-USER, " OURS ", " BRIDGE ", -i eth0 REJECT", "RETURN" },
    /* What Docker adds later does no harm before ours. */
    { "engine", "engine; iptables -I FORWARD 3 -i br-1 -j ACCEPT",
      "DOCKER-USER, DOCKER-ISOLATION-STAGE-1, -i br-1 ACCEPT, " OURS ", -i docker0 ! -o docker0 ACCEPT", "RETURN" },
    { "engine", "iptables -I FORWARD 2 -i eth0 -j DROP",
      "DOCKER-USER, " OURS ", -i eth0 DROP, " BRIDGE, "RETURN" },
    /* Firewalls that are loaded again. */
    { "engine", "iptables -F DOCKER-USER; iptables -A DOCKER-USER -d 192.0.2.1 -j DROP",
      "DOCKER-USER, " OURS ", " BRIDGE, "-d 192.0.2.1/32 DROP" },
    { "engine; iptables -I DOCKER-USER -d 192.0.2.1 -j DROP", "iptables -F FORWARD",
      "DOCKER-USER, " OURS, "-d 192.0.2.1/32 DROP, RETURN" },
    { "engine", "iptables -F FORWARD; iptables -A FORWARD -i sk+ -m comment --comment skep -j ACCEPT; "
                "iptables -A FORWARD -j DOCKER-USER",
      "DOCKER-USER, " OURS, "RETURN" },
    /* Without Docker's chains all of FORWARD is the operator's. */
    { "iptables -A FORWARD -i eth0 -s 192.0.2.1 -j DROP", "iptables -A FORWARD -s 192.0.2.2 -j DROP",
      "-s 192.0.2.1/32 -i eth0 DROP, -s 192.0.2.2/32 DROP, " OURS_LAST, "" },
    { "iptables -A FORWARD -s 192.0.2.1 -j DROP; iptables -A FORWARD -j REJECT", NULL,
      "-s 192.0.2.1/32 DROP, " OURS_LAST ", REJECT", "" },
    { "iptables -P FORWARD DROP", "iptables -A FORWARD -j DROP", OURS_LAST ", DROP", "" },
    /* Rules of older agents, perhaps saved and restored. */
    { "engine; iptables -I DOCKER-USER -s 192.0.2.1 -j DROP; iptables -I DOCKER-USER -i sk+ -j ACCEPT; "
      "iptables -I DOCKER-USER -o sk+ -j ACCEPT", NULL,
      "DOCKER-USER, " OURS ", " BRIDGE, "-s 192.0.2.1/32 DROP, RETURN" },
    { "iptables -A FORWARD -o sk+ -j ACCEPT; iptables -A FORWARD -i sk+ -j ACCEPT; "
      "iptables -A FORWARD -s 192.0.2.1 -j DROP", NULL, "-s 192.0.2.1/32 DROP, " OURS_LAST, "" },
    /* The operator's own, which look almost the same. */
    { "engine; iptables -F DOCKER-USER; iptables -A DOCKER-USER -i sk+ -j ACCEPT; iptables -A DOCKER-USER -j DROP",
      NULL, "DOCKER-USER, " OURS ", " BRIDGE, "-i sk+ ACCEPT, DROP" },
};
/* clang-format on */

static struct nethosts h; /* for its arena */
static struct nft *nft;
static int ns;

static void setup(void)
{
    struct err e = { 0 };

    ns = netns_lab_new();
    nft = nft_open(ns, &e);
    ck_assert_msg(nft != NULL, "%s", e.message);
}

static void teardown(void)
{
    nft_close(nft);
    arena_deinit(&h.arena);
    (void)close(ns);
}

static void run(const char *commands)
{
    ck_assert_msg(netns_sh(ns, ENGINE "%s", commands) == 0, "%s", commands);
}

static const char *rules(const char *chain)
{
    return netns_read(&h, ns,
                      "iptables -S %s 2>/dev/null | sed -n 's/^-A %s //p' | sed 's/-m comment "
                      "--comment //; s/-j //; s/ --reject-with .*//' | paste -sd, | sed 's/,/, /g'",
                      chain, chain);
}

/* Returns what the look told. */
static const char *look(bool repair, bool *ret_changed)
{
    static struct differences d;
    struct err e = { 0 };

    d = (struct differences){ .arena = &h.arena, .network_id = "", .repair = repair };
    ck_assert_msg(forward_check(nft, "ip", &d, &e) == 0, "%s", e.message);
    ck_assert_uint_le(d.count, 1);
    *ret_changed = d.count > 0;
    return d.count > 0 ? d.items[0]->problem : "";
}

FIXTURE(setup, teardown);

TEST_LOOP(the_operators_rules_come_first, 0, ARRAY_LEN(orders))
{
    const struct order *o = &orders[_i];
    bool changed;

    run(o->before);
    ck_assert_str_eq(look(false, &changed), look(true, &changed));
    ck_assert(changed);
    if (o->after != NULL) {
        ck_assert_str_eq(look(false, &changed), "");
        run(o->after);
        (void)look(true, &changed);
    }
    ck_assert_str_eq(look(false, &changed), "");
    ck_assert_str_eq(rules("FORWARD"), o->forward);
    ck_assert_str_eq(rules("DOCKER-USER"), o->operators);
    forward_remove(nft, "ip");
    ck_assert_ptr_null(strstr(rules("FORWARD"), "sk+"));
    ck_assert_str_eq(rules("DOCKER-USER"), o->operators);
}

/* A host without iptables drops nothing by it, and gets no tables that look like its. */
TEST(nothing_is_made_where_nothing_is)
{
    bool changed;

    ck_assert_str_eq(look(true, &changed), "");
    ck_assert_str_eq(netns_read(&h, ns, "nft list ruleset"), "");
}
