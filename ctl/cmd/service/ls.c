/* Implements service ls, ps, inspect and rm. */
#include <inttypes.h>
#include <string.h>

#include "common/model/verdict.h"
#include "common/text.h"
#include "ctl/cmd/service/service.h"
#include "ctl/json/json.h"
#include "ctl/client/objects.h"
#include "ctl/show/consent.h"
#include "ctl/show/output.h"
#include "ctl/parse/parse.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/redact.h"
#include "ctl/ops/service.h"
#include "ctl/ops/task.h"
#include "ctl/show/pretty.h"
#include "ctl/show/schedule.h"

enum { NOTES_MAX = 10, NOTE_WIDTH_MAX = 200 };

/* ---- ls ---- */

static const char *mode_text(const Skep__ServiceSpec *s)
{
    switch (s->mode_case) {
    case SKEP__SERVICE_SPEC__MODE_REPLICATED:
        return "replicated";
    case SKEP__SERVICE_SPEC__MODE_GLOBAL:
        return "global";
    case SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB:
        return s->schedule != NULL ? "cron" : "replicated job";
    case SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB:
        return "global job";
    case SKEP__SERVICE_SPEC__MODE__NOT_SET:
    case _SKEP__SERVICE_SPEC__MODE__CASE_IS_INT_SIZE:
        break;
    }
    return "";
}

static const char *replicas_text(struct ctl *c, const Skep__Service *s,
                                 const Skep__ServiceStatus *status)
{
    const Skep__Placement *p = s->spec->task != NULL ? s->spec->task->placement : NULL;
    uint64_t running = status != NULL ? status->running : 0;
    uint64_t desired = status != NULL ? status->desired : 0;
    uint64_t completed = status != NULL ? status->completed : 0;

    if (s->spec->schedule != NULL)
        return arena_printf(&c->arena, "%" PRIu64 "/%" PRIu64 " (%s)", running, desired,
                            schedule_summary(c, s));
    if (s->run_state == SKEP__RUN_STATE__RUN_STOPPED)
        return arena_printf(&c->arena, "%" PRIu64 "/%" PRIu64 " (stopped)", running, desired);
    if (s->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB)
        return arena_printf(&c->arena,
                            "%" PRIu64 "/%" PRIu64 " (%" PRIu64 "/%" PRIu64 " completed)", running,
                            desired, completed, s->spec->replicated_job->total_completions);
    if (s->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB)
        return arena_printf(&c->arena,
                            "%" PRIu64 "/%" PRIu64 " (%" PRIu64 "/%" PRIu64 " completed)", running,
                            desired, completed, desired + completed);
    if (p != NULL && p->max_replicas > 0)
        return arena_printf(&c->arena, "%" PRIu64 "/%" PRIu64 " (max %" PRIu32 " per node)",
                            running, desired, p->max_replicas);
    return arena_printf(&c->arena, "%" PRIu64 "/%" PRIu64, running, desired);
}

static int compare_status(const void *id, const void *status)
{
    return strcmp(id, (*(Skep__ServiceStatus *const *)status)->service_id);
}

static const Skep__ServiceStatus *find_status(const struct objects *list, const char *id)
{
    Skep__ServiceStatus **at =
        list->status_count == 0
            ? NULL
            : bsearch(id, list->statuses, list->status_count, sizeof(*at), compare_status);

    return at != NULL ? *at : NULL;
}

static json_t *service_row(struct ctl *c, const Skep__Service *s, const struct objects *list)
{
    const Skep__ContainerSpec *container = s->spec->task != NULL ? s->spec->task->container : NULL;
    const Skep__Endpoint *ep = s->endpoint;
    const char *ports = ep == NULL ? ""
                                   : ports_text(&c->arena, ep->n_ports, ep->ports,
                                                SKEP__PUBLISH_MODE__PUBLISH_INGRESS);
    const char *id = id_short(&c->arena, s->id);
    const char *image = container != NULL ? image_familiar(&c->arena, container->image) : "";

    return json_pack("{ssssssssssss}", "ID", id, "Name", service_name(s), "Mode",
                     mode_text(s->spec), "Replicas", replicas_text(c, s, find_status(list, s->id)),
                     "Image", image, "Ports", ports);
}

static int compare_services(const void *a, const void *b)
{
    const Skep__Object *x = *(Skep__Object *const *)a;
    const Skep__Object *y = *(Skep__Object *const *)b;

    return text_compare_natural(service_name(x->service), service_name(y->service));
}

static bool has_state(const Skep__ServiceStatus *status, enum verdict_state state)
{
    return strcmp(status->state, verdict_state_name(state)) == 0;
}

/* Returns what the numbers of replicas do not tell about a service, or NULL. */
static const char *note_of(const Skep__Service *s, const Skep__ServiceStatus *status)
{
    if (status == NULL || s->spec == NULL)
        return NULL;
    if (has_state(status, VERDICT_COMPLETED))
        return service_is_job(s->spec) ? NULL : "it has completed";
    if (has_state(status, VERDICT_UPDATE_FAILED) || has_state(status, VERDICT_CANARY))
        return status->cause;
    bool unwell = has_state(status, VERDICT_WAITING) || has_state(status, VERDICT_DEGRADED) ||
                  has_state(status, VERDICT_FAILED);

    return unwell && status->running >= status->desired ? status->cause : NULL;
}

