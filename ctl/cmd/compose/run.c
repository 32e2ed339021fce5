/* Implements `compose exec` and `compose run`. The command of `run` is the task of a temporary
 * service, so that it has the service's secrets, networks and volumes. That service is created in
 * the prepared state and started once ctl has attached, so no output is lost. */
#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "common/message.h"
#include "common/model/reason.h"
#include "ctl/client/engine.h"
#include "ctl/cmd/compose/compose.h"
#include "ctl/cmd/session.h"
#include "ctl/cmd/task/task.h"
#include "ctl/compose/containers.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/one_off.h"
#include "ctl/compose/wait.h"
#include "ctl/ops/service.h"
#include "ctl/watch/watch.h"

enum { EXIT_NOT_FOUND = 127, EXIT_INTERRUPTED = 130, UNPLACED_MS = 10 * 1000 };

/* The client makes no more calls after an interrupt of its own, but the service must be removed. */
static volatile sig_atomic_t interrupted;

static struct session session_of(struct ctl *c)
{
    bool detach = flags_bool(c->flags, "detach");

    return (struct session){
        .c = c,
        .interactive = flags_bool(c->flags, "interactive") && !detach,
        .tty = flags_bool(c->flags, "tty") && !flags_bool(c->flags, "no-tty") &&
               !flags_bool(c->flags, "no-TTY") && !detach && isatty(STDIN_FILENO) == 1 &&
               isatty(STDOUT_FILENO) == 1,
    };
}

/* ---- exec ---- */

int compose_find_task(struct context *c, const struct flags *flags, const struct objects *services,
                      const char **ret_id, struct err *e)
{
    uint64_t index = flags_u64(flags, "index");
    const Skep__Task *best = NULL;
    const char *doubt = "";
    struct objects named = { 0 }, tasks = { 0 };

    for (size_t i = 0; i < services->count; i++) {
        const Skep__Service *s = services->items[i]->service;

        if (!compose_is_one_off(s) && strcmp(compose_name(s->spec), flags_arg(flags, 0)) == 0)
            LIST_ADD(c->arena, named.count, named.items, services->items[i]);
    }
    int rc = compose_tasks(c, &named, &tasks, e);

    for (size_t i = 0; rc == 0 && i < tasks.count; i++) {
        const Skep__Task *t = tasks.items[i]->task;

        if ((index == 0 || t->slot == index) && containers_may_still_run(&tasks, t))
            doubt = CONTAINERS_DOUBT;
        if (t->status == NULL || t->desired_state >= SKEP__TASK_STATE__TASK_SHUTDOWN ||
            t->status->state < SKEP__TASK_STATE__TASK_STARTING ||
            t->status->state > SKEP__TASK_STATE__TASK_RUNNING || (index != 0 && t->slot != index))
            continue;
        if (best == NULL || t->status->state > best->status->state ||
            (t->status->state == best->status->state && t->slot < best->slot))
            best = t;
    }
    if (rc == 0 && best == NULL)
        return err_set(e, ERR_NOT_FOUND, "service \"%.60s\" is not running%s%s",
                       flags_arg(flags, 0),
                       index != 0 ? arena_printf(c->arena, " replica %" PRIu64, index) : "", doubt);
    if (rc == 0)
        *ret_id = best->id;
    return rc;
}

static int compose_exec(struct ctl *c)
{
    struct session s = session_of(c);
    const char *task_id = NULL;
    struct strings env = { 0 };
    struct deployed d;
    struct err e = { 0 };
    int rc = deployed_open(c, 1, &d, &e);

    for (size_t i = 0; rc == 0 && i < flags_list_count(c->flags, "env"); i++)
        rc = parse_env(&c->arena, flags_list_at(c->flags, "env", i), getenv, &env, &e);
    if (rc == 0)
        rc = compose_find_task(ctl_context(c), c->flags, &d.selected, &task_id, &e);
    return rc < 0 ? compose_error(c, rc, &e) : task_exec_in(&s, task_id, &env);
}

