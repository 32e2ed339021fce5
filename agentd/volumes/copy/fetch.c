/* Makes a copy equal to a volume, in one or more passes. The volume is on another node, or on this
 * one; then a second thread serves it through a socket pair.
 *
 * A pass receives the source's listing, marks the files that may have changed, and runs rsync,
 * which checks each file that it writes against a checksum of the whole file. A consistent pass
 * first updates large files by itself (pages.h), and in the end compares the whole tree with the
 * source's digest. */
#include "agentd/volumes/copy/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agentd/volumes/copy/pages.h"
#include "agentd/volumes/copy/stamps.h"
#include "common/assert.h"
#include "common/buf.h"
#include "common/clock.h"
#include "agentd/volumes/disk_room.h"
#include "common/text.h"
#include "common/thread.h"

enum { WAIT_MS = 200, LIVE_PASSES_MAX = 3, PAUSE_GROWTH = 3 };

struct pass {
    struct volumes_job *job;
    const struct copy *copy;
    Skep__VolumeStep__Consistency kind;
    struct stamps *stamps;
    struct manifest manifest;
    Skep__VolumeListing *summary; /* the last listing */
    uint64_t began_ms;
    time_t synced_until;
    bool was_exact; /* see EXACT_FILE */
    struct rsync_run run;
    struct pages_source pages;

    int fd;
    struct transfer_stream *stream; /* NULL if the source is this node */
    struct volumes_job server;      /* otherwise */
    int server_fd;
};

/* ---- the source ---- */

static void *server_main(void *arg)
{
    struct pass *p = arg;
    bool told = false;

    p->server.result.rc = serve_pass(&p->server, p->server_fd, &told, &p->server.result.err);
    (void)shutdown(p->server_fd, SHUT_RDWR);
    return NULL;
}

static int source_open(struct pass *p, struct err *e)
{
    struct volumes_job *job = p->job;
    int pair[2];

    if (job->grant != NULL) {
        p->stream = transfer_open(job->v->o.transfer, job->grant, e);
        p->fd = p->stream != NULL ? transfer_fd(p->stream) : -1;
        return p->stream != NULL ? 0 : -e->code;
    }
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
        return err_errno(e, errno, "socketpair");
    p->fd = pair[0];
    p->server_fd = pair[1];
    p->server.v = job->v;
    p->server.volume = job->volume;
    p->server.expected = job->expected;
    p->server.consistency = job->consistency;
    p->server.cancel_fd = job->cancel_fd;
    if (thread_start(server_main, p, &p->server.thread, e) == 0)
        return 0;
    (void)close(pair[0]);
    (void)close(pair[1]);
    return -ERR_BUSY;
}

/* Closes the connection. Returns the source's failure, which a broken stream may stand for. */
static int source_close(struct pass *p, struct err *e)
{
    if (p->stream != NULL) {
        int rc = transfer_error(p->stream, e);

        transfer_close(TAKE_PTR(p->stream));
        return rc;
    }
    (void)shutdown(p->fd, SHUT_RDWR);
    (void)pthread_join(p->server.thread, NULL);
    (void)close(p->fd);
    (void)close(p->server_fd);
    *e = p->server.result.err;
    return p->server.result.rc;
}

/* Waits for the end of the stream, after which the source's result is known. */
static int source_wait(struct pass *p, struct err *e)
{
    char byte;
    int rc = 0;

    while (rc == 0)
        rc = job_wait(p->job, p->fd, POLLIN, WAIT_MS, e);
    if (rc > 0 && recv(p->fd, &byte, 1, MSG_DONTWAIT) > 0)
        return err_set(e, ERR_PROTO, "the source sent data after the end of the copy");
    return MIN(rc, 0);
}

