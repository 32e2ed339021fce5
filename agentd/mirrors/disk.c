/* Drives one disk: gathers its facts, asks core/side.h, and runs each action as a job. What is read
 * here on the loop comes from the kernel's memory, also while the disk is frozen. */
#include "agentd/mirrors/internal.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agentd/mirrors/compare.h"
#include "agentd/session/core/plain.h"
#include "common/backoff.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/message.h"
#include "common/model/mirror.h"
#include "common/random.h"

enum {
    RETRY_MS = 200,
    RETRY_MS_MAX = 10 * 1000,
    MOUNT_MS = 20 * 1000, /* a mount that takes longer is reported */
    ERROR_KEPT_MS = 5000,
    LET_GO_MS = 2000,
    MEASURE_MS = 3000,
    FLUSH_MS = 800, /* with the wait for the next look, about once a second */
};

static const struct {
    const char *name;
    int (*run)(struct work *w, struct err *e);
    uint32_t rest_ms; /* after a success, so that an action without effect is not repeated fast */
} actions[SIDE_ACTION_COUNT] = {
    [SIDE_STORE] = { "store", files_store, 0 },
    [SIDE_CREATE] = { "create", files_create, RETRY_MS },
    [SIDE_GROW_FILES] = { "grow_files", files_grow, RETRY_MS },
    [SIDE_ATTACH] = { "attach", drbd_attach, 2000 },
    [SIDE_CONNECT] = { "connect", drbd_connect, 1000 },
    [SIDE_READ_STAMP] = { "read_stamp", stamp_read, 0 },
    [SIDE_RENEW] = { "renew", drbd_renew, RETRY_MS },
    [SIDE_TUNE] = { "tune", drbd_tune, RETRY_MS },
    [SIDE_DISCONNECT] = { "disconnect", drbd_disconnect, RETRY_MS },
    [SIDE_PROMOTE] = { "promote", drbd_change, RETRY_MS },
    [SIDE_PROMOTE_ALONE] = { "promote_alone", drbd_promote_alone, RETRY_MS },
    [SIDE_SUSPEND] = { "suspend", drbd_change, RETRY_MS },
    [SIDE_RESUME] = { "resume", drbd_change, RETRY_MS },
    [SIDE_RESIZE] = { "resize", drbd_resize, RETRY_MS },
    [SIDE_ABORT] = { "abort", drbd_abort, RETRY_MS },
    [SIDE_DEMOTE] = { "demote", drbd_change, RETRY_MS },
    [SIDE_DOWN] = { "down", drbd_down, RETRY_MS },
    [SIDE_DELETE] = { "delete", files_delete, RETRY_MS },
    [SIDE_MOUNT] = { "mount", file_system_mount, RETRY_MS },
    [SIDE_GROW_FILE_SYSTEM] = { "grow_file_system", file_system_grow, RETRY_MS },
    [SIDE_UNMOUNT] = { "unmount", file_system_unmount, RETRY_MS },
    [SIDE_FLUSH] = { "flush", stamp_flush, FLUSH_MS },
    [SIDE_STAMP] = { "stamp", stamp_write, FLUSH_MS },
};

/* ---- actions ---- */

static struct work **lane_of(struct disk *d, enum side_action action)
{
    return action == SIDE_STAMP   ? &d->stamp_work
           : action == SIDE_FLUSH ? &d->flush_work
           : action >= SIDE_MOUNT ? &d->file_system_work
                                  : &d->device_work;
}

static bool file_system_is_busy(const struct disk *d)
{
    return d->file_system_work != NULL || d->flush_work != NULL || d->stamp_work != NULL;
}

static void work_free(void *work)
{
    struct work *w = work;

    if (w->assignment != NULL)
        message_free((ProtobufCMessage *)w->assignment);
    message_free((ProtobufCMessage *)w->record.assignment);
    arena_deinit(&w->arena);
    free(w);
}

