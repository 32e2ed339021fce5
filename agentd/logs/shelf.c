#include "agentd/logs/shelf.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agentd/images/core/policy.h"
#include "common/clock.h"
#include "common/crc32c.h"
#include "common/fd.h"
#include "common/folder.h"
#include "common/message.h"

enum { FILES_MAX = 10000, MARKS_MAX = 2000, DISK_SHARE = 20 };

struct log_shelf *log_shelf_new(const char *state_dir, uint64_t bytes_max)
{
    const struct log_shelf s = { .folder = xasprintf("%s/kept-logs", state_dir),
                                 .bytes_max = bytes_max,
                                 .lock = PTHREAD_MUTEX_INITIALIZER };

    return log_shelf_share(xmemdup(&s, sizeof(s)));
}

struct log_shelf *log_shelf_share(struct log_shelf *s)
{
    s->users++;
    return s;
}

void log_shelf_release(struct log_shelf *s)
{
    if (--s->users > 0)
        return;
    for (size_t i = 0; i < s->count; i++)
        free(s->pieces[i].origin);
    free(s->pieces);
    free(s->folder);
    free(s);
}

static char *path_of(const struct log_shelf *s, uint64_t number)
{
    return xasprintf("%s/%" PRIu64, s->folder, number);
}

static void insert(struct log_shelf *s, struct piece p)
{
    size_t at = s->count;

    /* Each `compose run` is a service of its own, so those of a project count as one. */
    p.service = piece_key(p.origin->one_off ? p.origin->stack : p.origin->service_name);
    p.origin = (Skep__LogOrigin *)message_clone(&p.origin->base);
    ARRAY_RESERVE(s->pieces, s->count, s->capacity, 64);
    for (; at > 0 && piece_precedes(&p, &s->pieces[at - 1]); at--)
        s->pieces[at] = s->pieces[at - 1];
    s->pieces[at] = p;
    s->count++;
    s->files += p.kind == PIECE_LINES;
    s->bytes += p.kind == PIECE_LINES ? piece_disk_bytes(&p) : 0;
}

int log_shelf_remove(struct log_shelf *s, struct piece *p, struct err *e)
{
    CLEANUP_FREE char *path = path_of(s, p->number);

    if (p->number != 0 && unlink(path) < 0 && errno != ENOENT)
        return err_errno(e, errno, "cannot delete %s", path);
    s->files -= p->kind == PIECE_LINES;
    s->bytes -= p->kind == PIECE_LINES ? piece_disk_bytes(p) : 0;
    free(p->origin);
    memmove(p, p + 1, (size_t)(s->pieces + --s->count - p) * sizeof(*p));
    return 0;
}

/* Gives p its number, and returns the open file. */
static int write_file(struct log_shelf *s, struct piece *p, const void *lines, struct err *e)
{
    CLEANUP_FREE char *path = path_of(s, ++s->last_number);
    uint8_t head[PIECE_HEAD_BYTES_MAX];

    (void)mkdir(s->folder, 0700);
    p->crc = crc32c(0, lines, p->size);
    size_t size = piece_encode(p, head);
    CLEANUP_CLOSE int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd >= 0 && fd_write_all(fd, head, size) && fd_write_all(fd, lines, p->size)) {
        p->number = s->last_number;
        return TAKE_FD(fd);
    }
    int rc = err_errno(e, errno, "cannot write %s", path);

    if (fd >= 0)
        (void)unlink(path);
    return rc;
}

struct piece *log_shelf_find(struct log_shelf *s, enum piece_kind kind, const Skep__LogOrigin *o)
{
    for (size_t i = s->count; i-- > 0;) {
        const Skep__LogOrigin *own = s->pieces[i].origin;

        if (s->pieces[i].kind == kind && strcmp(own->service_name, o->service_name) == 0 &&
            strcmp(own->stack, o->stack) == 0 &&
            (kind != PIECE_UNFINISHED || strcmp(own->task_id, o->task_id) == 0))
            return &s->pieces[i];
    }
    return NULL;
}

int log_shelf_mark(struct log_shelf *s, enum piece_kind kind, struct piece p, struct err *e)
{
    struct piece *old = log_shelf_find(s, kind, p.origin);

    if (p.cluster != s->cluster || (old != NULL && old->last_ns >= p.last_ns))
        return 0;
    p.kind = kind;
    p.number = p.version = p.size = 0;
    CLEANUP_CLOSE int fd = write_file(s, &p, "", e);

    if (old != NULL)
        (void)log_shelf_remove(s, old, NULL);
    insert(s, p);
    if (fd >= 0 && kind == PIECE_ERASED && fsync(fd) < 0)
        return err_errno(e, errno, "cannot sync a file in %s", s->folder);
    return MIN(fd, 0);
}

