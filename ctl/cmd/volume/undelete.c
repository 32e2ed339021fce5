/* Implements `volume undelete`. */
#include <string.h>

#include "common/model/deleted_data.h"
#include "common/text.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/volume_view.h"
#include "ctl/watch/watch.h"

enum { LOOK_MS = 250 };

struct follower {
    struct ctl *c;
    struct strings copies, ended; /* IDs of deleted data, and of operations that are no news */
    struct strings filled;        /* names of the volumes that had data */
    bool replaced;
    int status;
};

static int look(struct watch *w, struct context *scratch, struct err *e)
{
    struct follower *f = w->ctx;
    struct objects all;
    int rc = volume_list(scratch, &all, e);

    w->done = rc == 0;
    for (size_t i = 0; i < all.count; i++) {
        const Skep__Volume *v = all.items[i]->volume;
        const Skep__VolumeOperation *op = v->last_move;

        w->done &= v->operation == NULL || !strings_has(&f->copies, v->operation->copy_id);
        if (op == NULL || !strings_has(&f->copies, op->copy_id) || strings_has(&f->ended, op->id))
            continue;
        strings_add(&f->c->arena, &f->ended, arena_strdup(&f->c->arena, op->id));
        f->replaced |= strings_has(&f->filled, v->spec->annotations->name);
        if (op->error[0] != '\0')
            f->status =
                ctl_fail(f->c, "volume %s is not back: %s", v->spec->annotations->name, op->error);
        else
            (void)fprintf(f->c->out, "Volume %s is back on %s\n", v->spec->annotations->name,
                          v->holder->hostname);
    }
    return rc;
}

static int volume_undelete(struct ctl *c)
{
    Skep__VolumeUndeleteRequest body = SKEP__VOLUME_UNDELETE_REQUEST__INIT;
    const char *since = flags_string(c->flags, "since");
    struct follower f = { .c = c };
    struct watch w = { .look = look, .ctx = &f, .pause_ms = LOOK_MS };
    struct objects all = { 0 };
    struct err e = { 0 };

    if (since[0] != '\0' && text_parse_time(since, &body.since, &e) < 0)
        return ctl_fail(c, "--since: %s", e.message);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = volume_list(ctl_context(c), &all, &e);

    for (size_t i = 0; i < all.count; i++) {
        const Skep__Volume *v = all.items[i]->volume;

        for (size_t k = 0; k < v->n_copies; k++) {
            if (volume_copy_is_deleted(v->copies[k]) &&
                strcmp(v->copies[k]->deletion->stack, flags_arg(c->flags, 0)) == 0)
                strings_add(&c->arena, &f.copies, v->copies[k]->id);
        }
        if (!volume_is_missing(v))
            strings_add(&c->arena, &f.filled, v->spec->annotations->name);
        if (v->last_move != NULL)
            strings_add(&c->arena, &f.ended, v->last_move->id);
    }
    body.name = arena_strdup(&c->arena, flags_arg(c->flags, 0));
    if (rc == 0)
        rc = context_send(ctl_context(c), METHOD(VOLUME_UNDELETE), &body.base, NULL, &e);
    if (rc == 0)
        rc = watch_run(ctl_context(c), &w, &e, "the volumes of %s to come back", body.name);
    if (rc == 0 && f.status == 0)
        (void)fprintf(c->out, "%sIf the project is down, deploy it again.\n",
                      f.replaced ? "Replaced data is set aside until 'ctl volume prune'. " : "");
    return rc < 0 ? ctl_error(c, rc, &e) : f.status;
}

/* clang-format off */
const struct cmd command_volume_undelete = {
    .name = "volume undelete", .run = volume_undelete, ARGS(1, 1, "PROJECT"),
    .summary = "Bring back the volumes of a protected project that were removed within a day",
    .details = "Tasks that run on new volumes restart, and their data is set aside until `ctl volume prune`. A volume that was "
               "removed several times gets its earliest data. `ctl volume ls --deleted` lists what is kept.",
    OPTIONS(STR("since", 0, "time", NULL, "Take only what was removed at this time or later", NULL)),
};
/* clang-format on */
