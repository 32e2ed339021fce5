/* Serves one pass of a copy: lists the volume's files, and then gives the stream to rsync. The peer
 * chooses only the kind of pass. */
#include "agentd/volumes/copy/internal.h"

#include <fcntl.h>

#include "agentd/session/core/plain.h"
#include "agentd/volumes/copy/pages.h"
#include "agentd/volumes/copy/stamps.h"
#include "common/clock.h"
#include "common/log.h"

enum { ENTRIES_PER_LISTING = 2048, LARGE_FOLDER_ENTRIES = 100 };

struct pass {
    struct volumes_job *job;
    int fd;
    Skep__VolumeStep__Consistency kind;
    struct engine_volume volume;
    struct mark mark;
    int64_t since_ns;
    unsigned entries, single_syncs;
    bool syncs, needs_full_sync;
    bool pages;
    bool listed; /* the stream now belongs to rsync */
    Skep__VolumeListing listing;
    struct manifest manifest; /* of the entries of that listing */
    uint64_t numbers[2 * ENTRIES_PER_LISTING];
};

static int send_listing(struct pass *p, struct err *e)
{
    manifest_to_listing(&p->manifest, &p->listing);
    int rc = job_send(p->job, p->fd, &p->listing.base, e);

    p->listing.n_stamps = 0;
    manifest_deinit(&p->manifest);
    p->manifest = manifest_empty();
    return rc;
}

static int on_entry(void *ctx, const struct tree_entry *f, struct err *e)
{
    struct pass *p = ctx;

    if (S_ISREG(f->st->st_mode) && p->syncs && !p->needs_full_sync)
        p->needs_full_sync = ++p->single_syncs > SINGLE_SYNCS_MAX || !tree_sync_file(f);
    if (S_ISREG(f->st->st_mode) || f->descendants >= LARGE_FOLDER_ENTRIES) {
        p->numbers[p->listing.n_stamps++] = f->path_hash;
        p->numbers[p->listing.n_stamps++] = f->stamp;
    }
    manifest_add(&p->manifest, f);
    return ++p->entries % ENTRIES_PER_LISTING == 0 ? send_listing(p, e) : 0;
}

static int send_volume(struct pass *p, struct err *e)
{
    struct tree_walk walk = { .on_entry = on_entry, .ctx = p, .stamps_since_ns = p->since_ns };
    struct rsync_run run = { .from = p->volume.path,
                             .peer_fd = p->fd,
                             .remote = p->job->stream != NULL,
                             .live = p->kind == CONSISTENCY_LIVE };
    int64_t taken_at_ns = clock_wall_ns();
    int rc = tree_walk(p->job, p->volume.path, &walk, e);

    if (rc == 0 && p->needs_full_sync)
        rc = tree_sync(p->volume.path, e);
    if (rc < 0)
        return rc;
    CLEANUP_FREE char *id_range = copies_id_range(p->job, &p->volume.place, p->volume.path);
    Skep__FoundMark found = mark_found(&p->mark);
    p->listing.mark = &found;
    p->listing.id_range = id_range;
    p->listing.last = true;
    p->listing.digest = walk.digest;
    p->listing.size_bytes = walk.size_bytes;
    p->listing.sparse = walk.sparse;
    p->listing.taken_at = taken_at_ns;
    p->listing.description = p->volume.description;
    p->listing.pause_ms = p->job->pause_ms;
    p->listing.pages = p->pages;
    p->listed = true;
    rc = send_listing(p, e);
    if (rc == 0 && p->pages)
        rc = pages_serve(p->job, p->fd, p->volume.path, e);
    if (rc == 0)
        rc = rsync_run(p->job, &run, e);
    if (rc == 0 && p->kind != CONSISTENCY_LIVE) /* a container may have started meanwhile */
        rc =
            p->kind == CONSISTENCY_PAUSED ? pause_check(p->job, e) : engine_check_unused(p->job, e);
    return rc;
}

