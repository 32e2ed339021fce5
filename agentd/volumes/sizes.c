#include "agentd/volumes/sizes.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/folder.h"

enum {
    DEPTH_MAX = 48, /* deeper folders are not counted: each level takes a descriptor */
    FILES_PER_PAUSE = 200,
    PAUSE_MS = 10,
    BLOCK_BYTES = 512,
};

struct volume_sizes {
    struct job *job; /* NULL when it has ended */
    job_event_fn *on_end;
    void *ctx;

    /* These belong to the job while it runs. */
    int cancel_fd;
    bool canceled;
    struct volume_list list;
    uint64_t file_count;
};

static void destroy(void *ctx)
{
    struct volume_sizes *m = ctx;

    volume_list_deinit(&m->list);
    free(m);
}

void volume_sizes_free(struct volume_sizes *m)
{
    if (m != NULL && m->job != NULL)
        job_abandon(m->job, 0, destroy);
    else if (m != NULL)
        destroy(m);
}

/* Returns the bytes of the files below a folder, or 0 if it cannot be read. Follows no link. */
static uint64_t measure_folder(struct volume_sizes *m, int parent, const char *name, int depth)
{
    int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    CLEANUP_DIR DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    uint64_t bytes = 0;
    struct stat own, st;

    if (dir == NULL) {
        mem_cleanup_close(&fd);
        return 0;
    }
    bool known = fstat(fd, &own) == 0;

    for (const struct dirent *d; known && !m->canceled && (d = folder_next(dir)) != NULL;) {
        if (++m->file_count % FILES_PER_PAUSE == 0)
            m->canceled = job_is_canceled(m->cancel_fd, PAUSE_MS);
        if (fstatat(fd, d->d_name, &st, AT_SYMLINK_NOFOLLOW) < 0)
            continue;
        if (!S_ISDIR(st.st_mode)) /* each hard link counts its share */
            bytes += (uint64_t)st.st_blocks * BLOCK_BYTES / MAX((uint64_t)st.st_nlink, (uint64_t)1);
        else if (st.st_dev == own.st_dev && depth < DEPTH_MAX)
            bytes += measure_folder(m, fd, d->d_name, depth + 1);
    }
    return bytes;
}

static void measure(void *ctx, struct job *job)
{
    struct volume_sizes *m = ctx;

    m->cancel_fd = job_cancel_fd(job);
    for (size_t i = 0; i < m->list.count && !job_is_canceled(m->cancel_fd, 0); i++) {
        struct listed_volume *v = &m->list.items[i];

        if (v->remote || v->folder[0] != '/' || access(v->folder, R_OK) < 0)
            continue;
        uint64_t bytes = measure_folder(m, AT_FDCWD, v->folder, 0);

        v->size_bytes = MAX(bytes, (uint64_t)1);
    }
}

static void on_ended(void *ctx)
{
    struct volume_sizes *m = ctx;

    m->job = NULL;
    m->on_end(m->ctx);
}

struct volume_sizes *volume_sizes_start(struct loop *loop, struct volume_list *list,
                                        job_event_fn *on_end, void *ctx)
{
    struct volume_sizes *m = xcalloc(1, sizeof(*m));

    m->on_end = on_end;
    m->ctx = ctx;
    m->list = *list;
    *list = (struct volume_list){ 0 };
    m->job = job_launch(loop, measure, on_ended, m, NULL);
    if (m->job != NULL)
        return m;
    destroy(m);
    return NULL;
}

void volume_sizes_take(struct volume_sizes *m, struct volume_list *ret, uint64_t *ret_ms)
{
    *ret = m->list;
    *ret_ms = m->file_count / FILES_PER_PAUSE * PAUSE_MS;
    m->list = (struct volume_list){ 0 };
}
