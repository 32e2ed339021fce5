/* Implements `service logs`: subscribes at the manager and reads by blocking queries. */
#include <inttypes.h>
#include <string.h>

#include "common/hash.h"
#include "common/map.h"
#include "common/text.h"
#include "ctl/client/log_details.h"
#include "ctl/client/log_reader.h"
#include "ctl/client/objects.h"
#include "ctl/show/terminal.h"
#include "ctl/cmd/cmd.h"
#include "ctl/cmd/log_options.h"
#include "ctl/ops/task.h"

enum { READ_WAIT_MS = 10 * 1000 };

struct source {
    const char *id;    /* of a task */
    const char *label; /* "web.1.abc@node" */
};

struct logs {
    struct ctl *c;
    const Skep__Service *service;
    const Skep__Task *task; /* set when a task was named */
    struct objects nodes;
    struct map sources; /* by task id */
    size_t width;       /* of the widest label, for the bars to align */
    bool raw;           /* lines without labels: --raw, or from a terminal, as docker's */
};

/* ---- labels ---- */

static const char *node_label(struct logs *l, const char *node_id)
{
    const Skep__Node *n;

    if (flags_bool(l->c->flags, "no-resolve"))
        return node_id;
    if (l->nodes.count == 0 &&
        object_list(ctl_context(l->c), SKEP__KIND__KIND_NODE, NULL, &l->nodes, NULL) < 0)
        return node_id;
    n = objects_node(&l->nodes, node_id);
    return n != NULL ? node_name(n) : node_id;
}

/* The source of a log line, from which its label is made. */
struct origin {
    const char *service_id;
    const char *task_id;
    const char *node_id;
    uint64_t slot;
};

static const char *make_label(struct logs *l, const struct origin *o)
{
    struct ctl *c = l->c;
    bool resolve = !flags_bool(c->flags, "no-resolve");
    const char *id =
        flags_bool(c->flags, "no-trunc") ? o->task_id : id_short(&c->arena, o->task_id);
    const char *service = resolve && l->service != NULL ? service_name(l->service) : o->service_id;
    const char *node = node_label(l, o->node_id);

    if (flags_bool(c->flags, "no-task-ids"))
        return arena_printf(&c->arena, "%s.%" PRIu64 "@%s", service, o->slot, node);
    return arena_printf(&c->arena, "%s.%" PRIu64 ".%s@%s", service, o->slot, id, node);
}

static struct source *add_source(struct logs *l, const struct origin *o)
{
    struct arena *a = &l->c->arena;
    struct source *s = ARENA_NEW(a, struct source);

    s->id = arena_strdup(a, o->task_id);
    s->label = make_label(l, o);
    map_add(&l->sources, hash_str(s->id, 0), s);
    l->width = MAX(l->width, text_width(s->label));
    return s;
}

static bool has_id(const void *value, const void *key)
{
    return strcmp(((const struct source *)value)->id, key) == 0;
}

static struct source *source_of(struct logs *l, const Skep__LogMessage *m)
{
    struct origin origin = { m->service_id, m->task_id, m->node_id, 0 };
    Skep__Object *o = NULL;
    struct source *known = map_find(&l->sources, hash_str(m->task_id, 0), has_id, m->task_id);

    if (known != NULL)
        return known;
    if (object_get(ctl_context(l->c), SKEP__KIND__KIND_TASK, m->task_id, &o, NULL) == 0 &&
        o->object_case == SKEP__OBJECT__OBJECT_TASK)
        origin.slot = o->task->slot;
    return add_source(l, &origin);
}

/* ---- lines ---- */

static void print_details(const struct logs *l, FILE *out, const Skep__LogMessage *m)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    const char *details = l->raw ? log_details(&scratch, m) : m->details; /* a label has the ids */

    if (details[0] != '\0')
        (void)fprintf(out, "%s ", details);
}

static void print_message(struct logs *l, const Skep__LogMessage *m)
{
    struct ctl *c = l->c;
    FILE *out = m->is_stderr ? c->err : c->out;
    FILE *terminal = m->is_stderr ? c->err_terminal : c->out_terminal;
    char time[TEXT_TIME_MAX];
    const struct source *s = l->raw ? NULL : source_of(l, m);

    if (m->is_stderr)
        (void)fflush(c->out); /* lines of both streams keep their order on a terminal */
    if (flags_bool(c->flags, "timestamps"))
        (void)fprintf(out, "%.19s.%09" PRId64 "Z ", text_format_time(time, m->timestamp),
                      m->timestamp % TEXT_NS_PER_S);
    if (s != NULL)
        (void)fprintf(out, "%s%*s    | ", s->label, (int)(l->width - text_width(s->label)), "");
    if (flags_bool(c->flags, "details"))
        print_details(l, out, m);
    if (terminal != NULL) {
        (void)fflush(out);
        terminal_put_log(terminal, m->data.data, m->data.len);
    } else {
        (void)fwrite(m->data.data, 1, m->data.len, out);
    }
    (void)fputc('\n', out);
}

static void print_notes(struct logs *l, const Skep__LogsReadResponse *r)
{
    (void)fflush(l->c->out);
    for (size_t i = 0; i < r->n_warnings; i++)
        (void)fprintf(l->c->err, "warning: incomplete log stream: %s\n",
                      terminal_line(&l->c->arena, r->warnings[i]));
    if (r->dropped > 0)
        (void)fprintf(l->c->err, "warning: %" PRIu64 " messages were lost\n", r->dropped);
}

