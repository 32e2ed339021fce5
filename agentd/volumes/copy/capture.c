/* Shows a reader several volumes and folders as they were at one moment. It takes the first of
 * three ways that works:
 *
 * 1. Data that has been quiet for a while is read in place, and counts if it stays unchanged.
 * 2. The changes are copied, the copy is corrected during a pause, and then it is read. Quiet data
 *    that was last read this way stays with it, and needs no pause.
 * 3. Without room for a copy, the data is read in place, and its changes again during a pause. */
#include "agentd/volumes/copy/capture.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agentd/engine/docker/json.h"
#include "agentd/session/core/plain.h"
#include "agentd/volumes/copy/stamps.h"
#include "agentd/volumes/disk_room.h"
#include "common/clock.h"
#include "common/fd.h"
#include "common/hash.h"
#include "common/log.h"
#include "common/model/bind_rules.h"
#include "common/text.h"

enum { QUIET_MS_DEFAULT = 60 * 1000, IN_PLACE_PAUSE_MS = 60 * 1000 };

/* ---- the sources ---- */

static int open_volume(struct volumes_job *job, struct volumes_source *s, struct arena *a)
{
    CLEANUP_VOLUME struct engine_volume volume = { 0 };
    Skep__VolumeMark expected = SKEP__VOLUME_MARK__INIT;
    struct mark mark;

    if (s->expected != NULL) {
        expected = *s->expected;
        expected.wanted_generation = 0; /* only the leader's steps change a mark */
        job->expected = &expected;
    }
    job->volume = (char *)s->name;
    int rc = engine_volume_need(job, &volume, &s->err);

    if (rc == 0)
        rc = identity_confirm(job, volume.path, &mark, &s->err);
    job->expected = NULL;
    if (rc < 0)
        return rc;
    CLEANUP_FREE char *id_range = copies_id_range(job, &volume.place, volume.path);

    s->id_range = arena_strdup(a, id_range);
    s->description = arena_strdup(a, volume.description);
    s->fd = open(volume.path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    return s->fd >= 0 ? 0 : err_errno(&s->err, errno, "open %s", volume.path);
}

struct scan {
    int64_t since_ns;
    bool renew; /* gives the files that may have changed since then a new change time */
    /* The results. */
    bool changed, was_copied; /* the reader would not know such files in their own place */
    uint64_t stamps, size_bytes, stored_bytes; /* the last: those that need no copy */
    /* Of the source that is being scanned. */
    struct volumes_source *source;
    struct ledger *ledger;
    dev_t device;
    bool shows_writes, lasts;
};

static int scan_entry(void *ctx, const struct tree_entry *f, struct err *e)
{
    struct scan *s = ctx;
    const struct timespec times[] = { f->st->st_atim, { .tv_nsec = UTIME_OMIT } };
    uint64_t stamp =
        s->shows_writes && f->st->st_dev == s->device ? stamp_of(f->st, s->since_ns) : 0;
    int flags = f->dir_fd == AT_FDCWD ? 0 : AT_SYMLINK_NOFOLLOW;

    if (S_ISREG(f->st->st_mode)) {
        struct ledger_file *known = ledger_file(s->ledger, f->path_hash);
        /* After the clock was set back, a time in whole seconds could well come again. */
        const bool lasts = s->lasts && f->st->st_dev == s->device && f->st->st_ctim.tv_nsec != 0;

        if (known != NULL) {
            known->scanned = true;
            known->lasting = lasts ? stamp_of(f->st, s->renew ? s->since_ns : clock_wall_ns()) : 0;
            if (known->hollow && known->stamp != 0 && known->stamp == known->lasting)
                s->stored_bytes += (uint64_t)f->st->st_blocks * S_BLKSIZE / MAX(f->st->st_nlink, 1);
        }
        s->source->file_count++;
        s->source->file_bytes += (uint64_t)f->st->st_size;
    }
    s->stamps += stamp;
    s->changed |= stamp == 0;
    if (s->renew && stamp == 0 && S_ISREG(f->st->st_mode) &&
        utimensat(f->dir_fd, f->name, times, flags) < 0 && errno != EROFS)
        return err_errno(e, errno, "cannot mark %.100s as changed", f->name);
    return 0;
}

static int scan_all(struct capture *c, struct scan *s, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < c->count; i++) {
        struct volumes_source *source = c->sources[i];
        CLEANUP_FREE char *path = fd_path(source->fd);
        struct tree_walk walk = { .on_entry = scan_entry, .ctx = s };
        struct stat st;

        if (fstat(source->fd, &st) < 0)
            return err_errno(e, errno, "%s", source->name);
        source->file_count = source->file_bytes = 0;
        s->source = source;
        s->ledger = &c->ledgers[i];
        s->lasts = stamps_last(source->fd);
        s->was_copied |= s->lasts && s->ledger->of_copy;
        s->device = st.st_dev;
        s->shows_writes = stamps_show_writes(source->fd);
        rc = scan_entry(s, &(struct tree_entry){ .dir_fd = AT_FDCWD, .name = path, .st = &st }, e);
        if (rc == 0 && S_ISDIR(st.st_mode))
            rc = tree_walk(&c->job, path, &walk, e);
        source->size_bytes = S_ISDIR(st.st_mode) ? walk.size_bytes : (uint64_t)st.st_size;
        s->size_bytes += source->size_bytes;
    }
    return rc;
}

