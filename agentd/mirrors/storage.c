/* Decides how a disk's writes become durable on the storage that this host has. */
#include "agentd/mirrors/internal.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

/* A partition has no queue of its own. Btrfs names no device, and takes direct I/O of any size. */
bool storage_has_large_sectors(const char *folder)
{
    struct stat st;

    if (stat(folder, &st) < 0)
        return false;
    CLEANUP_FREE char *dir = xasprintf("/sys/dev/block/%u:%u", major(st.st_dev), minor(st.st_dev));

    return sysfs_number("%s/queue/logical_block_size", dir) > SECTOR_BYTES ||
           sysfs_number("%s/../queue/logical_block_size", dir) > SECTOR_BYTES;
}

static bool lies_on(const struct work *w, uint32_t magic)
{
    struct statfs fs;

    return statfs(w->folder, &fs) == 0 && (uint32_t)fs.f_type == magic;
}

static bool writes_in_place(const struct work *w)
{
    return lies_on(w, EXT4_SUPER_MAGIC) || lies_on(w, XFS_SUPER_MAGIC);
}

static bool is_direct(const struct work *w)
{
    return sysfs_number("/sys/block/loop%d/loop/dio", w->found.data_loop) > 0;
}

bool storage_flushes_both_files(const struct work *w)
{
    return writes_in_place(w) && is_direct(w);
}

void storage_set_flag(int fd, int flag, bool on)
{
    int flags;

    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) < 0 || ((flags & flag) != 0) == on)
        return;
    flags ^= flag;
    (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
}

/* Older kernels ignore the attribute S for a loop device's direct I/O. */
static bool obeys_sync_flag(const struct work *w)
{
    struct utsname host;

    return (writes_in_place(w) || lies_on(w, BTRFS_SUPER_MAGIC)) && uname(&host) == 0 &&
           strverscmp(host.release, "6.1") >= 0;
}

/* Newer kernels drain the device for each write of the setting, even if it does not change. */
bool storage_pass_flushes(int loop, bool on)
{
    CLEANUP_FREE char *path = xasprintf("/sys/block/loop%d/queue/write_cache", loop);
    CLEANUP_BUF struct buf now = BUF_INIT(NAME_BYTES);
    const char *wanted = on ? "write back\n" : "write through\n";

    return loop < 0 ||
           (buf_read_file(&now, path, NULL) == 0 && strcmp(buf_str(&now), wanted) == 0) ||
           sysfs_write(path, wanted, NULL) == 0;
}

static bool is_synchronous(int fd)
{
    int flags;

    return ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_SYNC_FL) != 0;
}

/* DRBD 8.4 completes a flush without waiting for the peer's. The side that is not active therefore
 * syncs every write before it confirms it, or it could lack one after both hosts have lost power.
 * Its loop device can then drop all flushes, once no write from before is under way. An older agent
 * would not undo that, so it waits for `proves`, and ends when this agent stops.
 *
 * The active side does the same where it can, unless it already serves. Its sync runs beside the
 * peer's, whereas a flush would follow it, and commit the file's time to the host's journal. */
void storage_follow_role(struct work *w)
{
    CLEANUP_CLOSE int fd =
        open(arena_printf(&w->arena, "%s/data", w->folder), O_RDONLY | O_CLOEXEC);
    const int loop = w->found.data_loop;
    const bool may_drop = w->assignment->proves && obeys_sync_flag(w), did = is_synchronous(fd);
    const bool syncs = !w->assignment->active ||
                       (may_drop && is_direct(w) && (did || !w->drbd.primary)) ||
                       !storage_pass_flushes(loop, true);
    const bool settled = w->action == SIDE_ATTACH || (did && w->drbd.exists);

    storage_set_flag(fd, FS_SYNC_FL, syncs);
    (void)storage_pass_flushes(
        loop, !(syncs && may_drop && settled && is_synchronous(fd) && fsync(fd) == 0));
}