/* ---- run ---- */

static void on_signal(int number)
{
    (void)number;
    interrupted = 1;
}

struct awaited_task {
    struct ctl *c;
    const struct objects *service;
    Skep__TaskState state;
    uint64_t fine_ms; /* when the task was last seen without an error */
    const Skep__Task **task;
};

static int look(struct watch *w, struct context *scratch, struct err *e)
{
    struct awaited_task *a = w->ctx;
    struct objects tasks = { 0 };
    int rc =
        interrupted ? err_set(e, ERR_CANCELED, "interrupted") : watch_for_change(w, scratch, e);

    if (rc == 0)
        rc = compose_tasks(scratch, a->service, &tasks, e);
    if (rc < 0)
        return rc;
    const Skep__TaskStatus *s = tasks.count > 0 ? tasks.items[0]->task->status : NULL;

    w->done = s != NULL && s->state >= a->state;
    if (w->done)
        *a->task = (Skep__Task *)message_clone_arena(&a->c->arena, &tasks.items[0]->task->base);
    else if (w->outage != 0 || (s != NULL && s->error[0] == '\0'))
        a->fine_ms = client_now_ms(scratch->client);
    else if (client_now_ms(scratch->client) - a->fine_ms >= UNPLACED_MS)
        return err_set(e, ERR_PRECONDITION, "the command cannot start: %s",
                       s != NULL ? s->error : "it has no task");
    return 0;
}

/* Waits until the service's only task has reached a state. */
static int await_task(struct ctl *c, const struct objects *service, Skep__TaskState state,
                      const Skep__Task **ret, struct err *e)
{
    struct awaited_task a = { c, service, state, client_now_ms(c->client), ret };
    struct watch w = { .look = look, .ctx = &a };

    return watch_run(ctl_context(c), &w, e, "the container of %s to %s",
                     service_name(service->items[0]->service),
                     state == SKEP__TASK_STATE__TASK_COMPLETE ? "end" : "start");
}

/* Attaches to the prepared container, starts it, and relays its streams until it exits. */
static int converse(struct session *s, const struct objects *service, const Skep__Task *t,
                    struct err *e)
{
    struct ctl *c = s->c;
    const char *name =
        arena_printf(&c->arena, "%s.1.%s", service_name(service->items[0]->service), t->id);

    (void)snprintf(s->node_id, sizeof(s->node_id), "%s", t->node_id);
    s->path = arena_printf(&c->arena, "/containers/%s", name);
    const struct engine_request attach = {
        .node = s->node_id,
        .method = "POST",
        .path = arena_printf(&c->arena, "%s/attach?stream=1&stdout=1&stderr=1%s", s->path,
                             s->interactive ? "&stdin=1" : ""),
    };
    int rc = engine_open(c->client, &attach, true, &s->x, e);

    if (rc == 0)
        rc = service_send_run(ctl_context(c), t->service_id, false, e);
    /* A container that never starts would never end the stream. */
    if (rc == 0)
        rc = await_task(c, service, SKEP__TASK_STATE__TASK_RUNNING, &t, e);
    if (rc == 0 &&
        (t->running_at != 0 || t->status->state == SKEP__TASK_STATE__TASK_COMPLETE ||
         (t->status->state == SKEP__TASK_STATE__TASK_FAILED && t->status->container != NULL)))
        rc = session_converse_with_signals(s, e);
    exchange_free(s->x);
    return rc;
}

static int run_attached(struct session *s, const struct objects *service, int *ret_status,
                        struct err *e)
{
    const Skep__Task *t = NULL;
    int rc = await_task(s->c, service, SKEP__TASK_STATE__TASK_READY, &t, e);

