#include "agentd/volumes/sync_writes.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include <linux/fs.h>

#include "common/clock.h"
#include "common/fd.h"
#include "common/folder.h"
#include "common/log.h"

enum {
    /* Two harmless attributes of the top folder record the progress. They follow a failover, and a
     * restored folder lacks them. An S that somebody has set by hand has neither, and stays. */
    BEGUN = FS_SYNC_FL | FS_TOPDIR_FL,
    COMPLETE = BEGUN | FS_DIRSYNC_FL,
    DEPTH_MAX = 256,
    PASSES_MAX = 4,
    OFF_MS_MAX = 10 * 1000, /* ext4 commits once for each file that loses S, and the task waits */
};

struct walk {
    struct mirrors *mirrors;
    const struct id *mirror;
    bool on, changed;
    uint64_t until_ms;
};

static int change(struct walk *w, int fd, int added, struct err *e)
{
    int had = 0, rc = ioctl(fd, FS_IOC_GETFLAGS, &had);
    int flags = w->on ? had | added : had & ~COMPLETE;

    if (rc == 0 && flags != had && (had & FS_IMMUTABLE_FL) == 0) {
        w->changed = true;
        rc = ioctl(fd, FS_IOC_SETFLAGS, &flags);
    }
    return rc < 0 ? err_errno(e, errno, "set an attribute") : 0;
}

/* Learns the type before it really opens an entry, which a container may replace with a link or a
 * device at any time. It ends as soon as the host must let go of the mirror. */
static int visit(struct walk *w, int parent, const char *name, int depth, struct err *e)
{
    CLEANUP_CLOSE int entry = openat(parent, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    struct stat st;

    if (entry < 0 || fstat(entry, &st) < 0)
        return errno == ENOENT ? 0 : err_errno(e, errno, "look at a file");
    if (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode))
        return 0;
    if (S_ISDIR(st.st_mode) && depth > DEPTH_MAX)
        return err_set(e, ERR_TOO_BIG, "its folders are nested more than %d deep", DEPTH_MAX);
    if (!w->on && clock_now_ms() > w->until_ms)
        return -ERR_CANCELED;
    CLEANUP_FREE char *path = fd_path(entry);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NOATIME | O_CLOEXEC);
    int rc = fd < 0 ? err_errno(e, errno, "open a file") : place_check(w->mirrors, w->mirror->s, e);

    if (rc == 0)
        rc = change(w, fd, depth == 0 ? BEGUN : FS_SYNC_FL, e);
    if (rc < 0 || !S_ISDIR(st.st_mode))
        return rc;
    CLEANUP_DIR DIR *dir = fdopendir(fd);

    if (dir != NULL)
        (void)TAKE_FD(fd);
    for (const struct dirent *d; rc == 0 && dir != NULL && (errno = 0, d = folder_next(dir));)
        rc = visit(w, entry, d->d_name, depth + 1, e);
    return rc == 0 && errno != 0 ? err_errno(e, errno, "list a folder") : rc;
}

/* A running container may move a file to where a pass has been, so the last one must find none. */
static int switch_on(struct walk *w, int top, struct err *e)
{
    for (int pass = 0; pass < PASSES_MAX; pass++) {
        w->changed = false;
        int rc = visit(w, top, ".", 0, e);

        if (rc < 0 || !w->changed)
            return rc < 0 ? rc : change(w, top, COMPLETE, e);
    }
    return err_set(e, ERR_BUSY, "its files keep changing");
}

int sync_writes_set(struct mirrors *m, const struct id *mirror, const char *data, bool on,
                    struct err *e)
{
    struct walk w = { m, mirror, on, false, clock_now_ms() + OFF_MS_MAX };
    CLEANUP_CLOSE int top = open(data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    CLEANUP_CLOSE int lock = top < 0 ? -1 : openat(top, "..", O_RDONLY | O_CLOEXEC);
    int flags = 0;

    if (lock < 0 || ioctl(top, FS_IOC_GETFLAGS, &flags) < 0)
        return on ? err_errno(e, errno, "read its attributes") : 0;
    if (on ? (flags & COMPLETE) == COMPLETE : (flags & BEGUN) != BEGUN)
        return 0;
    if (flock(lock, LOCK_EX | LOCK_NB) < 0)
        return on ? err_set(e, ERR_BUSY, "its files are still being marked") : 0;
    int rc = on ? switch_on(&w, top, e) : visit(&w, top, ".", 0, NULL);

    (void)flock(lock, LOCK_UN); /* a child that has not yet run its program shares the lock */
    if (rc < 0 && !on)
        log_warn("volume.still_sync", "next=\"run chattr -Rf -SD %s\"", data);
    return on ? rc : 0;
}
