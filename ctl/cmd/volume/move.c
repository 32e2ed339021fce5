/* Implements `volume move` and `volume failover`: asks the leader to begin, and follows its work.
 */
#include <string.h>

#include "common/model/data.h"
#include "common/text.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/arrival.h"
#include "ctl/ops/lost_writes.h"
#include "ctl/show/consent.h"
#include "ctl/show/screen.h"
#include "ctl/watch/watch.h"
#include "proto/volume_moves.pb-c.h"

#define PHASE(name) SKEP__VOLUME_OPERATION__PHASE__##name

enum { LOOK_MS = 200, TASKS_LOOK_MS = 500, BAR_STEPS = 20 };

struct follower {
    struct ctl *c;
    struct screen screen;
    const Skep__Volume *volume;             /* as it was at the start */
    const Skep__VolumeOperation *operation; /* likewise */
    int tasks_status;                       /* the exit status that the moved tasks call for */
    const char *error;                      /* of the operation, once it has ended */
    bool left_standby;                      /* the former data has become the standby copy */
};

static const char *name_of(const Skep__Volume *v)
{
    return v->spec != NULL && v->spec->annotations != NULL ? v->spec->annotations->name : v->id;
}

static const char *host_of(const Skep__VolumeHost *host)
{
    return host != NULL ? host->hostname : "";
}

static bool is_failover(const Skep__VolumeOperation *op)
{
    return op->type == SKEP__VOLUME_OPERATION__TYPE__FAILOVER;
}

static const char *phase_text(const Skep__Volume *v)
{
    const Skep__VolumeOperation *op = v->operation;

    if (op->phase == PHASE(COPYING))
        return "copying";
    if (op->phase == PHASE(STOPPING))
        return is_failover(op) && !op->forced && !volume_is_missing(v)
                   ? "giving the lost node time to stop its tasks"
                   : "stopping tasks";
    return op->phase == PHASE(SYNCING) ? "copying and verifying the last changes" : "switching";
}

static void show(struct follower *f, const Skep__VolumeProgressResponse *p)
{
    const Skep__VolumeOperation *op = p->volume->operation;
    struct progress_line l = { .steps = 0 };
    char total[TEXT_SHORT_MAX];

    (void)snprintf(l.id, sizeof(l.id), "%.39s", name_of(f->volume));
    if (op->phase == PHASE(COPYING) && p->awaits_images) {
        (void)snprintf(l.text, sizeof(l.text), "waiting for the target to pull images");
    } else if (op->phase == PHASE(COPYING) && p->bytes_total > 0) {
        /* Whole steps keep a log short. */
        l.steps = BAR_STEPS;
        l.step = (uint32_t)((double)MIN(p->bytes_done, p->bytes_total) * BAR_STEPS /
                            (double)p->bytes_total);
        (void)snprintf(l.text, sizeof(l.text), "copying, %u%% of %s", l.step * 100 / BAR_STEPS,
                       text_format_bytes(total, (int64_t)p->bytes_total));
    } else {
        (void)snprintf(l.text, sizeof(l.text), "%s", phase_text(p->volume));
    }
    screen_set(&f->screen, &l);
    if (p->retry_error[0] != '\0')
        screen_say(&f->screen, "trying again after", "%s", p->retry_error);
}

static bool is_ours(const struct follower *f, const Skep__VolumeOperation *op)
{
    return op != NULL && strcmp(op->id, f->operation->id) == 0;
}

static int look_at_operation(struct watch *w, struct context *scratch, struct err *e)
{
    struct follower *f = w->ctx;
    Skep__VolumeProgressRequest body = SKEP__VOLUME_PROGRESS_REQUEST__INIT;
    ProtobufCMessage *answer = NULL;

    body.id = f->volume->id;
    int rc = context_send(scratch, METHOD(VOLUME_PROGRESS), &body.base, &answer, e);

    if (rc < 0)
        return rc;
    const Skep__VolumeProgressResponse *p = (const Skep__VolumeProgressResponse *)answer;

    if (p->volume == NULL)
        return err_set(e, ERR_PROTO, "the manager's answer has no volume");
    if (is_ours(f, p->volume->operation)) {
        show(f, p);
        return 0;
    }
    const Skep__VolumeCopy *standby = volume_standby(p->volume);

    w->done = true;
    f->left_standby = !is_failover(f->operation) && standby != NULL &&
                      strcmp(host_of(standby->host), host_of(f->operation->source)) == 0;
    if (is_ours(f, p->volume->last_move))
        f->error = arena_strdup(&f->c->arena, p->volume->last_move->error);
    else if (strcmp(host_of(p->volume->holder), host_of(f->operation->target)) != 0)
        f->error = "another move has followed it";
    return 0;
}