static void work_run(void *work, struct job *job)
{
    struct work *w = work;

    w->cancel_fd = job_cancel_fd(job);
    w->rc = actions[w->action].run(w, &w->err);
    if (w->action == SIDE_UNMOUNT || w->action == SIDE_DEMOTE)
        w->rc = file_system_blame(device_number_of(&w->found), w->rc, &w->err);
    if (w->action < SIDE_MOUNT)
        w->found = files_find(w->folder, w->link_file);
}

static void note_result(struct disk *d, const struct work *w)
{
    struct attempts *t = &d->attempts[w->action];
    const char *name = actions[w->action].name;
    uint64_t now_ms = loop_now_ms(d->mirrors->o.loop);
    char quotable[PLAIN_QUOTABLE_MAX];

    if (w->rc == 0) {
        *t = (struct attempts){ .rest_until_ms = now_ms + actions[w->action].rest_ms };
        /* A link that the peer refuses is made again every second. */
        if (w->action != SIDE_CONNECT && w->action < SIDE_FLUSH)
            log_info("mirror.action", "mirror=%s action=%s epoch=%" PRIu64, d->mirror.s, name,
                     w->assignment != NULL ? w->assignment->epoch : 0);
        return;
    }
    t->rest_until_ms = now_ms + backoff_ms(t->failures++, RETRY_MS, RETRY_MS_MAX);
    plain_format(t->error, sizeof(t->error), "%s", err_message(&w->err, w->rc));
    (void)plain_quotable(quotable, t->error);
    if (t->failures == 1)
        log_info("mirror.retry", "mirror=%s action=%s error=\"%s\"", d->mirror.s, name, quotable);
    if (t->failures == FAILURES_SHOWN)
        log_warn("mirror.retry", "mirror=%s action=%s error=\"%s\"", d->mirror.s, name, quotable);
}

static void note_success(struct side_proof *p, const struct work *w)
{
    p->dialed |= w->action == SIDE_CONNECT;
    p->tuned |= w->action == SIDE_TUNE;
    if (w->action == SIDE_READ_STAMP)
        side_proof_on_read(p, &w->drbd, &w->stamp, random_u64());
    if (w->action == SIDE_STAMP)
        side_proof_on_written(p, &w->stamp, w->stamp_offset);
    if (w->action == SIDE_RENEW)
        p->renewed_since = w->assignment->own->since;
}

static void work_done(void *work)
{
    struct work *w = work;
    struct disk *d = w->disk;

    *lane_of(d, w->action) = NULL;
    if (w->rc == 0)
        note_success(&d->proof, w);
    if (w->action < SIDE_MOUNT)
        d->found = w->found;
    if (w->rc == 0 && (w->action == SIDE_STORE || w->action == SIDE_DELETE)) {
        message_free((ProtobufCMessage *)d->record.assignment);
        d->record = w->record;
        w->record.assignment = NULL;
    }
    if (w->rc == 0 && w->action == SIDE_GROW_FILE_SYSTEM)
        d->grown_bytes = w->device_bytes;
    note_result(d, w);
    mirrors_wake(d->mirrors);
    work_free(w);
}

static Skep__MirrorAssignment *clone_of(const Skep__MirrorAssignment *a, bool with_key)
{
    if (a == NULL)
        return NULL;
    Skep__MirrorAssignment shallow = *a;

    if (!with_key)
        shallow.link_key = (ProtobufCBinaryData){ 0 };
    return (Skep__MirrorAssignment *)message_clone(&shallow.base);
}

static struct work *work_new(struct disk *d, const struct side_facts *f, enum side_action action)
{
    const struct mirrors *m = d->mirrors;
    CLEANUP_FREE char *mount_point = mirrors_path(m, d->mirror.s);
    CLEANUP_FREE char *link_file = link_file_of(m->run, d->id.s);
    struct work *w = xcalloc(1, sizeof(*w));

