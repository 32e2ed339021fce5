/* Completes calls on descriptors that the kernel may interrupt or do in part. A failure leaves its
 * reason in errno, so that the caller can name the object. Any thread. */
#ifndef SKEP_COMMON_FD_H
#define SKEP_COMMON_FD_H

#include <stdbool.h>
#include <sys/types.h>

#include "common/mem.h"

/* Reads once, as read() does, but does not fail with EINTR. */
ssize_t fd_read(int fd, void *data, size_t size) MUST_CHECK;
bool fd_write_all(int fd, const void *data, size_t size) MUST_CHECK;
/* Does the same for a socket, and raises no SIGPIPE. */
bool fd_send_all(int fd, const void *data, size_t size);
/* Returns a stream socket that is connected to a path, or -1. flags is 0 or SOCK_NONBLOCK. */
int fd_connect_unix(const char *path, int flags) MUST_CHECK;
/* Returns a path that leads to what fd has open, to be freed. */
char *fd_path(int fd);

#endif
