/* Implements `compose ps` and `compose logs`. */
#include <inttypes.h>
#include <string.h>

#include "common/model/reason.h"
#include "common/model/service.h"
#include "common/model/service_name.h"
#include "common/text.h"
#include "ctl/cmd/log_options.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/logs.h"
#include "ctl/model/words.h"
#include "ctl/ops/task.h"
#include "ctl/show/log_lines.h"
#include "ctl/show/output.h"
#include "ctl/show/terminal.h"

enum { ERROR_CHARS = 60 };

/* ---- ps ---- */

static const struct column columns[] = {
    { "ID", "CONTAINER ID" }, { "Name", "NAME" },
    { "Image", "IMAGE" },     { "Command", "COMMAND" },
    { "Project", "PROJECT" }, { "Service", "SERVICE" },
    { "Node", "NODE" },       { "RunningFor", "CREATED" },
    { "State", "STATE" },     { "Status", "STATUS" },
    { "Health", "HEALTH" },   { "ExitCode", "EXIT CODE" },
    { "Ports", "PORTS" },     { NULL, NULL },
};

static const struct listing listing = {
    .columns = columns,
    .table =
        "{{.Name}}\t{{.Image}}\t{{.Service}}\t{{.Node}}\t{{.RunningFor}}\t{{.Status}}\t{{.Ports}}",
    .raw = "name: {{.Name}}\nservice: {{.Service}}\nstatus: {{.Status}}\n",
};

struct row {
    const Skep__Service *service;
    const Skep__Task *task;
    const char *name, *node;
};

static bool is_restarting(const Skep__Task *t)
{
    return t->status->state < SKEP__TASK_STATE__TASK_STARTING &&
           t->cause == SKEP__TASK_CAUSE__CAUSE_RESTARTED;
}

/* Returns the state that a container would have. */
static const char *state_of(const Skep__Task *t)
{
    if (t->status->state > SKEP__TASK_STATE__TASK_RUNNING)
        return "exited";
    if (t->status->state >= SKEP__TASK_STATE__TASK_STARTING)
        return "running";
    return is_restarting(t) ? "restarting" : "created";
}

static const char *health_of(const Skep__ServiceSpec *spec, const Skep__Task *t)
{
    if (t->status->unhealthy)
        return "unhealthy";
    if (!task_has_health_check(t, spec))
        return "";
    return t->status->state == SKEP__TASK_STATE__TASK_RUNNING    ? "healthy"
           : t->status->state == SKEP__TASK_STATE__TASK_STARTING ? "starting"
                                                                 : "";
}

/* Older agents do not report a container's start, and its task runs only once it is healthy. */
static int64_t up_since_ns(const Skep__Task *t)
{
    if (t->status->container != NULL && t->status->container->started_at > 0)
        return t->status->container->started_at;
    return t->running_at != 0 ? t->running_at : t->status->timestamp;
}

/* The engine gives a container that has not run the exit code 0. */
static bool never_started(const Skep__Task *t)
{
    return task_reason(t) == REASON(START_FAILED) ||
           (task_reason(t) == REASON(EVICTED) && t->running_at == 0);
}

static const char *status_of(struct ctl *c, const Skep__Task *t, const char *health)
{
    const Skep__TaskStatus *s = t->status;
    const char *state = text_title(&c->arena, text_task_state(s->state));
    char age[TEXT_SHORT_MAX];

    if (s->state == SKEP__TASK_STATE__TASK_RUNNING || s->unhealthy)
        return arena_printf(&c->arena, "Up %s%s", text_format_age(age, c->now_ns - up_since_ns(t)),
                            s->unhealthy        ? " (unhealthy)"
                            : s->unready        ? " (unready)"
                            : health[0] != '\0' ? " (healthy)"
                                                : "");
    if (s->state > SKEP__TASK_STATE__TASK_RUNNING && s->state != SKEP__TASK_STATE__TASK_REJECTED &&
        s->container != NULL && (s->container->exit_code != 0 || !never_started(t)))
        return arena_printf(&c->arena, "Exited (%" PRId32 ") %s", s->container->exit_code,
                            text_format_ago(age, c->now_ns - s->timestamp));
    if (s->error[0] != '\0') {
        const char *why = terminal_line(&c->arena, s->error);
        size_t size =
            flags_bool(c->flags, "no-trunc") ? strlen(why) : text_prefix(why, ERROR_CHARS);

        return arena_printf(&c->arena, "%s: %.*s%s", state, (int)size, why,
                            why[size] != '\0' ? "…" : "");
    }
    return is_restarting(t) ? "Restarting" : state;
}

