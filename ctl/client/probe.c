#include "ctl/client/probe.h"

#include <errno.h>
#include <poll.h>

#include "common/fd.h"
#include "common/mem.h"

int client_probe(const struct sockaddr *address, socklen_t size, int limit_ms)
{
    CLEANUP_CLOSE int fd = fd_socket(address->sa_family, SOCK_STREAM);
    struct pollfd p = { .fd = fd, .events = POLLOUT };
    int error = 0;
    socklen_t error_size = sizeof(error);

    if (fd < 0 || !fd_set_blocking(fd, false))
        return errno;
    if (connect(fd, address, size) == 0)
        return 0;
    if (errno != EINPROGRESS)
        return errno;
    if (poll(&p, 1, limit_ms) != 1)
        return ETIMEDOUT;
    return getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &error_size) == 0 ? error : errno;
}
