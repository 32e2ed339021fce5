#include "agentd/entrance/handover.h"

#include <stdio.h>
#include <string.h>

#include "agentd/networks/linux/nft.h"
#include "common/log.h"

#define TABLE "skep-floating"
#define UNKNOWN "?"

static const char *const families[HANDOVER_TABLES] = { "ip", "ip6", "arp" };

/* A failure is not repeated: the address works without these rules. */
static void set_rules(struct handover *h, enum handover_table table, const char *rules)
{
    struct err e = { 0 };

    if (strcmp(h->rules[table], rules) == 0)
        return;
    const char *family = families[table];
    CLEANUP_FREE char *removal =
        xasprintf("add table %s " TABLE "\ndelete table %s " TABLE "\n", family, family);
    CLEANUP_FREE char *text =
        rules[0] == '\0' ? xstrdup(removal)
                         : xasprintf("%stable %s " TABLE " {\n%s}\n", removal, family, rules);

    if (h->nft == NULL)
        h->nft = nft_open(-1, &e);
    if (h->nft == NULL || nft_apply(h->nft, text, &e) < 0)
        log_warn("floating.handover", "table=%s error=\"%s\"", family, e.message);
    (void)snprintf(h->rules[table], sizeof(h->rules[table]), "%s", rules);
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

void handover_distrust(struct handover *h, uint8_t family)
{
    memcpy(h->rules[family == IP_V6 ? HANDOVER_V6 : HANDOVER_V4], UNKNOWN, sizeof(UNKNOWN));
    if (family == IP_V4)
        memcpy(h->rules[HANDOVER_ARP], UNKNOWN, sizeof(UNKNOWN));
}

void handover_deinit(struct handover *h)
{
    if (h->nft != NULL)
        nft_close(TAKE_PTR(h->nft));
}
