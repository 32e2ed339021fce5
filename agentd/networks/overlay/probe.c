#include "agentd/networks/overlay/probe.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <netinet/if_ether.h>
#include <netpacket/packet.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agentd/networks/linux/netns.h"
#include "agentd/networks/overlay/names.h"

/* Probes for a dead host count against the socket while the underlay tries to resolve it. */
enum { BUFFER_BYTES = 4 << 20 };

struct probe {
    int fd;
    int device; /* that the socket is bound to; 0 = none */
};

static int open_in(void *ctx, struct err *e)
{
    /* Takes replies only: the requests of thousands of nodes would crowd them out. */
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_H | BPF_ABS, offsetof(struct arphdr, ar_op)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ARPOP_REPLY, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, sizeof(struct ether_arp)),
        BPF_STMT(BPF_RET | BPF_K, 0),
    };
    const struct sock_fprog filter = { ARRAY_LEN(code), code };
    const int bytes = BUFFER_BYTES;
    struct probe *p = ctx;

    p->fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (p->fd < 0 || setsockopt(p->fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) != 0)
        return err_errno(e, errno, "packet socket");
    /* The default sizes do for a few hundred nodes. */
    (void)setsockopt(p->fd, SOL_SOCKET, SO_SNDBUFFORCE, &bytes, sizeof(bytes));
    (void)setsockopt(p->fd, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof(bytes));
    return 0;
}

struct probe *probe_new(int router_ns, struct err *e)
{
    struct probe *p = xcalloc(1, sizeof(*p));

    p->fd = -1;
    if (netns_inside(router_ns, open_in, p, e) == 0)
        return p;
    probe_free(p);
    return NULL;
}

void probe_free(struct probe *p)
{
    if (p != NULL && p->fd >= 0)
        (void)close(p->fd);
    free(p);
}

static uint64_t key_of(const uint8_t mac[ETH_ALEN])
{
    uint64_t key = 0;

    for (size_t i = 0; i < ETH_ALEN; i++)
        key = key << 8 | mac[i];
    return key;
}

uint64_t probe_key(const struct ip *vtep)
{
    uint8_t mac[ETH_ALEN];

    names_mac(vtep, mac);
    return key_of(mac);
}

bool probe_send(struct probe *p, const struct probe_origin *from, const struct ip *to,
                uint32_t bytes)
{
    static uint8_t padding[UINT16_MAX];
    struct sockaddr_ll link = { .sll_family = AF_PACKET,
                                .sll_protocol = htons(ETH_P_ARP),
                                .sll_ifindex = from->device,
                                .sll_halen = ETH_ALEN };
    struct ether_arp request = { .ea_hdr = { .ar_hrd = htons(ARPHRD_ETHER),
                                             .ar_pro = htons(ETH_P_IP),
                                             .ar_hln = ETH_ALEN,
                                             .ar_pln = sizeof(request.arp_tpa),
                                             .ar_op = htons(ARPOP_REQUEST) } };
    size_t size = MAX(MIN(bytes, sizeof(padding)), sizeof(request));
    struct iovec parts[] = { { &request, sizeof(request) }, { padding, size - sizeof(request) } };
    const struct msghdr message = {
        .msg_name = &link, .msg_namelen = sizeof(link), .msg_iov = parts, .msg_iovlen = 2
    };

    if (p->device != from->device && bind(p->fd, (struct sockaddr *)&link, sizeof(link)) != 0)
        return false;
    p->device = from->device;
    names_mac(to, link.sll_addr);
    names_mac(&from->vtep, request.arp_sha);
    memcpy(request.arp_tpa, from->gateway.bytes, sizeof(request.arp_tpa));
    if (sendmsg(p->fd, &message, 0) >= 0)
        return true;
    p->device = 0; /* a new device may get the same index, and the socket would not follow */
    return false;
}

bool probe_read(struct probe *p, uint64_t *ret_key)
{
    struct ether_arp reply = { 0 };
    ssize_t size = recv(p->fd, &reply, sizeof(reply), 0);

    if (size < 0 && errno == ENETDOWN) { /* reported once, before the answers that are waiting */
        p->device = 0;
        size = recv(p->fd, &reply, sizeof(reply), 0);
    }
    if (size >= 0)
        *ret_key = key_of(reply.arp_sha);
    return size >= 0;
}