static int receive_listings(struct pass *p, struct err *e)
{
    Skep__VolumePass request = SKEP__VOLUME_PASS__INIT;

    request.consistency = p->kind;
    request.pause_ms = p->job->pause_ms;
    request.pages = p->kind != CONSISTENCY_LIVE; /* rsync would repeat a file that changes */
    int rc = job_send(p->job, p->fd, &request.base, e);
    while (rc == 0 && p->summary == NULL) {
        Skep__VolumeListing *l =
            (Skep__VolumeListing *)job_receive(p->job, p->fd, &skep__volume_listing__descriptor, e);

        if (l == NULL)
            return -e->code;
        if (l->error_code != 0)
            rc = err_set(e, (enum err_code)MIN(l->error_code, (uint32_t)ERR_INTERNAL), "%s%s",
                         p->stream != NULL ? "on the source: " : "", l->error);
        for (size_t i = 0; rc == 0 && i + 1 < l->n_stamps; i += 2)
            rc = stamps_add(p->stamps, l->stamps[i], l->stamps[i + 1], e);
        manifest_add_listing(&p->manifest, l);
        if (rc == 0 && l->last)
            p->summary = l;
        else
            skep__volume_listing__free_unpacked(l, NULL);
    }
    return rc;
}

/* ---- the copy ---- */

/* Fails unless the partial state can grow to size_bytes and still leave some space. The host's
 * tasks write to the same disk, and so does the volume's own database during a backup. */
static int check_room(struct volumes_job *job, const struct copy *c, uint64_t size_bytes,
                      struct err *e)
{
    char needed[TEXT_SHORT_MAX], available[TEXT_SHORT_MAX];
    struct tree_walk present = { 0 };
    struct disk_room room;
    int rc = disk_room_of(c->partial_data, &room, e);

    if (rc < 0 || size_bytes <= room.usable_bytes)
        return rc;
    rc = tree_walk(job, c->partial_data, &present, e);
    if (rc < 0 || size_bytes <= room.usable_bytes + present.size_bytes)
        return rc;
    return err_set(
        e, ERR_NO_SPACE,
        "not enough space for volume %s: the copy and a reserve need %s, and %s is free %s",
        job->volume,
        text_format_bytes(needed, (int64_t)(size_bytes - present.size_bytes + room.reserve_bytes)),
        text_format_bytes(available, (int64_t)room.free_bytes),
        place_is_mirror(&c->place) ? "on the mirror"
                                   : "in the engine's data folder on the receiving host");
}

/* Gives a file that may have changed a time that no file has, so that rsync compares it. */
static int mark_file(struct pass *p, const struct tree_entry *f, struct err *e)
{
    static const struct timespec times[] = { { .tv_nsec = UTIME_OMIT }, { 86413, 271828183 } };
    struct stat st = { 0 };
    int rc = fstatat(f->dir_fd, f->name, &st, AT_SYMLINK_NOFOLLOW);

    p->run.largest_bytes = MAX(p->run.largest_bytes, (uint64_t)st.st_size);
    /* rsync writes in place, which would also change names that the source no longer links. */
    if (rc == 0)
        rc = st.st_nlink > 1 ? unlinkat(f->dir_fd, f->name, 0)
                             : utimensat(f->dir_fd, f->name, times, AT_SYMLINK_NOFOLLOW);
    return rc == 0 ? 0 : err_errno(e, errno, "cannot update %s in the copy", f->name);
}

static int update_file(struct pass *p, const struct tree_entry *f, struct err *e)
{
    int rc = p->summary->pages ? pages_fetch(&p->pages, f, e) : 0;

    return rc == 0 ? mark_file(p, f, e) : MIN(rc, 0);
}

/* Decides what rsync does with an entry of the copy. The digest still covers a skipped folder. */
static int plan_entry(void *ctx, const struct tree_entry *f, struct err *e)
{
    struct pass *p = ctx;

    if (!stamps_unchanged(p->stamps, f->path_hash))
        return S_ISREG(f->st->st_mode) ? update_file(p, f, e) : 0;
    if (S_ISDIR(f->st->st_mode) && p->was_exact &&
        (f->parent == NULL || !stamps_unchanged(p->stamps, f->parent->path_hash))) {
        CLEANUP_FREE char *path = tree_path(f);

        rsync_skip(&p->run, path);
    }
    return 0;
}

static struct mark source_mark(const struct pass *p)
{
    const Skep__FoundMark *found = p->summary->mark;

    if (found == NULL || !id_valid(found->identity))
        return (struct mark){ 0 };
    return (struct mark){ .identity = id_from_str(found->identity),
                          .generation = found->generation };
}

