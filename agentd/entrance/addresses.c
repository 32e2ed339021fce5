#include "agentd/entrance/addresses.h"

#include <errno.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <netinet/ip6.h>
#include <netpacket/packet.h>
#include <stdio.h>
#include <string.h>

#include <linux/rtnetlink.h>

#include "agentd/networks/linux/link.h"
#include "agentd/networks/overlay/net.h"

/* The tag is the metric of the address's prefix route, which it does not have. Unlike a label, this
 * works for both families, and unlike IFA_PROTO, on kernels before 5.18. */
enum { TAG = 0x736b6570 };
enum { LINK_PREFIX_V6 = 64, ENGINE_BRIDGE_CHARS = 15, NDP_HOPS = 255 };

static uint8_t af_of(uint8_t family)
{
    return family == IP_V6 ? AF_INET6 : AF_INET;
}

/* ---- reading ---- */

static bool is_engine_bridge(unsigned device)
{
    char name[IF_NAMESIZE];

    return if_indextoname(device, name) != NULL &&
           (strncmp(name, "docker", strlen("docker")) == 0 ||
            (strncmp(name, "br-", strlen("br-")) == 0 && strlen(name) == ENGINE_BRIDGE_CHARS));
}

static void on_address(void *ctx, const struct nlmsghdr *nlh)
{
    struct addresses *all = ctx;

    if (nlh == NULL) {
        all->count = all->engine_count = 0;
        return;
    }
    const struct ifaddrmsg *m = mnl_nlmsg_get_payload(nlh);

    if (nlh->nlmsg_type != RTM_NEWADDR || mnl_nlmsg_get_payload_len(nlh) < sizeof(*m) ||
        (m->ifa_family != AF_INET && m->ifa_family != AF_INET6))
        return;
    const struct nlattr *local = nl_attribute(nlh, sizeof(*m), IFA_LOCAL);
    bool is_v6 = m->ifa_family == AF_INET6;
    struct host_address a = {
        .net = { .address = { .family = is_v6 ? IP_V6 : IP_V4 }, .prefix = m->ifa_prefixlen },
        .device = (int)m->ifa_index,
        .floats = nl_number(nl_attribute(nlh, sizeof(*m), IFA_RT_PRIORITY)) == TAG,
    };

    /* If the owner configures an IPv6 address over ours, the tag stays, but not the deprecation. */
    a.floats &= !is_v6 || (m->ifa_flags & IFA_F_DEPRECATED) != 0;
    if (!nl_copy(local != NULL ? local : nl_attribute(nlh, sizeof(*m), IFA_ADDRESS),
                 a.net.address.bytes, ip_bytes(&a.net.address)))
        return;
    if (!a.floats &&
        (ip_is_loopback(&a.net.address) || ip_is_link_local(&a.net.address) ||
         net_is_link6(&a.net.address) || (is_v6 && (m->ifa_flags & IFA_F_TEMPORARY) != 0)))
        return;
    if (!a.floats && is_engine_bridge(m->ifa_index)) {
        if (all->engine_count < ADDRESSES_MAX)
            all->of_engine[all->engine_count++] = a.net;
        return;
    }
    if (is_v6 && a.net.prefix == ip_bits(&a.net.address)) /* DHCPv6 leaves the prefix to routers */
        a.net.prefix = LINK_PREFIX_V6;
    /* The last places are kept for floating addresses. */
    if (all->count < (a.floats ? ADDRESSES_MAX : ADDRESSES_MAX - 8))
        all->items[all->count++] = a;
}

int addresses_load(struct nl *n, struct addresses *ret, struct err *e)
{
    const struct ifaddrmsg all = { .ifa_family = AF_UNSPEC };
    struct nl_request r;

    ret->count = ret->engine_count = 0;
    (void)nl_request(&r, RTM_GETADDR, NLM_F_DUMP, &all, sizeof(all));
    return nl_ask(n, &r, on_address, ret, e);
}

static void on_route(void *ctx, const struct nlmsghdr *nlh)
{
    struct gateway *g = ctx;

    if (nlh == NULL || nlh->nlmsg_type != RTM_NEWROUTE)
        return;
    g->device = (int)nl_number(nl_attribute(nlh, sizeof(struct rtmsg), RTA_OIF));
    (void)nl_copy(nl_attribute(nlh, sizeof(struct rtmsg), RTA_GATEWAY), g->address.bytes,
                  ip_bytes(&g->address));
}

