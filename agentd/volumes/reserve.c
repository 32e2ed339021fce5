#include "agentd/volumes/reserve.h"

#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/mem.h"

/* A step needs up to ten inodes with a block each, and the steps of a project run at once. */
enum { FILES = 128, FILE_BYTES = 8192 };

static int open_reserve(const char *copies)
{
    CLEANUP_FREE char *path = xasprintf("%s/.reserve", copies);

    (void)mkdir(path, 0700); /* or the open fails */
    return open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

static bool take_file(int dir_fd, int number)
{
    CLEANUP_FREE char *name = xasprintf("%d", number);
    struct stat st;

    if (fstatat(dir_fd, name, &st, 0) == 0 && st.st_size == FILE_BYTES)
        return true;
    CLEANUP_CLOSE int fd = openat(dir_fd, name, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);

    return fd >= 0 && posix_fallocate(fd, 0, FILE_BYTES) == 0;
}

void reserve_cleanup(const int *fd)
{
    if (*fd < 0)
        return;
    bool is_last = flock(*fd, LOCK_EX | LOCK_NB) == 0;

    for (int i = 0; is_last && i < FILES && take_file(*fd, i); i++)
        continue;
    (void)flock(*fd, LOCK_UN); /* a child that has not yet run its program shares the lock */
    (void)close(*fd);
}

void reserve_fill(const char *copies)
{
    CLEANUP_RESERVE int fd = open_reserve(copies);
}

/* The engine's errors have no code for a full disk, so this does not wait for a failure. */
int reserve_use(const char *copies)
{
    struct statvfs fs;

    if (statvfs(copies, &fs) < 0 || ((uint64_t)fs.f_bavail * fs.f_frsize / FILE_BYTES >= FILES &&
                                     (fs.f_files == 0 || fs.f_favail >= FILES)))
        return -1;
    int fd = open_reserve(copies);

    if (fd < 0 || flock(fd, LOCK_SH) < 0)
        return fd;
    for (int i = 0; i < FILES; i++) {
        CLEANUP_FREE char *name = xasprintf("%d", i);

        (void)unlinkat(fd, name, 0); /* it may be missing */
    }
    return fd;
}