static int check_source(const struct pass *p, struct err *e)
{
    CLEANUP_FREE char *id_range = copies_id_range(p->job, &p->copy->place, p->copy->dir);
    const struct mark mark = source_mark(p);

    if (p->summary->mark != NULL && strcmp(id_range, p->summary->id_range) != 0)
        return err_set(e, ERR_PRECONDITION,
                       "the two engines differ in userns-remap, so tasks could not use the files "
                       "of volume %s here",
                       p->job->volume);
    return identity_check_replace(p->job, p->copy, &mark, e);
}

static int receive_files(struct pass *p, struct err *e)
{
    ASSERT(p->summary != NULL);
    struct tree_walk marks = { .names_only = true, .on_entry = plan_entry, .ctx = p };

    p->run = (struct rsync_run){ .to = p->copy->partial_data,
                                 .peer_fd = p->fd,
                                 .sparse = p->summary->sparse,
                                 .live = p->kind == CONSISTENCY_LIVE,
                                 .remote = p->stream != NULL };
    p->pages = (struct pages_source){ p->job, p->fd, p->summary->sparse };
    int rc = check_room(p->job, p->copy, p->summary->size_bytes, e);

    p->job->bytes_total = p->summary->size_bytes;
    if (rc == 0)
        rc = tree_walk(p->job, p->run.to, &marks, e);
    if (rc == 0 && p->summary->pages)
        rc = pages_end(&p->pages, e);
    if (rc == 0)
        rc = rsync_run(p->job, &p->run, e);
    return rc == 0 ? source_wait(p, e) : rc;
}

/* Runs the part of a pass that needs the source. */
static int receive(struct pass *p, struct err *e)
{
    struct err source_err = { 0 };
    int rc = source_open(p, e);

    if (rc < 0)
        return rc;
    p->began_ms = clock_now_ms();
    rc = receive_listings(p, e);
    if (rc == 0)
        rc = check_source(p, e);
    if (rc == 0)
        rc = receive_files(p, e);
    int source_rc = source_close(p, &source_err);
    /* Of the errors on this side, only "unavailable" can be a consequence of the source's. */
    if (source_rc == 0 || (rc < 0 && rc != -ERR_UNAVAILABLE))
        return rc;
    if (p->kind == CONSISTENCY_PAUSED && p->summary != NULL &&
        clock_now_ms() - p->began_ms >= p->summary->pause_ms)
        return job_pause_expired(p->summary->pause_ms, e);
    *e = source_err;
    if (rc == 0 && p->job->grant != NULL)
        return err_wrap(e, source_rc, "the source did not confirm that the volume stayed unused");
    return source_rc;
}

/* Returns a second before which every change to the partial state is on disk. The stamps are put in
 * place right after a sync. */
static time_t synced_until(const char *stamps_path)
{
    struct stat st;

    if (stat(stamps_path, &st) < 0 || st.st_ctim.tv_sec > clock_wall_ns() / TEXT_NS_PER_S)
        return 1;
    return st.st_ctim.tv_sec;
}

static int sync_and_verify(struct pass *p, struct err *e)
{
    ASSERT(p->summary != NULL);
    struct tree_walk walk = { .sync_since = p->synced_until };
    const char *data = p->copy->partial_data;
    int rc = manifest_set_modes(p->job, &p->manifest, data, e);

    if (rc == 0)
        rc = tree_walk(p->job, data, &walk, e);
    if (rc < 0 || p->kind == CONSISTENCY_LIVE || walk.digest == p->summary->digest)
        return rc;
    CLEANUP_FREE char *path = manifest_find_difference(p->job, &p->manifest, data);

    return err_set(
        e, ERR_CONFLICT,
        "the copy differs from volume %.64s%s%s; a process outside its containers may be "
        "writing to it",
        p->job->volume, path != NULL ? " at " : "", path != NULL ? path : "");
}

static int finish(struct pass *p, struct err *e)
{
    struct volumes_job *job = p->job;
    int rc = sync_and_verify(p, e);

    if (rc == 0)
        rc = stamps_commit(p->stamps, e);
    if (rc == 0 && p->kind != CONSISTENCY_LIVE)
        rc = buf_replace_file(p->copy->partial, DESCRIPTION_FILE, p->summary->description, e);
    if (rc == 0 && p->kind != CONSISTENCY_LIVE)
        rc = identity_write(job, p->copy->partial_data, p->copy->partial_data, source_mark(p), e);
    free(job->description);
    job->description = xstrdup(p->summary->description);
    job->result.size_bytes = p->summary->size_bytes;
    job->result.taken_at_ns = p->summary->taken_at;
    job->result.mark = source_mark(p);
    return rc;
}