struct gateway addresses_gateway(struct nl *n, uint8_t family)
{
    /* These are reserved for documentation, and no packet is sent to them. */
    static const struct ip far_v4 = { IP_V4, { 198, 51, 100, 1 } };
    static const struct ip far_v6 = { IP_V6, { 0x20, 0x01, 0x0d, 0xb8, 0xff, 0xff } };
    const struct ip *far = family == IP_V6 ? &far_v6 : &far_v4;
    const struct rtmsg m = { .rtm_family = af_of(family), .rtm_dst_len = (uint8_t)ip_bits(far) };
    struct gateway g = { .address = { .family = family } };
    struct nl_request r;

    mnl_attr_put(nl_request(&r, RTM_GETROUTE, 0, &m, sizeof(m)), RTA_DST, ip_bytes(far),
                 far->bytes);
    return nl_ask(n, &r, on_route, &g, NULL) == 0 ? g : (struct gateway){ 0 };
}

static int find_device(struct nl *n, int device, struct link *ret, struct err *e)
{
    char name[IF_NAMESIZE];

    if (if_indextoname((unsigned)device, name) == NULL)
        return err_errno(e, errno, "interface %d", device);
    return link_find(n, name, ret, e);
}

int addresses_check_device(struct nl *n, int device, struct err *e)
{
    struct link l = { 0 };
    int rc = find_device(n, device, &l, e);

    if (rc == 0 && !(l.up && l.running))
        return err_set(e, ERR_UNAVAILABLE, "%s %s", l.name, l.up ? "has no carrier" : "is down");
    return rc;
}

/* ---- changing ---- */

static struct nlmsghdr *put(struct nl *n, uint16_t type, const struct ip *ip, int device)
{
    const struct ifaddrmsg m = { .ifa_family = af_of(ip->family),
                                 .ifa_prefixlen = (uint8_t)ip_bits(ip),
                                 .ifa_index = (unsigned)device };
    struct nlmsghdr *h =
        nl_message(n, type, type == RTM_NEWADDR ? NLM_F_CREATE : 0, &m, sizeof(m), 0);

    mnl_attr_put(h, IFA_LOCAL, ip_bytes(ip), ip->bytes);
    mnl_attr_put(h, IFA_ADDRESS, ip_bytes(ip), ip->bytes);
    return h;
}

/* The host's own connections must not come from an address that may leave. IPv4 does not choose one
 * without a subnet while an older one is there, and IPv6 does not choose a deprecated one.
 * Detection of duplicates would disable the address while its former holder still has it. */
int addresses_add(struct nl *n, const struct ip *ip, int device, struct err *e)
{
    const struct ifa_cacheinfo deprecated = { .ifa_prefered = 0, .ifa_valid = UINT32_MAX };
    struct nlmsghdr *h = put(n, RTM_NEWADDR, ip, device);
    char name[IF_NAMESIZE], label[IF_NAMESIZE];

    mnl_attr_put_u32(h, IFA_RT_PRIORITY, TAG);
    mnl_attr_put_u32(h, IFA_FLAGS, IFA_F_NOPREFIXROUTE | (ip->family == IP_V6 ? IFA_F_NODAD : 0));
    if (ip->family == IP_V6)
        mnl_attr_put(h, IFA_CACHEINFO, sizeof(deprecated), &deprecated);
    /* With a label, programs that ask for the interface's address still find only one. */
    if (ip->family == IP_V4 && if_indextoname((unsigned)device, name) != NULL) {
        (void)snprintf(label, sizeof(label), "%.10s:skep", name);
        mnl_attr_put_strz(h, IFA_LABEL, label);
    }
    return nl_commit_all(n, e, "adding the address");
}

int addresses_remove(struct nl *n, const struct ip *ip, int device, struct err *e)
{
    (void)put(n, RTM_DELADDR, ip, device);
    return nl_commit_all(n, e, "removing the address");
}

/* ---- announcing ---- */

struct arp {
    struct arphdr header;
    uint8_t sender_mac[ETH_ALEN], sender[4], target_mac[ETH_ALEN], target[4];
};

