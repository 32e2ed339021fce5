/* Implements `compose up`, and its short forms `create` and `scale`. */
#include <string.h>

#include "common/text.h"
#include "ctl/cmd/cmd.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/needed_hosts.h"
#include "ctl/compose/seed.h"
#include "ctl/compose/up.h"
#include "ctl/compose/wait.h"
#include "ctl/ops/service.h"
#include "ctl/show/heading.h"
#include "ctl/stack/mirrors.h"
#include "ctl/stack/release_wait.h"

enum { EXIT_INTERRUPTED = 130, LOGS_WAIT_MS = 250 };

static bool verifies(const struct ctl *c)
{
    return flags_bool(c->flags, "wait") || c->report.detailed;
}

static bool is_attached(const struct ctl *c)
{
    return !flags_bool(c->flags, "detach") && !verifies(c) && !flags_bool(c->flags, "no-start");
}

static bool stops_at_exit(const struct ctl *c)
{
    return flags_bool(c->flags, "abort-on-container-exit") ||
           flags_bool(c->flags, "abort-on-container-failure") ||
           flags_given(c->flags, "exit-code-from");
}

static int check_options(const struct ctl *c, struct err *e)
{
    static const char *const conflicts[][2] = { { "build", "no-build" },
                                                { "force-recreate", "no-recreate" },
                                                { "always-recreate-deps", "no-recreate" },
                                                { "abort-on-container-failure", "detach" } };

    for (size_t i = 0; i < ARRAY_LEN(conflicts); i++) {
        if (flags_bool(c->flags, conflicts[i][0]) && flags_bool(c->flags, conflicts[i][1]))
            return err_set(e, ERR_INVALID, "--%s conflicts with --%s", conflicts[i][0],
                           conflicts[i][1]);
    }
    if (stops_at_exit(c) && !is_attached(c))
        return err_set(e, ERR_INVALID,
                       "--abort-on-container-exit and --exit-code-from conflict with --detach, "
                       "--wait, --detailed-exit-code and --no-start");
    return 0;
}