static int run_pass(struct volumes_job *job, const struct copy *c,
                    Skep__VolumeStep__Consistency kind, struct err *e)
{
    CLEANUP_FREE char *stamps_path = xasprintf("%s/" STAMPS_FILE, c->partial);
    CLEANUP_FREE char *exact_path = xasprintf("%s/" EXACT_FILE, c->partial);
    struct pass p = { .job = job,
                      .copy = c,
                      .kind = kind,
                      .was_exact = unlink(exact_path) == 0,
                      .manifest = manifest_empty(),
                      .stamps = stamps_open(stamps_path, e),
                      .synced_until = synced_until(stamps_path) };
    int rc = p.stamps != NULL ? receive(&p, e) : -e->code;

    if (rc == 0)
        rc = finish(&p, e);
    if (rc == 0 && !p.run.missed_files)
        (void)mknod(exact_path, S_IFREG | 0600, 0); /* or the next pass skips nothing */
    rsync_run_deinit(&p.run);
    stamps_free(p.stamps);
    manifest_deinit(&p.manifest);
    if (p.summary != NULL)
        skep__volume_listing__free_unpacked(p.summary, NULL);
    return rc;
}

/* What changes during the last live pass is copied while the tasks are stopped or paused. So a long
 * pass is followed by another, as long as the passes get much shorter. */
static int run_live_passes(struct volumes_job *job, const struct copy *c, pass_fn *pass,
                           uint64_t *ret_last_ms, struct err *e)
{
    uint64_t former_ms = UINT64_MAX;

    for (unsigned count = 1;; count++) {
        uint64_t began_ms = clock_now_ms();
        int rc = pass(job, c, CONSISTENCY_LIVE, e);
        uint64_t took_ms = clock_now_ms() - began_ms;

        *ret_last_ms = took_ms;
        if (rc < 0 || count == LIVE_PASSES_MAX || took_ms < job->v->o.long_pass_ms ||
            took_ms > former_ms / 2)
            return rc;
        former_ms = took_ms;
    }
}

/* The last live pass shows how long the pause should take. One that takes much longer is given up,
 * and is tried again after more live passes. Its limit then grows, so that every volume gets its
 * copy in the end. A peer that stalls completes no live pass, and so causes no longer pause. */
int run_paused_passes(struct volumes_job *job, const struct copy *c, pass_fn *pass, struct err *e)
{
    const struct volumes_options *o = &job->v->o;

    for (uint64_t limit_ms = o->short_pause_ms;; limit_ms *= PAUSE_GROWTH) {
        uint64_t live_ms = 0;
        int rc = run_live_passes(job, c, pass, &live_ms, e);
        uint64_t began_ms = clock_now_ms();

        if (rc < 0)
            return rc;
        limit_ms = MAX(limit_ms, 2 * live_ms);
        job->pause_ms = (uint32_t)MIN(limit_ms, (uint64_t)o->pause_ms);
        rc = pass(job, c, CONSISTENCY_PAUSED, e);
        bool expired = (rc == -ERR_TIMEOUT || rc == -ERR_UNAVAILABLE) &&
                       clock_now_ms() - began_ms >= job->pause_ms;

        if (!expired || job->pause_ms == o->pause_ms)
            return rc;
    }
}

static int run_passes(struct volumes_job *job, const struct copy *c, struct err *e)
{
    uint64_t live_ms = 0;

    if (job->consistency == CONSISTENCY_LIVE)
        return run_live_passes(job, c, run_pass, &live_ms, e);
    return job->consistency == CONSISTENCY_PAUSED ? run_paused_passes(job, c, run_pass, e)
                                                  : run_pass(job, c, CONSISTENCY_STOPPED, e);
}

static int add_to_manifest(void *ctx, const struct tree_entry *f, struct err *e)
{
    (void)e;
    manifest_add(ctx, f);
    return 0;
}

