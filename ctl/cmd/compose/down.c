/* Implements `compose stop`, `rm` and `down`. Services stop before those that they depend on. */
#include <string.h>

#include "common/model/image_name.h"
#include "ctl/cmd/cmd.h"
#include "ctl/cmd/compose/compose.h"
#include "ctl/compose/ending.h"
#include "ctl/compose/folder_record.h"
#include "ctl/compose/foreign_record.h"
#include "ctl/compose/image_removal.h"
#include "ctl/compose/local_image.h"
#include "ctl/compose/pulled.h"
#include "ctl/compose/volumes.h"
#include "ctl/ops/image.h"
#include "ctl/ops/mirror_notes.h"
#include "ctl/ops/network.h"
#include "ctl/show/consent.h"
#include "ctl/show/heading.h"
#include "ctl/stack/objects.h"

/* Stops or removes the services, and waits for their tasks to end. */
static int end_services(struct ctl *c, struct objects rest, bool remove, struct err *e)
{
    uint64_t kill_ms = cmd_lists(c->cmd, "timeout") && flags_given(c->flags, "timeout")
                           ? MIN(flags_u64(c->flags, "timeout"), UINT32_MAX) * 1000
                           : UINT64_MAX;
    const struct stop_limits limits = { .kill_ms = kill_ms, .give_up_ms = UINT64_MAX };

    return compose_end_services(c, rest, remove ? ENDING_REMOVE : ENDING_STOP, &limits, e);
}

static int compose_stop(struct ctl *c)
{
    struct deployed d;
    struct err e = { 0 };
    int rc = deployed_open(c, flags_arg_count(c->flags), &d, &e);

    if (rc == 0)
        rc = end_services(c, compose_without_one_offs(c, &d.selected), false, &e);
    return rc < 0 ? compose_error(c, rc, &e) : 0;
}

/* Makes the writes of `rm` and `down` that a protected project is asked about. */
static int remove_selected(struct ctl *c, const void *deployed)
{
    const struct deployed *d = deployed;

    if (end_services(c, d->selected, true, &(struct err){ 0 }) == 0 &&
        cmd_lists(c->cmd, "volumes") && flags_bool(c->flags, "volumes"))
        return compose_remove_volumes(c, d, strcmp(c->cmd->name, "compose rm") == 0);
    return 0;
}

/* ---- rm ---- */

static bool has_ended(const Skep__Service *s, const struct objects *tasks)
{
    bool ran = false;

    for (size_t i = 0; i < tasks->count; i++) {
        const Skep__Task *t = tasks->items[i]->task;

        if (strcmp(t->service_id, s->id) != 0)
            continue;
        if (t->status == NULL || t->status->state <= SKEP__TASK_STATE__TASK_RUNNING ||
            (t->desired_state <= SKEP__TASK_STATE__TASK_RUNNING && compose_is_newest(s, t, tasks)))
            return false;
        ran = true;
    }
    return ran && s->spec->schedule == NULL;
}

