/* Implements `ctl stats`: shows the resource usage of tasks on all hosts in one table. Engines are
 * asked in parallel; each answers after it has taken two samples. */
#include <inttypes.h>

#include "common/model/task_name.h"
#include "common/text.h"
#include "ctl/client/client.h"
#include "ctl/client/container_stats.h"
#include "ctl/client/engine.h"
#include "ctl/client/objects.h"
#include "ctl/cmd/task/task.h"
#include "ctl/show/output.h"
#include "ctl/cmd/cmd.h"

enum { TOGETHER_MAX = 128 }; /* concurrent requests to engines */

static const struct column stats_columns[] = {
    { "Container", "CONTAINER" }, { "ID", "CONTAINER ID" }, { "Name", "NAME" },
    { "Node", "NODE" },           { "CPUPerc", "CPU %" },   { "MemUsage", "MEM USAGE / LIMIT" },
    { "MemPerc", "MEM %" },       { "NetIO", "NET I/O" },   { "BlockIO", "BLOCK I/O" },
    { "PIDs", "PIDS" },           { NULL, NULL },
};

static const struct listing stats_listing = {
    .columns = stats_columns,
    .table = "{{.ID}}\t{{.Name}}\t{{.CPUPerc}}\t{{.MemUsage}}\t{{.MemPerc}}\t{{.NetIO}}\t"
             "{{.BlockIO}}\t{{.PIDs}}",
    .raw = "",
};

/* ---- figures ---- */

static double number(const json_t *o, const char *a, const char *b)
{
    const json_t *v = json_object_get(o, a);

    return json_number_value(b != NULL ? json_object_get(v, b) : v);
}

/* Formats a size in docker's units: powers of 1024 if binary, else of 1000. */
static const char *amount_text(struct arena *a, double size, bool binary)
{
    static const char *const units[][7] = { { "B", "kB", "MB", "GB", "TB", "PB", "EB" },
                                            { "B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB" } };
    double base = binary ? 1024 : 1000;
    size_t i = 0;

    while (size >= base && i < 6) {
        size /= base;
        i++;
    }
    return arena_printf(a, "%.*g%s", binary ? 4 : 3, size, units[binary][i]);
}

static const char *network_text(struct arena *a, const json_t *s)
{
    json_t *networks = json_object_get(s, "networks"), *n;
    const char *name;
    double in = 0, out = 0;

    json_object_foreach(networks, name, n)
    {
        in += number(n, "rx_bytes", NULL);
        out += number(n, "tx_bytes", NULL);
    }
    return arena_printf(a, "%s / %s", amount_text(a, in, false), amount_text(a, out, false));
}

static const char *block_text(struct arena *a, const json_t *s)
{
    json_t *list = json_object_get(json_object_get(s, "blkio_stats"), "io_service_bytes_recursive");
    double in = 0, out = 0;
    json_t *entry;
    size_t i;

    json_array_foreach(list, i, entry)
    {
        const char *op = json_string_value(json_object_get(entry, "op"));

        if (op != NULL && (op[0] == 'r' || op[0] == 'R'))
            in += number(entry, "value", NULL);
        if (op != NULL && (op[0] == 'w' || op[0] == 'W'))
            out += number(entry, "value", NULL);
    }
    return arena_printf(a, "%s / %s", amount_text(a, in, false), amount_text(a, out, false));
}

/* ---- rows ---- */

struct wanted {
    const char *ref, *id, *name, *node; /* from the command line or from the managers */
    struct exchange *x;
};

/* Builds a task's row. Shows dashes when the engine gave no statistics, as docker does. */
static json_t *make_row(struct arena *a, const struct wanted *w, const json_t *s, bool trunc)
{
    double used = container_memory_used(s), limit = number(s, "memory_stats", "limit");
    bool known = s != NULL && json_object_get(s, "cpu_stats") != NULL;
    const char *id = trunc ? arena_printf(a, "%.12s", w->id) : w->id;

    if (!known)
        return json_pack("{ss,ss,ss,ss,ss,ss,ss,ss,ss,ss}", "Container", w->ref, "ID", id, "Name",
                         w->name, "Node", w->node, "CPUPerc", "--", "MemUsage", "-- / --",
                         "MemPerc", "--", "NetIO", "--", "BlockIO", "--", "PIDs", "--");
    return json_pack(
        "{ss,ss,ss,ss,ss,ss,ss,ss,ss,ss}", "Container", w->ref, "ID", id, "Name", w->name, "Node",
        w->node, "CPUPerc", arena_printf(a, "%.2f%%", container_cpu_percent(s)), "MemUsage",
        arena_printf(a, "%s / %s", amount_text(a, used, true), amount_text(a, limit, true)),
        "MemPerc", arena_printf(a, "%.2f%%", limit > 0 ? used / limit * 100 : 0), "NetIO",
        network_text(a, s), "BlockIO", block_text(a, s), "PIDs",
        arena_printf(a, "%" PRIu64, (uint64_t)number(s, "pids_stats", "current")));
}

static int ask(struct ctl *c, struct wanted *w, struct err *e)
{
    struct exchange_request r = { .container = w->ref,
                                  .method = "GET",
                                  .path = "/containers/{container}/stats?stream=false" };
    struct exchange_place place;
    int rc = exchange_open(c->client, &r, &w->x, e);

    if (rc < 0)
        return rc;
    exchange_place(w->x, &place);
    w->id = arena_strdup(&c->arena, place.container_id);
    w->node = arena_strdup(&c->arena, place.node_name);
    return 0;
}