/* Fills a new partial state from the whole one, so that only the difference has to travel. */
static int seed(struct volumes_job *job, const struct copy *c, struct err *e)
{
    CLEANUP_FREE char *from = xasprintf("%s/" STAMPS_FILE, c->whole);
    CLEANUP_FREE char *to = xasprintf("%s/" STAMPS_FILE, c->partial);
    struct rsync_run run = { .from = c->whole_data, .to = c->partial_data, .peer_fd = -1 };
    struct manifest manifest = manifest_empty();
    struct tree_walk walk = { .on_entry = add_to_manifest, .ctx = &manifest };
    struct tree_walk sync_all = { .sync_since = 1 };
    int rc = tree_walk(job, c->whole_data, &walk, e);

    run.sparse = walk.sparse;
    if (rc == 0)
        rc = check_room(job, c, walk.size_bytes, e);
    if (rc == 0)
        rc = rsync_run(job, &run, e);
    if (rc == 0)
        rc = manifest_set_modes(job, &manifest, c->partial_data, e);
    manifest_deinit(&manifest);
    if (rc == 0)
        rc = tree_walk(job, c->partial_data, &sync_all, e);
    if (rc == 0 && link(from, to) < 0 && errno != ENOENT && errno != EEXIST)
        return err_errno(e, errno, "cannot create %s", to);
    return rc;
}

static int make_partial(const struct copy *c, struct err *e)
{
    const char *const folders[] = { c->partial, c->partial_data };
    int rc = copy_make_folder(c, e);

    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(folders); i++)
        rc = folder_make(folders[i], 0700, e);
    return rc;
}

static int fetch(struct volumes_job *job, struct err *e)
{
    CLEANUP_COPY struct copy c = { 0 };
    int rc = rsync_check(job->v, e);

    if (rc == 0)
        rc = copy_locate(job, &c, e);
    if (rc < 0)
        return rc;
    bool needs_seed = folder_exists(c.whole_data) && !folder_exists(c.partial_data);
    rc = make_partial(&c, e);
    if (rc == 0 && needs_seed)
        rc = seed(job, &c, e);
    if (rc == 0)
        rc = run_passes(job, &c, e);
    if (rc == 0 && job->consistency != CONSISTENCY_LIVE)
        rc = copy_commit(&c, e);
    /* What was copied in vain must not keep the disk full for the host's tasks. */
    if (rc == -ERR_NO_SPACE && remove_tree(job, c.partial, NULL) < 0)
        return rc;
    job->path = xstrdup(c.whole_data);
    return rc;
}

int fetch_remote(struct volumes_job *job, struct err *e)
{
    if (job->grant == NULL && job->expected == NULL)
        return err_set(e, ERR_INVALID, "a fetch needs a grant");
    /* Without a grant the source is this host, whose volume will be set aside. */
    int rc = job->grant != NULL && job->other_id == NULL ? copy_check_name(job, e) : 0;

    return rc < 0 ? rc : fetch(job, e);
}

/* Copies another copy, which a refresh may replace while a slow backup reads the result. */
static int fetch_other(struct volumes_job *job, struct err *e)
{
    CLEANUP_COPY struct copy c = { 0 };
    CLEANUP_COPY struct copy other = { 0 };
    CLEANUP_BUF struct buf description = BUF_INIT(DESCRIPTION_BYTES_MAX);
    int rc = copy_locate(job, &c, e);

    if (rc == 0)
        rc = copy_locate_other(job, &other, e);
    if (rc < 0)
        return rc;
    const struct copy both = { .whole = other.whole,
                               .whole_data = other.whole_data,
                               .partial = c.partial,
                               .partial_data = c.partial_data };
    const struct mark mark = mark_read(other.whole_data);
    CLEANUP_FREE char *path = xasprintf("%s/" DESCRIPTION_FILE, other.whole);
    rc = buf_read_file(&description, path, e);
    if (rc == 0)
        rc = identity_check_copy(job, &mark, e);
    if (rc == 0)
        rc = make_partial(&c, e);
    if (rc == 0)
        rc = seed(job, &both, e);
    job->description = xstrdup(buf_str(&description));
    job->path = xstrdup(c.partial_data);
    job->result.taken_at_ns = mark.written_at_ns;
    return rc;
}

int fetch_local(struct volumes_job *job, struct err *e)
{
    if (job->other_id != NULL)
        return fetch_other(job, e);
    job->consistency = CONSISTENCY_PAUSED;
    return fetch(job, e);
}
