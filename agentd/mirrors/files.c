/* Makes, grows and deletes a disk's files "data" and "meta", and their loop devices. DRBD's
 * metadata has a file of its own, so that it never moves, and a power cut cannot harm a growth. */
#include "agentd/mirrors/internal.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/loop.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agentd/mirrors/compare.h"
#include "common/folder.h"
#include "common/hash.h"
#include "common/model/disk_reserve.h"
#include "common/text.h"

#define DATA_BYTES_MAX (UINT64_C(16) << 40)

enum {
    META_FIXED_BYTES = 1 << 20,
    DATA_PER_META = 32768, /* the bitmap has one bit for 4 KiB */
    LARGE_SECTOR_BYTES = 4096,
    LOOP_TRIES = 10,
    DECIMAL = 10,
    /* DRBD's marks in the metadata. */
    UUID_JUST_CREATED = 4,
    FLAGS_INCONSISTENT = 0x80,
    FLAGS_UP_TO_DATE = 0x91,
    FLAGS_WHOLE = 0x11, /* consistent, and not outdated */
    FLAGS_OFFSET = 56,  /* in the format v08; the magic number follows */
};
#define MAGIC_CLEAN UINT32_C(0x8374026b)
#define MAGIC_UNCLEAN UINT32_C(0x8374026c) /* after a crash */

static const char *path_of(struct work *w, const char *name)
{
    return arena_printf(&w->arena, "%s/%s", w->folder, name);
}

static uint64_t meta_bytes_for(uint64_t data_bytes)
{
    return META_FIXED_BYTES + data_bytes / DATA_PER_META;
}

/* ---- looking ---- */

static bool is_backed_by(const char *line, const char *folder, const char *name)
{
    CLEANUP_FREE char *path = xasprintf("%s/%s", folder, name);
    size_t size = strlen(path);

    return strncmp(line, path, size) == 0 &&
           (strcmp(line + size, "\n") == 0 || strcmp(line + size, " (deleted)\n") == 0);
}

/* Returns the state that the disk would have if it were attached. */
static enum drbd_disk read_state(const char *meta)
{
    CLEANUP_CLOSE int fd = open(meta, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    struct {
        uint32_t flags, magic;
    } head;

    if (fd < 0 || pread(fd, &head, sizeof(head), FLAGS_OFFSET) != sizeof(head) ||
        (be32toh(head.magic) != MAGIC_CLEAN && be32toh(head.magic) != MAGIC_UNCLEAN))
        return DRBD_UNKNOWN;
    return (be32toh(head.flags) & FLAGS_WHOLE) == FLAGS_WHOLE ? DRBD_CONSISTENT : DRBD_PARTIAL;
}

struct found files_find(const char *folder, const char *link_file)
{
    CLEANUP_FREE char *data = xasprintf("%s/data", folder), *meta = xasprintf("%s/meta", folder);
    CLEANUP_DIR DIR *devices = opendir("/sys/block");
    struct found f = { .data_loop = -1, .meta_loop = -1 };
    struct stat st;

    for (const struct dirent *d = folder_next(devices); d != NULL; d = folder_next(devices)) {
        CLEANUP_FREE char *path = xasprintf("/sys/block/%s/loop/backing_file", d->d_name);
        CLEANUP_BUF struct buf line = BUF_INIT(PATH_MAX);

        if (buf_read_file(&line, path, NULL) < 0)
            continue;
        if (is_backed_by(buf_str(&line), folder, "data"))
            f.data_loop = (int)strtol(d->d_name + strlen("loop"), NULL, DECIMAL);
        if (is_backed_by(buf_str(&line), folder, "meta"))
            f.meta_loop = (int)strtol(d->d_name + strlen("loop"), NULL, DECIMAL);
    }
    f.has_files = stat(meta, &st) == 0 && stat(data, &st) == 0;
    if (f.has_files)
        f.file_bytes = f.data_loop < 0
                           ? (uint64_t)st.st_size
                           : sysfs_number("/sys/block/loop%d/size", f.data_loop) * SECTOR_BYTES;
    /* The actions on an attached disk must not wait for it, because it may hang. */
    if (f.has_files && f.meta_loop < 0)
        f.detached_disk = read_state(meta);
    f.host_device = counters_host_device(folder);
    f.attachment = counters_attachment(f.data_loop);
    f.link_digest = drbd_link_digest(link_file);
    return f;
}

uint64_t files_room_bytes(const char *folder)
{
    struct statvfs fs;

    if (statvfs(folder, &fs) < 0)
        return 0;
    uint64_t free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
    uint64_t kept = disk_reserve_bytes((uint64_t)fs.f_blocks * fs.f_frsize);

    return free_bytes - MIN(free_bytes, kept + meta_bytes_for(free_bytes));
}

/* ---- the files ---- */

int files_store(struct work *w, struct err *e)
{
    CLEANUP_FREE char *parent = xstrndup(w->folder, (size_t)(strrchr(w->folder, '/') - w->folder));
    int rc = folder_make(parent, 0700, e);

    if (rc == 0)
        rc = folder_make(w->folder, 0700, e);
    storage_follow_role(w);
    return rc < 0 ? rc : record_write(w->folder, &w->record, e);
}

/* Makes the file `size` bytes long, and gives the first `used` of them their place on the disk. */
static int allocate(const char *path, uint64_t size, uint64_t used, struct err *e)
{
    CLEANUP_CLOSE int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    struct stat st;

    if (fd < 0 || fstat(fd, &st) < 0)
        return err_errno(e, errno, "open %s", path);
    if (st.st_size == 0) /* Btrfs would need new room for every write */
        storage_set_flag(fd, FS_NOCOW_FL, true);
    if (fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)used) == 0 &&
        ftruncate(fd, MAX((off_t)size, st.st_size)) == 0 && fsync(fd) == 0)
        return 0;
    int error = errno;

    /* Gives back what lies beyond the end. */
    if (fstat(fd, &st) == 0 && ftruncate(fd, st.st_size) < 0)
        error = errno;
    return err_errno(e, error, "allocate %s", path);
}