static int compose_rm(struct ctl *c)
{
    struct objects tasks = { 0 }, ended = { 0 };
    struct strings names = { 0 };
    struct deployed d;
    struct err e = { 0 };
    int rc = deployed_open(c, flags_arg_count(c->flags), &d, &e);

    if (rc == 0)
        rc = compose_tasks(ctl_context(c), &d.selected, &tasks, &e);
    if (rc < 0)
        return compose_error(c, rc, &e);
    for (size_t i = 0; i < d.selected.count; i++) {
        const Skep__Service *s = d.selected.items[i]->service;

        if (s->run_state == SKEP__RUN_STATE__RUN_STOPPED || has_ended(s, &tasks) ||
            (flags_bool(c->flags, "stop") && !compose_is_one_off(s))) {
            LIST_ADD(&c->arena, ended.count, ended.items, d.selected.items[i]);
            strings_add(&c->arena, &names, service_name(s));
        }
    }
    if (ended.count == 0) {
        (void)fprintf(c->err, "No stopped containers\n");
        return 0;
    }
    d.selected = ended;
    objects_index(&c->arena, &d.selected);
    rc = consent_rehearse(c, remove_selected, &d, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (!flags_bool(c->flags, "force") && !c->consent.given &&
        !user_confirms(c, arena_printf(&c->arena, "Going to remove %s. Are you sure?",
                                       strings_join(&c->arena, &names, ", "))))
        return 0;
    rc = folder_record_leave(c, d.name, &ended, &e);
    if (rc == 0)
        rc = end_services(c, ended, true, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    return flags_bool(c->flags, "volumes") ? compose_remove_volumes(c, &d, true) : 0;
}

/* ---- down ---- */

/* Returns the id of the record of pulls if the next `up` would run an older build without it, and
 * otherwise "". */
static const char *needed_record(struct ctl *c, const char *stack)
{
    struct cluster_image built;
    struct objects nodes = { 0 };
    struct pulled pulled;

    if (pulled_read(c, stack, &pulled, NULL) < 0 ||
        object_list(ctl_context(c), SKEP__KIND__KIND_NODE, NULL, &nodes, NULL) < 0)
        return "";
    for (const struct image *image = pulled.first; image != NULL; image = image->next) {
        if (image_find(ctl_context(c), stack, image->asked, &built, NULL) == 0) {
            if (pulled_is_newer(image, built.record))
                return pulled.config_id;
            continue;
        }
        const struct local_image *local =
            local_image_find(c, compose_this_node(c, &nodes), image->asked, NULL);

        if (local != NULL && local->registry_hexes.count == 0)
            return pulled.config_id;
    }
    return "";
}

/* Removes the stack's secrets, configs or networks. Those that a service still uses stay. */
static int remove_kind(struct ctl *c, const char *stack, Skep__Kind kind, struct err *e)
{
    const char *kept = kind == SKEP__KIND__KIND_CONFIG ? needed_record(c, stack) : "";
    struct objects list = { 0 };
    int rc = stack_list(c, kind, stack, &list, e);

    for (size_t i = 0; rc == 0 && i < list.count; i++) {
        struct file_object f;
        bool is_file = file_object_from(list.items[i], &f);
        const char *name = stack_object_name(list.items[i]);

        if (is_file &&
            (strcmp(f.id, kept) == 0 || strcmp(name, folder_record_name(&c->arena, stack)) == 0))
            continue;
        rc = is_file ? file_object_remove(ctl_context(c), kind, f.id, e)
                     : network_send_remove(ctl_context(c), list.items[i]->network->id, e);
        if (rc == 0)
            (void)fprintf(c->out, "Removing %s %s\n", kind_row(kind)->name, name);
        else if (rc == -ERR_PRECONDITION && flags_arg_count(c->flags) == 0)
            (void)fprintf(c->err, "Keeping %s %s: %s\n", kind_row(kind)->name, name, e->message);
        if (rc == 0 && strcmp(name, foreign_record_name(&c->arena, stack)) == 0)
            (void)fprintf(c->err,
                          "Warning: a take-over had not ended, so containers of docker compose may "
                          "be stopped and have other restart policies; 'docker compose up -d "
                          "--force-recreate' on their host repairs both\n");
        rc = rc == -ERR_PRECONDITION || rc == -ERR_NOT_FOUND ? 0 : rc;
    }
    return rc;
}

int compose_take_down(struct ctl *c, const struct deployed *d, struct err *e)
{
    static const Skep__Kind kinds[] = { SKEP__KIND__KIND_SECRET, SKEP__KIND__KIND_CONFIG,
                                        SKEP__KIND__KIND_NETWORK };
    int rc = consent_rehearse(c, remove_selected, d, e);

    if (rc == 0)
        rc = folder_record_leave(c, d->name, &d->selected, e);
    if (rc == 0)
        rc = end_services(c, d->selected, true, e);
    /* With services named, the rest of the project stays, and may need any of these again. */
    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(kinds); i++) {
        if (d->named.count == 0 || d->selected.count == d->all.count)
            rc = remove_kind(c, d->name, kinds[i], e);
    }
    return rc;
}

/* The last build may be one that was rolled back. The history that knows this ends with `down`. */
static void warn_of_other_builds(struct ctl *c, const struct deployed *d)
{
    struct strings names = { 0 };
    struct cluster_image built;

    for (size_t i = 0; i < d->selected.count; i++) {
        const Skep__Service *s = d->selected.items[i]->service;
        const char *image = s->spec->task->container->image;

        if (!image_name_is_cluster(image))
            continue;
        char *name = arena_strdup(&c->arena, image + strlen(IMAGE_NAME_PREFIX));

        name[strcspn(name, "@")] = '\0';
        if (image_find(ctl_context(c), d->name, name, &built, NULL) == 0 &&
            strcmp(built.reference, image) != 0)
            strings_add(&c->arena, &names, service_name(s));
    }
    if (names.count > 0)
        (void)fprintf(c->err,
                      "Warning: the last build is not what runs in %s, as after a rollback. The "
                      "next 'up' deploys that build, so first build or push working code\n",
                      strings_join(&c->arena, &names, ", "));
}

static int compose_down(struct ctl *c)
{
    const char *images = flags_string(c->flags, "rmi");
    bool orphans = flags_bool(c->flags, "remove-orphans");
    struct deployed d;
    struct err e = { 0 };

    if (images[0] != '\0' && strcmp(images, "local") != 0 && strcmp(images, "all") != 0)
        return ctl_fail(c, "invalid --rmi \"%.40s\": use local or all", images);
    if (flags_bool(c->flags, "shared-volumes") && !flags_bool(c->flags, "volumes"))
        return ctl_fail(c, "--shared-volumes needs --volumes");
    int rc = deployed_open(c, flags_arg_count(c->flags), &d, &e);

    if (rc < 0)
        return compose_error(c, rc, &e);
    heading_begin(c, "Project", d.name, false);
    if (orphans)
        deployed_select_orphans(c, &d);
    for (size_t i = 0; !orphans && i < d.all.count; i++) {
        if (compose_is_orphan(d.project, d.all.items[i]->service))
            (void)fprintf(c->err,
                          "Keeping service %s, which the Compose file no longer defines; "
                          "--remove-orphans removes it\n",
                          service_name(d.all.items[i]->service));
    }
    if (remarks_are_welcome(c) && images[0] == '\0')
        warn_of_other_builds(c, &d);
    rc = compose_take_down(c, &d, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    int status = flags_bool(c->flags, "volumes") ? compose_remove_volumes(c, &d, false) : 0;

    if (flags_bool(c->flags, "volumes") && d.selected.count == d.all.count &&
        !client_is_dry(c->client))
        mirror_notes_of_stack(ctl_context(c), d.name, c->err);
    rc = images[0] != '\0' ? compose_remove_images(c, &d, strcmp(images, "all") == 0, &e) : 0;
    return rc < 0 ? ctl_error(c, rc, &e) : status;
}

/* clang-format off */
#define FLAG_TIMEOUT SECONDS("timeout", 't', "Kill containers that have not stopped after this time")

const struct cmd command_compose_down = {
    .name = "compose down", .run = compose_down, ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "Stop and remove the services and networks of a project",
    .details = "Named volumes are kept unless --volumes is given. The data of bind mounts is always kept.",
    .examples = EXAMPLE("Remove the project, and keep its named volumes", "ctl compose down")
                EXAMPLE("See what would be removed with the volumes", "ctl compose down --volumes --dry-run"),
    OPTIONS(FLAG_DRY_RUN,
            BOOL("remove-orphans", 0, "Also remove services that the Compose file does not define"),
            STR("rmi", 0, NULL, NULL, "Also remove images (\"all\", or \"local\" for those without a name in the file)", "local|all"),
            BOOL("shared-volumes", 0, "With --volumes, also remove those that have the data of another project which is down and not protected"),
            FLAG_TIMEOUT,
            BOOL("volumes", 'v', "Also remove the project's named and anonymous volumes, with their data"),
            FLAG_YES),
};

const struct cmd command_compose_stop = {
    .name = "compose stop", .run = compose_stop, ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "Stop services without removing them",
    .details = "They keep their settings, their number of replicas and their logs.",
    OPTIONS(FLAG_DRY_RUN, FLAG_TIMEOUT),
};

const struct cmd command_compose_rm = {
    .name = "compose rm", .run = compose_rm, ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "Remove services that are stopped or have ended",
    OPTIONS({ "all", 'a', FLAG_BOOL, NULL, NULL, "", NULL, true },
            FLAG_DRY_RUN,
            BOOL("force", 'f', "Do not ask for confirmation"),
            BOOL("stop", 's', "Also stop and remove running services"),
            BOOL("volumes", 'v', "Also remove their anonymous volumes, with their data"),
            FLAG_YES),
};
/* clang-format on */
