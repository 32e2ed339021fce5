/* Implements `ctl top`: lists the processes of a task's container, as ps on its host sees them. */

#include "common/text.h"
#include "ctl/cli/cli.h"
#include "ctl/client/engine.h"
#include "ctl/cmd/cmd.h"

enum { CELL_MIN = 20, CELL_PADDING = 3 }; /* docker's tabwriter settings for top */

static void print_rows(struct ctl *c, json_t *rows)
{
    size_t widths[64] = { 0 }, i, k;
    json_t *row, *cell;

    json_array_foreach(rows, i, row)
    {
        json_array_foreach(row, k, cell)
        {
            size_t width = text_width(json_string_value(cell)) + CELL_PADDING;

            if (k < ARRAY_LEN(widths))
                widths[k] = MAX(MAX(widths[k], width), (size_t)CELL_MIN);
        }
    }
    json_array_foreach(rows, i, row)
    {
        json_array_foreach(row, k, cell)
        {
            const char *text = json_string_value(cell);
            size_t width = k < ARRAY_LEN(widths) && k + 1 < json_array_size(row) ? widths[k] : 0;

            (void)fprintf(c->out, "%s%*s", text,
                          (int)(width > text_width(text) ? width - text_width(text) : 0), "");
        }
        (void)fputc('\n', c->out);
    }
}

static int task_top(struct ctl *c)
{
    struct arena *a = &c->arena;
    const char *args = "";
    struct engine_request r = { .container = flags_arg(c->flags, 0), .method = "GET" };
    json_t *answer = NULL;
    struct err e = { 0 };

    for (int i = 1; i < flags_arg_count(c->flags); i++)
        args = arena_printf(a, "%s%s%s", args, i > 1 ? " " : "", flags_arg(c->flags, i));
    r.path = args[0] != '\0'
                 ? arena_printf(a, "/containers/{container}/top?ps_args=%s", engine_quote(a, args))
                 : "/containers/{container}/top";
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = engine_json(c->client, &r, &answer, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    json_t *rows = json_array();

    (void)json_array_append(rows, json_object_get(answer, "Titles"));
    (void)json_array_extend(rows, json_object_get(answer, "Processes"));
    print_rows(c, rows);
    json_decref(rows);
    json_decref(answer);
    return 0;
}

/* clang-format off */
const struct cmd command_top = {
    .name = "top", .run = task_top,
    ARGS(1, CMD_ARGS_ANY, "TASK [ps OPTIONS]"), .order = CMD_ARGS_LAST, .complete = "task",
    .summary = "Display the running processes of a task",
    .details = TASKS,
};
/* clang-format on */
