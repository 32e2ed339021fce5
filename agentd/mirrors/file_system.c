/* Creates, checks, mounts and grows the ext4 on a mirror. Programs do even the mounting, because a
 * thread that waits for a frozen disk would keep the agent from restarting. */
#include "agentd/mirrors/internal.h"

#include <ctype.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agentd/session/core/plain.h"
#include "common/folder.h"
#include "common/log.h"
#include "common/spawn.h"

enum {
    SUPERBLOCK_AT = 1024,
    EXT4_MAGIC = 0xef53,
    EXT4_HAS_ERRORS = 2,
    E2FSCK_REPAIRED = 1,
    E2FSCK_BYTES_MAX = 8192,
    COMMAND_BYTES_MAX = 64,
    DECIMAL = 10,
};

struct superblock {
    uint8_t before_magic[0x38];
    uint16_t magic, state;
    uint8_t before_error_count[0x194 - 0x3c];
    uint32_t error_count;
};

static const char *device_of(struct work *w)
{
    return arena_printf(&w->arena, "/dev/drbd%" PRIu32, minor_of(&w->found));
}

/* Reads the file, because that never freezes. */
static int read_superblock(struct work *w, struct superblock *ret, struct err *e)
{
    const char *path = arena_printf(&w->arena, "%s/data", w->folder);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);

    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    if (fd < 0 || pread(fd, ret, sizeof(*ret), SUPERBLOCK_AT) != sizeof(*ret))
        return err_errno(e, errno, "read %s", path);
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    return 0;
}

static int mount_device(struct work *w, struct err *e)
{
    return RUN(w, e, "mount", "-t", "ext4", "-o", "nodiscard,noinit_itable,errors=remount-ro",
               device_of(w), w->mount_point);
}

static int keep_beginning(void *ctx, int stream, const char *data, size_t size, struct err *e)
{
    struct buf *said = ctx;

    (void)stream, (void)e;
    return buf_append(said, data, MIN(size, (size_t)E2FSCK_BYTES_MAX - said->size));
}

/* Makes only the repairs that a boot would make unasked. Even those may drop the name of a file
 * that is beyond repair, so the log gets what was done. e2fsck refuses a mounted device. */
static bool passes_check(struct work *w)
{
    CLEANUP_BUF struct buf said = BUF_INIT(E2FSCK_BYTES_MAX + 1);
    const struct spawn s = { .argv = (const char *const[]){ "e2fsck", "-fp", device_of(w), NULL },
                             .streams = { SPAWN_NULL, SPAWN_WITH_ERRORS, SPAWN_PIPE } };
    const struct spawn_watch watch = { .cancel_fd = &w->cancel_fd,
                                       .on_data = keep_beginning,
                                       .ctx = &said };
    struct child child;
    int rc = spawn_run(&s, &watch, &child, NULL);
    char *rest = arena_strdup(&w->arena, buf_str(&said)), quotable[PLAIN_QUOTABLE_MAX];

    for (const char *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (line[0] != '\0')
            log_warn("mirror.repair", "mirror=%s output=\"%s\"", w->assignment->id,
                     plain_quotable(quotable, line));
    }
    return rc == 0 && child.status <= E2FSCK_REPAIRED;
}

/* Once the failure is shown, no further run may keep the device from the operator's. */
static int repair(struct work *w, struct err *e)
{
    if (w->failures < FAILURES_SHOWN && passes_check(w))
        return 0;
    return err_set(e, ERR_CORRUPT,
                   "its file system cannot be mounted, and the kernel's log may say why; run "
                   "'e2fsck -fy %s' on that host, which may drop damaged files",
                   device_of(w));
}

bool file_system_is_damaged(const struct found *found)
{
    return sysfs_number("/sys/fs/ext4/drbd%" PRIu32 "/errors_count", minor_of(found)) > 0;
}

/* mke2fs writes the superblock last, so a file system that has one is complete, and is kept even if
 * the leader has not heard of it. The options keep ext4 from zeroing or discarding blocks, which
 * would punch holes into the file. */
int file_system_mount(struct work *w, struct err *e)
{
    const char *device = device_of(w);
    struct superblock sb = { 0 };
    int rc = read_superblock(w, &sb, e);
    bool exists = le16toh(sb.magic) == EXT4_MAGIC;

    if (rc == 0 && !exists && !w->assignment->formatted)
        rc = RUN(w, e, "mke2fs", "-q", "-F", "-t", "ext4", "-b", "4096", "-i", "16384", "-I", "256",
                 "-m", "0", "-E", "nodiscard,assume_storage_prezeroed=1", device);
    if (rc == 0)
        rc = folder_make(w->mount_point, 0700, e);
    if (rc < 0)
        return rc;
    bool has_errors = exists && ((le16toh(sb.state) & EXT4_HAS_ERRORS) != 0 || sb.error_count != 0);

    if (!has_errors && ((rc = mount_device(w, e)) == 0 || rc == -ERR_CANCELED))
        return rc;
    rc = repair(w, e);
    return rc < 0 ? rc : mount_device(w, e);
}

int file_system_grow(struct work *w, struct err *e)
{
    return RUN(w, e, "resize2fs", device_of(w));
}