/* Looks at the replicas of all volumes that the operation has moved. */
static int look_at_tasks(struct watch *w, struct context *scratch, struct err *e)
{
    struct follower *f = w->ctx;
    struct objects services = { 0 }, volumes = { 0 };
    struct arrivals moved = { 0 };
    int rc = object_list(scratch, SKEP__KIND__KIND_SERVICE, NULL, &services, e);

    if (rc == 0)
        rc = object_list(scratch, SKEP__KIND__KIND_VOLUME, NULL, &volumes, e);
    for (size_t i = 0; rc == 0 && i < volumes.count; i++) {
        const Skep__Volume *v = volumes.items[i]->volume;

        if (v != NULL && is_ours(f, v->last_move))
            arrivals_add_volume(scratch->arena, &moved, &services, v);
    }
    if (rc == 0)
        rc = arrivals_look(scratch, &moved, e);
    if (rc < 0)
        return rc;
    w->done = true;
    for (size_t i = 0; i < moved.count; i++) {
        screen_say(&f->screen, moved.items[i].name, "%s", moved.items[i].text);
        w->done &= moved.items[i].state != ARRIVAL_STARTING;
    }
    for (size_t i = 0; w->done && i < moved.count; i++) {
        if (moved.items[i].state == ARRIVAL_FAILED)
            f->tasks_status =
                ctl_fail(f->c, "%s has moved to node %s, but does not run: %s", moved.items[i].name,
                         host_of(f->operation->target), moved.items[i].text);
    }
    return 0;
}

/* Waits for the end of the operation and, if it has succeeded, for the start of its tasks. */
static int follow(struct follower *f, struct err *e)
{
    struct watch operation = {
        .look = look_at_operation, .ctx = f, .pause_ms = LOOK_MS, .catch_interrupt = true
    };
    struct watch tasks = { .look = look_at_tasks, .ctx = f, .pause_ms = TASKS_LOOK_MS };

    int rc =
        watch_run(ctl_context(f->c), &operation, e, "the move of volume %s", name_of(f->volume));

    if (rc < 0 || f->error[0] != '\0')
        return rc;
    /* The tasks may depend on a service whose volume is on the same lost host. */
    if (is_failover(f->operation) && f->screen.terminal != NULL)
        screen_say(&f->screen, name_of(f->volume),
                   "has failed over; if its tasks keep waiting, 'ctl status' says why");
    rc = client_sleep(f->c->client, TASKS_LOOK_MS, e); /* the leader has yet to replace the tasks */
    return rc < 0 ? rc
                  : watch_run(ctl_context(f->c), &tasks, e, "the tasks of volume %s to start",
                              name_of(f->volume));
}

static int conclude(const struct follower *f, bool cancelled)
{
    const Skep__VolumeOperation *op = f->operation;
    const char *name = name_of(f->volume);

    if (f->error[0] != '\0' && !cancelled)
        return ctl_fail(f->c, "the %s of volume %s failed: %s\nThe volume stays on node %s.",
                        is_failover(op) ? "failover" : "move", name, f->error, host_of(op->source));
    if (f->screen.quiet)
        return 0;
    if (f->error[0] != '\0')
        (void)fprintf(f->c->out, "Volume %s stays on node %s.\n", name, host_of(op->source));
    else if (volume_is_missing(f->volume) || volume_is_change_of_sides(op))
        (void)fprintf(f->c->out, "Volume %s is now on node %s.\n", name, host_of(op->target));
    else if (f->left_standby)
        (void)fprintf(f->c->out,
                      "Volume %s is now on node %s. Its former data on node %s has become its "
                      "standby copy.\n",
                      name, host_of(op->target), host_of(op->source));
    else
        (void)fprintf(
            f->c->out,
            "Volume %s is now on node %s. Node %s keeps its former data until 'ctl volume "
            "prune'.\n",
            name, host_of(op->target), host_of(op->source));
    return 0;
}

/* Handles an answer without an operation: there was nothing to do, or it has ended already. */
static int conclude_at_once(const struct follower *f, const Skep__VolumeMoveResponse *answer)
{
    if (answer->error[0] != '\0')
        return ctl_fail(f->c, "volume %s stays on node %s: %s", name_of(f->volume),
                        host_of(f->volume->holder), answer->error);
    if (!f->screen.quiet)
        (void)fprintf(f->c->out, "Volume %s is on node %s.\n", name_of(f->volume),
                      host_of(f->volume->holder));
    return 0;
}