    w->action = action;
    w->disk = d;
    w->folder = arena_printf(&w->arena, "%s/%s", m->folder, d->id.s);
    w->mount_point = arena_strdup(&w->arena, mount_point);
    w->link_file = arena_strdup(&w->arena, link_file);
    w->state_dir = arena_strdup(&w->arena, m->o.state_dir);
    w->resource = arena_printf(&w->arena, RESOURCE_PREFIX "%s", d->id.s);
    w->drbd = f->drbd;
    w->found = d->found;
    w->device_bytes = f->device_bytes;
    w->failures = d->attempts[action].failures;
    w->stamp = side_proof_next(&d->proof, &f->drbd, clock_wall_ns());
    w->assignment = action == SIDE_CONNECT || action == SIDE_TUNE
                        ? clone_of(side_confirmed(f), true)
                    : action == SIDE_STORE ? clone_of(side_to_store(f), false)
                                           : clone_of(f->stored, false);
    if (action == SIDE_STORE)
        w->record =
            (struct record){ clone_of(w->assignment, false), d->record.serial + 1, d->failed };
    return w;
}

/* The link leads a restarted agent to the disks even while the engine does not answer. */
static int prepare_host(struct mirrors *m, const struct work *w, struct err *e)
{
    CLEANUP_FREE char *link = xasprintf("%s/disks", m->run);

    if (w->action == SIDE_ATTACH && ((mkdir(m->run, S_IRWXU) < 0 && errno != EEXIST) ||
                                     (symlink(m->folder, link) < 0 && errno != EEXIST)))
        return err_errno(e, errno, "create %s", link);
    if (w->action != SIDE_CONNECT || w->assignment == NULL || !w->assignment->encrypted)
        return 0;
    m->guards_tunnels = true;
    return tunnel_guard(true, e);
}

static struct work *start(struct disk *d, const struct side_facts *f, enum side_action action)
{
    if (action == SIDE_NONE)
        return NULL;
    struct work *w = work_new(d, f, action);

    if (prepare_host(d->mirrors, w, &w->err) == 0)
        w->job = job_launch(d->mirrors->o.loop, work_run, work_done, w, &w->err);
    if (w->job != NULL)
        return w;
    w->rc = -ERR_IO;
    note_result(d, w);
    work_free(w);
    return NULL;
}

/* ---- facts ---- */

static uint64_t lasting_ms(bool holds, uint64_t *since_ms, uint64_t now_ms)
{
    if (!holds || *since_ms == 0)
        *since_ms = holds ? now_ms : 0;
    return holds ? now_ms - *since_ms : 0;
}

static void look_at_mount(const struct disk *d, struct side_facts *f)
{
    CLEANUP_FREE char *path = mirrors_path(d->mirrors, d->mirror.s);
    struct stat st;

    /* A look would make the file system busy for umount. */
    if (d->file_system_work != NULL && d->file_system_work->action != SIDE_GROW_FILE_SYSTEM)
        return;
    f->has_mount_point = stat(path, &st) == 0;
    f->mounted = f->has_mount_point && st.st_dev == device_number_of(&d->found);
}

static struct side_facts facts_of(struct disk *d, const char *proc, uint64_t now_ms)
{
    struct side_facts f = {
        .stored = d->record.assignment,
        .given = d->given,
        .closing = d->mirrors->is_outside || d->mirrors->shuts_down,
        .leaving = d->mirrors->is_leaving,
        .failed = d->failed,
        .stored_failed = d->record.failed,
        .has_files = d->found.has_files,
        .detached_disk = d->found.detached_disk,
        .has_loops = d->found.data_loop >= 0 || d->found.meta_loop >= 0,
        .file_system_busy = file_system_is_busy(d),
        .attachment = d->found.attachment,
        .file_bytes = d->found.file_bytes,
        .grown_bytes = d->grown_bytes,
        .link_digest = d->found.link_digest,
    };

