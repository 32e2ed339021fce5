/* agentd/networks/overlay/firewall.c: which rules of others keep overlay networks from the world
 * outside, in the kernel's own words. */
#include "agentd/networks/overlay/firewall.h"

#include <net/if.h>
#include <linux/netfilter_ipv4/ip_tables.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/mem.h"
#include "test/lib/nethosts.h"
#include "test/lib/netns_lab.h"
#include "test/lib/unit.h"

FILE_NEEDS("root ip nft iptables");

/* What firewalld 1.3 loads; eth0 is in zone public, as is whatever has no zone. */
#define FIREWALLD(zones, public)                                                                   \
    "nft 'table inet firewalld { "                                                                 \
    "chain public_allow { " public " }; "                                                          \
                                   "chain FWD_public { jump public_allow; }; "                     \
                                   "chain FWD_trusted { accept; }; "                               \
                                   "chain ZONES { " zones                                          \
                                   " iifname \"eth0\" goto FWD_public; goto FWD_public; }; "       \
                                   "chain filter_FORWARD { type filter hook forward priority "     \
                                   "filter + 10; policy accept; "                                  \
                                   "ct state established,related accept; ct status dnat accept; "  \
                                   "iifname \"lo\" accept; "                                       \
                                   "ct state invalid drop; jump ZONES; reject with icmpx "         \
                                   "admin-prohibited; }; }'"
#define OWN(policy, rules)                                                                         \
    "nft 'table inet mine { chain forward { type filter hook forward priority 0; policy " policy   \
    "; " rules " }; }'"

static const struct firewall {
    const char *commands;
    const char *told; /* how it begins; "" = nothing is wrong */
} firewalls[] = {
    { "true", "" },
    { FIREWALLD("", ""), "firewalld drops" },
    { FIREWALLD("", "oifname \"eth0\" accept;"), "" }, /* its zones forward within themselves */
    { FIREWALLD("iifname \"sk*\" goto FWD_trusted;", ""), "" },
    { OWN("drop", ""), "nftables drops" },
    { OWN("accept", ""), "" },
    { OWN("drop", "ct state vmap { established : accept, related : accept, invalid : drop }; "
                  "iifname { \"lan0\", \"lan1\" } accept;"),
      "nftables drops" },
    { OWN("drop", "iifname \"sk*\" accept; oifname \"sk*\" accept;"), "" },
    { OWN("drop", "iifname \"sk*\" accept; ct status dnat accept;"), "" },
    { OWN("drop", "iifname \"sk*\" accept;"), "nftables drops" }, /* published ports */
    { OWN("accept", "ip daddr 10.0.0.0/8 drop; tcp dport 25 drop;"), "" },
    { OWN("accept", "iifname \"sk*\" drop;"), "" }, /* as the operator wants it */
    { OWN("accept", "iifname != \"eth0\" counter drop;"), "nftables drops" },
    { "iptables -P FORWARD DROP", "" }, /* forward.c's */
    { "iptables-legacy -P FORWARD DROP", "iptables-legacy drops" },
    { "iptables-legacy -P FORWARD DROP; iptables-legacy -A FORWARD -i sk+ -j ACCEPT; "
      "iptables-legacy -A FORWARD -o sk+ -j ACCEPT",
      "" },
    { "iptables-legacy -A FORWARD -i eth1 -j DROP; iptables-legacy -A FORWARD -p tcp -j DROP; "
      "iptables-legacy -A FORWARD -d 10.0.0.1 -j DROP",
      "" },
    /* Docker's chains, the operator's last rule, and the cure behind it, where it is none. */
    { "iptables-legacy -N DOCKER-USER; iptables-legacy -A DOCKER-USER -j RETURN; "
      "iptables-legacy -A FORWARD -j DOCKER-USER; "
      "iptables-legacy -A FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT; "
      "iptables-legacy -A FORWARD -m comment --comment all -j REJECT; "
      "iptables-legacy -A FORWARD -i sk+ -j ACCEPT; iptables-legacy -A FORWARD -o sk+ -j ACCEPT",
      "iptables-legacy drops" },
    { "iptables-legacy -P FORWARD DROP; "
      "iptables-legacy -A FORWARD -m conntrack --ctstate DNAT -j ACCEPT; "
      "iptables-legacy -N out; iptables-legacy -A out -o eth0 -j ACCEPT; "
      "iptables-legacy -A FORWARD -j LOG; iptables-legacy -A FORWARD -g out",
      "" },
};