static bool is_in_memory(const char *path)
{
    CLEANUP_CLOSE int fd = open(path, O_PATH | O_CLOEXEC);

    return !stamps_show_writes(fd);
}

static int serve(struct pass *p, struct err *e)
{
    struct volumes_job *job = p->job;

    if (p->kind != CONSISTENCY_LIVE && p->kind != CONSISTENCY_STOPPED &&
        (p->kind != CONSISTENCY_PAUSED || job->consistency != CONSISTENCY_PAUSED))
        return err_set(e, ERR_PERMISSION, "this transfer may not pause the containers of volume %s",
                       job->volume);
    int rc = rsync_check(job->v, e);
    if (rc == 0)
        rc = engine_volume_need(job, &p->volume, e);
    if (rc == 0)
        rc = identity_confirm(job, p->volume.path, &p->mark, e);
    if (rc < 0)
        return rc;
    /* A write through mmap changes a file's times only if the page was clean. After the sync all
     * pages are, so every later write shows in the stamps. Pages that reach no disk never become
     * clean, so all such files count as changed. A live pass syncs while it lists the files. */
    const bool is_live = p->kind == CONSISTENCY_LIVE;

    p->syncs = is_live && !identity_is_rescued(job, p->volume.path);
    p->since_ns = is_in_memory(p->volume.path) || (is_live && !p->syncs) ? 0 : clock_wall_ns();
    if (p->kind == CONSISTENCY_STOPPED)
        rc = engine_check_unused(job, e);
    else if (p->kind == CONSISTENCY_PAUSED)
        rc = tree_sync(p->volume.path, e);
    if (rc == 0 && p->kind == CONSISTENCY_PAUSED)
        rc = pause_begin(job, e);
    if (rc < 0)
        return rc;
    rc = send_volume(p, e);
    if (p->kind == CONSISTENCY_PAUSED)
        rc = pause_end(job, rc, e);
    return rc;
}

int serve_pass(struct volumes_job *job, int fd, bool *ret_told, struct err *e)
{
    ProtobufCMessage *request = job_receive(job, fd, &skep__volume_pass__descriptor, e);
    Skep__VolumeListing failure = SKEP__VOLUME_LISTING__INIT;

    *ret_told = false;
    if (request == NULL)
        return -e->code;
    CLEANUP_FREE struct pass *p = xcalloc(1, sizeof(*p));

    p->job = job;
    p->fd = fd;
    p->kind = ((Skep__VolumePass *)request)->consistency;
    p->pages = ((Skep__VolumePass *)request)->pages;
    job->pause_ms = ((Skep__VolumePass *)request)->pause_ms;
    if (job->pause_ms == 0 || job->pause_ms > job->v->o.pause_ms)
        job->pause_ms = job->v->o.pause_ms;
    skep__volume_listing__init(&p->listing);
    p->listing.stamps = p->numbers;
    p->manifest = manifest_empty();
    protobuf_c_message_free_unpacked(request, NULL);
    int rc = serve(p, e);
    engine_volume_deinit(&p->volume);
    manifest_deinit(&p->manifest);
    if (rc < 0 && !p->listed) {
        failure.error_code = (uint32_t)-rc;
        failure.error = e->message;
        *ret_told = job_send(job, fd, &failure.base, NULL) == 0;
    }
    return rc;
}

int serve_stream(struct volumes_job *job, struct err *e)
{
    char quoted[PLAIN_QUOTABLE_MAX];
    bool told = false;
    int rc = serve_pass(job, transfer_fd(job->stream), &told, e);

    if (rc < 0)
        log_warn("volume.serve", "volume=%s error=\"%s\"", job->volume,
                 plain_quotable(quoted, e->message));
    /* The target takes an orderly end as the confirmation that its copy is consistent. */
    if (rc < 0 && !told)
        transfer_abort(job->stream);
    transfer_close(TAKE_PTR(job->stream));
    return rc;
}
