#include "ctl/cmd/cluster/evacuate.h"

#include <string.h>
#include <unistd.h>

#include "common/model/floating_move.h"
#include "common/model/node.h"
#include "ctl/cmd/cluster/removal.h"
#include "ctl/cmd/node/drain.h"
#include "ctl/ops/dry_run.h"
#include "ctl/ops/image.h"
#include "ctl/ops/lost_files.h"
#include "ctl/ops/mirror_view.h"
#include "ctl/ops/node.h"
#include "ctl/ops/what_if.h"
#include "ctl/show/screen.h"
#include "ctl/show/what_if.h"
#include "ctl/watch/watch.h"
#include "proto/volume_moves.pb-c.h"

enum { LOOK_MS = 500, COPY_START_MS = 20 * 1000, NEED_MS = 60 * 1000 };

static int read_view(struct context *c, const char *node_id, struct what_if *ret, struct err *e)
{
    struct strings ids = { 0 };

    strings_add(c->arena, &ids, node_id);
    *ret = (struct what_if){ .loss = { ids.items, 1, NULL } };
    return what_if_read(c, ret, e);
}

static void print_lines(FILE *out, const struct strings *lines)
{
    for (size_t i = 0; i < lines->count; i++)
        (void)fprintf(out, "  %s\n", lines->items[i]);
}

/* ---- before anything changes ---- */

/* A script gets only the warnings that come before the question. */
static int ask_to_go_on(struct ctl *c, const char *question, struct err *e)
{
    if (!isatty(STDIN_FILENO) || flags_bool(c->flags, "force") || user_confirms(c, question))
        return 0;
    return err_set(e, ERR_PRECONDITION, "Nothing was changed.");
}

/* Returns whether there was a reason to warn. */
static bool warn_of(struct ctl *c, struct strings sentences)
{
    for (size_t i = 0; i < sentences.count; i++)
        (void)fprintf(c->err, "Warning: %s\n", sentences.items[i]);
    return sentences.count > 0;
}

static int send_drain(struct context *c, const char *node_id, struct err *e)
{
    Skep__Node *n = NULL;
    int rc = node_get(c, node_id, &n, e);

    if (rc < 0 || node_is_drained(n))
        return rc;
    n->spec->availability = SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN;
    return node_send_spec(c, n, 0, e);
}

/* Adds a sentence for each service that the drain would leave without a node. */
static int foresee_drain(struct ctl *c, const char *node_id, struct strings *obstacles,
                         struct err *e)
{
    json_auto_t *warnings = json_array();
    struct dry_run d;

    dry_run_begin(&d, ctl_context(c));
    int rc = send_drain(ctl_context(c), node_id, e);

    if (rc == 0 && d.count > 0)
        rc = dry_run_ask(&d, e);
    dry_run_end(&d);
    if (rc < 0 || d.count == 0)
        return rc;
    for (size_t i = 0; i < d.plan->n_services; i++) {
        const Skep__PlanService *s = d.plan->services[i];
        const char *waits = "";

        for (size_t k = 0; k < s->n_tasks && waits[0] == '\0'; k++)
            waits = strcmp(s->tasks[k]->old_node_id, node_id) == 0 ? s->tasks[k]->waits : "";
        if (waits[0] != '\0')
            strings_add(&c->arena, obstacles,
                        arena_printf(&c->arena,
                                     "%s would have to wait: %s. Add a host, or change or stop "
                                     "the service.",
                                     s->name, waits));
    }
    if (obstacles->count == 0)
        rc = lost_files_warn(ctl_context(c), d.plan, warnings, e);
    for (size_t i = 0; i < json_array_size(warnings); i++)
        (void)fprintf(c->err, "Warning: %s\n", json_string_value(json_array_get(warnings, i)));
    /* Unlike a drain, a removal deletes the former containers. */
    if (rc == 0 && json_array_size(warnings) > 0)
        rc = ask_to_go_on(
            c, "These files are deleted, unless you save them with 'ctl compose cp'. Go on?", e);
    return rc;
}

static int find_obstacles(struct ctl *c, const char *node_id, struct strings *ret, struct err *e)
{
    struct what_if v;
    int rc = read_view(ctl_context(c), node_id, &v, e);

    if (rc < 0)
        return rc;
    *ret = removal_folders(&c->arena, &v);
    if (ret->count == 0)
        *ret = removal_last_copies(&c->arena, &v);
    if (ret->count == 0)
        rc = foresee_drain(c, node_id, ret, e);
    if (rc == 0 && ret->count == 0)
        rc = what_if_plan(ctl_context(c), &v, e);
    if (rc == 0 && ret->count == 0 && warn_of(c, removal_lone_copies(&c->arena, &v)))
        rc = ask_to_go_on(c, "This data stays on a single host until you add another. Go on?", e);
    if (rc == 0 && ret->count == 0 && warn_of(c, removal_set_aside(&c->arena, &v)) &&
        user_is_present(c))
        rc = ask_to_go_on(c, "This data does not move, and Skep can no longer return to it. Go on?",
                          e);
    return rc;
}