/* Removing the mount point also ends the copies of the mount in other namespaces, such as that of a
 * container which mounts the host's root. */
int file_system_unmount(struct work *w, struct err *e)
{
    struct stat st;
    int rc = stat(w->mount_point, &st) < 0 || st.st_dev == device_number_of(&w->found)
                 ? RUN(w, e, "umount", w->mount_point)
                 : 0;

    if (rmdir(w->mount_point) < 0 && errno != ENOENT)
        return rc < 0 ? rc : err_errno(e, errno, "remove %s", w->mount_point);
    return file_system_is_damaged(&w->found)
               ? err_set(e, ERR_BUSY, "its file system has errors, and is still mounted elsewhere")
               : 0;
}

/* ---- users ---- */

/* Asks no file system for fresh attributes, because one may be dead. */
static bool look(int dir_fd, const char *path, struct statx *ret)
{
    return statx(dir_fd, path, AT_STATX_DONT_SYNC, STATX_INO, ret) == 0;
}

static dev_t device_in(const struct statx *st)
{
    return makedev(st->stx_dev_major, st->stx_dev_minor);
}

static bool has_file_open(const char *pid, dev_t device)
{
    CLEANUP_FREE char *path = xasprintf("/proc/%s/fd", pid);
    CLEANUP_DIR DIR *fds = opendir(path);
    struct statx st;

    for (const struct dirent *d = folder_next(fds); d != NULL; d = folder_next(fds))
        if (look(dirfd(fds), d->d_name, &st) && device_in(&st) == device)
            return true;
    return false;
}

/* Finds a process that has only mapped a file, too. Its list of mappings cannot be read, because a
 * page fault on the frozen disk may hold that lock. A tool that mounts the host's root sees volumes
 * only under the engine's name for them. */
static bool has_volume(const char *pid, dev_t device)
{
    CLEANUP_FREE char *path = xasprintf("/proc/%s/mountinfo", pid);
    CLEANUP_FREE char *start = xasprintf(" %u:%u /volumes/", major(device), minor(device));
    CLEANUP_BUF struct buf mounts = BUF_INIT(PROC_BYTES_MAX);
    const char *at = buf_read_file(&mounts, path, NULL) == 0 ? buf_str(&mounts) : "";

    while ((at = strstr(at, start)) != NULL && (at = strchr(at + strlen(start), ' ')) != NULL) {
        CLEANUP_FREE char *target = xstrndup(at + 1, strcspn(at + 1, " "));

        if (strcmp(basename(target), "_data") != 0)
            return true;
    }
    return false;
}

static bool works_on(const char *pid, dev_t device)
{
    CLEANUP_FREE char *path = xasprintf("/proc/%s/cwd", pid);
    struct statx st;

    return look(AT_FDCWD, path, &st) && device_in(&st) == device;
}

int file_system_blame(dev_t device, int rc, struct err *e)
{
    CLEANUP_DIR DIR *processes = rc < 0 ? opendir("/proc") : NULL;

    for (const struct dirent *d = folder_next(processes); d != NULL; d = folder_next(processes)) {
        if (!isdigit((unsigned char)d->d_name[0]) ||
            (!works_on(d->d_name, device) && !has_file_open(d->d_name, device)))
            continue;
        CLEANUP_FREE char *path = xasprintf("/proc/%s/comm", d->d_name);
        CLEANUP_BUF struct buf name = BUF_INIT(COMMAND_BYTES_MAX);
        const char *text = buf_read_file(&name, path, NULL) == 0 ? buf_str(&name) : "";

        return err_set(e, ERR_BUSY,
                       "process %s (%.*s) keeps it from being unmounted; end that process, or "
                       "have it leave the mirror's folders",
                       d->d_name, (int)strcspn(text, "\n"), text);
    }
    return rc;
}

/* name is that of a link in a process's folder of /proc. */
static bool has_its_own(const char *pid, const char *name)
{
    CLEANUP_FREE char *ours = xasprintf("/proc/self/%s", name);
    CLEANUP_FREE char *theirs = xasprintf("/proc/%s/%s", pid, name);
    struct statx a, b;

    return look(AT_FDCWD, ours, &a) && look(AT_FDCWD, theirs, &b) &&
           (a.stx_ino != b.stx_ino || device_in(&a) != device_in(&b));
}

/* A mount namespace alone does not tell, because systemd gives one to many of the host's services,
 * which may include the engine. */
static bool is_in_container(const char *pid)
{
    return has_its_own(pid, "ns/mnt") && has_its_own(pid, "root");
}

int file_system_kill_users(dev_t device, struct err *e)
{
    CLEANUP_DIR DIR *processes = opendir("/proc");

    if (processes == NULL)
        return err_errno(e, errno, "list the processes");
    for (const struct dirent *d = folder_next(processes); d != NULL; d = folder_next(processes)) {
        if (isdigit((unsigned char)d->d_name[0]) && is_in_container(d->d_name) &&
            (has_file_open(d->d_name, device) || has_volume(d->d_name, device)) &&
            kill((pid_t)strtol(d->d_name, NULL, DECIMAL), SIGKILL) < 0 && errno != ESRCH)
            return err_errno(e, errno, "kill process %s", d->d_name);
    }
    return 0;
}
