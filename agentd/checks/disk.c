/* Writes one block to the engine's disk at every second tick, on a thread. */
#include "agentd/checks/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <sys/sysmacros.h>

#include "agentd/mirrors/mirrors.h"
#include "common/buf.h"
#include "common/fd.h"
#include "common/linux/job.h"

/* The disk's counters are first read one tick after the write began. */
enum { STANDSTILL_MS = 4 * CHECKS_TICK_MS, BLOCK_BYTES = 4096 };

struct test_write {
    struct disk_check *check;
    struct job *job;
    char *folder;
    _Atomic dev_t device;
    int error;
};

/* The file has no name, so not even a crash leaves it behind. fsync() would commit the journal
 * that a database shares; sync_file_range() only waits until the device has the block. */
static void write_block(void *ctx, struct job *job)
{
    static const char block[BLOCK_BYTES] = { 1 };
    struct test_write *w = ctx;

    (void)job;
    atomic_store(&w->device, counters_host_device(w->folder));
    CLEANUP_CLOSE int fd = open(w->folder, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);

    if (fd < 0 || !fd_write_all(fd, block, sizeof(block)) ||
        sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE_AND_WAIT) < 0)
        w->error = errno;
}

static void write_free(void *ctx)
{
    struct test_write *w = ctx;

    free(w->folder);
    free(w);
}

/* Other errors, such as a lack of descriptors, say nothing about the disk. */
static Skep__Symptom__Cause fault_of(int error)
{
    if (error == EROFS)
        return SYMPTOM(DISK_READ_ONLY);
    if (error == ENOSPC || error == EDQUOT)
        return SYMPTOM(DISK_FULL);
    if (error == EIO || error == EUCLEAN)
        return SYMPTOM(DISK_ERRORS);
    return error == 0 ? SYMPTOM(NONE) : SYMPTOM(UNKNOWN);
}

static void on_written(void *ctx)
{
    struct test_write *w = ctx;
    struct disk_check *c = w->check;

    if (w->error == 0 || c->failed_once)
        c->fault = fault_of(w->error);
    c->failed_once = w->error != 0;
    c->rests = w->error == 0;
    write_free(TAKE_PTR(c->write));
}

static void watch_progress(struct disk_check *c, uint64_t now_ms)
{
    const dev_t device = atomic_load(&c->write->device);
    CLEANUP_FREE char *path = xasprintf("/sys/dev/block/%u:%u/stat", major(device), minor(device));
    CLEANUP_BUF struct buf text = BUF_INIT(BLOCK_BYTES);
    struct hang_counters host = { 0 };
    bool counted = buf_read_file(&text, path, NULL) == 0;

    hang_count(&host, buf_str(&text));
    hang_observe(&c->hang, (struct hang_counters){ .pending = 1 }, host, now_ms);
    /* Without counters, as on ZFS, a slow disk looks like one that hangs, and so gets more time. */
    if ((counted && c->hang.both_ms >= STANDSTILL_MS) ||
        c->hang.verdict == SKEP__MIRROR_STATUS__PROGRESS__HANGS)
        c->fault = SYMPTOM(DISK_HANGS);
}

void disk_check_tick(struct disk_check *c, struct loop *loop, const char *folder)
{
    if (c->write != NULL) {
        watch_progress(c, loop_now_ms(loop));
    } else if (!c->rests && folder[0] != '\0') {
        c->hang = (struct hang_watch){ 0 };
        c->write = xcalloc(1, sizeof(*c->write));
        c->write->check = c;
        c->write->folder = xstrdup(folder);
        c->write->job = job_launch(loop, write_block, on_written, c->write, NULL);
        if (c->write->job == NULL)
            write_free(TAKE_PTR(c->write));
    }
    c->rests = false;
}

void disk_check_deinit(struct disk_check *c)
{
    if (c->write != NULL)
        job_abandon(c->write->job, 0, write_free);
}
