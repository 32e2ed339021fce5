#include "agentd/volumes/sizes.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/folder.h"
#include "common/thread.h"

enum {
    DEPTH_MAX = 48, /* deeper folders are not counted: each level takes a descriptor */
    FILES_PER_PAUSE = 200,
    PAUSE_MS = 10,
    BLOCK_BYTES = 512,
};

struct volume_sizes {
    atomic_uint refs; /* the loop's and the thread's */
    atomic_bool done;
    struct volume_list list;
    uint64_t file_count;
};

void volume_sizes_free(struct volume_sizes *m)
{
    if (m == NULL || --m->refs > 0)
        return;
    volume_list_deinit(&m->list);
    free(m);
}

/* Returns the bytes of the files below a folder, or 0 if it cannot be read. Follows no link. */
static uint64_t measure_folder(struct volume_sizes *m, int parent, const char *name, int depth)
{
    const struct timespec pause = { .tv_nsec = PAUSE_MS * 1000000L };
    int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    CLEANUP_DIR DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    uint64_t bytes = 0;
    struct stat own, st;

    if (dir == NULL) {
        mem_cleanup_close(&fd);
        return 0;
    }
    bool known = fstat(fd, &own) == 0;

    for (const struct dirent *d; known && m->refs > 1 && (d = folder_next(dir)) != NULL;) {
        if (++m->file_count % FILES_PER_PAUSE == 0)
            (void)nanosleep(&pause, NULL);
        if (fstatat(fd, d->d_name, &st, AT_SYMLINK_NOFOLLOW) < 0)
            continue;
        if (!S_ISDIR(st.st_mode)) /* each hard link counts its share */
            bytes += (uint64_t)st.st_blocks * BLOCK_BYTES / MAX((uint64_t)st.st_nlink, (uint64_t)1);
        else if (st.st_dev == own.st_dev && depth < DEPTH_MAX)
            bytes += measure_folder(m, fd, d->d_name, depth + 1);
    }
    return bytes;
}

static void *measure(void *arg)
{
    struct volume_sizes *m = arg;

    for (size_t i = 0; i < m->list.count && m->refs > 1; i++) {
        struct listed_volume *v = &m->list.items[i];

        if (v->remote || v->folder[0] != '/' || access(v->folder, R_OK) < 0)
            continue;
        uint64_t bytes = measure_folder(m, AT_FDCWD, v->folder, 0);

        v->size_bytes = MAX(bytes, (uint64_t)1);
    }
    m->done = true;
    volume_sizes_free(m);
    return NULL;
}

struct volume_sizes *volume_sizes_start(struct volume_list *list)
{
    struct volume_sizes *m = xcalloc(1, sizeof(*m));

    m->refs = 2;
    m->list = *list;
    *list = (struct volume_list){ 0 };
    if (thread_start(measure, m, NULL, NULL) < 0) {
        m->refs = 1;
        volume_sizes_free(m);
        return NULL;
    }
    return m;
}

bool volume_sizes_take(struct volume_sizes *m, struct volume_list *ret, uint64_t *ret_ms)
{
    if (!m->done)
        return false;
    *ret = m->list;
    *ret_ms = m->file_count / FILES_PER_PAUSE * PAUSE_MS;
    m->list = (struct volume_list){ 0 };
    return true;
}
