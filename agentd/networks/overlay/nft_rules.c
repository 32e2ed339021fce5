/* Writes the rules of an nft model: those of its base chains, and one per service. */
#include "agentd/networks/overlay/nft_internal.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "agentd/networks/overlay/names.h"

struct rules {
    struct nft_rule *items;
    size_t count;
};

static void PRINTF(3, 4) rule(struct rules *r, const char *chain, const char *format, ...)
{
    struct nft_rule *next = &r->items[r->count++];
    va_list args;

    (void)snprintf(next->chain, sizeof(next->chain), "%s", chain);
    va_start(args, format);
    /* The arguments bound the rule's length. */
    (void)vsnprintf(next->text, sizeof(next->text), format, args);
    va_end(args);
}

#define BALANCED "meta l4proto { tcp, udp, sctp } "

static void postrouting_rules(const struct nft_model *m, struct rules *r)
{
    char mem[IP_CHARS + 1];

    if (m->gateway.family == IP_V4)
        rule(r, "postrouting", "ip saddr . ip daddr @hairpin snat to %s",
             ip_format(&m->gateway, mem));
    if (m->role == NFT_ROUTER && m->self.family == IP_V4)
        rule(r, "postrouting", "ct mark and 0x%x == 0x%x snat to %s", NAMES_MARK_SNAT,
             NAMES_MARK_SNAT, ip_format(&m->self, mem));
    if (m->role != NFT_STEER)
        return;
    /* Uses source ports below the ephemeral ones, so that a connection by way of L never looks like
     * a direct connection of the same client to the same backend. */
    if (m->self.family == IP_V4)
        rule(r, "postrouting",
             "oifname \"" NAMES_TO_BALANCER "\" ct mark and 0x%x == 0x%x " BALANCED
             "snat to %s:1024-65535", /* no program connects directly from this address */
             NAMES_MARK_SNAT, NAMES_MARK_SNAT, ip_format(&m->self, mem));
    rule(r, "postrouting",
         "oifname \"" NAMES_TO_BALANCER "\" ct mark and 0x%x == 0 " BALANCED "snat to :1024-32767",
         NAMES_MARK_KEEP_PORT);
}

/* Hides FINs from L until both sides have sent one. IPVS forgets a connection 60 s after the
 * client's FIN, or 120 s after the server's, but a half-closed connection may be silent for longer
 * (RFC 9293 §3.6). Once both FINs were seen, every packet shows one to L, so that IPVS goes from
 * established to TIME_WAIT.
 *
 * The FIN bit is flipped together with a reserved bit, which marks the packet so that it is flipped
 * back when it returns from L. The checksum is then right again; L does not check it. */
static void veil_rules(struct rules *r)
{
    static const char turn[] = "@th,96,16 set @th,96,16 ^ 0x0801";

    rule(r, "unveil", "iifname \"" NAMES_TO_BALANCER "\" meta l4proto tcp @th,96,8 & 0x08 != 0 %s",
         turn);
    rule(r, "steer",
         "iifname \"" NAMES_TO_BALANCER "\" tcp flags & fin != 0 ct mark set ct mark or 0x%x",
         NAMES_MARK_FIN_CAME);
    rule(r, "veil",
         "oifname \"" NAMES_TO_BALANCER "\" tcp flags & fin != 0 ct mark set ct mark or 0x%x",
         NAMES_MARK_FIN_SENT);
    rule(r, "veil",
         "oifname \"" NAMES_TO_BALANCER "\" tcp flags & fin != 0 ct mark and 0x%x != 0x%x %s",
         NAMES_MARK_FINS, NAMES_MARK_FINS, turn);
    rule(r, "veil",
         "oifname \"" NAMES_TO_BALANCER "\" tcp flags & (fin | rst) == 0 ct mark and 0x%x == 0x%x "
         "%s",
         NAMES_MARK_FINS, NAMES_MARK_FINS, turn);
}

/* Gives each entry node a connection tracking zone for what it sends. Two entry nodes may send the
 * same client address and port to the same backend: for different clients behind one address, or
 * for the hosts themselves, which all have the link's address. Answers are in the default zone, for
 * which the kernel gives the second connection another source port. */
static void zone_rules(const struct nft_model *m, struct rules *r)
{
    if (m->zones && m->preserve && m->outside != NULL)
        rule(r, "zones",
             "iifname \"" NAMES_VXLAN "\" ip saddr != { %s } "
             "ct original zone set jhash ether saddr mod 65535 offset 1",
             m->outside);
}

static void steer_rules(const struct nft_model *m, struct rules *r)
{
    bool steer = m->role == NFT_STEER;

    if (steer)
        rule(r, "steer", "iifname \"" NAMES_TO_BALANCER "\" ct state new ct mark set 0x%x",
             NAMES_MARK_STEER);
    if (steer)
        veil_rules(r);
    if (m->preserve && m->outside != NULL)
        rule(r, "steer",
             "iifname \"" NAMES_VXLAN "\" ct state new ip saddr != { %s } "
             "ct mark set ether saddr map @entry",
             m->outside);
    if (m->ways_back)
        rule(r, "steer",
             "ip ttl " NAMES_WAY_BACK_TTL " iifname \"" NAMES_VXLAN "\" ct state new "
             "ct mark set ether saddr map @entry");
    if (steer)
        rule(r, "steer",
             "iifname != \"" NAMES_TO_BALANCER "\" ct direction reply ct mark and 0x%x == 0x%x "
             "meta mark set 0x%x accept",
             NAMES_MARK_STEER, NAMES_MARK_STEER, NAMES_MARK_STEER);
    if (nft_uses_entries(m))
        rule(r, "steer",
             "iifname != { \"" NAMES_VXLAN "\", \"" NAMES_UP "\", \"" NAMES_TO_BALANCER
             "\" } ct direction reply ct mark and 0x%x != 0 meta mark set ct mark and 0x%x",
             NAMES_MARK_PEER_MASK, NAMES_MARK_PEER_MASK);
}

