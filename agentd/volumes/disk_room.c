#include "agentd/volumes/disk_room.h"

#include <errno.h>
#include <sys/statvfs.h>

#include "common/mem.h"
#include "common/model/disk_reserve.h"

int disk_room_of(const char *path, struct disk_room *ret, struct err *e)
{
    struct statvfs fs;

    *ret = (struct disk_room){ 0 };
    if (statvfs(path, &fs) < 0)
        return err_errno(e, errno, "statvfs %s", path);
    ret->free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
    ret->reserve_bytes = disk_reserve_bytes((uint64_t)fs.f_blocks * fs.f_frsize);
    ret->usable_bytes = ret->free_bytes - MIN(ret->free_bytes, ret->reserve_bytes);
    return 0;
}

int disk_room_check(const char *path, struct err *e)
{
    struct statvfs fs;
    struct disk_room room;
    int rc = disk_room_of(path, &room, e);
    bool lacks_inodes = statvfs(path, &fs) == 0 && fs.f_favail < fs.f_files / 100;

    if (rc < 0 || (room.usable_bytes > 0 && !lacks_inodes))
        return rc;
    return err_set(e, ERR_NO_SPACE,
                   "the host's disk is nearly full; free some space on the file system of %.120s",
                   path);
}