void evacuate_tell_backups(struct ctl *c, const struct roster_node *n,
                           const struct roster_host *host)
{
    struct objects found = { 0 };
    struct err e = { 0 };

    /* Older managers do not know the kind. */
    if (object_list(ctl_context(c), SKEP__KIND__KIND_BACKUP_REPOSITORY, NULL, &found, &e) < 0 ||
        found.count == 0 || found.items[0]->object_case != SKEP__OBJECT__OBJECT_BACKUP_REPOSITORY)
        return;
    const Skep__BackupAccess *access = found.items[0]->backup_repository->access;
    const char *names[] = { n->name, n->address, host != NULL ? host->ssh.host : "" };
    bool here = false;

    for (size_t i = 0; access != NULL && i < ARRAY_LEN(names); i++)
        here |= removal_hosts_repository(access->repository, names[i]);
    if (here)
        (void)fprintf(c->err,
                      "Warning: the backup repository is on %s. Before you give that host up, copy "
                      "the repository, and name the copy with 'ctl backup configure'.\n",
                      n->name);
}

int evacuate_tell_loss(struct ctl *c, const struct roster_node *n, bool *ret_has_data,
                       bool *ret_has_aside)
{
    json_auto_t *report = NULL;
    struct what_if v;
    struct err e = { 0 };
    int rc = what_if_ask(ctl_context(c), (const char *[]){ n->id.s }, 1, &report, &e);

    if (rc == 0)
        rc = read_view(ctl_context(c), n->id.s, &v, &e);
    if (rc == 0)
        rc = what_if_plan(ctl_context(c), &v, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    const struct strings folders = removal_folders(&c->arena, &v),
                         copies = removal_last_copies(&c->arena, &v);

    (void)json_object_del(report, "Folders"); /* they follow, with advice */
    what_if_print(c->out, report);
    if (folders.count + copies.count > 0)
        (void)fprintf(c->out, "\nThis data would be out of reach:\n");
    print_lines(c->out, &folders);
    print_lines(c->out, &copies);
    (void)warn_of(c, removal_lone_copies(&c->arena, &v));
    *ret_has_aside = json_object_get(report, "SetAside") != NULL;
    *ret_has_data =
        folders.count + copies.count > 0 || json_array_size(json_object_get(report, "Images")) > 0;
    for (size_t i = 0; i < v.volumes.count; i++) {
        const Skep__Volume *volume = v.volumes.items[i]->volume;

        *ret_has_data |= volume->n_claims > 0 && strcmp(volume->holder->node_id, n->id.s) == 0;
    }
    return 0;
}

/* ---- the volumes that a drain leaves ---- */

struct mover {
    struct ctl *c;
    const struct roster_node *node;
    struct screen screen;
    struct strings begun; /* the IDs of volumes */
    struct id target;     /* of the last move, because a project's volumes belong together */
};

static int move_to(struct mover *m, struct context *c, const Skep__Volume *v, const char *target,
                   struct err *e)
{
    Skep__VolumeMoveRequest body = SKEP__VOLUME_MOVE_REQUEST__INIT;

    body.ref = v->id;
    body.node = arena_strdup(c->arena, target);
    int rc = context_send(c, METHOD(VOLUME_MOVE), &body.base, NULL, e);

    if (rc == 0) {
        m->target = id_from_str(body.node);
        strings_add(&m->c->arena, &m->begun, v->id);
    }
    return rc;
}

static int begin_move(struct mover *m, struct context *c, const struct what_if *seen,
                      const Skep__Volume *v, struct err *e)
{
    const Skep__Mirror *mirror = mirror_view_get(&seen->view.mirrors, v->mirror_id);
    const Skep__MirrorSide *other = mirror != NULL ? mirror_standby_side(mirror) : NULL;
    const char *first = other != NULL ? other->node_id : m->target.s;
    int rc = first[0] != '\0' ? move_to(m, c, v, first, e)
                              : err_set(e, ERR_PRECONDITION, "no other node is ready and active");

    for (size_t i = 0; rc < 0 && !client_is_outage(rc) && i < seen->view.nodes.count; i++) {
        const Skep__Node *n = seen->view.nodes.items[i]->node;

        if (node_is_ready(n) && !node_is_drained(n))
            rc = move_to(m, c, v, n->id, e);
    }
    return rc;
}

/* Moves one volume at a time. */
static int look_at_volumes(struct watch *w, struct context *scratch, struct err *e)
{
    struct mover *m = w->ctx;
    struct what_if seen;
    int rc = read_view(scratch, m->node->id.s, &seen, e);

    for (size_t i = 0; rc == 0 && i < seen.volumes.count; i++) {
        const Skep__Volume *v = seen.volumes.items[i]->volume;

        if (!removal_is_left_over(&seen, v))
            continue;
        const char *name = v->spec->annotations->name;
        const Skep__Mirror *mirror = mirror_view_get(&seen.view.mirrors, v->mirror_id);

        if (volume_moving(v) != NULL && v->operation->target != NULL)
            screen_say(&m->screen, name, "moving to %s", v->operation->target->hostname);
        else if (!strings_has(&m->begun, v->id))
            rc = begin_move(m, scratch, &seen, v, e);
        else if (v->last_move != NULL && v->last_move->error[0] != '\0')
            rc = err_set(e, ERR_PRECONDITION, "%s", v->last_move->error);
        else if (mirror == NULL || mirror->wished_node_id[0] == '\0')
            rc = err_set(e, ERR_PRECONDITION, "its move has ended without a result");
        return rc < 0 ? err_wrap(e, rc, "move or remove the volume %.40s first", name) : 0;
    }
    w->done = rc == 0;
    return rc;
}

static int tell_what_stays(struct ctl *c, const struct roster_node *n, struct err *e)
{
    struct strings names = { 0 };
    struct what_if seen;
    int rc = read_view(ctl_context(c), n->id.s, &seen, e);

    for (size_t i = 0; rc == 0 && i < seen.volumes.count; i++) {
        const Skep__Volume *v = seen.volumes.items[i]->volume;

        if (!volume_is_missing(v) && strcmp(v->holder->node_id, n->id.s) == 0)
            strings_add(&c->arena, &names, v->spec->annotations->name);
    }
    if (names.count > 0)
        (void)fprintf(c->out,
                      "These volumes stay on %s, because they belong to that host or to no "
                      "service: %s\n",
                      n->name, strings_join(&c->arena, &names, ", "));
    return rc;
}

struct need_wait {
    const struct roster_node *node;
    uint64_t began_ms;
};

static int look_at_needs(struct watch *w, struct context *scratch, struct err *e)
{
    const struct need_wait *wait = w->ctx;
    const struct roster_node *n = wait->node;
    Skep__Cluster *cluster = NULL;
    struct what_if seen;
    int rc = read_view(scratch, n->id.s, &seen, e);

    if (rc == 0)
        rc = cluster_get(scratch, &cluster, e);
    if (rc < 0)
        return rc;
    const char *need = removal_need(scratch->arena, &seen, cluster);

    w->deadline_ms = wait->began_ms + NEED_MS;
    for (size_t i = 0; i < cluster->n_floating; i++) {
        const Skep__FloatingAddress *f = cluster->floating[i];

        if (!f->arrived && f->hook_error[0] == '\0' && strcmp(f->former_node_id, n->id.s) == 0)
            w->deadline_ms = wait->began_ms + FLOATING_MOVE_MS;
    }
    w->done = need == NULL || w->overdue;
    if (need != NULL && w->overdue)
        return err_set(e, ERR_PRECONDITION, "%.40s is still needed. %s", n->name, need);
    return 0;
}

/* A floating address takes a moment to move, and nodes take one to return after an election. */
static int await_no_need(struct ctl *c, const struct roster_node *n, struct err *e)
{
    struct need_wait wait = { n, client_now_ms(c->client) };
    struct watch w = { .look = look_at_needs,
                       .ctx = &wait,
                       .pause_ms = LOOK_MS,
                       .deadline_ms = wait.began_ms + NEED_MS };
    int rc = watch_run(ctl_context(c), &w, e, "the cluster to do without %s", n->name);

    return rc == WATCH_TIMED_OUT ? err_set(e, ERR_TIMEOUT, "the managers do not answer") : rc;
}

static int tell_state(struct ctl *c, const struct roster_node *n, int status)
{
    if (status != 0)
        (void)fprintf(c->err,
                      "%s stays in the cluster, drained. Repeat this command to continue, or run "
                      "'ctl node update --availability active %s'.\n",
                      n->name, n->id.s);
    return status;
}

int evacuate_verify(struct ctl *c, const struct roster_node *n)
{
    struct err e = { 0 };
    int rc = await_no_need(c, n, &e);

    return rc < 0 ? tell_state(c, n, ctl_error(c, rc, &e)) : 0;
}

int evacuate_node(struct ctl *c, const struct roster_node *n)
{
    struct mover m = { .c = c, .node = n, .screen = screen_of(c, false) };
    struct watch volumes = { .look = look_at_volumes, .ctx = &m, .pause_ms = LOOK_MS };
    struct strings obstacles = { 0 };
    struct err e = { 0 };
    int rc = find_obstacles(c, n->id.s, &obstacles, &e);

    if (rc == 0 && obstacles.count > 0) {
        (void)fprintf(c->err, "%s cannot be emptied:\n", n->name);
        print_lines(c->err, &obstacles);
        return ctl_fail(c, "Nothing was changed.");
    }
    if (rc == 0)
        rc = send_drain(ctl_context(c), n->id.s, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "Drain %s\n", n->name);
    int status = node_drain_before_removal(c, n->id.s);

    if (status == 0) {
        rc = watch_run(ctl_context(c), &volumes, &e, "the volumes to leave %s", n->name);
        if (rc == 0)
            rc = image_hand_over(ctl_context(c), n->id.s, &e);
        if (rc == 0)
            rc = await_no_need(c, n, &e);
        if (rc == 0)
            rc = tell_what_stays(c, n, &e);
        status = rc < 0 ? ctl_error(c, rc, &e) : 0;
    }
    return tell_state(c, n, status);
}

/* ---- second copies ---- */

struct copier {
    struct ctl *c;
    const struct roster_node *node;
    struct screen screen;
    uint64_t busy_ms; /* when a copy was last under way */
};

static int look_at_copies(struct watch *w, struct context *scratch, struct err *e)
{
    struct copier *k = w->ctx;
    struct strings lacking = { 0 };
    struct what_if seen;
    uint64_t now_ms = client_now_ms(scratch->client);
    int rc = read_view(scratch, k->node->id.s, &seen, e);

    for (size_t i = 0; rc == 0 && i < seen.volumes.count; i++) {
        const Skep__Volume *v = seen.volumes.items[i]->volume;

        if (volume_standby(v) == NULL ||
            !data_is_lost(&seen.loss, volume_standby(v)->host->node_id) ||
            !volume_view_is_mounted(&seen.view, v))
            continue;
        screen_say(&k->screen, v->spec->annotations->name, "making another standby copy");
        k->busy_ms = v->operation != NULL && v->standby_error[0] == '\0' ? now_ms : k->busy_ms;
        strings_add(scratch->arena, &lacking,
                    arena_printf(scratch->arena, "volume %s has no standby copy",
                                 v->spec->annotations->name));
    }
    for (size_t i = 0; rc == 0 && i < seen.view.mirrors.count; i++) {
        const Skep__Mirror *m = seen.view.mirrors.items[i]->mirror;
        const struct mirror_state s = mirror_view_state(scratch->arena, m, &seen.view.nodes);

        if (m->removing || s.safety == MIRROR_SAFE)
            continue;
        screen_say(&k->screen, m->spec->annotations->name, "%s", s.brief);
        k->busy_ms = s.advances ? now_ms : k->busy_ms;
        strings_add(scratch->arena, &lacking,
                    mirror_view_sentence(scratch->arena, m, &seen.view.nodes));
    }
    w->done = rc == 0 && (lacking.count == 0 || now_ms - k->busy_ms > COPY_START_MS);
    for (size_t i = 0; w->done && i < lacking.count; i++)
        (void)fprintf(k->c->err, "Warning: %s; see 'ctl status'\n", lacking.items[i]);
    return rc;
}

int evacuate_await_copies(struct ctl *c, const struct roster_node *n)
{
    struct copier k = {
        .c = c, .node = n, .screen = screen_of(c, false), .busy_ms = client_now_ms(c->client)
    };
    struct watch w = { .look = look_at_copies, .ctx = &k, .pause_ms = LOOK_MS };
    struct err e = { 0 };

    /* The node is gone, so an image that only it had is no reason to fail. */
    int rc = ctl_only_warn(c, image_hand_over(ctl_context(c), n->id.s, &e), &e);

    if (rc == 0)
        rc = watch_run(ctl_context(c), &w, &e, "new copies of the data of %s", n->name);
    return rc < 0 ? ctl_error(c, rc, &e) : 0;
}
