/* Lets tasks reach the world outside: the host's half of the links to the routers. Sets addresses
 * and routes of the links, forwarding, and a masquerade for what comes from them (nftables table
 * skep-egress). That table also keeps tasks out of the engine's bridges (bridges.h).
 *
 * Where the host's iptables drops forwarded packets (Docker sets the policy of FORWARD to DROP),
 * rules there let the links through. They must be in iptables' own chains, since an accept in one
 * nftables table does not undo a drop in another, and have a form that iptables can read and write.
 *
 * IPv6 gets the same, but only while a link needs it. Its failures fail no call; they are in
 * error6. Runs on the loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_OVERLAY_EGRESS_H
#define SKEP_AGENTD_NETWORKS_OVERLAY_EGRESS_H

#include "agentd/networks/linux/nl.h"
#include "agentd/networks/reconcile/reconcile.h"

/* This chain resets TCP connections from these devices that have no route. The kernel's ICMP errors
 * are limited in rate, and TCP ignores one that arrives while connect() is still sending. */
#define EGRESS_REFUSAL(devices)                                                                    \
    "chain refusal { type filter hook prerouting priority filter; policy accept;\n"                \
    "iifname \"" devices "\" tcp flags & (syn | ack) == syn "                                      \
    "fib daddr . mark type unreachable "                                                           \
    "reject with tcp reset\n}\n"

struct egress_link {
    uint32_t index;
    int device;   /* index of the host's end */
    bool proxied; /* the host's proxy sends through this link */
    bool v6;      /* its network wants a way out by IPv6 */
};

struct egress_family {
    struct egress *egress;
    uint8_t family;
    struct static_table table;
    /* nftables' generation when iptables' chains were read last; 0 = never */
    uint32_t filter_generation;
    struct reconcile state; /* addresses, routes and rules of the links */
};

struct egress {
    int ns;
    struct nft *nft;
    struct egress_family v4, v6;
    bool clean6; /* the host is known to have nothing of v6 */
    struct err error6;
    bool known; /* the last egress_apply() succeeded */
    struct egress_link *links;
    size_t link_count;
    char **engine_bridges; /* as the engine named them */
    size_t engine_bridge_count;
    uint64_t unclear_bridges; /* bridges_unclear() of the last apply or check */
};

/* Opens the host's side. ns and nl belong to the host's namespace and are borrowed. */
int egress_open(struct egress *x, int ns, struct nl *nl, struct err *e) MUST_CHECK;
/* Frees x. keep: leaves the kernel as it is; else removes what was programmed. */
void egress_close(struct egress *x, bool keep);
/* Programs all links of this host, in any order. Does nothing when they are those of the last
 * call. */
int egress_apply(struct egress *x, const struct egress_link *links, size_t count,
                 struct err *e) MUST_CHECK;
/* Copies the names for the next egress_apply(). Returns true when they are other ones. */
bool egress_set_engine_bridges(struct egress *x, const char *const *names, size_t count);
/* Compares the host's half with the kernel. */
int egress_check(struct egress *x, struct differences *d, struct err *e) MUST_CHECK;
/* Keeps the outcome of programming IPv6, and logs an error that is new. */
void egress_note_error(struct err *kept, int rc, const struct err *e);

/* ---- iptables' chains (forward.c) ---- */

/* Checks that iptables' chain FORWARD lets the links through, after the operator's own rules. The
 * family is "ip", or "ip6" for ip6tables. */
int forward_check(struct nft *nft, const char *family, struct differences *d,
                  struct err *e) MUST_CHECK;
/* Removes Skep's rules from iptables' chains. */
void forward_remove(struct nft *nft, const char *family);

#endif
