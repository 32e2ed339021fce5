/* Implements `node what-if`. */
#include "ctl/cmd/cmd.h"
#include "ctl/ops/what_if.h"
#include "ctl/show/output.h"
#include "ctl/show/what_if.h"

static int node_what_if(struct ctl *c)
{
    json_t *report = NULL;
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    size_t count = (size_t)flags_arg_count(c->flags);
    const char **refs = arena_array(ctl_context(c)->arena, count, sizeof(char *));

    for (size_t i = 0; i < count; i++)
        refs[i] = flags_arg(c->flags, (int)i);
    int rc = what_if_ask(ctl_context(c), refs, count, &report, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (flags_string(c->flags, "format")[0] != '\0')
        return output_object(c, report);
    const json_t *warnings = json_object_get(report, "RebootWarnings");

    what_if_print(c->out, report);
    for (size_t i = 0; i < json_array_size(warnings); i++)
        (void)fprintf(c->err, "Warning: %s.\n", json_string_value(json_array_get(warnings, i)));
    json_decref(report);
    return 0;
}

/* clang-format off */
const struct cmd command_node_what_if = {
    .name = "node what-if", .run = node_what_if, ARGS(1, CMD_ARGS_ANY, "NODE [NODE...]"), .complete = "node",
    .summary = "Show what would happen if nodes were lost",
    .details = "Shows whether the managers would keep their majority, which tasks would move or wait, and which "
               "volumes, folders, images and files of projects' containers would be out of reach if these nodes failed together. Changes nothing.",
    OPTIONS(STR("format", 0, NULL, NULL, "Print \"json\", or use the given Go template", "json")),
};
/* clang-format on */
