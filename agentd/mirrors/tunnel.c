/* Encrypts a mirror's link with a WireGuard device, because DRBD 8.4 cannot. The device is in the
 * host's namespace, which is the only one that DRBD knows, and uses the mirror's port by UDP. */
#include "agentd/mirrors/internal.h"

#include <netdb.h>
#include <string.h>

#include <linux/rtnetlink.h>

#include "agentd/networks/linux/link.h"
#include "agentd/networks/linux/nft.h"
#include "agentd/networks/linux/wireguard.h"
#include "common/tls/crypto.h"

#define DEVICE "skm" /* followed by the number of the disk's loop device */
#define SUBNET "169.254.8.0/24"
#define NO_TABLE "table ip skep-mirrors\ndelete table ip skep-mirrors\n"

enum {
    PATH_MTU_MIN = 576,
    PATH_MTU_MAX = 1500,
    WIREGUARD_BYTES = 80,
    PAIRS = 128,
    HOST_PREFIX = 32
};

void tunnel_derive(const Skep__MirrorAssignment *a, const char *purpose, uint8_t *ret, size_t size)
{
    hkdf_derive(&(struct hkdf_input){ .key = a->link_key.data,
                                      .key_size = a->link_key.len,
                                      .salt = a->id,
                                      .salt_size = strlen(a->id),
                                      .info = purpose,
                                      .info_size = strlen(purpose) },
                ret, size);
}

/* Each port has a pair of addresses, of which the disk with the lower id gets the first. */
static struct ip address_of(const Skep__MirrorAssignment *a, const Skep__MirrorSide *side,
                            const Skep__MirrorSide *other)
{
    struct ip_net subnet = { .prefix = 0 };

    (void)!ip_net_parse(SUBNET, &subnet, NULL);
    return ip_add(&subnet.address,
                  a->port % PAIRS * 2 + (strcmp(side->disk_id, other->disk_id) > 0));
}

static void name_device(const struct found *found, char ret[LINK_NAME_BYTES])
{
    (void)snprintf(ret, LINK_NAME_BYTES, DEVICE "%d", found->data_loop);
}

/* Connecting a UDP socket finds the route, and sends nothing. Jumbo frames are not used, because
 * WireGuard would never learn that a router between the hosts lacks them. */
