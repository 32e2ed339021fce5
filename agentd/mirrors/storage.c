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

bool storage_set_flag(int fd, int flag, bool on)
{
    int flags;

    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) < 0)
        return false;
    if (((flags & flag) != 0) == on)
        return true;
    flags ^= flag;
    (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
    return false;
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

/* DRBD 8.4 completes a flush without waiting for the peer's. The side that is not active therefore
 * syncs every write before it confirms it, or it could lack one after both hosts have lost power.
 * Its loop device can then drop all flushes, once no write from before is under way. That waits for
 * `proves`, because an agent that was downgraded would not undo it.
 *
 * The active side does the same where it can. Its sync runs beside the peer's, whereas a flush
 * would follow it, and commit the file's time to the host's journal. A primary stays as it is. */
void storage_follow_role(struct work *w)
{
    const bool may_drop = w->assignment->proves && obeys_sync_flag(w);
    const bool always = may_drop && is_direct(w);

    if (always && w->assignment->active && w->drbd.primary)
        return;
    CLEANUP_CLOSE int fd =
        open(arena_printf(&w->arena, "%s/data", w->folder), O_RDONLY | O_CLOEXEC);
    bool syncs =
        always || !w->assignment->active || !storage_pass_flushes(w->found.data_loop, true);

    if (w->action == SIDE_ATTACH) /* no write is under way */
        (void)storage_set_flag(fd, FS_SYNC_FL, syncs);
    if (storage_set_flag(fd, FS_SYNC_FL, syncs) && syncs && may_drop &&
        (w->drbd.exists || w->action == SIDE_ATTACH) && !w->drbd.primary && fsync(fd) == 0)
        (void)storage_pass_flushes(w->found.data_loop, false);
}