/* ---- reading in place ---- */

static int read_in_place(struct capture *c, bool draft, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < c->count; i++) {
        const struct volumes_view view = { .fd = c->sources[i]->fd,
                                           .draft = draft,
                                           .until_ms = c->job.pause_end_ms };

        c->ledgers[i].of_copy = false;
        rc = c->q->read(c->sources[i], &view, e);
    }
    return rc;
}

/* After a sync, a write through mmap also changes the file's stamp. */
static int sync_all(const struct capture *c, struct err *e)
{
    for (size_t i = 0; i < c->count; i++) {
        CLEANUP_FREE char *path = fd_path(c->sources[i]->fd);
        CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

        if (fd < 0 || syncfs(fd) < 0)
            return err_errno(e, errno, "write %s to disk", c->sources[i]->name);
    }
    return 0;
}

static int copy_all(struct capture *c, struct err *e)
{
    for (size_t i = 0; i < c->count; i++) {
        CLEANUP_FREE char *name = xasprintf("%zu", i);
        int rc = mirror_update(c->mirror, c->sources[i]->fd, name, &c->ledgers[i], e);

        if (rc < 0)
            return err_wrap(e, rc, "%.80s", c->sources[i]->name);
    }
    return 0;
}

/* Reads the data, or updates its copy. Returns 1 if the data has changed meanwhile. */
static int read_quiet(struct capture *c, const struct scan *before, struct err *e)
{
    struct scan after = { .since_ns = before->since_ns };
    int rc = c->mirror != NULL ? copy_all(c, e) : sync_all(c, e);

    if (rc == 0 && c->mirror == NULL)
        rc = read_in_place(c, false, e);
    if (scan_all(c, &after, e) < 0)
        return -e->code;
    return after.changed || after.stamps != before->stamps ? 1 : rc;
}

/* The reader skips files whose change time it knows, but a file may have been written again without
 * getting a new one. So such files get one before this reading, and another for the next backup. */
static int read_paused(struct capture *c, struct err *e)
{
    struct scan renewal = { .since_ns = clock_wall_ns(), .renew = true };
    char limit[TEXT_SHORT_MAX];
    int rc = sync_all(c, e);

    c->job.pause_ms = MIN(c->job.v->o.pause_ms, (uint32_t)IN_PLACE_PAUSE_MS);
    if (rc == 0)
        rc = read_in_place(c, true, e);
    if (rc == 0)
        rc = pause_begin(&c->job, e);
    if (rc < 0)
        return rc;
    rc = scan_all(c, &renewal, e);
    if (rc == 0)
        rc = read_in_place(c, false, e);
    if (rc == 0)
        rc = scan_all(c, &renewal, e);
    if (rc == 0)
        rc = pause_check(&c->job, e);
    if (rc == -ERR_TIMEOUT) /* another attempt would only be another long pause */
        rc = err_set(e, ERR_NO_SPACE,
                     "the host has no room for a copy, and the last changes could not be uploaded "
                     "within a pause of %s; free some space in the engine's data folder",
                     text_format_duration(limit, c->job.pause_ms * TEXT_NS_PER_MS));
    return pause_end(&c->job, rc, e);
}

/* ---- reading a copy ---- */

static int run_pass(struct volumes_job *job, const struct copy *unused,
                    Skep__VolumeStep__Consistency kind, struct err *e)
{
    (void)unused;
    if (kind == CONSISTENCY_LIVE)
        return copy_all(job->capture, e);
    int rc = pause_begin(job, e);

    if (rc < 0)
        return rc;
    rc = copy_all(job->capture, e);
    if (rc == 0)
        rc = pause_check(job, e);
    return pause_end(job, rc, e);
}

static char *copy_path(const struct capture *c, size_t i)
{
    return arena_printf(c->q->arena, "%s/%zu", c->q->scratch, i);
}

