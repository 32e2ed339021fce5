/* Implements `compose kill` and `compose wait`, which both wait for containers to exit. */
#include <signal.h>
#include <string.h>

#include "common/model/reason.h"
#include "common/text.h"
#include "ctl/cmd/cmd.h"
#include "ctl/cmd/compose/compose.h"
#include "ctl/compose/checkout.h"
#include "ctl/compose/containers.h"
#include "ctl/compose/edited.h"
#include "ctl/compose/wait.h"
#include "ctl/ops/service.h"
#include "ctl/watch/tracker.h"

/* How long `kill` watches whether a signal ends a container. */
enum { ENDING_SIGNAL_MS = 10 * 1000, OTHER_SIGNAL_MS = 1000 };

/* Asks the engine to report the exit. It does so even if the container is restarted at once. */
static int watch_exit(struct ctl *c, const struct compose_container *k, struct exchange **ret,
                      struct err *e)
{
    const struct engine_request r = containers_request(c, k, "POST", "wait");

    return engine_open(c->client, &r, false, ret, e);
}

/* Waits for that report, for ever if limit_ms is 0. Frees *x. */
static int await_exit(struct exchange **x, uint32_t limit_ms, int *ret_code, struct err *e)
{
    json_t *answer = NULL;

    exchange_limit(*x, limit_ms);
    int rc = engine_take_json(*x, &answer, e);

    *x = NULL;
    if (rc == 0 && json_unpack(answer, "{si}", "StatusCode", ret_code) < 0)
        rc = err_set(e, ERR_PROTO, "the engine reported no exit status");
    json_decref(answer);
    return rc;
}

/* ---- kill ---- */

static bool is_signal(const char *text, const char *name, uint64_t number)
{
    uint64_t given = 0;

    if (text_parse_u64(text, &given, NULL) == 0)
        return given == number;
    return strcasecmp(strncasecmp(text, "SIG", 3) == 0 ? text + 3 : text, name) == 0;
}

static bool asks_to_end(const char *name)
{
    return is_signal(name, "TERM", SIGTERM) || is_signal(name, "INT", SIGINT) ||
           is_signal(name, "QUIT", SIGQUIT);
}

/* Other signals mostly ask a server to read its files again, which travel only with a new task. */
static void warn_of_edits(const struct deployed *d, const struct compose_containers *list)
{
    for (size_t i = 0; d->project != NULL && i < list->count; i++) {
        if (i == 0 || list->items[i].service != list->items[i - 1].service)
            edited_warn(d->project, list->items[i].service->spec);
    }
    if (d->project != NULL)
        checkout_warn(d->project, &d->selected);
}

/* Returns the exit status. A container that has just ended is no error. */
static int signal_all(struct ctl *c, const struct compose_containers *list, const char *name)
{
    const char *what = arena_printf(&c->arena, "kill?signal=%s", engine_quote(&c->arena, name));
    int status = 0;

    for (size_t i = 0; i < list->count; i++) {
        const struct engine_request r = containers_request(c, &list->items[i], "POST", what);
        struct err e = { 0 };
        int rc = engine_json(c->client, &r, NULL, &e);

        if (rc < 0 && rc != -ERR_NOT_FOUND && e.reason != REASON(NOT_RUNNING))
            status = ctl_fail(c, "%s: %s", list->items[i].name, e.message);
    }
    return status;
}

static int stop_service(struct ctl *c, const char *id)
{
    struct err e = { 0 };
    int rc = service_send_run(ctl_context(c), id, true, &e);

    return rc < 0 && rc != -ERR_NOT_FOUND ? ctl_error(c, rc, &e) : 0;
}

/* A service must be stopped before its containers die, or they would be restarted. SIGSTOP keeps
 * them from acting on the stop signal meanwhile. */
static int kill_for_good(struct ctl *c, const struct objects *services,
                         const struct compose_containers *list)
{
    int status = signal_all(c, list, "STOP");

    for (size_t i = 0; i < services->count; i++)
        status |= stop_service(c, services->items[i]->service->id);
    return status | signal_all(c, list, "KILL");
}

/* Sends the signal, and stops each service whose containers all end by it. Leaves those in
 * `services`. */
static int signal_and_watch(struct ctl *c, struct objects *services,
                            const struct compose_containers *list, const char *name)
{
    bool ending = asks_to_end(name);
    struct exchange **exits = arena_array(&c->arena, list->count + 1, sizeof(struct exchange *));
    struct objects stopped = { 0 };

    for (size_t i = 0; i < list->count; i++) {
        if (watch_exit(c, &list->items[i], &exits[i], NULL) < 0)
            exits[i] = NULL; /* signal_all() says why */
    }
    int status = signal_all(c, list, name);
    uint64_t end_ms = client_now_ms(c->client) + (ending ? ENDING_SIGNAL_MS : OTHER_SIGNAL_MS);

    for (size_t i = 0; i < services->count; i++) {
        size_t signaled = 0, ended = 0;

        for (size_t k = 0; k < list->count; k++) {
            uint64_t now_ms = client_now_ms(c->client);
            uint32_t left_ms = now_ms < end_ms ? (uint32_t)(end_ms - now_ms) : 1;
            int code = 0;

            if (list->items[k].service != services->items[i]->service)
                continue;
            signaled++;
            ended += exits[k] != NULL && await_exit(&exits[k], left_ms, &code, NULL) == 0;
        }
        if (ended > 0 && ended == signaled) {
            status |= stop_service(c, services->items[i]->service->id);
            LIST_ADD(&c->arena, stopped.count, stopped.items, services->items[i]);
        }
    }
    *services = stopped;
    return status;
}