    if (d->found.data_loop >= 0)
        f.drbd = drbd_state_parse(proc, minor_of(&d->found));
    if (f.drbd.exists)
        f.device_bytes = drbd_device_bytes(&d->found);
    if (f.drbd.primary && d->mirror.s[0] != '\0')
        look_at_mount(d, &f);
    f.damaged = f.drbd.primary && file_system_is_damaged(&d->found);
    f.unlinked_ms =
        lasting_ms(f.drbd.exists && f.drbd.link < DRBD_SYNCING, &d->unlinked_since_ms, now_ms);
    f.waiting_ms = lasting_ms(f.drbd.link == DRBD_WAITING, &d->waiting_since_ms, now_ms);
    f.verifying_ms = lasting_ms(f.drbd.verifying, &d->comparer.verifying_since_ms, now_ms);
    f.suspended_ms = lasting_ms(f.drbd.suspended, &d->suspended_since_ms, now_ms);
    for (int i = 0; i < SIDE_ACTION_COUNT; i++)
        f.resting |= (uint32_t)(now_ms < d->attempts[i].rest_until_ms) << i;
    if (d->comparer.slice != NULL || f.drbd.verifying) /* DRBD would refuse */
        f.resting |= UINT32_C(1) << SIDE_RESIZE;
    /* A node that was removed has no address. */
    if (f.stored != NULL && f.stored->peer_address[0] == '\0')
        f.resting |= UINT32_C(1) << SIDE_CONNECT;
    side_proof_follow(&d->proof, f.stored, &f.drbd, d->stamp_work != NULL);
    f.proof = d->proof;
    counters_watch(d, &f.drbd, now_ms);
    f.progress = d->hang.verdict;
    d->failed = f.failed = side_has_failed(&f);
    return f;
}

/* ---- what others learn ---- */

static bool lacks_inodes(const struct disk *d)
{
    CLEANUP_FREE char *path = mirrors_path(d->mirrors, d->mirror.s);
    struct statvfs fs;

    return statvfs(path, &fs) == 0 && fs.f_ffree < fs.f_files / 100;
}

static const char *error_of(struct disk *d, const struct side_facts *f, struct arena *a,
                            uint64_t now_ms, protobuf_c_boolean *ret_only_link)
{
    bool awaits = side_awaits_file_system(f);
    bool is_late = lasting_ms(awaits, &d->unmounted_since_ms, now_ms) >= MOUNT_MS;

    if (f->progress == MIRROR_PROGRESS(HANGS))
        return "its disk hangs, and has completed nothing for 15 seconds or more";
    for (int i = 0; i < SIDE_ACTION_COUNT; i++) {
        struct attempts *t = &d->attempts[i];
        const struct work *w = *lane_of(d, (enum side_action)i);

        /* An action that was not tried again is no longer needed. */
        if (w == NULL && now_ms > t->rest_until_ms + ERROR_KEPT_MS)
            t->failures = 0;
        if (t->failures >= FAILURES_SHOWN)
            return t->error;
    }
    if (f->failed)
        return "its disk has failed; the host's kernel log says how";
    if (awaits && (f->damaged || is_late))
        return "its file system is being checked and repaired; the tasks start when that has ended";
    if (side_is_usable(f) && lacks_inodes(d))
        return "it has no room for more files; delete some, or give the mirror a larger size";
    *ret_only_link = side_peer_is_silent(f);
    if (!*ret_only_link)
        return "";
    return arena_printf(
        a, "it has no link to %.64s; if that node is up, open %u/%s between the two%s",
        f->stored->peer->hostname, f->stored->port, f->stored->encrypted ? "udp" : "tcp",
        f->stored->encrypted ? ", and admit the devices skm*" : "");
}

static void measure(const struct disk *d, Skep__MirrorStatus *status)
{
    CLEANUP_FREE char *path = mirrors_path(d->mirrors, d->mirror.s);
    struct statvfs fs;

    if (!status->mounted || statvfs(path, &fs) < 0)
        return;
    status->used_bytes = (uint64_t)(fs.f_blocks - fs.f_bfree) * fs.f_frsize;
    status->free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
    status->used_inodes = fs.f_files - fs.f_ffree;
    status->free_inodes = fs.f_ffree;
}