static char *kept_path(const struct capture *c, size_t i)
{
    return arena_printf(c->q->arena, "%s/%016" PRIx64 "/%.8s", c->kept,
                        hash_str(c->sources[i]->key, 0), c->ledgers[i].snapshot_id);
}

/* Replaces the source's former placeholders. They must not take the inodes that tasks need. */
static void keep_placeholders(const struct capture *c, size_t i)
{
    CLEANUP_FREE char *folder = parent_of(kept_path(c, i));
    struct statvfs fs;

    volumes_expire(folder, 0);
    if (c->ledgers[i].files.count < STAMPS_MAX && statvfs(c->kept, &fs) == 0 &&
        fs.f_favail >= fs.f_files / 2 && folder_make(folder, 0700, NULL) == 0)
        (void)rename(copy_path(c, i), kept_path(c, i));
}

static int read_one_copy(struct capture *c, size_t i, bool draft, struct err *e)
{
    CLEANUP_CLOSE int fd = open(copy_path(c, i), O_PATH | O_CLOEXEC);
    struct volumes_view v = { fd, c->q->scratch, draft, .parent_id = c->ledgers[i].snapshot_id };

    return fd >= 0 ? c->q->read(c->sources[i], &v, e) : err_errno(e, errno, "open the copy");
}

/* Brings the last copy's placeholders back, or makes new ones and a parent with their inodes. */
static int begin_copy(struct capture *c, size_t i, struct err *e)
{
    struct ledger *l = &c->ledgers[i];
    const char *path = copy_path(c, i);

    if (l->snapshot_id == NULL || rename(kept_path(c, i), path) == 0)
        return 0;
    l->outlines = true;
    int rc = mirror_update(c->mirror, c->sources[i]->fd, strrchr(path, '/') + 1, l, e);

    l->outlines = false;
    if (rc == 0 && access(path, F_OK) < 0) /* it is a single file, and has changed */
        return 0;
    if (rc == 0)
        rc = read_one_copy(c, i, true, e);
    return rc < 0 ? rc : ledger_settle(l, &c->job, path, c->sources[i], e);
}

static int read_copy(struct capture *c, const struct scan *scan, struct err *e)
{
    const char *scratch = c->q->scratch;
    struct disk_room room;
    int rc = 0;

    if (scratch == NULL || folder_make(scratch, 0700, e) < 0 || folder_make(c->kept, 0700, e) < 0 ||
        disk_room_of(scratch, &room, e) < 0 ||
        room.usable_bytes + scan->stored_bytes < scan->size_bytes)
        return -ERR_NO_SPACE;
    c->mirror = mirror_new(&c->job, scratch, c->kept, e);
    if (c->mirror == NULL)
        return -e->code;
    for (size_t i = 0; rc == 0 && i < c->count; i++)
        rc = begin_copy(c, i, e);
    if (rc == 0 && (scan->changed || !scan->was_copied || (rc = read_quiet(c, scan, e)) > 0))
        rc = run_paused_passes(&c->job, NULL, run_pass, e);
    for (size_t i = 0; rc == 0 && i < c->count; i++)
        rc = read_one_copy(c, i, false, e);
    /* Only now, because sources may share a file. */
    for (size_t i = 0; rc == 0 && i < c->count; i++)
        rc = ledger_settle(&c->ledgers[i], &c->job, copy_path(c, i), c->sources[i], e);
    for (size_t i = 0; rc == 0 && i < c->count; i++)
        keep_placeholders(c, i);
    for (size_t i = 0; rc < 0 && i < c->count; i++)
        c->q->withdraw(c->sources[i]);
    mirror_free(TAKE_PTR(c->mirror));
    return rc;
}

static int list_local_volumes(struct capture *c, struct err *e)
{
    for (size_t i = 0; i < c->count && c->local_volumes == NULL; i++) {
        if (c->sources[i]->is_volume)
            continue;
        c->local_volumes = engine_local_volumes(&c->job, e);
        if (c->local_volumes == NULL)
            return -e->code;
    }
    return 0;
}

static int read_all(struct capture *c, struct err *e)
{
    uint32_t quiet_ms = c->job.v->o.quiet_ms != 0 ? c->job.v->o.quiet_ms : QUIET_MS_DEFAULT;
    struct scan scan = { .since_ns = clock_wall_ns() - quiet_ms * TEXT_NS_PER_MS };
    int rc = list_local_volumes(c, e);

    if (rc == 0)
        rc = scan_all(c, &scan, e);
    if (rc == 0)
        rc = scan.changed || scan.was_copied ? 1 : read_quiet(c, &scan, e);
    if (rc <= 0)
        return rc;
    rc = read_copy(c, &scan, e);
    if (rc == -ERR_NO_SPACE && scan.was_copied && !scan.changed)
        rc = read_quiet(c, &scan, e);
    return rc == -ERR_NO_SPACE || rc > 0 ? read_paused(c, e) : rc;
}