static const char *ports_of(struct arena *a, const struct row *r)
{
    const Skep__Endpoint *ep = r->service->endpoint;
    const char *ingress =
        ep != NULL ? ports_text(a, ep->n_ports, ep->ports, SKEP__PUBLISH_MODE__PUBLISH_INGRESS)
                   : "";
    const char *host = ports_text(a, r->task->status->n_host_ports, r->task->status->host_ports,
                                  SKEP__PUBLISH_MODE__PUBLISH_HOST);

    if (r->task->status->state > SKEP__TASK_STATE__TASK_RUNNING)
        return "";
    return arena_printf(a, "%s%s%s", ingress, ingress[0] != '\0' && host[0] != '\0' ? ", " : "",
                        host);
}

static json_t *row_json(struct ctl *c, const char *project, const struct row *r,
                        struct revisions *known)
{
    const Skep__ServiceSpec *made_from = revisions_find(ctl_context(c), known, r->task, r->service);
    const Skep__ServiceSpec *spec = made_from != NULL ? made_from : r->service->spec;
    const Skep__ContainerSpec *k = spec->task->container;
    const Skep__ContainerStatus *container = r->task->status->container;
    const char *id = container != NULL ? container->container_id : "";
    const char *image = compose_label(spec, STACK_LABEL_IMAGE), *health = health_of(spec, r->task);
    bool whole = flags_bool(c->flags, "no-trunc");
    struct strings command = { 0 };
    char age[TEXT_SHORT_MAX];

    for (size_t i = 0; i < k->n_command + k->n_args; i++)
        strings_add(&c->arena, &command,
                    i < k->n_command ? k->command[i] : k->args[i - k->n_command]);
    return json_pack("{ss,ss,ss,ss,ss,ss,ss,ss,ss,ss,ss,si,ss}", "ID",
                     whole || flags_bool(c->flags, "quiet") ? id : id_short(&c->arena, id), "Name",
                     r->name, "Image", whole || image == NULL ? k->image : image, "Command",
                     terminal_line(&c->arena, strings_join(&c->arena, &command, " ")), "Project",
                     project, "Service", compose_name(spec), "Node", r->node, "RunningFor",
                     text_format_ago(age, c->now_ns - r->task->meta->created_at), "State",
                     state_of(r->task), "Status", status_of(c, r->task, health), "Health", health,
                     "ExitCode", container != NULL ? container->exit_code : 0, "Ports",
                     ports_of(&c->arena, r));
}

static int read_states(struct ctl *c, struct strings *states, struct err *e)
{
    static const char key[] = "status=";

    for (size_t i = 0; i < flags_list_count(c->flags, "status"); i++)
        strings_add(&c->arena, states, flags_list_at(c->flags, "status", i));
    for (size_t i = 0; i < flags_list_count(c->flags, "filter"); i++) {
        const char *filter = flags_list_at(c->flags, "filter", i);

        if (strncmp(filter, key, strlen(key)) != 0)
            return err_set(e, ERR_INVALID, "invalid filter \"%.60s\": use status=STATE", filter);
        strings_add(&c->arena, states, filter + strlen(key));
    }
    return 0;
}

