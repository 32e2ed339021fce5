/* Flushes the mounted file system, and writes and reads its stamp (core/proof.h). */
#include "agentd/mirrors/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/spawn.h"

struct call {
    struct work *w;
    bool (*run)(const struct call *c, int root_fd); /* sets errno; its descriptors end with it */
    const char *device, *block;
};

static int enter(void *call)
{
    const struct call *c = call;
    struct stat st;

    errno = EIO; /* for the failures that set none */
    int fd = open(c->w->mount_point, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return fstat(fd, &st) == 0 && st.st_dev == device_number_of(&c->w->found) && c->run(c, fd)
               ? 0
               : errno;
}

/* A thread that waits for a frozen disk would keep a dead agent's lock and ports, and a program
 * every second costs too much. So a process that only shares the memory makes the calls. */
static int run_apart(struct call *c, const char *what, struct err *e)
{
    int error = spawn_call(enter, c);

    return error == 0 ? 0 : err_errno(e, error, "%s", what);
}

static bool flush(const struct call *c, int root_fd)
{
    (void)c;
    return syncfs(root_fd) == 0;
}

int stamp_flush(struct work *w, struct err *e)
{
    return run_apart(&(struct call){ .w = w, .run = flush }, "flush its file system", e);
}

/* The file only owns the block, as a swap file does. A write through it changes its time, which
 * looks like a task's write and calls for the next stamp, so an idle mirror would never rest. That
 * way remains for a kernel that forbids writes to a mounted device. */
static bool write_block(const struct call *c, int root_fd)
{
    const int how = O_WRONLY | O_DIRECT | O_DSYNC | O_CLOEXEC;
    const int file = openat(root_fd, "stamp", how | O_CREAT | O_NOFOLLOW, S_IRUSR | S_IWUSR);
    union {
        struct fiemap map;
        char room[sizeof(struct fiemap) + sizeof(struct fiemap_extent)];
    } u = { .map = { .fm_length = STAMP_BYTES, .fm_extent_count = 1 } };
    struct stat st;

    if (file < 0 || fstat(file, &st) < 0)
        return false;
    const int device = st.st_size == STAMP_BYTES ? open(c->device, how) : -1;

    if (device < 0 && (pwrite(file, c->block, STAMP_BYTES, 0) != STAMP_BYTES || fsync(file) < 0))
        return false;
    if (ioctl(file, FS_IOC_FIEMAP, &u.map) < 0 || u.map.fm_mapped_extents != 1 ||
        u.map.fm_extents[0].fe_logical != 0 || u.map.fm_extents[0].fe_length < STAMP_BYTES ||
        (u.map.fm_extents[0].fe_flags & ~(uint32_t)FIEMAP_EXTENT_LAST) != 0)
        return false;
    c->w->stamp_offset = u.map.fm_extents[0].fe_physical;
    return device < 0 ||
           pwrite(device, c->block, STAMP_BYTES, (off_t)c->w->stamp_offset) == STAMP_BYTES;
}

int stamp_write(struct work *w, struct err *e)
{
    _Alignas(STAMP_BYTES) char block[STAMP_BYTES];
    struct call c = { w, write_block,
                      arena_printf(&w->arena, "/dev/drbd%" PRIu32, minor_of(&w->found)), block };

    stamp_format(block, w->assignment->id, &w->stamp);
    return run_apart(&c, "write the file 'stamp' in its root", e);
}

/* Reads below DRBD, which lets no secondary read. A block that cannot be read proves nothing, but a
 * side that writes must not count from 0 again because of it. */
int stamp_read(struct work *w, struct err *e)
{
    const char *path = arena_printf(&w->arena, "/dev/loop%d", w->found.data_loop);
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_DIRECT | O_CLOEXEC);
    _Alignas(STAMP_BYTES) char block[STAMP_BYTES] = "";

    if (fd < 0 || (pread(fd, block, STAMP_BYTES, (off_t)w->assignment->stamp_offset) < 0 &&
                   (errno != EIO || (w->drbd.primary && !w->drbd.suspended))))
        return err_errno(e, errno, "read %s", path);
    w->stamp = stamp_parse(block, w->assignment->id);
    return 0;
}