/* Reads everything again if the ledgers have turned out not to fit the parents. */
static int read_with_ledgers(struct capture *c, struct err *e)
{
    CLEANUP_FREE char *copies = copies_folder(&c->job, true, e);

    if (copies == NULL)
        return -e->code;
    c->kept = arena_printf(c->q->arena, "%s/" VOLUMES_PLACEHOLDERS, copies);
    c->ledgers = arena_array(c->q->arena, c->count, sizeof(*c->ledgers));
    for (size_t i = 0; i < c->count; i++)
        ledger_load(&c->ledgers[i], c->q->ledgers, c->sources[i]);
    int rc = read_all(c, e);

    if (rc == -ERR_CORRUPT) {
        log_warn("backup.reread", "volume=%s error=\"%s\"", c->job.volume, e->message);
        for (size_t i = 0; i < c->count; i++)
            ledger_clear(&c->ledgers[i]);
        rc = read_all(c, e);
    }
    for (size_t i = 0; i < c->count; i++) {
        if (rc == 0 && folder_make(c->q->ledgers, 0700, NULL) == 0)
            ledger_save(&c->ledgers[i], c->q->ledgers, c->sources[i]);
        ledger_clear(&c->ledgers[i]);
    }
    volumes_expire(c->kept, VOLUMES_PLACEHOLDERS_KEEP_S);
    return rc;
}

/* The descriptor of a removed folder stays usable, and shows an empty one. */
static int check_not_removed(const struct volumes_source *s, struct err *e)
{
    struct stat st;

    if (fstat(s->fd, &st) == 0 && (!S_ISDIR(st.st_mode) || st.st_nlink > 0))
        return 0;
    return err_set(e, ERR_BUSY, "%.100s was removed or replaced during its backup; try again",
                   s->name);
}

static int check_inner_mount(const struct volumes_source *s, const char *from, struct err *e)
{
    if (bind_path_below(from, s->name) == NULL)
        return 0;
    CLEANUP_FREE char *outer = realpath(s->name, NULL);
    CLEANUP_FREE char *inner = realpath(from, NULL);

    if (outer == NULL || inner == NULL || bind_path_below(inner, outer) != NULL)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "%.100s leads out of the folder by a link, so the backup would lack its data; "
                   "bind the link's target instead",
                   from);
}

/* A folder also stands for the paths in it that tasks write, but a link is stored only as a link.
 */
static int check_inner_mounts(struct capture *c, const struct volumes_source *s, struct err *e)
{
    json_auto_t *users = engine_users(&c->job, e);
    int rc = users != NULL ? 0 : -e->code;

    for (size_t i = 0; i < json_array_size(users); i++) {
        const json_t *user = json_array_get(users, i);
        const json_t *mounts = docker_json_get(user, "Mounts");

        if (strcmp(docker_json_str(user, "State"), "exited") == 0)
            continue;
        for (size_t k = 0; rc == 0 && k < json_array_size(mounts); k++) {
            const json_t *mount = json_array_get(mounts, k);

            if (docker_json_bool(mount, "RW"))
                rc = check_inner_mount(s, capture_host_path(c, mount), e);
        }
    }
    return rc;
}

void volumes_capture(struct volumes *v, const struct volumes_capture *q)
{
    struct capture c = { .job = { .v = v, .cancel_fd = q->cancel_fd, .capture = &c },
                         .q = q,
                         .sources =
                             arena_array(q->arena, q->count, sizeof(struct volumes_source *)) };
    struct err e = { 0 };

    for (size_t i = 0; i < q->count; i++) {
        struct volumes_source *s = &q->sources[i];

        if (s->rc == 0 && s->is_volume)
            s->rc = open_volume(&c.job, s, q->arena);
        if (s->rc == 0)
            c.sources[c.count++] = s;
    }
    if (c.count == 0)
        return;
    c.job.volume =
        (char *)plain_quotable(arena_alloc(q->arena, PLAIN_QUOTABLE_MAX), c.sources[0]->name);
    int rc = read_with_ledgers(&c, &e);

    for (size_t i = 0; rc == 0 && i < c.count; i++)
        rc = check_not_removed(c.sources[i], &e);
    for (size_t i = 0; i < c.count; i++) {
        struct volumes_source *s = c.sources[i];

        s->err = e;
        s->rc = rc == 0 && !s->is_volume ? check_inner_mounts(&c, s, &s->err) : rc;
    }
    json_decref(c.local_volumes);
}