static int compose_kill(struct ctl *c)
{
    const char *name = flags_string(c->flags, "signal");
    struct compose_containers list = { 0 };
    struct deployed d;
    struct err e = { 0 };
    int rc = deployed_open(c, flags_arg_count(c->flags), &d, &e);

    if (rc == 0 && d.named.count == 0 && flags_bool(c->flags, "remove-orphans"))
        deployed_select_orphans(c, &d);
    if (rc == 0)
        rc = containers_list(c, &d.selected, COMPOSE_RUNNING, &list, &e);
    if (rc < 0)
        return compose_error(c, rc, &e);
    if (list.count == 0)
        (void)fprintf(c->err, "No container to kill\n");
    for (size_t i = 0; i < list.count; i++)
        (void)fprintf(c->err, "Sending %.20s to %s\n", name, list.items[i].name);
    bool kills = name[0] == '\0' || is_signal(name, "KILL", SIGKILL);

    if (!kills && !asks_to_end(name))
        warn_of_edits(&d, &list);
    int status = kills ? kill_for_good(c, &d.selected, &list)
                       : signal_and_watch(c, &d.selected, &list, name);

    rc = status == 0 ? wait_stopped(c, &d.selected, 0, &e) : 0;
    return rc < 0 ? ctl_error(c, rc, &e) : status;
}

/* ---- wait ---- */

/* A task that has yet to start would otherwise be overlooked, or count as a success. */
static int look_for_starts(struct watch *w, struct context *scratch, struct err *e)
{
    enum { WAIT_MS = 1000 };
    struct tracker *k = w->ctx;
    int rc = tracker_read(k, scratch, WAIT_MS, e);

    w->done = rc == 0;
    for (size_t i = 0; rc == 0 && i < k->service_ids.count; i++) {
        struct verdict v = tracker_judge(k, scratch, k->service_ids.items[i]).verdict;

        for (size_t at = 0; at < v.replica_count; at++) {
            const struct verdict_replica *r = &v.replicas[at];

            if (!task_is_live(r->task) || r->task->status == NULL)
                continue;
            if (reason_is_blocked(r->cause.reason))
                return err_set(e, ERR_PRECONDITION, "a container cannot start: %s", r->cause.text);
            if (task_state(r->task) < SKEP__TASK_STATE__TASK_RUNNING &&
                !r->task->status->last_resort)
                w->done = false;
        }
    }
    return rc;
}

static int await_all(struct ctl *c, const struct compose_containers *list, int *ret_status,
                     struct err *e)
{
    struct exchange **exits = arena_array(&c->arena, list->count + 1, sizeof(struct exchange *));
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < list->count; i++)
        rc = list->items[i].running ? watch_exit(c, &list->items[i], &exits[i], e) : 0;
    for (size_t i = 0; i < list->count; i++) {
        const Skep__TaskStatus *status = list->items[i].task->status;
        int code = status->container->exit_code;

        if (rc == 0 && exits[i] != NULL)
            rc = await_exit(&exits[i], 0, &code, e);
        exchange_free(exits[i]);
        if (rc == 0)
            (void)fprintf(c->out, "container \"%s\" exited with status code %d\n",
                          list->items[i].id, code);
        if (code != 0)
            *ret_status = code;
        else if (status->state == SKEP__TASK_STATE__TASK_FAILED ||
                 status->state == SKEP__TASK_STATE__TASK_REJECTED)
            *ret_status =
                CMD_EXIT_FAILED; /* it was ended from outside, and has not done its work */
    }
    return rc;
}

/* DEVIATION: containers that have already exited count too. `up -d` returns later than Compose's,
 * so a short job is often over by then. */
static int compose_wait(struct ctl *c)
{
    struct compose_containers list = { 0 };
    struct deployed d;
    struct tracker tracker = { 0 };
    struct watch starts = { .look = look_for_starts, .ctx = &tracker };
    struct err e = { 0 };
    int status = 0;
    int rc = deployed_open(c, flags_arg_count(c->flags), &d, &e);

    for (size_t i = 0; rc == 0 && i < d.selected.count; i++)
        strings_add(&c->arena, &tracker.service_ids, d.selected.items[i]->service->id);
    if (rc == 0)
        rc = watch_run(ctl_context(c), &starts, &e, "the containers of %s to start", d.name);
    tracker_deinit(&tracker);
    if (rc == 0)
        rc = containers_list(c, &d.selected, COMPOSE_ALL, &list, &e);
    if (rc == 0 && list.count == 0)
        return ctl_fail(c, "no containers for project \"%s\"", d.name);
    if (rc == 0)
        rc = await_all(c, &list, &status, &e);
    if (rc == 0 && flags_bool(c->flags, "down-project")) {
        d.selected = d.all;
        rc = compose_take_down(c, &d, &e);
    }
    return rc < 0 ? compose_error(c, rc, &e) : status;
}

/* clang-format off */
const struct cmd command_compose_kill = {
    .name = "compose kill", .run = compose_kill, ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "Send a signal to the containers of services",
    .details = "A service whose containers end by it stays stopped.",
    OPTIONS(BOOL("remove-orphans", 0, "Include services that the Compose file does not define"),
            STR("signal", 's', NULL, "SIGKILL", "Signal to send", NULL)),
};

const struct cmd command_compose_wait = {
    .name = "compose wait", .run = compose_wait, ARGS(1, CMD_ARGS_ANY, "SERVICE..."), .complete = "compose-service",
    .summary = "Wait until the containers of services exit, and exit with their status",
    OPTIONS(BOOL("down-project", 0, "Remove the project afterwards"),
            FLAG_YES),
};
/* clang-format on */