static int allocate_both(struct work *w, const char *data, struct err *e)
{
    uint64_t size = side_size_bytes(w->assignment), room = files_room_bytes(w->folder);
    char needed_text[TEXT_SHORT_MAX], room_text[TEXT_SHORT_MAX];
    struct stat st = { .st_size = 0 };

    (void)stat(data, &st); /* a missing file has no size */
    uint64_t needed = size - MIN(size, (uint64_t)st.st_size);

    if (size > DATA_BYTES_MAX)
        return err_set(e, ERR_TOO_BIG, "a mirror can have at most 16TiB");
    if (needed > room)
        return err_set(e, ERR_NO_SPACE,
                       "the mirror needs %s more, and the host has room for %s; free some space on "
                       "the file system of %.100s",
                       text_format_bytes(needed_text, (int64_t)needed),
                       text_format_bytes(room_text, (int64_t)room), w->folder);
    int rc = allocate(path_of(w, "meta"), meta_bytes_for(DATA_BYTES_MAX), meta_bytes_for(size), e);

    return rc < 0 ? rc : allocate(data, size, size, e);
}

/* All new disks of a mirror hold zeroes, and that generation of the data has an id of its own. The
 * first disk starts as its successor, so it sends the second one only what was written since. A
 * disk that comes later has no generation, and all its blocks are resynced. */
static int write_metadata(struct work *w, struct err *e)
{
    const Skep__MirrorAssignment *a = w->assignment;
    const uint64_t zeroes = hash_str(a->id, 0) & ~UINT64_C(1);
    const uint64_t successor = hash_str(a->own->disk_id, 0) & ~UINT64_C(1);
    const bool is_first = a->active && !a->formatted;
    const uint64_t others = a->formatted ? UUID_JUST_CREATED : zeroes;
    const char *text = arena_printf(
        &w->arena,
        "version \"v08\";\nuuid { 0x%016" PRIX64 "; 0x%016" PRIX64 "; 0x0000000000000000; "
        "0x0000000000000000; flags 0x%08X; }\nla-size-sect %" PRIu64 ";\nbm-byte-per-bit 4096;\n"
        "device-uuid 0x%016" PRIX64 ";\nla-peer-max-bio-size 0;\nal-stripes 1;\n"
        "al-stripe-size-4k 8;\nbm { }\n",
        is_first ? successor : others, is_first ? zeroes : 0,
        is_first ? FLAGS_UP_TO_DATE : FLAGS_INCONSISTENT, side_size_bytes(a) / SECTOR_BYTES,
        successor);

    return mirror_program_run(w,
                              (const char *const[]){ "drbdmeta", "--force", "-", "v08",
                                                     path_of(w, "meta"), "flex-external",
                                                     "restore-md", "/proc/self/fd/0", NULL },
                              text, e);
}

/* The disk exists from the moment at which "data" has its name. */
int files_create(struct work *w, struct err *e)
{
    const char *data = path_of(w, "data"), *draft = path_of(w, "data.new");

    if (access(data, F_OK) == 0 || errno != ENOENT)
        return err_set(e, ERR_EXISTS, "%s is in the way of a new disk; move it away", data);
    (void)unlink(draft), (void)unlink(path_of(w, "meta")); /* of an attempt that was cut short */
    int rc = allocate_both(w, draft, e);

    if (rc == 0)
        rc = write_metadata(w, e);
    if (rc == 0) /* syncs both again */
        rc = allocate_both(w, draft, e);
    if (rc == 0 && rename(draft, data) < 0)
        rc = err_errno(e, errno, "rename %s", draft);
    if (rc < 0)
        (void)unlink(draft);
    return rc < 0 ? rc : folder_sync(w->folder, e);
}

