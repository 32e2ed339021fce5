/* Implements `task ls` and `task inspect`. */
#include "ctl/cmd/task/task.h"

#include "ctl/client/objects.h"
#include "ctl/show/output.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/task.h"

static int task_ls(struct ctl *c)
{
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = tasks_filter(ctl_context(c), &f, true, &e);

    return rc < 0 ? ctl_error(c, rc, &e) : tasks_print_matching(c, &f);
}

static int inspect_one(struct ctl *c, const char *ref, void *objects, struct err *e)
{
    Skep__Task *t = NULL;
    int rc = task_get(ctl_context(c), ref, &t, e);

    if (rc == 0)
        (void)json_array_append_new(objects, task_json(ctl_context(c), t));
    return rc;
}

static int task_inspect(struct ctl *c)
{
    return output_inspected(c, inspect_one);
}

/* clang-format off */
const struct cmd command_task_ls = {
    .name = "task ls", .alias = "task list", .run = task_ls,
    .summary = "List the tasks of all services",
    .details = "The list includes tasks that have ended, and those that have no node yet.\n\n"
               "Filters: id, name, node, desired-state.",
    .examples = EXAMPLE("See what should be running, and where", "ctl task ls --filter desired-state=running")
                EXAMPLE("List the tasks whose names begin with shop_, with their errors in full", "ctl task ls --filter name=shop_ --no-trunc"),
    OPTIONS(FLAGS_PS),
};

const struct cmd command_task_inspect = {
    .name = "task inspect", .run = task_inspect, ARGS(1, CMD_ARGS_ANY, "TASK [TASK...]"), .complete = "task-id",
    .summary = "Display detailed information on one or more tasks",
    .details = TASKS,
    OPTIONS(STR("format", 'f', NULL, NULL, "Format output using a custom template: 'json' or a Go template", "json"),
            FLAG_STALE),
};
/* clang-format on */