static bool is_shown(struct ctl *c, const struct row *r, const struct objects *tasks,
                     const struct strings *states)
{
    const Skep__Task *t = r->task;

    if (t->status == NULL || (states->count > 0 && !strings_has(states, state_of(t))))
        return false;
    if (flags_bool(c->flags, "quiet") && t->status->container == NULL)
        return false;
    if (t->status->state <= SKEP__TASK_STATE__TASK_RUNNING)
        return t->desired_state < SKEP__TASK_STATE__TASK_SHUTDOWN;
    return (states->count > 0 || flags_bool(c->flags, "all")) &&
           compose_is_newest(r->service, t, tasks);
}

static int compare_rows(const void *a, const void *b)
{
    return text_compare_natural(((const struct row *)a)->name, ((const struct row *)b)->name);
}

static int print_rows(struct ctl *c, const char *project, struct row *rows, size_t count)
{
    struct revisions known = { 0 };
    struct strings said = { 0 };

    qsort(rows, count, sizeof(*rows), compare_rows);
    for (size_t i = 0; flags_bool(c->flags, "services") && i < count; i++) {
        const char *name = compose_name(rows[i].service->spec);

        if (!strings_has(&said, name))
            (void)fprintf(c->out, "%s\n", name);
        strings_add(&c->arena, &said, name);
    }
    if (flags_bool(c->flags, "services"))
        return 0;
    json_t *list = json_array();

    for (size_t i = 0; i < count; i++)
        (void)json_array_append_new(list, row_json(c, project, &rows[i], &known));
    return output_rows(c, &listing, list);
}

static int compose_ps(struct ctl *c)
{
    struct objects tasks = { 0 }, nodes = { 0 };
    struct strings states = { 0 };
    struct deployed d;
    struct err e = { 0 };
    size_t count = 0;
    int rc = read_states(c, &states, &e);

    if (rc == 0)
        rc = deployed_open(c, flags_arg_count(c->flags), &d, &e);
    if (rc == 0)
        rc = compose_tasks(ctl_context(c),
                           d.named.count > 0 || !flags_bool(c->flags, "orphans") ? &d.selected
                                                                                 : &d.all,
                           &tasks, &e);
    if (rc == 0)
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_NODE, NULL, &nodes, &e);
    if (rc < 0)
        return compose_error(c, rc, &e);
    struct row *rows = arena_array(&c->arena, tasks.count + 1, sizeof(*rows));

    for (size_t i = 0; i < tasks.count; i++) {
        const Skep__Task *t = tasks.items[i]->task;
        const Skep__Node *node = objects_node(&nodes, t->node_id);
        struct row r = { objects_service(&d.all, t->service_id), t, "",
                         node != NULL ? node_name(node) : "" };

        if (r.service == NULL || !is_shown(c, &r, &tasks, &states))
            continue;
        bool global = service_is_global(r.service->spec);

        r.name = global ? arena_printf(&c->arena, "%s.%s", service_name(r.service), t->node_id)
                        : arena_printf(&c->arena, "%s.%" PRIu64, service_name(r.service), t->slot);
        rows[count++] = r;
    }
    return print_rows(c, d.name, rows, count);
}

/* ---- logs ---- */

/* Kept logs go by name. A name that the project does not know needs such logs, and a time. */
static int select_kept(struct ctl *c, const struct deployed *d, bool has_time,
                       Skep__KeptLogSelector *kept, struct err *e)
{
    LIST_ADD(&c->arena, kept->n_stacks, kept->stacks, (char *)d->name);
    for (size_t i = 0; i < d->named.count; i++) {
        char *name = (char *)stack_service_name(&c->arena, d->name, d->named.items[i]);
        Skep__KeptLogSelector one = *kept;

        one.service_names = &name;
        one.n_service_names = 1;
        LIST_ADD(&c->arena, kept->n_service_names, kept->service_names, name);
        if (deployed_knows(d, d->named.items[i]))
            continue;
        bool exists = kept_logs_exist(c, &one);

        if (!exists || !has_time)
            return err_set(e, ERR_NOT_FOUND, "no such service: %.80s%s", d->named.items[i],
                           exists ? "; " LOG_KEPT_HINT : "");
    }
    return 0;
}