static int take(struct arena *a, struct wanted *w, json_t *rows, bool trunc, struct err *e)
{
    json_t *s = NULL;
    int rc = engine_check(w->x, e);

    if (rc == 0) {
        rc = engine_take_json(TAKE_PTR(w->x), &s, e);
        const char *name = json_string_value(json_object_get(s, "name"));

        if (name != NULL)
            w->name = arena_strdup(a, name[0] == '/' ? name + 1 : name);
    }
    exchange_free(TAKE_PTR(w->x));
    (void)json_array_append_new(rows, make_row(a, w, s, trunc));
    json_decref(s);
    return rc;
}

/* Fetches the tasks' statistics into rows. strict: stops at the first error; otherwise the failed
 * task shows dashes. */
static int look(struct ctl *c, struct wanted *list, size_t count, bool strict, json_t *rows,
                struct err *e)
{
    bool trunc = !flags_bool(c->flags, "no-trunc");
    int rc = 0;

    for (size_t first = 0; rc == 0 && first < count; first += TOGETHER_MAX) {
        size_t end = MIN(first + TOGETHER_MAX, count);

        for (size_t i = first; i < end && rc == 0; i++) {
            rc = ask(c, &list[i], e);
            rc = strict ? rc : 0;
        }
        for (size_t i = first; i < end; i++) {
            int one =
                list[i].x != NULL ? take(&c->arena, &list[i], rows, trunc, rc < 0 ? NULL : e) : 0;

            rc = strict && rc == 0 ? one : rc;
        }
    }
    return rc;
}

/* ---- the command ---- */

static int by_name(const void *a, const void *b)
{
    return text_compare_natural(((const struct wanted *)a)->name, ((const struct wanted *)b)->name);
}

/* Lists all running tasks, sorted by name. */
static int find_all(struct ctl *c, Skep__ObjectFilter *filter, struct wanted **ret,
                    size_t *ret_count, struct err *e)
{
    struct objects tasks = { 0 }, services = { 0 };
    int rc = object_list(ctl_context(c), SKEP__KIND__KIND_TASK, filter, &tasks, e);

    if (rc == 0)
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_SERVICE, NULL, &services, e);
    *ret = arena_array(&c->arena, tasks.count, sizeof(**ret));
    *ret_count = 0;
    for (size_t i = 0; rc == 0 && i < tasks.count; i++) {
        const Skep__Task *t = tasks.items[i]->task;
        const Skep__Service *s = objects_service(&services, t->service_id);
        char name[TASK_NAME_CHARS + 1];

        if (t->status == NULL ||
            (t->status->state != SKEP__TASK_STATE__TASK_RUNNING && !t->status->last_resort))
            continue;
        task_name(t, s != NULL ? service_name(s) : t->service_id, name);
        (*ret)[(*ret_count)++] =
            (struct wanted){ t->id, "--", arena_strdup(&c->arena, name), "--", NULL };
    }
    if (*ret_count > 1)
        qsort(*ret, *ret_count, sizeof(**ret), by_name);
    return rc;
}

static int find_named(struct ctl *c, struct wanted **ret, size_t *ret_count)
{
    *ret_count = (size_t)flags_arg_count(c->flags);
    *ret = arena_array(&c->arena, *ret_count, sizeof(**ret));
    for (size_t i = 0; i < *ret_count; i++)
        (*ret)[i] = (struct wanted){ flags_arg(c->flags, (int)i), "--", "--", "--", NULL };
    return 0;
}

/* Prints one table, using a temporary arena: tables may follow every two seconds for days. */
static int show(const struct ctl *parent, Skep__ObjectFilter *filter, struct err *e)
{
    struct ctl c = *parent;
    struct wanted *list = NULL;
    size_t count = 0;
    json_t *rows = json_array();
    bool named = filter == NULL && flags_arg_count(c.flags) > 0;

    c.arena = (struct arena){ 0 };
    int rc = named ? find_named(&c, &list, &count) : find_all(&c, filter, &list, &count, e);

    if (rc == 0)
        rc = look(&c, list, count, named, rows, e);
    if (rc < 0) {
        json_decref(rows);
    } else {
        if (c.out_terminal != NULL && !flags_bool(c.flags, "no-stream"))
            (void)fputs("\033[2J\033[H", c.out_terminal); /* clears the screen */
        rc = output_rows(&c, &stats_listing, rows) == 0 ? 0 : -ERR_INVALID;
        (void)fflush(c.out);
    }
    if (rc == 0 && count == 0 && !flags_bool(c.flags, "no-stream"))
        rc = client_sleep(c.client, 1000, e); /* otherwise the engines set the pace */
    arena_deinit(&c.arena);
    return rc;
}

static int task_stats(struct ctl *c)
{
    return task_stats_of(c, NULL);
}

int task_stats_of(struct ctl *c, Skep__ObjectFilter *filter)
{
    bool stream = !flags_bool(c->flags, "no-stream");
    struct err e = { 0 };
    int rc = 0;

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    do {
        rc = show(c, filter, &e);
    } while (rc == 0 && stream);
    if (rc == -ERR_INVALID && e.code == 0)
        return CMD_EXIT_FAILED; /* a bad --format, which output_rows() has reported */
    return rc < 0 ? ctl_error(c, rc, &e) : 0;
}

/* clang-format off */
const struct cmd command_stats = {
    .name = "stats", .run = task_stats, ARGS(0, CMD_ARGS_ANY, "[TASK...]"), .complete = "task",
    .summary = "Display a live stream of tasks' resource usage statistics",
    .details = "Without arguments, of every task that runs, on all hosts. {{.Node}} in a format is the task's host. "
               TASKS,
    OPTIONS(STR("format", 0, NULL, NULL, "Format output using a custom template: 'table' (default), 'table TEMPLATE', 'json' or a "
                                         "Go template", "table|json"),
            BOOL("no-stream", 0, "Disable streaming stats and only pull the first result"),
            BOOL("no-trunc", 0, "Do not truncate output")),
};
/* clang-format on */
