#include "common/fd.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

ssize_t fd_read(int fd, void *data, size_t size)
{
    return TEMP_FAILURE_RETRY(read(fd, data, size));
}

static bool put_all(int fd, const char *data, size_t size, bool is_socket)
{
    while (size > 0) {
        ssize_t n = TEMP_FAILURE_RETRY(is_socket ? send(fd, data, size, MSG_NOSIGNAL)
                                                 : write(fd, data, size));

        if (n < 0)
            return false;
        data += n;
        size -= (size_t)n;
    }
    return true;
}

bool fd_write_all(int fd, const void *data, size_t size)
{
    return put_all(fd, data, size, false);
}

bool fd_send_all(int fd, const void *data, size_t size)
{
    return put_all(fd, data, size, true);
}

int fd_connect_unix(const char *path, int flags)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };

    if (strlen(path) >= sizeof(address.sun_path)) {
        errno = ENAMETOOLONG;
        return -1;
    }
    memcpy(address.sun_path, path, strlen(path) + 1);
    CLEANUP_CLOSE int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | flags, 0);

    if (fd < 0 || connect(fd, (const struct sockaddr *)&address, sizeof(address)) < 0)
        return -1;
    return TAKE_FD(fd);
}

char *fd_path(int fd)
{
    return xasprintf("/proc/self/fd/%d", fd);
}