static int compose_logs(struct ctl *c)
{
    Skep__KeptLogSelector kept = SKEP__KEPT_LOG_SELECTOR__INIT;
    Skep__LogsOpenRequest range = SKEP__LOGS_OPEN_REQUEST__INIT;
    struct deployed d;
    struct err e = { 0 };
    int rc = log_options_read_range(c, &kept, &range, &e);
    const struct project_logs_options o = { .services = &d.selected,
                                            .slot = flags_u64(c->flags, "index"),
                                            .tail = range.tail,
                                            .since_ns = range.since,
                                            .until_ns = range.until,
                                            .kept = range.kept,
                                            .sorted = true,
                                            .follow = flags_bool(c->flags, "follow"),
                                            .timestamps = flags_bool(c->flags, "timestamps"),
                                            .no_prefix = flags_bool(c->flags, "no-log-prefix"),
                                            .wait_ms = LOG_LINES_WAIT_MS };

    if (rc == 0)
        rc = deployed_open_unchecked(c, compose_options(c, flags_arg_count(c->flags)), &d, &e);
    if (rc == 0)
        rc = select_kept(c, &d, o.kept != NULL, &kept, &e);
    if (rc == 0 && d.selected.count == 0 &&
        (flags_bool(c->flags, "no-removed") || !kept_logs_exist(c, &kept)))
        return 0;
    if (rc == 0 && d.selected.count == 0 && o.kept == NULL)
        (void)fprintf(c->err, "Nothing of this is deployed; " LOG_KEPT_HINT ".\n");
    else if (rc == 0)
        rc = project_logs_print_all(c, &o, &e);
    return rc < 0 ? compose_error(c, rc, &e) : 0;
}

/* clang-format off */
const struct cmd command_compose_ps = {
    .name = "compose ps", .run = compose_ps, ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "List the tasks of a project",
    .examples = EXAMPLE("Include replicas that have ended", "ctl compose ps -a")
                EXAMPLE("List a project's tasks without its files", "ctl compose -p shop ps"),
    OPTIONS(BOOL("all", 'a', "Also show replicas that have ended"),
            LIST("filter", 0, "filter", "Filter by a property (\"status=running\")", NULL),
            STR("format", 0, NULL, NULL, "Format output using a custom template: 'table' (default), 'table TEMPLATE', 'json' or a "
                                         "Go template", "table|json"),
            BOOL("no-trunc", 0, "Do not truncate output"),
            ON("orphans", 0, "Also show services that the Compose file does not define"),
            BOOL("quiet", 'q', "Only display container IDs"),
            BOOL("services", 0, "Only display the names of services"),
            LIST("status", 0, NULL, "Filter by state (\"created\", \"restarting\", \"running\", \"exited\")", "created|restarting|running|exited")),
};

const struct cmd command_compose_logs = {
    .name = "compose logs", .run = compose_logs, ARGS(0, CMD_ARGS_ANY, "[SERVICE...]"), .complete = "compose-service",
    .summary = "Show the logs of a project's services",
    .details = LOG_DETAILS,
    .examples = EXAMPLE("Follow one service, from the last 20 lines of each replica", "ctl compose logs -f --tail 20 web")
                EXAMPLE("Read the last hour of all services", "ctl compose logs --since 1h"),
    OPTIONS(BOOL("follow", 'f', "Follow log output"),
            OPT("index", FLAG_U64, NULL, "Show only the replica with this number"),
            HIDDEN("no-color", FLAG_BOOL),
            BOOL("no-log-prefix", 0, "Do not print the service's name before each line"),
            FLAG_LOG_NO_REMOVED,
            STR("since", 0, NULL, NULL, "Show logs since a timestamp (\"2026-01-02T13:23:37Z\") or a duration ago (\"42m\")", NULL),
            STR("tail", 'n', NULL, "all", "Number of lines to show from the end of each task's log", "all"),
            BOOL("timestamps", 't', "Show timestamps"),
            FLAG_LOG_UNTIL),
};
/* clang-format on */
