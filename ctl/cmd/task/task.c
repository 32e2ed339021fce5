/* Implements `task inspect` and the lookup of tasks. */
#include "ctl/cmd/task/task.h"

#include <string.h>

#include "ctl/client/objects.h"
#include "ctl/show/output.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/task.h"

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
const struct cmd command_task_inspect = {
    .name = "task inspect", .run = task_inspect, ARGS(1, CMD_ARGS_ANY, "TASK [TASK...]"), .complete = "task-id",
    .summary = "Display detailed information on one or more tasks",
    .details = TASKS,
    OPTIONS(STR("format", 'f', NULL, NULL, "Format output using a custom template: 'json' or a Go template", "json"),
            FLAG_STALE),
};
/* clang-format on */
