/* Runs DRBD's verification, with one job for each slice. A host's mirrors share its disk, so they
 * take turns, and rest while any of them is written to. */
#include "agentd/mirrors/compare.h"

#include <inttypes.h>

#include "agentd/mirrors/core/slices.h"
#include "common/backoff.h"
#include "common/clock.h"
#include "common/message.h"

enum { RETRY_MS = 2000, RETRY_MS_MAX = 60 * 1000 };

static int verify(struct slice *s, struct err *e)
{
    struct work *w = &s->w;
    const uint64_t began_ms = clock_now_ms(), end = s->start_bytes + s->bytes;
    int rc = RUN(w, e, DRBDSETUP, "verify", arena_printf(&w->arena, "%u", minor_of(&w->found)),
                 arena_printf(&w->arena, "--start=%" PRIu64 "s", s->start_bytes / SECTOR_BYTES),
                 arena_printf(&w->arena, "--stop=%" PRIu64 "s", end / SECTOR_BYTES));

    for (enum slice_state state = SLICE_RUNS; rc == 0 && state == SLICE_RUNS;) {
        const struct drbd_state now = drbd_state_now(w);

        state = slice_judge(&w->drbd, &now, s->bytes);
        s->marked_bytes = slice_marks(&w->drbd, &now, s->marked_bytes);
        s->took_ms = clock_now_ms() - began_ms;
        /* The wait also follows the end, because the last blocks are marked after their reading. */
        if (state == SLICE_ABORTED || job_is_canceled(w->cancel_fd, SLICE_LOOK_MS))
            rc = err_set(e, ERR_UNAVAILABLE, "the link breaks while the copies are compared");
        else if (s->took_ms > SLICE_LIMIT_MS)
            rc = err_set(e, ERR_TIMEOUT, "DRBD's verification stalls");
    }
    return rc;
}

static void slice_run(void *slice, struct job *job)
{
    struct slice *s = slice;
    struct work *w = &s->w;

    w->cancel_fd = job_cancel_fd(job);
    w->rc = verify(s, &w->err);
    const struct drbd_state now = drbd_state_now(w);

    s->marked_bytes = slice_marks(&w->drbd, &now, s->marked_bytes);
    if (w->rc == 0 && (s->marked_bytes > 0 || now.unsynced_bytes > 0))
        w->rc = blocks_examine(s, s->marked_bytes, &w->err);
    /* The next link overwrites these blocks unexamined, and a second try would find them equal. */
    if (w->rc < 0 && !job_is_canceled(w->cancel_fd, 0))
        s->findings->used_bytes += s->marked_bytes;
}

static void slice_free(void *slice)
{
    arena_deinit(&((struct slice *)slice)->w.arena);
    free(slice);
}

static void keep(struct comparer *c, const Skep__MirrorFindings *findings)
{
    free(c->findings);
    c->findings = (Skep__MirrorFindings *)message_clone(&findings->base);
}

static void slice_done(void *slice)
{
    struct slice *s = slice;
    struct mirrors *m = s->w.disk->mirrors;
    struct comparer *c = &s->w.disk->comparer;
    uint64_t now_ms = loop_now_ms(m->o.loop);
    const bool gently = s->w.disk->given != NULL && s->w.disk->given->compare_gently;

    m->next_slice_ms = now_ms + slice_rest_ms(s->took_ms, gently || m->written_since_slice);
    m->written_since_slice = false;
    c->slice = NULL;
    c->bytes = slice_next_bytes(s->bytes, s->took_ms);
    c->due_ms = now_ms + (s->w.rc < 0 ? backoff_ms(c->failures++, RETRY_MS, RETRY_MS_MAX) : 0);
    if (s->w.rc == 0) {
        c->failures = 0;
        s->findings->done_bytes += s->bytes;
        s->findings->complete = s->findings->done_bytes >= s->w.device_bytes;
    }
    s->findings->error = c->failures >= FAILURES_SHOWN ? s->w.err.message : (char *)"";
    keep(c, s->findings);
    mirrors_wake(m);
    slice_free(s);
}

static bool has_turn(const struct disk *d, uint64_t now_ms)
{
    for (size_t i = 0; i < d->mirrors->count; i++) {
        const struct comparer *other = &d->mirrors->disks[i]->comparer;

        if (other->slice != NULL || (other->waits && other->due_ms < d->comparer.due_ms))
            return false;
    }
    return now_ms >= MAX(d->mirrors->next_slice_ms, d->comparer.due_ms);
}

static void start(struct disk *d, const struct side_facts *f)
{
    struct comparer *c = &d->comparer;
    struct slice *s = xcalloc(1, sizeof(*s));

    s->w = (struct work){
        .disk = d, .drbd = f->drbd, .found = d->found, .device_bytes = f->device_bytes
    };
    s->w.folder = arena_printf(&s->w.arena, "%s/%s", d->mirrors->folder, d->id.s);
    s->findings = (Skep__MirrorFindings *)message_clone_arena(&s->w.arena, &c->findings->base);
    s->start_bytes = MIN(c->findings->done_bytes, f->device_bytes);
    s->bytes = MAX(c->bytes, (uint64_t)SLICE_BYTES_MIN);
    s->bytes = MIN(s->bytes, f->device_bytes - s->start_bytes);
    s->w.job = job_launch(d->mirrors->o.loop, slice_run, slice_done, s, NULL);
    if (s->w.job != NULL)
        c->slice = s;
    else
        slice_free(s);
}

void compare_drive(struct disk *d, const struct side_facts *f, uint64_t now_ms)
{
    const Skep__MirrorFindings *told = f->given != NULL ? f->given->compare : NULL;
    /* A side that has taken over may still have a difference to report. */
    const bool ends = told == NULL && (f->given == NULL || !f->given->active || f->given->remove);
    struct comparer *c = &d->comparer;

    d->mirrors->written_since_slice |= f->drbd.written_kib != c->written_kib;
    c->written_kib = f->drbd.written_kib;
    if (c->slice != NULL && (ends || f->closing)) {
        job_cancel(c->slice->w.job);
    } else if (ends) {
        free(TAKE_PTR(c->findings));
    } else if (c->slice == NULL && slice_adopts(c->findings, told)) {
        keep(c, told);
        c->findings->complete = false; /* in an order, it may only mean a pause */
    }
    c->waits = d->device_work == NULL && f->device_bytes > 0 && slice_is_due(f, c->findings);
    if (c->waits && has_turn(d, now_ms))
        start(d, f);
}

void compare_end(struct disk *d)
{
    if (d->comparer.slice != NULL)
        job_abandon(d->comparer.slice->w.job, ABANDON_MS, slice_free);
    free(d->comparer.findings);
}