static uint32_t mtu_of(const Skep__MirrorAssignment *a)
{
    uint32_t own = PATH_MTU_MAX, peer = a->peer_mtu != 0 ? a->peer_mtu : PATH_MTU_MAX;
    struct addrinfo *to, hints = { .ai_flags = AI_NUMERICHOST };

    if (getaddrinfo(a->peer_address, NULL, &hints, &to) == 0) {
        CLEANUP_CLOSE int fd = socket(to->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        bool v4 = to->ai_family == AF_INET;

        if (fd >= 0 && connect(fd, to->ai_addr, to->ai_addrlen) == 0)
            (void)getsockopt(fd, v4 ? SOL_IP : SOL_IPV6, v4 ? IP_MTU : IPV6_MTU, &own,
                             &(socklen_t){ sizeof(own) });
        freeaddrinfo(to);
    }
    uint32_t path = MIN(own, peer);

    return (path < PATH_MTU_MIN ? PATH_MTU_MIN : MIN(path, (uint32_t)PATH_MTU_MAX)) -
           WIREGUARD_BYTES;
}

void tunnel_follow_path(const Skep__MirrorAssignment *a, const struct found *found)
{
    struct nl rt = NL_CLOSED;
    struct link device;
    char name[LINK_NAME_BYTES];

    if (a == NULL || !a->encrypted || nl_open(&rt, NETLINK_ROUTE, -1, NULL) < 0)
        return;
    name_device(found, name);
    if (link_find(&rt, name, &device, NULL) >= 0 && device.mtu != mtu_of(a)) {
        link_put_change(&rt, &(struct link_change){ .index = device.index, .mtu = mtu_of(a) }, 0);
        (void)!nl_commit_all(&rt, NULL, "set the MTU of %s", name); /* the next call tries again */
    }
    nl_close(&rt);
}

int mirror_tunnel_close(const struct work *w, struct err *e)
{
    struct nl rt = NL_CLOSED;
    struct link device;
    char name[LINK_NAME_BYTES];
    int rc = nl_open(&rt, NETLINK_ROUTE, -1, e);

    name_device(&w->found, name);
    if (rc == 0 && (rc = link_find(&rt, name, &device, e)) >= 0) {
        link_put_delete(&rt, device.index, 0);
        rc = nl_commit_all(&rt, e, "delete %s", name);
    }
    nl_close(&rt);
    return rc == -ERR_NOT_FOUND ? 0 : rc;
}

static int set_keys(const Skep__MirrorAssignment *a, const char *name, struct err *e)
{
    struct wg_state none = { .port = 0 }, want = { .port = (uint16_t)a->port };
    struct wg_peer *peer = wg_add_peer(&want);
    uint8_t key[X25519_BYTES];
    struct genl g = { .nl = NL_CLOSED };

    tunnel_derive(a, a->own->disk_id, want.private_key, sizeof(want.private_key));
    x25519_clamp(want.private_key);
    tunnel_derive(a, a->peer->disk_id, key, sizeof(key));
    x25519_clamp(key);
    x25519_public_key(key, peer->public_key);
    explicit_bzero(key, sizeof(key));
    peer->port = want.port;
    peer->allowed = address_of(a, a->peer, a->own);
    int rc = ip_parse(a->peer_address, &peer->endpoint, e);

    if (rc == 0)
        rc = wg_open(&g, -1, e);
    if (rc == 0)
        rc = wg_program(&g, name, &none, &want, true, e);
    genl_close(&g);
    wg_deinit(&want);
    return MIN(rc, 0);
}

static int bring_up(struct nl *rt, const char *name, const struct ip *own, const struct ip *peer,
                    struct err *e)
{
    struct link device;
    int rc = link_find(rt, name, &device, e);

    if (rc < 0)
        return rc;
    const struct ifaddrmsg address = { .ifa_family = AF_INET,
                                       .ifa_prefixlen = HOST_PREFIX,
                                       .ifa_scope = RT_SCOPE_LINK,
                                       .ifa_index = (uint32_t)device.index };
    struct nlmsghdr *h = nl_message(rt, RTM_NEWADDR, NLM_F_CREATE, &address, sizeof(address), 0);

    mnl_attr_put(h, IFA_LOCAL, ip_bytes(own), own->bytes);
    mnl_attr_put(h, IFA_ADDRESS, ip_bytes(peer), peer->bytes);
    link_put_change(rt, &(struct link_change){ .index = device.index, .up = true }, 0);
    return nl_commit_all(rt, e, "bring %s up", name);
}

int mirror_tunnel_open(const struct work *w, struct ip *ret_own, struct ip *ret_peer, struct err *e)
{
    const Skep__MirrorAssignment *a = w->assignment;
    struct nl rt = NL_CLOSED;
    char name[LINK_NAME_BYTES];
    int rc = mirror_tunnel_close(w, e);

    name_device(&w->found, name);
    *ret_own = address_of(a, a->own, a->peer);
    *ret_peer = address_of(a, a->peer, a->own);
    if (rc == 0)
        rc = nl_open(&rt, NETLINK_ROUTE, -1, e);
    if (rc == 0)
        rc = wg_create(&rt, name, mtu_of(a), e);
    if (rc == 0)
        rc = set_keys(a, name, e);
    if (rc == 0)
        rc = bring_up(&rt, name, ret_own, ret_peer, e);
    nl_close(&rt);
    return rc < 0 ? err_wrap(e, rc, "the encrypted link needs WireGuard and %u/udp", a->port) : 0;
}

int tunnel_guard(bool on, struct err *e)
{
    struct nft *nft = nft_open(-1, e);

    if (nft == NULL)
        return -ERR_IO;
    int rc = nft_apply(nft,
                       !on ? NO_TABLE
                           : NO_TABLE "table ip skep-mirrors {\n"
                                      "chain in { type filter hook input priority -10\n"
                                      "ip daddr " SUBNET " iifname != \"" DEVICE "*\" drop\n}\n"
                                      "chain out { type filter hook output priority -10\n"
                                      "ip saddr " SUBNET " oifname != \"" DEVICE "*\" drop\n}\n}\n",
                       e);

    nft_close(nft);
    return rc;
}
