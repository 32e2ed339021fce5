/* Implements `stack deploy`: everything is converted and checked by the managers first, so that a
 * file with an error changes nothing; then networks, secrets, configs and services are made or
 * brought to what the file says, in this order. Deploying the same file again changes nothing. */
#include <libgen.h>
#include <string.h>

#include "ctl/compose/second_writer.h"
#include "ctl/compose/wait.h"
#include "ctl/parse/parse.h"
#include "ctl/show/heading.h"
#include "ctl/show/progress.h"
#include "ctl/stack/deployment.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/service.h"
#include "ctl/stack/image_volumes.h"
#include "ctl/stack/mirrors.h"
#include "ctl/stack/release_wait.h"
#include "ctl/watch/watch.h"

static struct objects former_services(const struct deployment *d)
{
    struct objects former = { 0 };

    for (size_t i = 0; i < d->there.count; i++) {
        if (deployment_planned(d, service_name(d->there.items[i]->service)) == NULL)
            LIST_ADD(&d->plan.stack.ctl->arena, former.count, former.items, d->there.items[i]);
    }
    return former;
}

static int prune(struct deployment *d, struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    struct objects former = former_services(d), renamed = { 0 };
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < former.count; i++) {
        const Skep__Service *service = former.items[i]->service;

        (void)fprintf(c->out, "Removing service %s\n", service_name(service));
        rc = service_send_remove(ctl_context(c), service->id, e);
        if (rc == -ERR_NOT_FOUND)
            rc = 0;
        if (second_writer_find(d, service, true) != NULL && !client_is_dry(c->client))
            LIST_ADD(&c->arena, renamed.count, renamed.items, former.items[i]);
    }
    return rc < 0 || renamed.count == 0 ? rc : wait_stopped(c, &renamed, UINT64_MAX, e);
}

static int make_service(struct deployment *d, Skep__ServiceSpec *spec, const char *resolve,
                        struct err *e)
{
    Skep__Service *made = NULL;

    if (!d->protects)
        (void)deployment_choose_image(d, resolve, spec);
    return deployment_make_service(d, spec, &made, e);
}

/* resolve is a value of --resolve-image. */
static int make(struct deployment *d, const void *resolve, struct err *e)
{
    /* The images of a protected stack are checked before its first change. */
    for (size_t i = 0; d->protects && i < d->plan.services.count; i++)
        (void)deployment_choose_image(d, resolve, d->plan.services.items[i]);
    int rc = regression_check_images(d, e);

    if (rc == 0)
        rc = image_volumes_check(d, e);
    if (rc == 0)
        rc = deployment_protect(d, e);
    if (rc == 0 && flags_bool(d->plan.stack.ctl->flags, "prune"))
        rc = prune(d, e);
    if (rc == 0)
        rc = deployment_make_networks(d, e);
    if (rc == 0)
        rc = deployment_make_files(d, e);
    if (rc == 0)
        rc = deployment_release(d, e);
    for (size_t i = 0; rc == 0 && i < d->plan.services.count; i++)
        rc = make_service(d, d->plan.services.items[i], resolve, e);
    return rc < 0 ? rc : deployment_check_rivals(d, e);
}

static bool resolve_is_known(const struct ctl *c)
{
    const char *when = flags_string(c->flags, "resolve-image");

    return strcmp(when, "always") == 0 || strcmp(when, "changed") == 0 ||
           strcmp(when, "never") == 0;
}

static int await_mirrors(const struct deployment *d)
{
    struct ctl *c = d->plan.stack.ctl;
    struct err e = { 0 };
    int rc = stack_mirrors_wait(
        d, flags_bool(c->flags, "detach") ? STACK_MIRRORS_NOTHING : STACK_MIRRORS_FILLED,
        flags_duration(c->flags, "wait-timeout"), &e);

    return rc < 0 ? ctl_error(c, rc, &e) : 0;
}

/* A script gets the lines of `docker stack deploy`, on both streams. */
static int introduce(struct deployment *d, struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    struct strings files = { 0 };

    d->tells_changes = c->err_terminal != NULL;
    if (d->tells_changes)
        heading_begin(c, "Stack", d->plan.stack.name, false);
    int rc = deployment_look(d, e);

    if (rc == 0 &&
        parse_csv(&c->arena, flags_list_at(c->flags, "compose-file", 0), &files, NULL) == 0 &&
        files.count > 0 && strcmp(files.items[0], "-") != 0)
        rc = regression_check_checkout(d, dirname(files.items[0]), e);
    return rc;
}

/* Ends a deployment whose services were awaited with this status. Returns the exit status. */
static int await_release(struct deployment *d, uint64_t changed_ms, int status)
{
    struct ctl *c = d->plan.stack.ctl;
    const struct release_wait verdict = {
        d, watch_deadline(changed_ms, flags_duration(c->flags, "wait-timeout")), status != 0
    };
    struct err e = { 0 };
    int rc = c->report.outcome != OUTCOME_INTERRUPTED ? release_wait(&verdict, &e) : 0;

    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (rc == RELEASE_CAME_AGAIN)
        status = 0;
    if (status == 0 && c->report.outcome != OUTCOME_INTERRUPTED &&
        deployment_check_rivals(d, &e) < 0)
        (void)fprintf(c->err, "Warning: %s.\n", e.message);
    return status | deployment_await_rules(d);
}