/* The data stays, so that only the blocks with other checksums are sent. */
int files_renew(struct work *w, struct err *e)
{
    int rc = write_metadata(w, e);

    return rc < 0 ? rc : allocate_both(w, path_of(w, "data"), e); /* syncs both */
}

int files_delete(struct work *w, struct err *e)
{
    static const char *const names[] = { "data", "data.new", "meta", "assignment" };

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (unlink(path_of(w, names[i])) < 0 && errno != ENOENT)
            return err_errno(e, errno, "remove %s", path_of(w, names[i]));
    blocks_delete_saved(w);
    if (rmdir(w->folder) < 0 && errno != ENOENT)
        return err_errno(e, errno, "remove %s", w->folder);
    return folder_sync_parent(w->folder, e);
}

/* ---- the loop devices ---- */

static int ask_loop(int number, unsigned long request, const void *argument)
{
    CLEANUP_FREE char *path = xasprintf("/dev/loop%d", number);
    CLEANUP_CLOSE int fd = open(path, O_RDWR | O_CLOEXEC);

    return fd < 0 || ioctl(fd, request, argument) < 0 ? errno : 0;
}

int files_grow(struct work *w, struct err *e)
{
    int rc = allocate_both(w, path_of(w, "data"), e);
    int error = rc == 0 && w->found.data_loop >= 0
                    ? ask_loop(w->found.data_loop, LOOP_SET_CAPACITY, NULL)
                    : 0;

    return error != 0 ? err_errno(e, error, "grow /dev/loop%d", w->found.data_loop) : rc;
}

/* The kernel silently drops direct I/O if the host's disk has larger sectors. */
static int open_loop(const char *path, uint32_t sector_bytes, int *number, struct err *e)
{
    CLEANUP_CLOSE int control = open("/dev/loop-control", O_RDWR | O_CLOEXEC);
    int error = control < 0 ? errno : EBUSY;
    CLEANUP_CLOSE int fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
    const struct loop_config config = { .fd = (uint32_t)fd,
                                        .block_size = sector_bytes,
                                        .info.lo_flags = LO_FLAGS_DIRECT_IO };

    if (fd < 0)
        return err_errno(e, errno, "open %s", path);
    /* Another program may take a free device first. */
    for (int i = 0; i < LOOP_TRIES && *number < 0 && error == EBUSY; i++) {
        int candidate = ioctl(control, LOOP_CTL_GET_FREE);

        error = candidate < 0              ? errno
                : candidate >= MINOR_COUNT ? ERANGE
                                           : ask_loop(candidate, LOOP_CONFIGURE, &config);
        if (error == 0)
            *number = candidate;
    }
    return *number < 0 ? err_errno(e, error, "make a loop device for %s", path) : 0;
}

int files_open_loops(struct work *w, struct err *e)
{
    uint32_t sector_bytes = w->assignment->large_sectors ? LARGE_SECTOR_BYTES : SECTOR_BYTES;
    int rc = open_loop(path_of(w, "data"), sector_bytes, &w->found.data_loop, e);

    storage_follow_role(w);
    if (rc == 0)
        rc = open_loop(path_of(w, "meta"), SECTOR_BYTES, &w->found.meta_loop, e);
    /* A device may keep that setting from its last use. */
    if (rc == 0 && !storage_pass_flushes(w->found.meta_loop, true))
        rc = err_set(e, ERR_IO, "/dev/loop%d drops flushes; reboot the host", w->found.meta_loop);
    if (rc < 0)
        return rc;
    /* Discarding and zeroing would otherwise punch holes into the file, and bypass its attribute S.
     */
    return sysfs_write(
        arena_printf(&w->arena, "/sys/block/loop%d/queue/discard_max_bytes", w->found.data_loop),
        "0", e);
}

int files_close_loops(struct work *w, struct err *e)
{
    const int numbers[] = { w->found.meta_loop, w->found.data_loop };
    CLEANUP_CLOSE int control = open("/dev/loop-control", O_RDWR | O_CLOEXEC);

    (void)storage_pass_flushes(w->found.data_loop, true); /* the removal below may fail */
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
        int error = numbers[i] >= 0 ? ask_loop(numbers[i], LOOP_CLR_FD, NULL) : ENXIO;

        if (error != 0 && error != ENXIO)
            return err_errno(e, error, "release /dev/loop%d", numbers[i]);
    }
    /* The device's next user should not inherit the setting above. */
    if (w->found.data_loop >= 0)
        (void)ioctl(control, LOOP_CTL_REMOVE, w->found.data_loop);
    return 0;
}