static void load(struct log_shelf *s)
{
    CLEANUP_DIR DIR *dir = opendir(s->folder);

    s->loaded = dir != NULL || errno == ENOENT;
    for (const struct dirent *d; dir != NULL && (d = folder_next(dir)) != NULL;) {
        CLEANUP_CLOSE int fd = openat(dirfd(dir), d->d_name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
        uint8_t head[PIECE_HEAD_BYTES_MAX];
        struct piece p = { 0 };
        ssize_t size = fd_read(fd, head, sizeof(head));
        bool is_whole = size > 0 && piece_decode(head, (size_t)size, &p) > 0;

        if (text_parse_u64(d->d_name, &p.number, NULL) == 0 && is_whole)
            insert(s, p);
        else if (size >= 0) /* an error of the moment is no reason to delete it */
            (void)unlinkat(dirfd(dir), d->d_name, 0);
        s->last_number = MAX(s->last_number, p.number);
        free(p.origin);
    }
}

static void expire(struct log_shelf *s)
{
    int64_t limit_ns = clock_wall_ns() - KEPT_AGE_NS_MAX, oldest_ns = INT64_MAX;

    for (size_t i = 0; i < s->count; i++)
        if (s->pieces[i].kind == PIECE_LOST || s->pieces[i].kind == PIECE_UNFINISHED)
            oldest_ns = MIN(oldest_ns, s->pieces[i].last_ns);
    for (size_t i = s->count; i-- > 0;) {
        struct piece *p = &s->pieces[i];

        if (p->cluster != s->cluster || p->last_ns < limit_ns ||
            (s->count - s->files > MARKS_MAX && p->size == 0 && p->last_ns == oldest_ns))
            (void)log_shelf_remove(s, p, NULL);
    }
}

static void trim(struct log_shelf *s)
{
    struct statvfs fs = { 0 };

    (void)statvfs(s->folder, &fs);
    uint64_t size = (uint64_t)fs.f_blocks * fs.f_frsize;
    uint64_t budget = size > 0 ? MIN(s->bytes_max, size / DISK_SHARE) : s->bytes_max;
    uint64_t room = (uint64_t)fs.f_bavail * fs.f_frsize + s->bytes, inodes = fs.f_favail + s->files;

    while (s->files > 0) {
        /* Logs leave twice the room at which a disk counts as full. */
        const struct disk_space half = { size, (room - s->bytes) / 2, fs.f_files,
                                         (inodes - s->files) / 2 };
        enum disk_state state = disk_judge(&half, false);
        bool by_files = s->files > FILES_MAX || state == DISK_NO_INODES;

        if (!by_files && state != DISK_NO_BYTES && s->bytes <= budget)
            return;
        struct piece *p = &s->pieces[piece_choose_victim(s->pieces, s->count, by_files)], lost = *p;
        CLEANUP_FREE void *origin = message_clone(&p->origin->base);

        lost.origin = origin;
        if (log_shelf_remove(s, p, NULL) < 0)
            return;
        (void)log_shelf_mark(s, PIECE_LOST, lost, NULL);
    }
}

void log_shelf_lock(struct log_shelf *s)
{
    (void)pthread_mutex_lock(&s->lock);
    if (!s->loaded)
        load(s);
    expire(s);
    trim(s);
}

void log_shelf_unlock(struct log_shelf *s)
{
    (void)pthread_mutex_unlock(&s->lock);
}

int log_shelf_add(struct log_shelf *s, const struct piece *p, const void *lines, struct err *e)
{
    struct piece own = *p;

    log_shelf_lock(s);
    const struct piece *erased = log_shelf_find(s, PIECE_ERASED, p->origin);
    bool wanted = p->cluster == s->cluster && (erased == NULL || erased->last_ns < p->first_ns);
    CLEANUP_CLOSE int fd = wanted ? write_file(s, &own, lines, e) : -1;

    if (fd >= 0)
        insert(s, own);
    trim(s);
    log_shelf_unlock(s);
    if (fd >= 0 && fsync(fd) < 0)
        return err_errno(e, errno, "cannot sync a file in %s", s->folder);
    return wanted ? MIN(fd, 0) : 0;
}

size_t log_shelf_read(const struct log_shelf *s, uint64_t number, struct buf *b, struct piece *ret)
{
    CLEANUP_FREE char *path = path_of(s, number);

    buf_clear(b);
    size_t at = buf_read_file(b, path, NULL) < 0 ? 0 : piece_decode(b->data, b->size, ret);

    return at > 0 && crc32c(0, b->data + at, b->size - at) == ret->crc ? at : 0;
}