/* ---- reading ---- */

static int read_some(struct logs *l, struct log_reader *reader, bool *ret_done, struct err *e)
{
    const Skep__LogsReadResponse *answer = NULL;
    int rc = log_reader_next(reader, &answer, e);

    if (rc < 0)
        return rc;
    for (size_t i = 0; !l->raw && i < answer->n_messages; i++)
        (void)source_of(l, answer->messages[i]); /* may call the manager, so not in the pause */
    log_reader_pause(reader);
    for (size_t i = 0; i < answer->n_messages; i++)
        print_message(l, answer->messages[i]);
    print_notes(l, answer);
    *ret_done = answer->done;
    return fflush(l->c->out) == 0 && ferror(l->c->out) == 0
               ? 0
               : err_set(e, ERR_IO, "cannot write the output");
}

/* A service, else a task. */
static int find_target(struct logs *l, const char *ref, struct err *e)
{
    Skep__Service *s = NULL;
    Skep__Task *t = NULL;
    int rc = service_get(ctl_context(l->c), ref, &s, e);

    if (rc == -ERR_NOT_FOUND) {
        rc = task_get(ctl_context(l->c), ref, &t, e);
        if (rc == -ERR_NOT_FOUND)
            return err_set(e, ERR_NOT_FOUND, "no such task or service: %.80s", ref);
        if (rc < 0)
            return rc;
        l->task = t;
        if (service_get(ctl_context(l->c), l->task->service_id, &s, NULL) < 0)
            s = NULL;
    } else if (rc < 0) {
        return rc;
    }
    l->service = s;
    l->raw = flags_bool(l->c->flags, "raw") ||
             (s != NULL && s->spec->task != NULL && s->spec->task->container != NULL &&
              s->spec->task->container->tty);
    return 0;
}

/* Labels are as wide as the one with the most digits will be, so that bars align from the start. */
static void guess_width(struct logs *l)
{
    const Skep__ServiceSpec *spec = l->service != NULL ? l->service->spec : NULL;
    struct objects tasks = { 0 };

    if (spec == NULL || l->task != NULL || l->raw)
        return;
    if (tasks_of_services(ctl_context(l->c), &l->service->id, 1, &tasks, NULL) < 0)
        return;
    for (size_t i = 0; i < tasks.count; i++) {
        const Skep__Task *t = tasks.items[i]->task;

        if (tasks.items[i]->object_case == SKEP__OBJECT__OBJECT_TASK && t->node_id[0] != '\0')
            (void)add_source(l, &(struct origin){ t->service_id, t->id, t->node_id, t->slot });
    }
}

/* Sets *ret_whole to false when lines are missing; print_notes() has said why. */
static int read_all(struct logs *l, bool *ret_whole, struct err *e)
{
    Skep__LogsOpenRequest request = SKEP__LOGS_OPEN_REQUEST__INIT;
    char *id = l->task != NULL ? l->task->id : l->service->id;
    const struct log_reader_options o = {
        .client = l->c->client, .request = &request, .now_ns = l->c->now_ns, .wait_ms = READ_WAIT_MS
    };
    struct log_reader *reader = NULL;
    bool done = false;
    int rc = log_options_read(l->c, &request, e);

    request.task_ids = request.service_ids = &id;
    request.n_task_ids = l->task != NULL;
    request.n_service_ids = l->task == NULL;
    request.follow = flags_bool(l->c->flags, "follow");
    request.details = flags_bool(l->c->flags, "details");
    if (rc == 0)
        rc = log_reader_open(&o, &reader, e);
    while (rc == 0 && !done)
        rc = read_some(l, reader, &done, e);
    if (rc == 0)
        *ret_whole = log_reader_check(reader, NULL) == 0;
    log_reader_free(reader);
    return rc;
}

static int service_logs(struct ctl *c)
{
    struct logs l = { .c = c };
    bool whole = false;
    struct err e = { 0 };
    int rc;

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    rc = find_target(&l, flags_arg(c->flags, 0), &e);
    if (rc == 0) {
        guess_width(&l);
        rc = read_all(&l, &whole, &e);
    }
    map_deinit(&l.sources);
    return rc < 0 ? ctl_error(c, rc, &e) : whole ? 0 : CMD_EXIT_FAILED;
}

/* clang-format off */
const struct cmd command_service_logs = {
    .name = "service logs", .run = service_logs, ARGS(1, 1, "SERVICE|TASK"), .complete = "service",
    .summary = "Fetch the logs of a service or task",
    .details = TASKS,
    OPTIONS(BOOL("details", 0, "Show extra details provided to logs"),
            BOOL("follow", 'f', "Follow log output"),
            BOOL("no-resolve", 0, "Do not map IDs to Names in output"),
            BOOL("no-task-ids", 0, "Do not include task IDs in output"),
            BOOL("no-trunc", 0, "Do not truncate output"),
            BOOL("raw", 0, "Do not neatly format logs"),
            FLAG_LOG_SINCE, FLAG_LOG_TAIL,
            BOOL("timestamps", 't', "Show timestamps")),
};
/* clang-format on */
