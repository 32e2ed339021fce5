/* Implements `volume verify`: has a mirror's copies compared, and tells the result. */
#include "common/model/comparison.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/show/screen.h"
#include "ctl/watch/watch.h"
#include "proto/volume_moves.pb-c.h"

enum { LOOK_MS = 1000 };

struct follower {
    struct ctl *c;
    struct screen screen;
    const Skep__VolumeVerifyResponse *begun;
    int status;
};

static int conclude(const struct follower *f, const Skep__Mirror *m)
{
    struct ctl *c = f->c;

    if (m == NULL || m->compared == NULL || m->compared->started_at < f->begun->started_at)
        return ctl_fail(c, "the comparison was given up, because the second copy is gone");
    const Skep__MirrorFindings *found = comparison_findings(m->compared->findings);

    if (found->used_bytes > 0 && m->difference != NULL)
        return ctl_fail(c, "%s. The copies are equal now.", comparison_report(&c->arena, m));
    if (found->free_bytes > 0)
        (void)fprintf(c->out, "%s of unused blocks differed, which is harmless.\n",
                      size_text(&c->arena, found->free_bytes));
    (void)fprintf(c->out, "The copies are equal.\n");
    return 0;
}

static int look(struct watch *w, struct context *scratch, struct err *e)
{
    struct follower *f = w->ctx;
    struct objects mirrors;
    int rc = mirror_view_list(scratch, &mirrors, e);

    if (rc < 0)
        return rc;
    const Skep__Mirror *m = mirror_view_get(&mirrors, f->begun->mirror_id);

    if (m == NULL || m->comparing == NULL ||
        (m->comparing->started_at != f->begun->started_at && m->equal_at >= f->begun->started_at)) {
        f->status = conclude(f, m);
        w->done = true;
        return 0;
    }
    const Skep__MirrorFindings *found = comparison_findings(m->comparing->findings);

    screen_say(&f->screen, m->spec->annotations->name, "compared %s of %s%s",
               size_text(scratch->arena, found->done_bytes),
               size_text(scratch->arena, m->size_bytes),
               comparison_favours_standby(m) ? "; waiting to change hosts, see 'ctl status'"
               : !mirror_side_is_current(mirror_standby_side(m))
                   ? "; waiting for the second copy to catch up"
                   : "");
    w->done = found->error[0] != '\0';
    return w->done ? err_set(e, ERR_IO, "the comparison does not advance: %s", found->error) : 0;
}

static int volume_verify(struct ctl *c)
{
    Skep__VolumeVerifyRequest body = SKEP__VOLUME_VERIFY_REQUEST__INIT;
    struct follower f = { .c = c, .screen = screen_of(c, flags_bool(c->flags, "quiet")) };
    struct watch w = { .look = look, .ctx = &f, .pause_ms = LOOK_MS, .catch_interrupt = true };
    ProtobufCMessage *answer = NULL;
    struct err e = { 0 };

    body.ref = arena_strdup(&c->arena, flags_arg(c->flags, 0));
    body.keep_active = flags_bool(c->flags, "keep-active");
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = context_send(ctl_context(c), METHOD(VOLUME_VERIFY), &body.base, &answer, &e);

    if (rc < 0 || flags_bool(c->flags, "detach"))
        return rc < 0 ? ctl_error(c, rc, &e) : 0;
    f.begun = (const Skep__VolumeVerifyResponse *)answer;
    rc = watch_run(ctl_context(c), &w, &e, "the comparison of volume %s", body.ref);
    if (rc == 0)
        return f.status;
    (void)fprintf(c->out, "The comparison continues; `ctl volume inspect %s` shows it.\n",
                  body.ref);
    return rc == -ERR_CANCELED ? CMD_EXIT_FAILED : ctl_error(c, rc, &e);
}

/* clang-format off */
const struct cmd command_volume_verify = {
    .name = "volume verify", .run = volume_verify, ARGS(1, 1, "VOLUME"), .complete = "volume",
    .summary = "Compare the two copies of a volume's mirror, and repair differences",
    .details = "Compares the whole mirror while its tasks run. A comparison that is under way begins again. "
               "Exits with 1 if used blocks differed, even though they were repaired.",
    OPTIONS(BOOL("detach", 'd', "Exit immediately instead of waiting for the end"),
            BOOL("keep-active", 0, "Keep the active host's version even if only that host was interrupted"),
            BOOL("quiet", 'q', "Suppress progress output")),
};
/* clang-format on */
