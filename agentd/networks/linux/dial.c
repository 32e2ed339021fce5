#include "agentd/networks/linux/dial.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/sock_diag.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "agentd/networks/linux/netns.h"

struct opening {
    int type, fd;
};

static int open_socket(void *ctx, struct err *e)
{
    struct opening *o = ctx;

    o->fd = socket(AF_INET, o->type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    return o->fd < 0 ? err_errno(e, errno, "socket") : 0;
}

int dial_socket(int ns, int type, int *ret_fd, struct err *e)
{
    struct opening o = { .type = type, .fd = -1 };
    int rc = netns_inside(ns, open_socket, &o, e);

    if (rc == 0)
        *ret_fd = o.fd;
    return rc;
}

bool dial_own_address(int fd, struct ip *ret)
{
    struct ifreq found[16] = { 0 };
    struct ifconf list = { .ifc_len = sizeof(found), .ifc_req = found };

    if (ioctl(fd, SIOCGIFCONF, &list) != 0)
        return false;
    for (size_t i = 0; i < (size_t)list.ifc_len / sizeof(found[0]); i++) {
        struct sockaddr_in address;

        memcpy(&address, &found[i].ifr_addr, sizeof(address));
        struct ip ip = ip_from_v4(&address.sin_addr);

        if (!ip_is_loopback(&ip)) {
            *ret = ip;
            return true;
        }
    }
    return false;
}

static struct sockaddr_in address_of(const struct ip *address, uint16_t port)
{
    return (struct sockaddr_in){ .sin_family = AF_INET,
                                 .sin_port = htons(port),
                                 .sin_addr.s_addr = htonl(ip_number(address)) };
}

int dial_from(int fd, const struct ip *address)
{
    const struct sockaddr_in from = address_of(address, 0);

    return bind(fd, (const struct sockaddr *)&from, sizeof(from)) == 0 ? 0 : errno;
}

int dial_start(int fd, const struct ip *address, uint16_t port)
{
    const struct sockaddr_in to = address_of(address, port);

    if (connect(fd, (const struct sockaddr *)&to, sizeof(to)) == 0)
        return 0;
    return errno == EINPROGRESS ? 0 : errno;
}

int dial_result(int fd)
{
    struct sockaddr_in own = { 0 }, peer = { 0 };
    socklen_t own_size = sizeof(own), peer_size = sizeof(peer);
    int error = 0;
    socklen_t size = sizeof(error);

    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0)
        return errno;
    if (error != 0)
        return error;
    /* The kernel connects a socket to itself if it happens to choose the unused target port. */
    if (getpeername(fd, (struct sockaddr *)&peer, &peer_size) == 0 &&
        getsockname(fd, (struct sockaddr *)&own, &own_size) == 0 && own.sin_port == peer.sin_port &&
        own.sin_addr.s_addr == peer.sin_addr.s_addr)
        return ECONNREFUSED;
    return 0;
}

/* The socket's filter drops the listener's answer, and the kernel counts that. */
int dial_half(int ns, const struct ip *address, uint16_t port, bool marked)
{
    static struct sock_filter no_syn[] = {
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, offsetof(struct tcphdr, th_flags)),
        BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, TH_SYN, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, 0),
        BPF_STMT(BPF_RET | BPF_K, UINT16_MAX),
    };
    const struct sock_fprog filter = { ARRAY_LEN(no_syn), no_syn };
    const int on = 1, mss = marked ? DIAL_MARK_MSS : 0, ttl = marked ? DIAL_MARK_TTL : -1;
    CLEANUP_CLOSE int fd = -1;

    if (dial_socket(ns, SOCK_STREAM, &fd, NULL) < 0 ||
        setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) < 0 ||
        setsockopt(fd, IPPROTO_IP, IP_RECVERR, &on, sizeof(on)) < 0 ||
        setsockopt(fd, IPPROTO_IP, IP_TTL, &ttl, sizeof(ttl)) < 0 ||
        setsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &mss, sizeof(mss)) < 0 ||
        dial_start(fd, address, port) != 0)
        return -1;
    return TAKE_FD(fd);
}

int dial_half_result(int fd)
{
    uint32_t counts[SK_MEMINFO_VARS] = { 0 };
    socklen_t size = sizeof(counts);
    struct msghdr icmp = { 0 };

    (void)getsockopt(fd, SOL_SOCKET, SO_MEMINFO, counts, &size); /* first: a reset may count too */
    int error = dial_result(fd);

    if (error == 0)
        return counts[SK_MEMINFO_DROPS] > 0 ? 0 : EINPROGRESS;
    return error == ECONNREFUSED && recvmsg(fd, &icmp, MSG_ERRQUEUE) < 0 ? error : EHOSTUNREACH;
}