/* Figures alone change a status only every few seconds. */
static bool update_status(struct disk *d, const struct side_facts *f, uint64_t now_ms)
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__MirrorStatus status, *old = d->status;

    if (!side_status(f, &status)) {
        d->status = NULL;
        free(old);
        return old != NULL;
    }
    status.error = (char *)error_of(d, f, &a, now_ms, &status.lacks_only_link);
    status.findings = d->comparer.findings;
    status.marked = status.findings != NULL && f->drbd.unsynced_bytes > 0;
    if (old != NULL && now_ms < d->measure_ms) {
        Skep__MirrorStatus plain = *old;

        plain.used_bytes = plain.free_bytes = plain.used_inodes = plain.free_inodes = 0;
        plain.unsynced_bytes = status.unsynced_bytes;
        plain.stamp = plain.stamp != NULL && status.stamp != NULL ? status.stamp : plain.stamp;
        if (message_equal(&plain.base, &status.base))
            return false;
    }
    d->measure_ms = now_ms + MEASURE_MS;
    measure(d, &status);
    if (old != NULL && message_equal(&old->base, &status.base))
        return false;
    if (status.frozen && status.primary && (old == NULL || !old->frozen))
        log_warn("mirror.frozen", "mirror=%s next=\"writes wait for the leader\"", d->mirror.s);
    d->status = (Skep__MirrorStatus *)message_clone(&status.base);
    free(old);
    return true;
}

/* A callback may replace the assignment that f points to, so nothing reads f after one. */
static void tell_users(struct disk *d, const struct side_facts *f, bool was_usable, uint64_t now_ms)
{
    const struct mirrors_options *o = &d->mirrors->o;

    if (d->usable && !was_usable) {
        o->on_mounted(o->ctx, d->mirror.s);
    } else if (!d->usable && (was_usable || (side_must_let_go(f) && now_ms >= d->let_go_ms))) {
        d->let_go_ms = now_ms + LET_GO_MS;
        o->on_let_go(o->ctx, d->mirror.s);
    }
}

bool disk_drive(struct disk *d, const char *proc, uint64_t now_ms)
{
    struct side_facts f = facts_of(d, proc, now_ms);
    bool was_usable = d->usable;
    bool changed = update_status(d, &f, now_ms) || d->frozen != f.drbd.suspended;

    (void)pthread_mutex_lock(&d->mirrors->lock);
    d->usable = side_is_usable(&f);
    d->frozen = f.drbd.suspended;
    (void)pthread_mutex_unlock(&d->mirrors->lock);
    if (d->file_system_work == NULL)
        d->file_system_work = start(d, &f, side_next_for_file_system(&f));
    if (d->flush_work == NULL)
        d->flush_work = start(d, &f, side_next_flush(&f));
    if (d->stamp_work == NULL)
        d->stamp_work = start(d, &f, side_next_stamp(&f));
    f.file_system_busy = file_system_is_busy(d);
    if (d->device_work == NULL)
        d->device_work = start(d, &f, side_next_for_device(&f));
    compare_drive(d, &f, now_ms);
    tell_users(d, &f, was_usable, now_ms);
    return changed;
}

/* ---- life ---- */

bool disk_is_down(const struct disk *d)
{
    return d->device_work == NULL && !file_system_is_busy(d) && d->found.data_loop < 0 &&
           d->found.meta_loop < 0;
}

struct disk *disk_new(struct mirrors *m, const char *id)
{
    struct disk *d = xcalloc(1, sizeof(*d));

    d->mirrors = m;
    d->id = id_from_str(id);
    d->found = (struct found){ .data_loop = -1, .meta_loop = -1 };
    return d;
}

void disk_free(struct disk *d)
{
    struct work *const works[] = { d->device_work, d->file_system_work, d->flush_work,
                                   d->stamp_work };

    for (size_t i = 0; i < ARRAY_LEN(works); i++)
        if (works[i] != NULL)
            job_abandon(works[i]->job, ABANDON_MS, work_free);
    (void)storage_pass_flushes(d->found.data_loop, true); /* an older agent may come next */
    message_free((ProtobufCMessage *)d->given);
    message_free((ProtobufCMessage *)d->record.assignment);
    compare_end(d);
    free(d->status);
    free(d);
}