    if (rc == 0 && t != NULL && t->status->state == SKEP__TASK_STATE__TASK_READY)
        rc = converse(s, service, t, e);
    if (rc == 0)
        rc = await_task(s->c, service, SKEP__TASK_STATE__TASK_COMPLETE, &t, e);
    if (rc < 0 || t == NULL)
        return rc;
    *ret_status = t->status->container != NULL ? t->status->container->exit_code : 0;
    Skep__Reason reason = task_reason(t);
    bool ran = reason == REASON(EXITED) || reason == REASON(OUT_OF_MEMORY) ||
               reason == REASON(STOPPED_UNHEALTHY) || reason == REASON(EVICTED);

    if (t->status->state == SKEP__TASK_STATE__TASK_COMPLETE || (*ret_status != 0 && ran))
        return 0;
    if (reason == REASON(PROGRAM_NOT_FOUND))
        *ret_status = EXIT_NOT_FOUND;
    return err_set(e, ERR_PRECONDITION, "the command failed: %s",
                   t->status->error[0] != '\0' ? t->status->error : t->status->message);
}

/* Deploys what the service depends on, and returns the spec of the temporary service. */
static int prepare(struct session *s, Skep__ServiceSpec **ret, struct err *e)
{
    struct ctl *c = s->c;
    struct project_options o = compose_options(c, 1);
    struct up u = { .no_recreate = true,
                    .one_off = true,
                    .quiet_build =
                        flags_bool(c->flags, "quiet-build") || flags_bool(c->flags, "quiet") };
    struct wait_options wait = { .services = &u.services };
    int exit_code = 0;

    o.no_deps = flags_bool(c->flags, "no-deps");
    int rc = up_plan(c, &o, &u, e);

    if (rc == 0)
        rc = one_off_apply_options(&u, s->tty, s->interactive, e);
    if (rc == 0)
        rc = up_prepare(&u, e);
    if (rc < 0)
        return rc;
    *ret = one_off_take(&u, &wait);
    rc = up_services(&u, e);
    wait.since = u.deployment.there.version;
    return rc < 0 || u.services.count == 0 ? rc : wait_started(c, &wait, &exit_code, e);
}

static int compose_run(struct ctl *c)
{
    static const int signals[] = { SIGINT, SIGTERM, SIGHUP };
    bool detach = flags_bool(c->flags, "detach");
    struct session s = session_of(c);
    Skep__Object made = { .object_case = SKEP__OBJECT__OBJECT_SERVICE }, *items[] = { &made };
    const struct objects service = { .count = 1, .items = items };
    Skep__ServiceSpec *spec = NULL;
    FILE *out = c->out;
    struct err e = { 0 };
    int status = 0;

    /* Standard output belongs to the command. */
    c->out = flags_bool(c->flags, "quiet") ? ctl_discard() : c->err;
    int rc = prepare(&s, &spec, &e);

    if (c->out != c->err)
        (void)fclose(c->out);
    c->out = out;
    for (size_t i = 0; i < ARRAY_LEN(signals); i++)
        (void)signal(signals[i], on_signal);
    (void)signal(SIGPIPE, SIG_IGN); /* the service must be removed in any case */
    if (rc == 0)
        rc = service_send_create_in(ctl_context(c), spec,
                                    detach ? SKEP__RUN_STATE__RUN_ACTIVE
                                           : SKEP__RUN_STATE__RUN_PREPARED,
                                    &made.service, &e);
    if (rc < 0)
        return compose_error(c, rc, &e);
    if (detach) {
        (void)fprintf(c->out, "%s\n", service_name(made.service));
        return 0;
    }
    rc = run_attached(&s, &service, &status, &e);
    if (rc == -ERR_CANCELED)
        status = EXIT_INTERRUPTED;
    else if (rc < 0 && ctl_error(c, rc, &e) != 0 && status == 0)
        status = CMD_EXIT_FAILED;
    if (service_send_remove(ctl_context(c), made.service->id, &e) < 0)
        (void)ctl_fail(c, "service %s was not removed: %s", service_name(made.service), e.message);
    return status;
}

