/* Makes network namespaces that exist without a process, and changes settings inside namespaces. A
 * namespace is pinned by a bind mount of /proc/…/ns/net on a file. The file's directory is a
 * private mount of its own, so that other mount namespaces hold no copies.
 *
 * To work inside a namespace, the calling thread moves there (setns) and back. When it cannot get
 * back the process aborts, for a thread in the wrong namespace must not go on. Runs on the loop
 * thread. */
#ifndef SKEP_AGENTD_NETWORKS_LINUX_NETNS_H
#define SKEP_AGENTD_NETWORKS_LINUX_NETNS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/err.h"

/* Opens the thread's own namespace. */
int netns_open_own(int *ret_fd, struct err *e) MUST_CHECK;
/* Opens a process' namespace. Returns -ERR_NOT_FOUND when the process is gone. */
int netns_open_process(pid_t pid, int *ret_fd, struct err *e) MUST_CHECK;
/* Tells whether two descriptors refer to the same namespace; false when that is unknown. */
bool netns_same(int a, int b);
uint64_t netns_inode(int fd); /* 0 when it cannot be read */

/* Makes the directory for pins and its mount, if they are missing. */
int netns_dir_open(const char *dir, struct err *e) MUST_CHECK;
/* Removes the mount, and the directory if it is empty. */
void netns_dir_close(const char *dir);

/* Makes a new namespace and pins it at path, which must not exist. */
int netns_create(const char *path, int *ret_fd, struct err *e) MUST_CHECK;
/* Opens the namespace that is pinned at path. Returns -ERR_NOT_FOUND when the file is missing or no
 * namespace any more. */
int netns_open_pin(const char *path, int *ret_fd, struct err *e) MUST_CHECK;
/* Removes a pin. The namespace ends with its last user. */
void netns_unpin(const char *path);

/* Runs fn inside a namespace (fd -1: the thread's own) and returns its result. */
int netns_inside(int fd, int (*fn)(void *ctx, struct err *e), void *ctx, struct err *e) MUST_CHECK;
/* Runs fn in a temporary namespace, to try what the kernel can do. */
int netns_scratch(int (*fn)(void *ctx, struct err *e), void *ctx, struct err *e) MUST_CHECK;
int netns_enter(int fd, int *ret_previous, struct err *e) MUST_CHECK;
void netns_leave(int previous);

struct netns_setting {
    const char *path; /* below /proc/sys/net */
    const char *value;
    bool optional; /* the kernel may lack it */
};
/* Counts the settings that differ in *ret_changed (may be NULL), and changes them when write is
 * set. */
int netns_settings(int fd, const struct netns_setting *s, size_t count, bool write,
                   size_t *ret_changed, struct err *e) MUST_CHECK;
/* Raises a numeric setting to at least this value. Returns true when it was lower and could be
 * changed. */
bool netns_setting_raise(int fd, const char *path, uint64_t least);

#endif
