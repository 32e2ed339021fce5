/* Implements `service logs` and `service prune-logs`. */
#include <inttypes.h>
#include <string.h>

#include "common/id.h"
#include "common/text.h"
#include "ctl/client/objects.h"
#include "ctl/cmd/log_options.h"
#include "ctl/ops/task.h"
#include "ctl/show/log_lines.h"

struct logs {
    struct log_lines lines;
    Skep__KeptLogSelector kept;
    bool several;           /* services are named */
    Skep__Service *service; /* the last one */
    struct objects nodes, tasks;
};

/* Returns "web.1.abc@node". */
static const char *make_label(struct logs *l, struct arena *a, const Skep__Task *t,
                              const char *service)
{
    struct ctl *c = l->lines.c;
    bool resolve = !flags_bool(c->flags, "no-resolve");
    const char *id = flags_bool(c->flags, "no-trunc") ? t->id : id_short(a, t->id);
    const Skep__Node *n = NULL;

    if (resolve && (l->nodes.count > 0 ||
                    object_list(ctl_context(c), SKEP__KIND__KIND_NODE, NULL, &l->nodes, NULL) == 0))
        n = objects_node(&l->nodes, t->node_id);
    const char *node = n != NULL ? node_name(n) : t->node_id;

    if (!resolve || service == NULL)
        service = t->service_id;
    if (flags_bool(c->flags, "no-task-ids"))
        return arena_printf(a, "%s.%" PRIu64 "@%s", service, t->slot, node);
    return arena_printf(a, "%s.%" PRIu64 ".%s@%s", service, t->slot, id, node);
}

static const char *label(struct log_lines *lines, struct context *c, const Skep__LogMessage *m)
{
    struct logs *l = CONTAINER_OF(lines, struct logs, lines);
    Skep__Task t = { .id = m->task_id, .service_id = m->service_id, .node_id = m->node_id };
    const Skep__Task *listed = objects_task(&l->tasks, m->task_id);
    Skep__Service *service = l->service;
    Skep__Object *o = NULL;

    if (m->origin != NULL) {
        t.slot = m->origin->slot;
        return make_label(l, c->arena, &t, m->origin->service_name);
    }
    if (listed == NULL && !lines->no_label &&
        object_get(c, SKEP__KIND__KIND_TASK, t.id, &o, NULL) == 0 &&
        o->object_case == SKEP__OBJECT__OBJECT_TASK)
        listed = o->task;
    t.slot = listed != NULL ? listed->slot : 0;
    if (l->several && service_get(c, m->service_id, &service, NULL) < 0)
        service = NULL;
    return make_label(l, c->arena, &t, service != NULL ? service_name(service) : NULL);
}

/* Labels are as wide as the widest will be, so that bars align from the start. */
static void guess_width(struct logs *l)
{
    struct ctl *c = l->lines.c;

    if (l->lines.request.n_service_ids == 0 || l->lines.no_label ||
        tasks_of_services(ctl_context(c), &l->service->id, 1, &l->tasks, NULL) < 0)
        return;
    for (size_t i = 0; i < l->tasks.count; i++) {
        const Skep__Task *t = l->tasks.items[i]->task;

        if (l->tasks.items[i]->object_case == SKEP__OBJECT__OBJECT_TASK && t->node_id[0] != '\0')
            l->lines.width = MAX(l->lines.width,
                                 text_width(make_label(l, &c->arena, t, service_name(l->service))));
    }
}

/* Finds the kept logs of a service by its name, or of a task by its whole id. */
static int find_removed(struct logs *l, char *ref, struct err *e)
{
    struct ctl *c = l->lines.c;
    Skep__KeptLogSelector own = SKEP__KEPT_LOG_SELECTOR__INIT;

    LIST_ADD(&c->arena, own.n_service_names, own.service_names, ref);
    bool exists = kept_logs_exist(c, &own);

    if (exists && l->lines.request.kept != NULL) {
        LIST_ADD(&c->arena, l->kept.n_service_names, l->kept.service_names, ref);
    } else if (!exists && !l->several && id_valid(ref)) {
        LIST_ADD(&c->arena, l->kept.n_task_ids, l->kept.task_ids, ref);
        exists = kept_logs_exist(c, &l->kept);
    }
    if (exists && l->lines.request.kept != NULL)
        return 0;
    return err_set(e, ERR_NOT_FOUND, "no such %sservice: %.80s%s", l->several ? "" : "task or ",
                   ref, exists ? "; " LOG_KEPT_HINT : "");
}

/* Finds a service, else a task. Kept logs cannot be selected by both at once. */
static int find_target(struct ctl *ctl, const char *ref, void *logs, struct err *e)
{
    struct logs *l = logs;
    struct context *c = ctl_context(ctl);
    Skep__LogsOpenRequest *q = &l->lines.request;
    Skep__Task *t = NULL;
    int rc = service_get(c, ref, &l->service, e);

    if (rc == 0) {
        LIST_ADD(c->arena, q->n_service_ids, q->service_ids, l->service->id);
        LIST_ADD(c->arena, l->kept.n_service_names, l->kept.service_names,
                 (char *)service_name(l->service));
    } else if (rc == -ERR_NOT_FOUND && !l->several && (rc = task_get(c, ref, &t, e)) == 0) {
        q->task_ids = l->kept.task_ids = &t->id;
        q->n_task_ids = l->kept.n_task_ids = 1;
        if (service_get(c, t->service_id, &l->service, NULL) < 0)
            l->service = NULL;
    }
    const Skep__TaskSpec *spec = l->service != NULL && !l->several ? l->service->spec->task : NULL;

    /* A terminal's lines have no label, as docker's. */
    l->lines.no_label |= spec != NULL && spec->container != NULL && spec->container->tty;
    if (rc == 0)
        guess_width(l);
    return rc == -ERR_NOT_FOUND ? find_removed(l, (char *)ref, e) : rc;
}

