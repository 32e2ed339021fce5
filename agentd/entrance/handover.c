#include "agentd/entrance/handover.h"

#include <stdio.h>
#include <string.h>

#include "agentd/networks/linux/nft.h"
#include "common/log.h"

#define TABLE "skep-floating"
#define UNKNOWN "?"
#define EXPIRES "flags dynamic, timeout; size 1024; timeout"

static const char *const families[HANDOVER_TABLES] = { "ip", "ip6", "arp", "arp", "ip6" };

static uint32_t generation_of(struct handover *h)
{
    uint32_t generation = 0;

    return h->nft != NULL && nft_generation(h->nft, &generation, NULL) == 0 ? generation : 0;
}

/* A failure is not repeated: the address works without these rules. */
static void set_rules(struct handover *h, enum handover_table table, const char *rules)
{
    struct err e = { 0 };

    if (strcmp(h->rules[table], rules) == 0)
        return;
    const bool is_lease = table >= HANDOVER_LEASE_V4;
    const char *family = families[table];
    CLEANUP_FREE char *name = xasprintf("table %s " TABLE "%s", family, is_lease ? "-lease" : "");
    CLEANUP_FREE char *removal = xasprintf("add %s\ndelete %s\n", name, name);
    CLEANUP_FREE char *text =
        rules[0] == '\0' ? xstrdup(removal) : xasprintf("%s%s {\n%s}\n", removal, name, rules);

    if (h->nft == NULL)
        h->nft = nft_open(-1, &e);
    if (h->nft == NULL || nft_apply(h->nft, text, &e) < 0)
        log_warn("floating.handover", "table=%s error=\"%s\"", family, e.message);
    (void)snprintf(h->rules[table], sizeof(h->rules[table]), "%s", rules);
    if (is_lease)
        h->generation = generation_of(h);
}

/* The chain runs after connection tracking, and before the translation of published ports. */
void handover_relay(struct handover *h, const struct ip *ip, const struct ip *former)
{
    enum handover_table table = ip->family == IP_V6 ? HANDOVER_V6 : HANDOVER_V4;
    char rules[HANDOVER_RULES_BYTES] = "", address[IP_CHARS + 1], to[IP_CHARS + 1];

    if (former != NULL)
        (void)snprintf(rules, sizeof(rules),
                       "chain relay {\ntype filter hook prerouting priority -150\n"
                       "iif != lo %s daddr %s tcp flags & (syn | ack) != syn "
                       "ct state invalid,new dup to %s drop\n}\n",
                       families[table], ip_format(ip, address), ip_format(former, to));
    set_rules(h, table, rules);
}

/* The kernel answers for any local address, and asks in the name of the packet that it wants to
 * send. Either would draw the visitors back to this host. */
void handover_hide(struct handover *h, const struct ip *ip, const struct ip *own)
{
    char rules[HANDOVER_RULES_BYTES] = "", address[IP_CHARS + 1], from[IP_CHARS + 1];

    (void)ip_format(ip, address);
    if (own != NULL)
        (void)snprintf(rules, sizeof(rules),
                       "chain hide {\ntype filter hook output priority 0\n"
                       "arp saddr ip %s arp operation reply drop\n"
                       "arp saddr ip %s arp saddr ip set %s\n}\n",
                       address, address, ip_format(own, from));
    set_rules(h, HANDOVER_ARP, rules);
}

/* Most machines repeat a question after a second, and some routers after five. A slow repetition
 * counts only once a minute, because it may also come from a machine that forgets the new holder's
 * answers. If a set is full, the question is answered. So is a search for duplicates, which has no
 * sender. */
void handover_defer(struct handover *h, const struct ip *ip)
{
    const bool v6 = ip->family == IP_V6;
    const char *type = v6 ? "ipv6_addr" : "ipv4_addr", *from = v6 ? "ip6 saddr" : "arp saddr ip";
    char rules[HANDOVER_RULES_BYTES] = "", address[IP_CHARS + 1], hex[2 * sizeof(ip->bytes) + 1];

    for (size_t i = 0; i < ip_bytes(ip); i++)
        (void)snprintf(hex + 2 * i, 3, "%02x", ip->bytes[i]);
    if (!ip_is_any(ip))
        (void)snprintf(
            rules, sizeof(rules),
            "set lease { typeof meta protocol; " EXPIRES " 2s; }\n"
            "set just_asked { type %s; " EXPIRES " 1500ms; }\n"
            "set asked { type %s; " EXPIRES " 12s; }\n"
            "set answered { type %s; " EXPIRES " 1m; }\n"
            "chain question {\n"
            "%s @just_asked accept\n"
            "%s @asked %s != @answered add @answered { %s } accept\n"
            "update @just_asked { %s } update @asked { %s } meta protocol != @lease drop\n}\n"
            "chain arrival {\ntype filter hook %s priority -310\n"
            "iif lo %s %s update @lease { meta protocol } drop\n"
            "meta pkttype != host %s 0x%s goto question\n}\n",
            type, type, type, from, from, from, from, from, from, v6 ? "prerouting" : "input",
            v6 ? "ip6 saddr :: ip6 daddr" : "arp daddr ip", ip_format(ip, address),
            v6 ? "ip6 saddr != :: icmpv6 type nd-neighbor-solicit @th,64,128"
               : "arp saddr ip != 0.0.0.0 arp daddr ip",
            hex);
    set_rules(h, v6 ? HANDOVER_LEASE_V6 : HANDOVER_LEASE_V4, rules);
}

static void forget(struct handover *h, enum handover_table table)
{
    memcpy(h->rules[table], UNKNOWN, sizeof(UNKNOWN));
}

void handover_notice_changes(struct handover *h)
{
    for (enum handover_table table = HANDOVER_LEASE_V4; table < HANDOVER_TABLES; table++) {
        if (h->rules[table][0] != '\0' && generation_of(h) != h->generation)
            forget(h, table);
    }
}

void handover_distrust(struct handover *h, uint8_t family)
{
    forget(h, family == IP_V6 ? HANDOVER_V6 : HANDOVER_V4);
    forget(h, family == IP_V6 ? HANDOVER_LEASE_V6 : HANDOVER_LEASE_V4);
    if (family == IP_V4)
        forget(h, HANDOVER_ARP);
}

void handover_deinit(struct handover *h)
{
    if (h->nft != NULL)
        nft_close(TAKE_PTR(h->nft));
}