static int run(struct ctl *c, const Skep__VolumeMoveResponse *answer, bool cancel)
{
    struct follower f = { .c = c,
                          .error = "",
                          .screen = screen_of(c, flags_bool(c->flags, "quiet")) };
    struct err e = { 0 };

    f.volume = answer->volume;
    if (f.volume == NULL)
        return ctl_fail(c, "the manager's answer has no volume");
    f.operation = volume_moving(f.volume);
    if (f.operation == NULL)
        return conclude_at_once(&f, answer);
    for (size_t i = 0; !cancel && i < answer->n_together; i++)
        (void)fprintf(c->err, "Volume %s moves too, because the same tasks use it.\n",
                      answer->together[i]);
    if (flags_bool(c->flags, "detach"))
        return 0;
    int rc = follow(&f, &e);

    if (rc == 0)
        return conclude(&f, cancel) != 0 ? CMD_EXIT_FAILED : f.tasks_status;
    (void)fprintf(c->out,
                  "Operation continuing in background.\n"
                  "Use `ctl volume inspect %s` to check progress.\n",
                  name_of(f.volume));
    return rc == -ERR_CANCELED ? CMD_EXIT_FAILED : ctl_error(c, rc, &e);
}

static int write_move(struct ctl *c, const void *body)
{
    return context_send(ctl_context(c), METHOD(VOLUME_MOVE), body, NULL, &(struct err){ 0 });
}

static int volume_move(struct ctl *c)
{
    Skep__VolumeMoveRequest body = SKEP__VOLUME_MOVE_REQUEST__INIT;
    ProtobufCMessage *answer = NULL;
    struct err e = { 0 };

    body.cancel = flags_bool(c->flags, "cancel");
    if (flags_arg_count(c->flags) != (body.cancel ? 1 : 2))
        return ctl_fail(c, body.cancel ? "--cancel takes only the volume"
                                       : "name the volume and the node that it shall move to");
    body.ref = arena_strdup(&c->arena, flags_arg(c->flags, 0));
    if (!body.cancel)
        body.node = arena_strdup(&c->arena, flags_arg(c->flags, 1));
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = body.cancel ? 0 : consent_tell_of_mirrors(c, write_move, &body.base, &e);

    if (rc == 0)
        rc = context_send(ctl_context(c), METHOD(VOLUME_MOVE), &body.base, &answer, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    return client_is_dry(c->client) ? 0 : run(c, (Skep__VolumeMoveResponse *)answer, body.cancel);
}

static int volume_failover(struct ctl *c)
{
    const char *ref = flags_arg(c->flags, 0), *from = flags_string(c->flags, "from");
    const struct failover_wish wish = { ref, from, flags_bool(c->flags, "force") };
    ProtobufCMessage *answer = NULL;
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = lost_writes_fail_over(ctl_context(c), wish, &answer, &e);

    return rc < 0 ? ctl_error(c, rc, &e) : run(c, (Skep__VolumeMoveResponse *)answer, false);
}

/* clang-format off */
#define FLAG_MOVE_DETACH BOOL("detach", 'd', "Exit immediately instead of waiting for the end")
#define FLAG_MOVE_QUIET BOOL("quiet", 'q', "Suppress progress output")

const struct cmd command_volume_failover = {
    .name = "volume failover", .run = volume_failover, ARGS(1, 1, "VOLUME"), .complete = "volume",
    .summary = "Go on with a standby copy or a mirror's other side, and lose the writes that it lacks",
    .details = "The command says how old the copy is. Without --from, the volume's node must be down or have lost it. "
               "After a failover to a standby copy, that node keeps its data aside until `ctl volume prune`. A mirror keeps "
               "nothing aside: with a stale side, all its volumes lose the later writes for good. Switch its other host off first.",
    OPTIONS(FLAG_MOVE_DETACH,
            BOOL("force", 0, "Go on with a mirror's current second side although its active host is up. As in a power cut, "
                 "the last writes that nobody has flushed are lost"),
            STR("from", 0, "copy", NULL, "Use the copy with this ID, or on this node, even if the volume's node is up. With a "
                "mirror's stale side, all its volumes lose the later writes for good", "@node"),
            FLAG_MOVE_QUIET),
};

const struct cmd command_volume_move = {
    .name = "volume move", .run = volume_move, ARGS(1, 2, "VOLUME NODE"), .complete = "volume",
    .summary = "Move a volume and its tasks to another node",
    .details = "Copies the data while the tasks run, stops them, copies and verifies the last changes, and starts "
               "them on NODE. Other volumes of these tasks move too. The managers finish the move if this command "
               "ends. After a failure the tasks run on their former node.",
    .examples = EXAMPLE("Move the volume data of the project shop to the node m3", "ctl volume move shop_data m3"),
    OPTIONS(BOOL("cancel", 0, "Give up the move or failover that is under way"),
            FLAG_MOVE_DETACH,
            FLAG_DRY_RUN,
            FLAG_DRY_RUN_FORMAT,
            FLAG_MOVE_QUIET),
};
/* clang-format on */