/* DEVIATION: docker takes only one service. */
static int service_logs(struct ctl *c)
{
    struct logs l = { .lines = { .c = c,
                                 .request = SKEP__LOGS_OPEN_REQUEST__INIT,
                                 .label = label,
                                 .sorted = true,
                                 .timestamps = flags_bool(c->flags, "timestamps"),
                                 .no_label = flags_bool(c->flags, "raw") },
                      .several = flags_arg_count(c->flags) > 1,
                      .kept = SKEP__KEPT_LOG_SELECTOR__INIT };
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    l.lines.request.follow = flags_bool(c->flags, "follow");
    l.lines.request.details = flags_bool(c->flags, "details");
    int rc = log_options_read_range(c, &l.kept, &l.lines.request, &e);
    const int status = rc < 0 ? ctl_error(c, rc, &e) : ctl_each(c, find_target, &l);

    if (status != 0 && l.kept.n_service_names == 0) /* otherwise the others are shown */
        return status;
    rc = log_lines_open(&l.lines, LOG_LINES_WAIT_MS, &e);
    for (bool done = false; rc == 0 && !done;)
        rc = log_lines_print(&l.lines, &done, &e);
    bool whole =
        rc == 0 && log_reader_check(l.lines.reader, NULL) == 0; /* a warning said why not */

    log_lines_deinit(&l.lines);
    return rc < 0 ? ctl_error(c, rc, &e) : whole ? status : CMD_EXIT_FAILED;
}

static int prune_logs(struct ctl *c, const char *ref, void *ctx, struct err *e)
{
    Skep__KeptLogSelector selector = SKEP__KEPT_LOG_SELECTOR__INIT;
    Skep__Service *s = NULL;
    struct kept_logs kept;
    char size[TEXT_SHORT_MAX];
    /* A removed service's name may be the start of another's id. */
    bool exists = service_get(ctl_context(c), ref, &s, NULL) == 0 &&
                  (id_valid(ref) || strcmp(ref, service_name(s)) == 0);
    const char *name = exists ? service_name(s) : ref;

    (void)ctx; /* has none */
    selector.erase = true;
    LIST_ADD(&c->arena, selector.n_service_names, selector.service_names, (char *)name);
    int rc = kept_logs_ask(c, &selector, !exists, &kept, e);

    if (rc < 0)
        return rc;
    if (!exists && !kept.known && kept.faults.count == 0)
        return err_set(e, ERR_NOT_FOUND, "no service and no kept logs have the name %.80s", name);
    (void)fprintf(c->out, "%s: deleted %s of kept logs\n", name,
                  text_format_bytes(size, (int64_t)kept.bytes));
    if (exists)
        (void)fprintf(c->err,
                      "The logs of its existing containers stay, also of ended ones. To delete "
                      "those too, remove the service and repeat this.\n");
    if (kept.faults.count > 0)
        return err_set(e, ERR_UNAVAILABLE, "logs of %.80s may remain, so repeat this later: %s",
                       name, strings_join(&c->arena, &kept.faults, "; "));
    return 0;
}

static int service_prune_logs(struct ctl *c)
{
    return ctl_each(c, prune_logs, NULL);
}

/* clang-format off */
const struct cmd command_service_logs = {
    .name = "service logs", .run = service_logs, ARGS(1, CMD_ARGS_ANY, "SERVICE...|TASK"), .complete = "service",
    .summary = "Fetch the logs of services or a task",
    .details = LOG_DETAILS " " TASKS,
    .examples = EXAMPLE("Follow a service, from the last 20 lines of each replica", "ctl service logs -f --tail 20 web")
                EXAMPLE("Read the last hour of its second replica", "ctl service logs --since 1h web.2"),
    OPTIONS(BOOL("details", 0, "Show extra details provided to logs"),
            BOOL("follow", 'f', "Follow log output"),
            FLAG_LOG_NO_REMOVED,
            BOOL("no-resolve", 0, "Do not map IDs to Names in output"),
            BOOL("no-task-ids", 0, "Do not include task IDs in output"),
            BOOL("no-trunc", 0, "Do not truncate output"),
            BOOL("raw", 0, "Do not neatly format logs"),
            FLAG_LOG_SINCE, FLAG_LOG_TAIL,
            BOOL("timestamps", 't', "Show timestamps"), FLAG_LOG_UNTIL),
};

const struct cmd command_service_prune_logs = {
    .name = "service prune-logs", .run = service_prune_logs, ARGS(1, CMD_ARGS_ANY, "SERVICE [SERVICE...]"), .complete = "service",
    .summary = "Delete the kept logs of services on all hosts",
    .details = "The services may be gone. The logs of existing containers stay. The exit status is 1 if a host does not answer.",
};
/* clang-format on */
