/* Implements `node what-if`. */
#include "ctl/cmd/cmd.h"
#include "ctl/ops/what_if.h"
#include "ctl/show/output.h"
#include "ctl/show/what_if.h"

int node_what_if(struct ctl *c)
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
    what_if_print(c->out, report);
    json_decref(report);
    return 0;
}