/* Closing a packet socket would block for some milliseconds, so the one socket stays open. It
 * receives nothing. */
static bool broadcast(int *fd, int device, uint16_t protocol, const void *packet, size_t size)
{
    struct sockaddr_ll to = { .sll_family = AF_PACKET,
                              .sll_protocol = htons(protocol),
                              .sll_ifindex = device,
                              .sll_halen = ETH_ALEN };

    memset(to.sll_addr, 0xff, ETH_ALEN);
    if (*fd < 0)
        *fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    return *fd >= 0 && sendto(*fd, packet, size, 0, (const struct sockaddr *)&to, sizeof(to)) >= 0;
}

/* Sends a request for the address in its own name (RFC 5227). */
static int send_arp(int *fd, const struct ip *ip, const struct link *l, struct err *e)
{
    struct arp packet = { .header = { htons(ARPHRD_ETHER), htons(ETH_P_IP), ETH_ALEN, 4,
                                      htons(ARPOP_REQUEST) } };

    memcpy(packet.sender_mac, l->mac, ETH_ALEN);
    memcpy(packet.sender, ip->bytes, sizeof(packet.sender));
    memcpy(packet.target, ip->bytes, sizeof(packet.target));
    if (!broadcast(fd, l->index, ETH_P_ARP, &packet, sizeof(packet)))
        return err_errno(e, errno, "sending ARP on %s", l->name);
    return 0;
}

/* After a failure, the host merely answers later. */
void addresses_renew(int *fd, const struct ip *ip)
{
    struct ip6_hdr empty = { .ip6_flow = htonl(6U << 28), .ip6_nxt = IPPROTO_NONE };

    memcpy(&empty.ip6_dst, ip->bytes, sizeof(ip->bytes));
    if (ip->family == IP_V6)
        (void)broadcast(fd, DEVICE_LOOPBACK, ETH_P_IPV6, &empty, sizeof(empty));
    else
        (void)send_arp(fd, ip, &(struct link){ .index = DEVICE_LOOPBACK }, NULL);
}

/* Sends an unsolicited neighbour advertisement to all nodes (RFC 4861, 7.2.6). */
static int send_advertisement(const struct ip *ip, const struct link *l, struct err *e)
{
    CLEANUP_CLOSE int fd =
        socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_ICMPV6);
    struct {
        struct nd_neighbor_advert advert;
        struct nd_opt_hdr option;
        uint8_t mac[ETH_ALEN];
    } packet = { .option = { ND_OPT_TARGET_LINKADDR, 1 } };
    struct sockaddr_in6 from = { .sin6_family = AF_INET6 };
    const struct sockaddr_in6 to = { .sin6_family = AF_INET6,
                                     .sin6_addr.s6_addr = { 0xff, 0x02, [15] = 1 },
                                     .sin6_scope_id = (unsigned)l->index };
    const int hops = NDP_HOPS, off = 0;

    packet.advert.nd_na_type = ND_NEIGHBOR_ADVERT;
    packet.advert.nd_na_flags_reserved = ND_NA_FLAG_OVERRIDE;
    memcpy(&packet.advert.nd_na_target, ip->bytes, sizeof(ip->bytes));
    memcpy(packet.mac, l->mac, ETH_ALEN);
    from.sin6_addr = packet.advert.nd_na_target;
    if (fd < 0 || setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &hops, sizeof(hops)) < 0 ||
        setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_LOOP, &off, sizeof(off)) < 0 ||
        bind(fd, (const struct sockaddr *)&from, sizeof(from)) < 0 ||
        sendto(fd, &packet, sizeof(packet), 0, (const struct sockaddr *)&to, sizeof(to)) < 0)
        return err_errno(e, errno, "sending NDP on %s", l->name);
    return 0;
}

int addresses_announce(struct nl *n, int *fd, const struct ip *ip, int device, struct err *e)
{
    static const uint8_t none[ETH_ALEN];
    struct link l = { 0 };
    int rc = find_device(n, device, &l, e);

    if (rc < 0 || memcmp(l.mac, none, ETH_ALEN) == 0)
        return rc;
    return ip->family == IP_V6 ? send_advertisement(ip, &l, e) : send_arp(fd, ip, &l, e);
}