/* clang-format off */
const struct cmd command_compose_exec = {
    .name = "compose exec", .run = compose_exec,
    ARGS(2, CMD_ARGS_ANY, "SERVICE COMMAND [ARG...]"), .order = CMD_ARGS_LAST, .complete = "compose-service",
    .summary = "Execute a command in a running task of a service",
    .examples = EXAMPLE("Open a shell in the service web", "ctl compose exec web sh"),
    OPTIONS(BOOL("detach", 'd', "Run the command in the background"),
            HIDDEN("detach-keys", FLAG_STRING),
            LIST("env", 'e', NULL, "Set environment variables", NULL),
            OPT("index", FLAG_U64, NULL, "Number of the replica (default: the first that runs)"),
            ON("interactive", 'i', "Keep standard input open"),
            HIDDEN("no-TTY", FLAG_BOOL),
            BOOL("no-tty", 'T', "Do not allocate a pseudo-TTY (default when there is no terminal)"),
            BOOL("privileged", 0, "Give extended privileges to the command"),
            { "tty", 't', FLAG_BOOL, NULL, "true", "", NULL, true },
            STR("user", 'u', NULL, NULL, "Run the command as this user", NULL),
            STR("workdir", 'w', NULL, NULL, "Working directory inside the container", NULL)),
};

const struct cmd command_compose_run = {
    .name = "compose run", .run = compose_run,
    ARGS(1, CMD_ARGS_ANY, "SERVICE [COMMAND] [ARG...]"), .order = CMD_ARGS_LAST, .complete = "compose-service",
    .summary = "Run a one-off command with a service's settings",
    .details = "Starts the services that it depends on, and runs the command as a temporary service. Exits with the "
               "command's status.",
    .examples = EXAMPLE("Run a script with the image and settings of the service web", "ctl compose run --rm web ./migrate"),
    OPTIONS(FLAG_BUILD,
            LIST("cap-add", 0, NULL, "Add Linux capabilities", NULL),
            LIST("cap-drop", 0, NULL, "Drop Linux capabilities", NULL),
            BOOL("detach", 'd', "Run in the background, and print the name of the temporary service"),
            STR("entrypoint", 0, NULL, NULL, "Override the entrypoint of the image", NULL),
            LIST("env", 'e', NULL, "Set environment variables", NULL),
            LIST("env-from-file", 0, NULL, "Set environment variables from a file", NULL),
            ON("interactive", 'i', "Keep standard input open"),
            LIST("label", 'l', NULL, "Add or override a label of the container", NULL),
            STR("name", 0, NULL, NULL, "Name of the temporary service", NULL),
            HIDDEN("no-TTY", FLAG_BOOL),
            BOOL("no-deps", 0, "Do not start the services that it depends on"),
            BOOL("no-tty", 'T', "Do not allocate a pseudo-TTY (default when there is no terminal)"),
            FLAG_NODE,
            LIST("publish", 'p', NULL, "Publish a port", NULL),
            FLAG_PULL,
            BOOL("quiet", 'q', "Print only errors and the command's output"),
            BOOL("quiet-build", 0, "Print a build's output only when it fails"),
            HIDDEN("quiet-pull", FLAG_BOOL),
            BOOL("remove-orphans", 0, "Remove services that the Compose file does not define"),
            BOOL("rm", 0, "Accepted as by Compose; without -d, the container is always removed when it exits"),
            FLAG_SEND,
            BOOL("service-ports", 'P', "Publish the service's ports"),
            { "tty", 't', FLAG_BOOL, NULL, "true", "", NULL, true },
            BOOL("use-aliases", 0, "Give the container the service's names in its networks"),
            STR("user", 'u', NULL, NULL, "Run as this user", NULL),
            LIST("volume", 'v', NULL, "Mount a volume or a path ([SOURCE:]TARGET[:OPTIONS])", NULL),
            FLAG_AUTH,
            STR("workdir", 'w', NULL, NULL, "Working directory inside the container", NULL),
            FLAG_YES),
};
/* clang-format on */
