/* Measures the free space of folders on a thread of its own. */
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/statvfs.h>

#include "agentd/images/space/internal.h"
#include "common/thread.h"

struct measurement {
    atomic_uint refs; /* the loop's and the thread's */
    atomic_bool done;
    char *folders[IMAGES_FOLDERS_MAX];
    size_t count;
    bool was_full;
    enum disk_state state;
    const char *worst;
    struct disk_space fullest;
};

void measurement_free(struct measurement *p)
{
    if (p == NULL || --p->refs > 0)
        return;
    for (size_t i = 0; i < p->count; i++)
        free(p->folders[i]);
    free(p);
}

static double free_share(const struct disk_space *space)
{
    return (double)space->bytes_free / (double)space->bytes;
}

static void *measure(void *arg)
{
    struct measurement *p = arg;

    for (size_t i = 0; i < p->count; i++) {
        struct statvfs fs;

        if (statvfs(p->folders[i], &fs) < 0)
            continue; /* not every engine has every folder */
        const struct disk_space space = { .bytes = (uint64_t)fs.f_blocks * fs.f_frsize,
                                          .bytes_free = (uint64_t)fs.f_bavail * fs.f_frsize,
                                          .inodes = fs.f_files,
                                          .inodes_free = fs.f_favail };
        enum disk_state state = disk_judge(&space, p->was_full);

        if (space.bytes > 0 &&
            (p->fullest.bytes == 0 || free_share(&space) < free_share(&p->fullest)))
            p->fullest = space;
        if (state > p->state) {
            p->state = state;
            p->worst = p->folders[i];
        }
    }
    p->done = true;
    measurement_free(p);
    return NULL;
}

struct measurement *measurement_start(char *const *folders, size_t count, bool was_full)
{
    struct measurement *p = xcalloc(1, sizeof(*p));

    p->refs = 2;
    p->was_full = was_full;
    p->worst = "";
    for (; p->count < count; p->count++)
        p->folders[p->count] = xstrdup(folders[p->count]);
    if (thread_start(measure, p, NULL, NULL) < 0) {
        p->refs = 1;
        measurement_free(p);
        return NULL;
    }
    return p;
}

bool measurement_result(const struct measurement *p, enum disk_state *ret_state,
                        const char **ret_folder, Skep__HostDisk *ret_disk)
{
    if (!p->done)
        return false;
    *ret_state = p->state;
    *ret_folder = p->worst;
    skep__host_disk__init(ret_disk);
    ret_disk->size_bytes = p->fullest.bytes;
    ret_disk->free_bytes = p->fullest.bytes_free;
    return true;
}
