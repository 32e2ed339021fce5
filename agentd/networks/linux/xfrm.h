/* Programs ESP between VXLAN addresses (linux/xfrm.h): transport mode, AES-256-GCM with extended
 * sequence numbers. There is one security association per direction and epoch, one outgoing policy
 * per peer (UDP from the network's port to that port), and one policy that blocks other packets of
 * the port. IPv4 only. Runs on the loop thread. */
#ifndef SKEP_AGENTD_NETWORKS_LINUX_XFRM_H
#define SKEP_AGENTD_NETWORKS_LINUX_XFRM_H

#include "agentd/networks/linux/nl.h"
#include "common/ip.h"

/* Keeps an association for this long after it is no longer wanted, until its keys are certainly not
 * used any more. If it were made again with these keys, its sequence numbers would start again
 * (encrypt_esp.c). */
enum { XFRM_KEEP_SECONDS = 48 * 3600 };
enum { XFRM_KEY_BYTES = 36 }; /* AES-256-GCM and its salt (RFC 4106) */

struct xfrm_key {
    uint32_t spi;
    uint8_t key[XFRM_KEY_BYTES];
};

struct xfrm_sa {
    struct ip from, to;
    struct xfrm_key esp;
    bool old; /* set when read: older than XFRM_KEEP_SECONDS */
};

struct xfrm_policy {
    struct ip from, to; /* family 0: any, and the policy blocks */
    uint16_t port;      /* UDP, source and destination */
    bool from_next;     /* the source is the next port instead */
    uint32_t spi;       /* of the association to send by */
};

struct xfrm_set { /* one network's associations and policies; sorted */
    struct xfrm_sa *sas;
    size_t sa_count;
    struct xfrm_policy *policies;
    size_t policy_count;
};

void xfrm_deinit(struct xfrm_set *s);
struct xfrm_sa *xfrm_add_sa(struct xfrm_set *s);
struct xfrm_policy *xfrm_add_policy(struct xfrm_set *s);
void xfrm_sort(struct xfrm_set *s);
/* Compares two associations by destination and SPI, the order of a set. */
int xfrm_compare_sas(const void *a, const void *b);

/* Selects one network's objects: tag is the associations' reqid, port the policies'. */
struct xfrm_scope {
    uint32_t tag;
    uint16_t port;
};
int xfrm_read(struct nl *x, const struct xfrm_scope *scope, struct xfrm_set *ret,
              struct err *e) MUST_CHECK;
/* Changes the kernel from have to want: associations first, then policies, then removals (of
 * associations only old ones). With write false it changes nothing. Returns how many things
 * differed, or -ERR_*. x is opened with NETLINK_XFRM. */
int xfrm_program(struct nl *x, uint32_t tag, const struct xfrm_set *have,
                 const struct xfrm_set *want, bool write, struct err *e) MUST_CHECK;
/* Removes objects whose tag begins with tag_base, unless keep() returns true. all: also removes
 * young associations. keep() gets tag or port 0 when it is unknown. */
typedef bool xfrm_keep_fn(void *ctx, uint32_t tag, uint16_t port);
struct xfrm_broom {
    uint32_t tag_base;
    bool all;
    xfrm_keep_fn *keep;
    void *ctx;
};
int xfrm_sweep(struct nl *x, const struct xfrm_broom *b, struct err *e) MUST_CHECK;

/* Tries whether this kernel supports such associations, by making and removing one in the
 * namespace. */
int xfrm_probe(struct nl *x, struct err *e) MUST_CHECK;

#endif