/* The notes go to standard error, because scripts read the table. */
static void print_notes(struct ctl *c, const struct objects *list)
{
    size_t count = 0;

    for (size_t i = 0; i < list->count; i++) {
        const Skep__Service *s = list->items[i]->service;
        const char *note = note_of(s, find_status(list, s->id));

        if (note != NULL && count++ < NOTES_MAX)
            (void)fprintf(c->err, "Note: %s: %s\n", service_name(s),
                          redact_printable(&c->arena, note, NOTE_WIDTH_MAX));
    }
    if (count > NOTES_MAX)
        (void)fprintf(c->err, "Note: and %zu more; 'ctl status' lists the problems\n",
                      count - NOTES_MAX);
}

int services_print(struct ctl *c, const struct objects *list)
{
    json_t *rows = json_array();

    if (list->count > 1)
        qsort(list->items, list->count, sizeof(*list->items), compare_services);
    for (size_t i = 0; i < list->count; i++) {
        if (list->items[i]->service->spec != NULL)
            json_array_append_new(rows, service_row(c, list->items[i]->service, list));
    }
    int status = output_rows(c, kind_row(SKEP__KIND__KIND_SERVICE)->listing, rows);

    if (!flags_given(c->flags, "format") && !flags_bool(c->flags, "quiet"))
        print_notes(c, list);
    return status;
}

static int service_ls(struct ctl *c)
{
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;
    struct objects list;
    struct err e = { 0 };
    int rc = services_filter(ctl_context(c), &f, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    rc = object_list(ctl_context(c), SKEP__KIND__KIND_SERVICE, &f, &list, &e);
    return rc < 0 ? ctl_error(c, rc, &e) : services_print(c, &list);
}

/* ---- ps ---- */

static int service_ps(struct ctl *c)
{
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;
    struct objects services = { 0 };
    struct objects tasks = { 0 };
    struct strings missing = { 0 };
    struct err e = { 0 };
    int status;
    int rc;

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    rc = tasks_filter(ctl_context(c), &f, true, &e);
    for (int i = 0; i < flags_arg_count(c->flags) && rc == 0; i++) {
        Skep__Object *o = NULL;

        rc = object_get(ctl_context(c), SKEP__KIND__KIND_SERVICE, flags_arg(c->flags, i), &o, &e);
        if (rc == -ERR_NOT_FOUND) {
            strings_add(&c->arena, &missing, flags_arg(c->flags, i));
            rc = 0;
            continue;
        }
        if (rc < 0)
            break;
        LIST_ADD(&c->arena, services.count, services.items, o);
        LIST_ADD(&c->arena, f.n_service_ids, f.service_ids, o->service->id);
    }
    if (rc < 0)
        return ctl_error(c, rc, &e);
    status = missing.count > 0 ? CMD_EXIT_FAILED : 0;
    if (services.count > 0) {
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_TASK, &f, &tasks, &e);
        if (rc < 0)
            return ctl_error(c, rc, &e);
        objects_index(&c->arena, &services);
        status |= tasks_print(c, &tasks, &services);
    }
    for (size_t i = 0; i < missing.count; i++)
        (void)ctl_fail(c, "no such service: %s", missing.items[i]);
    return status;
}

/* ---- inspect ---- */

static int inspect_one(struct ctl *c, const char *ref, void *objects, struct err *e)
{
    Skep__Service *s = NULL;
    int rc = service_get(ctl_context(c), ref, &s, e);

    if (rc < 0)
        return rc;
    if (flags_bool(c->flags, "pretty"))
        pretty_service(c, c->out, s);
    else
        json_array_append_new(objects, json_service(s));
    return 0;
}

static int service_inspect(struct ctl *c)
{
    return output_inspected(c, inspect_one);
}

/* ---- rm ---- */

static int remove_one(struct ctl *c, const char *ref, void *ctx, struct err *e)
{
    int rc = service_send_remove(ctl_context(c), ref, e);

    (void)ctx; /* has none */
    if (rc == 0)
        (void)fprintf(c->out, "%s\n", ref);
    return rc;
}

static int service_rm(struct ctl *c)
{
    return flags_arg_count(c->flags) > 1 ? consent_each(c, remove_one)
                                         : ctl_each(c, remove_one, NULL);
}

/* clang-format off */
const struct cmd command_service_ls = {
    .name = "service ls", .alias = "service list", .run = service_ls,
    .summary = "List services",
    .details = "Filters: id, label, mode, name.",
    .examples = EXAMPLE("List the services whose names begin with shop_", "ctl service ls --filter name=shop_")
                EXAMPLE("Print chosen columns for a script", "ctl service ls --format '{{.Name}} {{.Replicas}}'"),
    OPTIONS(FLAGS_LS),
};

const struct cmd command_service_ps = {
    .name = "service ps", .run = service_ps, ARGS(1, CMD_ARGS_ANY, "SERVICE [SERVICE...]"), .complete = "service",
    .summary = "List the tasks of one or more services",
    .details = "Filters: id, name, node, desired-state. 'ctl why' explains why tasks do not run.",
    OPTIONS(FLAGS_PS),
};

const struct cmd command_service_inspect = {
    .name = "service inspect", .run = service_inspect,
    ARGS(1, CMD_ARGS_ANY, "SERVICE [SERVICE...]"), .complete = "service",
    .summary = "Display detailed information on one or more services",
    .details = OBJECTS,
    OPTIONS(FLAGS_INSPECT),
};

const struct cmd command_service_rm = {
    .name = "service rm", .alias = "service remove", .run = service_rm,
    ARGS(1, CMD_ARGS_ANY, "SERVICE [SERVICE...]"), .complete = "service",
    .summary = "Remove one or more services",
    OPTIONS(FLAG_YES),
};
/* clang-format on */