/* Sends R's own ICMP errors back through the entry node. They quote a translated packet, which the
 * client recognises only after that node has translated it back. */
static void error_rules(const struct nft_model *m, struct rules *r)
{
    if (nft_uses_entries(m))
        rule(r, "errors",
             "meta l4proto icmp ct direction reply ct mark and 0x%x != 0 meta mark set ct mark and "
             "0x%x",
             NAMES_MARK_PEER_MASK, NAMES_MARK_PEER_MASK);
}

static void host_rules(struct rules *r)
{
    static const char *const hooks[] = { "arriving", "sent" };

    /* route_localnet admits answers to 127.0.0.1 on the links. Nothing else for 127.0.0.0/8 may
     * come in. */
    rule(r, "spoofed", "iifname \"" NAMES_HOST_LINK "*\" ip daddr 127.0.0.0/8 drop");
    for (size_t i = 0; i < ARRAY_LEN(hooks); i++) {
        rule(r, hooks[i],
             "fib daddr type local " BALANCED
             "dnat ip to ip daddr . meta l4proto . th dport map @addressport");
        rule(r, hooks[i],
             "fib daddr type local " BALANCED "dnat ip to meta l4proto . th dport map @port");
    }
    /* The router has a route back to the link's address only. */
    rule(r, "leaving",
         "ct status dnat oifname \"" NAMES_HOST_LINK "*\" fib saddr type local masquerade");
    rule(r, "leaving",
         "ct status dnat oifname \"" NAMES_HOST_LINK "*\" iifname \"" NAMES_HOST_LINK
         "*\" masquerade");
}

size_t nft_base_rules(const struct nft_model *m, struct nft_rule ret[NFT_BASE_RULES_MAX])
{
    struct rules r = { .items = ret };

    if (m->role == NFT_HOST) {
        host_rules(&r);
        return r.count;
    }
    if (m->role == NFT_MARKS) {
        rule(&r, "marks", "iifname \"" NAMES_TO_ROUTER "\" meta mark set ip daddr map @vipmark");
        rule(&r, "marks",
             "iifname \"" NAMES_TO_ROUTER "\" ip daddr " NAMES_MESH_ADDRESS
             " meta mark set meta l4proto . th dport map @portmark");
        rule(&r, "marks",
             "iifname \"" NAMES_TO_ROUTER "\" meta l4proto udp meta mark != 0 "
             "meta mark set meta mark or 0x%x",
             NFT_MARK_UDP);
        return r.count;
    }
    if (m->role == NFT_ROUTER)
        rule(&r, "prerouting", BALANCED "ip daddr vmap @vip");
    rule(&r, "prerouting",
         "iifname \"" NAMES_UP "\" fib daddr type local " BALANCED
         "meta l4proto . th dport vmap @port");
    postrouting_rules(m, &r);
    zone_rules(m, &r);
    steer_rules(m, &r);
    error_rules(m, &r);
    return r.count;
}

bool nft_service_has_chain(const struct nft_model *m, const struct nft_service *s)
{
    if (m->role == NFT_MARKS || (m->role == NFT_STEER && s->kind == NFT_VIP))
        return false;
    return !nft_service_follows(s) && (s->count > 0 || s->mesh);
}

void nft_service_rule(const struct nft_service *s, struct nft_rule *ret)
{
    uint64_t offset = (uint64_t)s->slot * NFT_BACKENDS_MAX;
    char mark[48] = "";

    (void)nft_chain_name(s->kind, s->id, ret->chain);
    if (s->snat || s->keeps_port)
        (void)snprintf(mark, sizeof(mark), "ct mark set ct mark or 0x%x ",
                       s->snat ? NAMES_MARK_SNAT : NAMES_MARK_KEEP_PORT);
    if (s->kind == NFT_VIP)
        (void)snprintf(ret->text, sizeof(ret->text),
                       "dnat ip to numgen inc mod %u offset %" PRIu64 " map @backend", s->count,
                       offset);
    else if (s->mesh)
        (void)snprintf(ret->text, sizeof(ret->text),
                       "%smeta l4proto %s dnat ip to " NAMES_MESH_ADDRESS ":%" PRIu64, mark,
                       nft_protocol_name(s->id >> 16), s->id & 0xffff);
    else if (s->shared != 0)
        (void)snprintf(ret->text, sizeof(ret->text),
                       "%smeta l4proto %s dnat ip to numgen inc mod %u offset %" PRIu64
                       " map @backend : meta l4proto . th dport map @target",
                       mark, nft_protocol_name(s->id >> 16), s->count, offset);
    else
        (void)snprintf(ret->text, sizeof(ret->text),
                       "%smeta l4proto %s dnat ip to numgen inc mod %u offset %" PRIu64 " map @%s",
                       mark, nft_protocol_name(s->id >> 16), s->count, offset,
                       nft_kinds[nft_backend_kind(s->id >> 16)].name);
}
