/* Finds out whether another firewall of this host drops packets of overlay networks. An accept in
 * one nftables table does not undo a drop in another, so besides the chains that forward.c looks
 * after, those of iptables-legacy, firewalld and the operator's own tables matter. They are read,
 * never changed.
 *
 * The check follows a new packet that no rule is meant for through each chain: from a router's link
 * to the world outside, and from there to a published port. A rule whose condition cannot be judged
 * counts as not matching. A drop that names the links is the operator's decision, and no
 * problem. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_FIREWALL_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_FIREWALL_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agentd/networks/linux/nft.h"
#include "agentd/networks/reconcile/reconcile.h"

enum { FIREWALL_TEXT_BYTES = 256 };

struct firewall_packet {
    const char *in, *out; /* names of devices */
    bool dnat;            /* its destination was translated: a published port */
    bool v6;
};

/* Checks iptables-legacy. outside is the device that leads out of this host. Writes "" to ret, or
 * what drops packets and the command that lets the links through. */
int firewall_look_legacy(int host_ns, const char *outside, char ret[FIREWALL_TEXT_BYTES],
                         struct err *e) MUST_CHECK;
/* Checks all nftables chains. Listing them takes two megabytes for a moment, so callers ask only
 * after a change. */
int firewall_look_nft(struct nft *nft, const char *outside, char ret[FIREWALL_TEXT_BYTES],
                      struct err *e) MUST_CHECK;
/* Does the same for the tasks' own connections by IPv6. */
int firewall_look_nft6(struct nft *nft, const char *outside, char ret[FIREWALL_TEXT_BYTES],
                       struct err *e) MUST_CHECK;
/* Warns of what harms only tasks on the engine's bridges: the engine has lost its own rules, or a
 * chain drops packets to their ports. engine_conf is the path of its daemon.json. */
void firewall_warn(int host_ns, struct nft *nft, const char *outside, const char *engine_conf,
                   struct differences *d);

/* ---- parts, pure ---- */

/* Tells whether a base chain of a listed nftables table (nft_dump()) drops the packet. */
bool firewall_nft_drops(const json_t *objects, const char *chain, const struct firewall_packet *p);

struct firewall_entries { /* rules of iptables-legacy, as IPT_SO_GET_ENTRIES returns them */
    const void *mem;
    size_t size;
    uint32_t first, policy; /* offsets of the chain's first entry and of its policy */
};
/* Tells whether the chain drops the packet. Entries that cannot be parsed count as dropping
 * nothing. */
bool firewall_legacy_drops(const struct firewall_entries *t, const struct firewall_packet *p);

#endif