static int stack_deploy(struct ctl *c)
{
    struct strings notices = { 0 };
    struct deployment d = { .plan.stack = { .ctl = c,
                                            .name = flags_arg(c->flags, 0),
                                            .with_registry_auth =
                                                flags_bool(c->flags, "with-registry-auth") } };
    struct err e = { 0 };
    int rc = stack_check_name(d.plan.stack.name, &e);
    int status = 0;

    if (rc == 0 && !resolve_is_known(c))
        rc = err_set(&e, ERR_INVALID,
                     "invalid option %s for flag --resolve-image: use always, changed or never",
                     flags_string(c->flags, "resolve-image"));
    if (rc == 0)
        rc = stack_plan(&d.plan, &e);
    if (rc == 0)
        rc = deployment_check_trust(&d, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    d.images.stack = d.plan.stack.name;
    rc = introduce(&d, &e);
    if (rc == 0) {
        stack_mirrors_leave_pinned(&d);
        rc = stack_mirrors_choose(&d, &e);
    }
    if (rc == 0 && !client_is_dry(c->client))
        rc = deployment_rehearse(&d, make, "never", &e);
    if (rc == 0 && !flags_bool(c->flags, "prune"))
        rc = second_writer_confirm(&d, former_services(&d), "--prune", &e);
    if (rc == 0)
        rc = deployment_back_up(&d, make, flags_string(c->flags, "resolve-image"), &e);
    if (rc == 0) {
        stack_mirrors_announce(&d);
        rc = make(&d, flags_string(c->flags, "resolve-image"), &e);
    }
    if (rc < 0)
        return ctl_error(c, rc, &e);
    uint64_t changed_ms = client_now_ms(c->client);

    /* A move restarts the tasks, so it is awaited before them. */
    status = await_mirrors(&d);
    for (size_t i = 0; i < d.made_count && !flags_bool(c->flags, "detach"); i++) {
        struct progress_options o = { .service_id = d.made[i]->id,
                                      .notices = &notices,
                                      .judged = d.protects,
                                      .ref = d.plan.services.items[i]->annotations->name,
                                      .quiet = flags_bool(c->flags, "quiet"),
                                      .changed_ms = changed_ms,
                                      .trials_ms = release_trials_ms(&d),
                                      .timeout_ns = flags_duration(c->flags, "wait-timeout") };
        const Skep__Service *before = deployment_find(&d, o.ref);

        if (before != NULL)
            o.version_before = before->meta->spec_version;
        if (d.plan.services.count > 1 && !o.quiet)
            (void)fprintf(c->out, "%s\n", o.ref);
        status |= progress_wait(c, &o);
    }
    progress_print_notices(c, &notices);
    return flags_bool(c->flags, "detach") ? status : await_release(&d, changed_ms, status);
}

/* clang-format off */
#define STACKS                                                                                     \
    "Makes what Compose files (version 3) say, or changes only what differs from them. Of several "\
    "files, each is merged over those before it. Variables come from the environment. An error in a "\
    "file is found before anything is changed; existing networks stay as they are, and a changed file "\
    "becomes the next version of its secret or config. A port with an address is "\
    "published on that address only. Values under `environment` count as they are written: Docker makes "\
    "1.1 of 1.10, 18 of 022, and of an empty one the client's."

const struct cmd command_stack_deploy = {
    .name = "stack deploy", .alias = "stack up", .run = stack_deploy, ARGS(1, 1, "STACK"), .complete = "stack",
    .summary = "Deploy a new stack or update an existing stack",
    .details = STACKS,
    .examples = EXAMPLE("Deploy a file as the stack shop, and wait for its services", "ctl stack deploy -c shop.yml --detach=false shop"),
    OPTIONS(FLAG_COMPOSE,
            FLAG_STACK_DETACH("Exit immediately instead of waiting for the stack services to converge "
                              "(default true)"),
            FLAG_EXIT_CODE,
            FLAG_DRY_RUN,
            FLAG_DRY_RUN_FORMAT,
            BOOL("no-backup", 0, "Deploy without the backup that backup_before_release asks for"),
            FLAG_PROGRESS,
            BOOL("prune", 0, "Prune services that are no longer referenced"),
            FLAG_QUIET,
            STR("resolve-image", 0, NULL, "always",
                "Ask the registry which image a tag stands for (\"always\", \"changed\", \"never\")",
                "always|changed|never"),
            FLAG_WAIT,
            BOOL("with-registry-auth", 0, "Send registry authentication details to swarm agents"),
            FLAG_YES),
};
/* clang-format on */
