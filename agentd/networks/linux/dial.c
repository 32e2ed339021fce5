#include "agentd/networks/linux/dial.h"

#include <errno.h>
#include <net/if.h>
#include <netinet/in.h>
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