TEST_LOOP(firewalls_that_drop_are_told, 0, ARRAY_LEN(firewalls))
{
    const struct firewall *f = &firewalls[_i];
    char text[FIREWALL_TEXT_BYTES] = "?";
    struct err e = { 0 };
    int ns = netns_lab_new();
    struct nft *nft = nft_open(ns, &e);

    ck_assert_msg(nft != NULL, "%s", e.message);
    ck_assert_msg(netns_sh(ns, "%s", f->commands) == 0, "%s", f->commands);
    ck_assert_msg(firewall_look_legacy(ns, "eth0", text, &e) == 0, "%s", e.message);
    ck_assert_msg(text[0] != '\0' || firewall_look_nft(nft, "eth0", text, &e) == 0, "%s",
                  e.message);
    ck_assert_msg(strncmp(text, f->told, strlen(f->told)) == 0 &&
                      (f->told[0] != '\0') == (text[0] != '\0'),
                  "%s: \"%s\"", f->commands, text);
    ck_assert_uint_lt(strlen(text), sizeof(text) - 1); /* the cure is whole */
    if (strncmp(text, "nftables", strlen("nftables")) == 0) {
        ck_assert_msg(netns_sh(ns, "%s", strchr(text, ':') + 1) == 0, "%s", text);
        ck_assert_int_eq(firewall_look_nft(nft, "eth0", text, &e), 0);
        ck_assert_str_eq(text, "");
    }
    nft_close(nft);
    (void)close(ns);
}

#define BRIDGE "ip link add docker0 type veth peer name other; "
#define CHAINS "iptables -t nat -N DOCKER; "

static const struct {
    const char *commands, *conf, *object; /* object: of the only warning; NULL = none */
} engines[] = {
    { "true", "{}", NULL },
    { BRIDGE, "{}", "the engine's firewall rules" },
    { BRIDGE, "{\"iptables\": false}", NULL },
    { BRIDGE CHAINS, "{}", NULL },
    { BRIDGE "iptables-legacy -t nat -N DOCKER", "{}", NULL },
    { BRIDGE "nft add table ip docker-bridges", "{}", NULL },
    { BRIDGE CHAINS OWN("drop", ""), "{}", NULL }, /* it is a difference */
    { BRIDGE CHAINS OWN("drop", "iifname \"sk*\" accept; oifname \"sk*\" accept;"), "{}",
      "ports in host mode" },
};

TEST_LOOP(faults_of_the_engines_bridge_are_warnings, 0, ARRAY_LEN(engines))
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct differences d = { .arena = &a };
    int ns = netns_lab_new(), conf = memfd_create("daemon.json", MFD_CLOEXEC);
    struct nft *nft = nft_open(ns, NULL);

    ck_assert_int_gt(dprintf(conf, "%s", engines[_i].conf), 0);
    ck_assert_int_eq(netns_sh(ns, "%s", engines[_i].commands), 0);
    firewall_warn(ns, nft, "eth0", arena_printf(&a, "/proc/self/fd/%d", conf), &d);
    ck_assert_uint_eq(d.count, engines[_i].object != NULL);
    if (d.count > 0)
        ck_assert_str_eq(d.items[0]->object, engines[_i].object);
    nft_close(nft);
    (void)close(conf);
    (void)close(ns);
}

/* The kernel's rules, cut and damaged: nothing is read that is not there. */
TEST(damaged_rules_drop_nothing)
{
    enum { BYTES = 1024 };
    uint8_t *mem = xcalloc(1, BYTES);
    const struct firewall_packet p = { "sk0", "eth0", .dnat = false };

    for (unsigned seed = 1; seed < 20000; seed++) {
        uint32_t x = seed * 2654435761u;

        for (size_t i = 0; i < BYTES; i += 4, x = x * 1664525u + 1013904223u)
            *(uint32_t *)(void *)(mem + i) = x >> (x % 31); /* small numbers are often sizes */
        const struct firewall_entries t = { mem, seed % BYTES, 0, 0 };
        ck_assert_msg(!firewall_legacy_drops(&t, &p), "seed %u", seed);
    }
    free(mem);
}

TEST(a_rule_drops_only_if_it_is_whole)
{
    struct {
        struct ipt_entry entry;
        struct xt_standard_target target;
    } rule = { .entry = { .target_offset = sizeof(rule.entry), .next_offset = sizeof(rule) },
               .target.verdict = -NF_DROP - 1 };
    const struct firewall_packet p = { "sk0", "eth0", .dnat = false };

    for (size_t size = 0; size <= sizeof(rule); size++) {
        const struct firewall_entries t = { &rule, size, 0, 0 };

        ck_assert_int_eq(firewall_legacy_drops(&t, &p), size == sizeof(rule));
    }
}