static int apply_scale(struct ctl *c, const struct up *u, const char *text, struct err *e)
{
    char *count = arena_strdup(&c->arena, text);
    const char *name = strsep(&count, "=");
    Skep__ServiceSpec *spec = compose_planned(&u->deployment.plan, name);
    uint64_t replicas = 0;

    if (count == NULL || text_parse_u64(count, &replicas, NULL) < 0)
        return err_set(e, ERR_INVALID, "invalid --scale \"%.60s\": use SERVICE=NUMBER", text);
    if (spec == NULL)
        return err_set(e, ERR_NOT_FOUND, "--scale: no such service: %.60s", name);
    if (spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
        return err_set(e, ERR_INVALID, "--scale: %s is not a replicated service", name);
    spec->replicated->replicas = replicas;
    return 0;
}

static void force_services(struct up *u, const struct strings *named)
{
    struct ctl *c = u->project.ctl;

    for (size_t i = 0; i < u->project.service_count; i++) {
        const struct project_service *s = &u->project.services[i];
        bool is_dependency = named->count > 0 && !strings_has(named, s->name);

        if (flags_bool(c->flags, is_dependency ? "always-recreate-deps" : "force-recreate"))
            strings_add(&c->arena, &u->deployment.forced, s->cluster_name);
    }
}

static int deploy(struct ctl *c, struct up *u, struct err *e)
{
    struct project_options o = compose_options(c, flags_arg_count(c->flags));
    const char *awaited = flags_string(c->flags, "exit-code-from");
    int rc = check_options(c, e);

    o.no_deps = flags_bool(c->flags, "no-deps");
    if (rc == 0)
        rc = up_plan(c, &o, u, e);
    if (rc == 0 && u->deployment.plan.services.count == 0)
        rc = err_set(e, ERR_INVALID,
                     "no service is selected; name one, or enable one with --profile");
    if (rc == 0 && awaited[0] != '\0' && compose_planned(&u->deployment.plan, awaited) == NULL)
        rc = err_set(e, ERR_NOT_FOUND, "--exit-code-from: no such service: %.60s", awaited);
    for (size_t i = 0; rc == 0 && i < flags_list_count(c->flags, "attach"); i++) {
        const char *name = flags_list_at(c->flags, "attach", i);

        if (compose_planned(&u->deployment.plan, name) == NULL)
            rc = err_set(e, ERR_NOT_FOUND, "--attach: no such service: %.60s", name);
    }
    u->deployment.scales = strcmp(c->cmd->name, "compose scale") == 0;
    if (rc == 0)
        force_services(u, &o.services);
    for (size_t i = 0; rc == 0 && i < flags_list_count(c->flags, "scale"); i++)
        rc = apply_scale(c, u, flags_list_at(c->flags, "scale", i), e);
    if (rc == 0)
        rc = up_prepare(u, e);
    return rc < 0 ? rc : up_services(u, e);
}

static int stop_all(struct ctl *c, const struct objects *services, uint64_t kill_ms, struct err *e)
{
    int rc = 0;

    for (size_t i = services->count; rc == 0 && i-- > 0;) {
        (void)fprintf(c->out, "Stopping service %s\n", service_name(services->items[i]->service));
        rc = service_send_run(ctl_context(c), services->items[i]->service->id, true, e);
    }
    return rc < 0 ? rc : wait_stopped(c, services, kill_ms, e);
}

/* Returns the names of the services whose logs are not shown. */
static struct strings muted_services(struct ctl *c, const struct project *p)
{
    struct strings only = compose_flag_list(c, "attach"), muted = compose_flag_list(c, "no-attach");

    for (size_t i = 0; i < p->service_count; i++) {
        const struct project_service *s = &p->services[i];

        if (only.count > 0 ? !strings_has(&only, s->name)
                           : value_is(s->from->value, "attach", "false"))
            strings_add(&c->arena, &muted, s->name);
    }
    return muted;
}

/* Makes a take-over final as soon as the services run, although the wait may go on. */
static int follow_take_over(struct up *u, bool started, struct err *e)
{
    int rc = take_over_check(&u->taking, e);

    if (rc < 0 || !started || u->taking.phase != TAKE_OVER_BEGUN)
        return rc;
    rc = take_over_finish(&u->taking, e);
    client_catch_interrupt(u->project.ctl->client, false);
    return rc < 0 ? -ERR_PRECONDITION : 0; /* the wait would sit out an outage, and then succeed */
}

struct follower {
    struct up *u;
    bool tells_hosts; /* an attached command does not end, so it tells when the services run */
    bool judged;
    struct release_wait verdict;
};

/* Returns the error of the release if that has failed, and otherwise rc. */
static int await_verdict(struct follower *f, int rc, struct err *e)
{
    struct err why = { 0 };

    if (f->judged || (rc < 0 && rc != -ERR_PRECONDITION && rc != -ERR_NOT_FOUND))
        return rc;
    f->judged = true;
    f->verdict.start_failed = rc < 0;
    int judged = release_wait(&f->verdict, &why);

    if (judged < 0)
        *e = why;
    if (judged == RELEASE_CAME_AGAIN && !is_attached(f->u->project.ctl))
        return 0;
    return judged < 0 ? judged : rc;
}

/* The logs of an attached command go on while its release is watched. */
static int follow_release(struct follower *f, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__Release *r = release_peek(&f->u->deployment, &a);

    return r != NULL && r->ended_at == 0 ? 0 : await_verdict(f, 0, e);
}

static int follow_start(void *ctx, bool started, struct err *e)
{
    struct follower *f = ctx;
    int rc = follow_take_over(f->u, started, e);

    if (rc == 0 && started && f->tells_hosts) {
        f->tells_hosts = false;
        rc = stack_mirrors_wait(&f->u->deployment, STACK_MIRRORS_NOTHING, 0, e);
        needed_hosts_tell(f->u->project.ctl, f->u->project.name);
    }
    if (rc == 0 && started && !f->judged && is_attached(f->u->project.ctl))
        rc = follow_release(f, e);
    return rc;
}

static int await_mirrors(const struct up *u, enum stack_mirrors_goal goal, struct err *e)
{
    uint64_t timeout_s = MIN(flags_u64(u->project.ctl->flags, "wait-timeout"), UINT32_MAX);

    return stack_mirrors_wait(&u->deployment, goal, (int64_t)timeout_s * TEXT_NS_PER_S, e);
}

/* Only the first tasks show which volumes their images declare, and a move restarts them. */
static int await_data(const struct up *u, struct wait_options *o, int *ret_status, struct err *e)
{
    int rc = await_mirrors(u, o->verify ? STACK_MIRRORS_FILLED : STACK_MIRRORS_NOTHING, e);

    o->shows_routes = false;
    return rc > 0 ? wait_started(u->project.ctl, o, ret_status, e) : rc;
}

static int await(struct ctl *c, struct up *u, int *ret_status, struct err *e)
{
    const char *awaited = flags_string(c->flags, "exit-code-from");
    const struct project_logs_options logs = { .services = &u->services,
                                               .muted = muted_services(c, &u->project),
                                               .tail = -1,
                                               .since_ns = c->now_ns,
                                               .follow = true,
                                               .timestamps = flags_bool(c->flags, "timestamps"),
                                               .no_prefix = flags_bool(c->flags, "no-log-prefix"),
                                               .wait_ms = LOGS_WAIT_MS };
    struct follower follower = { u, is_attached(c), .verdict.deployment = &u->deployment };
    struct wait_options o = { .services = &u->services,
                              .since = u->deployment.there.version,
                              .must_be_healthy = take_over_healthy(&u->taking),
                              .on_look = follow_start,
                              .ctx = &follower,
                              .deployment = &u->deployment,
                              .verify = verifies(c),
                              .shows_routes = !u->deployment.scales,
                              .scales = u->deployment.scales,
                              .timeout_s = flags_u64(c->flags, "wait-timeout"),
                              .until_any_ends = flags_bool(c->flags, "abort-on-container-exit"),
                              .until_any_fails = flags_bool(c->flags, "abort-on-container-failure"),
                              .until_this_ends = awaited[0] != '\0' ? awaited : NULL };
    struct strings unchanged = { 0 };

    for (size_t i = 0; i < u->services.count; i++) {
        const Skep__Service *s = u->services.items[i]->service;

        if (seed_replaced(&u->storage, s->spec))
            strings_add(&c->arena, &o.edited, service_name(s));
        else if (!strings_has(&u->replaced, service_name(s)))
            strings_add(&c->arena, &unchanged, service_name(s));
    }
    if (u->removed_or_started || unchanged.count < u->services.count)
        o.rechecked = unchanged;
    if (u->taking.phase != TAKE_OVER_BEGUN)
        client_catch_interrupt(c->client, false);
    int rc = compose_read_timeout(c, &o.kill_ms, e);
    if (o.timeout_s > 0)
        follower.verdict.deadline_ms =
            client_now_ms(c->client) + MIN(o.timeout_s, UINT32_MAX) * 1000;
    o.kills = o.kill_ms != UINT64_MAX;
    if (rc == 0)
        rc = is_attached(c) ? project_logs_open(c, &logs, &o.logs, e) : 0;

    if (rc == 0)
        rc = await_mirrors(u, STACK_MIRRORS_CREATED, e);
    if (rc == 0)
        rc = wait_started(c, &o, ret_status, e);
    if (rc == 0 && !is_attached(c) && !u->deployment.scales)
        rc = await_data(u, &o, ret_status, e);
    project_logs_free(o.logs);
    return rc < 0 || !is_attached(c) ? await_verdict(&follower, rc, e) : rc;
}

static int await_rules(const struct deployment *d)
{
    return d->scales ? 0 : deployment_await_rules(d);
}

static int run_up(struct ctl *c, struct up *u)
{
    struct err e = { 0 };
    int status = 0;
    uint64_t kill_ms = UINT64_MAX;
    int rc = compose_read_timeout(c, &kill_ms, &e);

    if (rc == 0)
        rc = deploy(c, u, &e);
    if (rc == 0 && client_is_dry(c->client))
        return 0;
    if (rc == 0 && is_attached(c))
        rc = images_replicate(&u->images, &e);
    if (rc < 0 && (rc != -ERR_CANCELED || u->taking.phase != TAKE_OVER_BEGUN))
        return compose_error(c, rc, &e);
    /* An attached command goes on to follow the logs, so it cannot leave this to its end. */
    int rules_status = rc == 0 && is_attached(c) ? await_rules(&u->deployment) : 0;

    if (rc == 0)
        rc = u->no_start ? take_over_check(&u->taking, &e) : await(c, u, &status, &e);
    /* Nothing was to start, or the service whose end was awaited has succeeded first. */
    if (rc == 0 && status == 0)
        rc = take_over_finish(&u->taking, &e);
    if (rc == 0 && !is_attached(c))
        rc = images_replicate(&u->images, &e);
    heading_end(c, rc == 0 && status == 0);
    if (rc == 0 && status == 0 && !is_attached(c) && !u->no_start && !u->deployment.scales)
        needed_hosts_tell(c, u->project.name);
    if (rc == 0 && !is_attached(c))
        rules_status = await_rules(&u->deployment);
    bool undoes = u->taking.phase != TAKE_OVER_NONE;

    if (rc == -ERR_CANCELED) {
        if (!undoes)
            (void)fprintf(c->out,
                          "\nProject %s keeps running. 'ctl compose stop' stops it, and 'ctl "
                          "compose down' removes it.\n",
                          u->project.name);
        if (u->deployment.protects && !is_attached(c))
            (void)fprintf(c->err, "The release goes on; the same command waits for its verdict.\n");
        report_outcome(c, NULL, OUTCOME_INTERRUPTED);
        return EXIT_INTERRUPTED;
    }
    if (rc < 0)
        status = ctl_error(c, rc, &e);
    else if (undoes)
        (void)fprintf(c->err, "A service has exited with %d before all had started\n", status);
    rc = stops_at_exit(c) && !undoes ? stop_all(c, &u->services, kill_ms, &e) : 0;
    if (rc < 0)
        return ctl_error(c, rc, &e);
    return status != 0 ? status : rules_status;
}

static int compose_up(struct ctl *c)
{
    struct up u = { .no_recreate = flags_bool(c->flags, "no-recreate"),
                    .no_start = flags_bool(c->flags, "no-start"),
                    .no_build = flags_bool(c->flags, "no-build"),
                    .quiet_build = flags_bool(c->flags, "quiet-build"),
                    .take_over = flags_bool(c->flags, "take-over"),
                    .renew_volumes = flags_bool(c->flags, "renew-anon-volumes"),
                    .folds = !is_attached(c) };
    int status = run_up(c, &u);

    heading_end(c, false);
    if (status != 0 && status != EXIT_INTERRUPTED)
        seed_tell_failure(&u.storage);
    take_over_end(&u.taking);
    return status;
}

static int compose_create(struct ctl *c)
{
    struct err e = { 0 };
    int rc = flags_set(c->flags, "no-start", "true", &e);

    return rc < 0 ? ctl_error(c, rc, &e) : compose_up(c);
}

static int compose_scale(struct ctl *c)
{
    struct arena *a = &c->arena;
    struct flags *own = c->flags;
    const struct cmd *up = cmd_table();
    struct strings args = { 0 };
    struct err e = { 0 };

    while (up->run != compose_up)
        up++;
    strings_add(a, &args, "--detach");
    if (flags_bool(own, "no-deps"))
        strings_add(a, &args, "--no-deps");
    for (int i = 0; i < flags_arg_count(own); i++) {
        const char *arg = flags_arg(own, i);

        strings_add(a, &args, arena_printf(a, "--scale=%s", arg));
        strings_add(a, &args, arena_printf(a, "%.*s", (int)strcspn(arg, "="), arg));
    }
    c->flags = flags_new(up->flags, own);
    int rc = flags_parse(c->flags, (int)args.count, args.items, FLAGS_MIXED, &e);
    int status = rc < 0 ? ctl_error(c, rc, &e) : compose_up(c);

    flags_free(c->flags);
    c->flags = own;
    return status;
}

/* clang-format off */
static const struct flag compose_up_flags[] = {
    BOOL("abort-on-container-exit", 0, "Stop all services when one has ended, and exit with its status"),
    BOOL("abort-on-container-failure", 0, "Stop all services when one has failed, and exit with its status"),
    BOOL("always-recreate-deps", 0, "Replace the tasks of the services that the named ones depend on"),
    LIST("attach", 0, NULL, "Follow only the logs of this service", NULL),
    HIDDEN("attach-dependencies", FLAG_BOOL),
    FLAG_BUILD,
    BOOL("detach", 'd', "Exit when the services run, instead of following their logs"),
    FLAG_EXIT_CODE,
    FLAG_DRY_RUN,
    STR("exit-code-from", 0, "service", NULL, "Stop all services when this one has ended, and exit with its status", NULL),
    BOOL("force-recreate", 0, "Replace the tasks even if nothing has changed"),
    FLAG_DRY_RUN_FORMAT,
    HIDDEN("menu", FLAG_BOOL),
    LIST("no-attach", 0, NULL, "Do not follow the logs of this service", NULL),
    BOOL("no-backup", 0, "Deploy without the backup that backup_before_release asks for"),
    BOOL("no-build", 0, "Do not build an image, even if it is missing"),
    HIDDEN("no-color", FLAG_BOOL),
    BOOL("no-deps", 0, "Do not deploy the services that the named ones depend on"),
    BOOL("no-log-prefix", 0, "Do not print the service's name before each line"),
    BOOL("no-recreate", 0, "Do not update services that exist"),
    BOOL("no-start", 0, "Create services without starting them"),
    FLAG_NODE,
    FLAG_PULL,
    BOOL("quiet-build", 0, "Print a build's output only when it fails"),
    HIDDEN("quiet-pull", FLAG_BOOL),
    BOOL("remove-orphans", 0, "Remove services that the Compose file does not define"),
    BOOL("renew-anon-volumes", 'V', "Give the replicas new anonymous volumes; the old ones stay on their hosts"),
    LIST("scale", 0, "SERVICE=N", "Run N replicas of a service, whatever the file says", NULL),
    FLAG_SEND,
    LIST("store", 0, "path", "Move the data of this relative folder or file from its host into a volume", NULL),
    BOOL("take-over", 0, "Replace the containers that docker compose has of this project, and keep their volumes; undone if the services do not start"),
    FLAG_EITHER_TIMEOUT,
    BOOL("timestamps", 0, "Show timestamps"),
    BOOL("wait", 0, "Like --detach, and also wait until updates can no longer be rolled back"),
    FLAG_WAIT_TIMEOUT,
    { "watch", 'w', FLAG_BOOL, NULL, NULL, "", NULL, true },
    FLAG_AUTH,
    FLAG_YES,
    END,
};

const struct cmd command_compose_up = {
    .name = "compose up", .run = compose_up, ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "Create or update the services of a project, and start them",
    .details = "Builds missing images, changes only what differs from the files, and waits until the services run and "
               "are healthy. Exits with 1 and the reason when one cannot start. Without --detach it follows the logs; "
               "Ctrl-C leaves the project running.\n\n"
               "A small read-only bind of the project travels to any host. Any other bind keeps its service on one "
               "host: this one, or --node. From a machine that is not a node, or with a mirror, a relative folder or file is instead "
               "stored in a volume, which starts with the local content.",
    .examples = EXAMPLE("Deploy the project in this directory", "ctl compose up -d")
                EXAMPLE("See what would change", "ctl compose up --dry-run")
                EXAMPLE("Build one service again, and roll it out", "ctl compose up -d --build web"),
    .flags = compose_up_flags,
};

const struct cmd command_compose_create = {
    .name = "compose create", .run = compose_create,
    ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "Create or update services without starting new ones",
    .details = "This is 'ctl compose up --no-start'.",
    .flags = compose_up_flags,
};

const struct cmd command_compose_scale = {
    .name = "compose scale", .run = compose_scale,
    ARGS(1, CMD_ARGS_ANY, "SERVICE=REPLICAS..."), .complete = "compose-service",
    .summary = "Set the number of replicas of services",
    .details = "This is 'ctl compose up --detach --scale' for these services.",
    OPTIONS(FLAG_DRY_RUN,
            FLAG_DRY_RUN_FORMAT,
            BOOL("no-deps", 0, "Do not deploy the services that the named ones depend on"),
            FLAG_YES),
};
/* clang-format on */
