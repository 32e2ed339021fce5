/* Implements --dry-run for every command that lists FLAG_DRY_RUN: the command runs as usual, but
 * its writes are only recorded and its output is replaced by the plan. */
#include <string.h>

#include "ctl/cmd/cmd.h"
#include "ctl/ops/lost_files.h"
#include "ctl/ops/plan_report.h"
#include "ctl/ops/what_if.h"
#include "ctl/show/plan.h"

static int print_plan(struct ctl *c, struct dry_run *d, bool as_json)
{
    json_t *report = NULL;
    struct err e = { 0 };
    int rc = dry_run_ask(d, &e);

    if (rc == 0)
        rc = plan_report(d, &report, &e);
    const bool of_node = d->count > 0 && d->writes[0]->kind == SKEP__KIND__KIND_NODE;

    /* Scripts read the text of a node's plan, so there these lines need a terminal. */
    if (rc == 0 && !as_json && (!of_node || c->out_terminal != NULL))
        (void)json_array_extend(json_object_get(report, "Warnings"),
                                json_object_get(report, "MirrorWarnings"));
    if (rc == 0 && of_node) {
        rc = what_if_warn_of_images(&d->context, d->plan, json_object_get(report, "Warnings"), &e);
        if (rc == 0)
            rc = lost_files_warn(&d->context, d->plan, json_object_get(report, "Warnings"), &e);
    }
    if (rc < 0) {
        json_decref(report);
        return ctl_error(c, rc, &e);
    }
    if (as_json) {
        (void)json_dumpf(report, c->out, JSON_COMPACT);
        (void)fputc('\n', c->out);
    } else {
        plan_print(c->out, report);
    }
    json_decref(report);
    return 0;
}

/* A command without --format has no plan, and prints its usual lines. */
static int run_without_writes(struct ctl *c)
{
    struct dry_run d;

    if (!cmd_lists(c->cmd, "dry-run"))
        return ctl_fail(c,
                        "'ctl %s' has no --dry-run, and nothing was done; up, create, scale, stop, "
                        "rm and down have it",
                        c->cmd->name);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    (void)fprintf(c->out, "This is a dry run; nothing is changed.\n");
    dry_run_begin(&d, ctl_context(c));
    int status = c->cmd->run(c);

    dry_run_end(&d);
    return status;
}

int dry_run_or_run(struct ctl *c)
{
    if (!flags_exists(c->flags, "dry-run") || c->cmd->own_dry_run ||
        (flags_exists(c->flags, "with-data") && flags_bool(c->flags, "with-data")))
        return c->cmd->run(c);
    if (!cmd_lists(c->cmd, "dry-run") || !cmd_lists(c->cmd, "format"))
        return flags_bool(c->flags, "dry-run") ? run_without_writes(c) : c->cmd->run(c);
    const char *format = flags_string(c->flags, "format");

    if (!flags_bool(c->flags, "dry-run"))
        return format[0] == '\0' ? c->cmd->run(c) : ctl_fail(c, "--format needs --dry-run");
    if (format[0] != '\0' && strcmp(format, "text") != 0 && strcmp(format, "json") != 0)
        return ctl_fail(c, "invalid --format \"%.40s\": use text or json", format);
    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    FILE *out = c->out, *terminal = c->out_terminal;
    struct dry_run d;

    dry_run_begin(&d, ctl_context(c));
    d.defers_refusals = true;
    c->out = ctl_discard();
    c->out_terminal = NULL;
    int status = c->cmd->run(c);

    (void)fclose(c->out);
    c->out = out;
    c->out_terminal = terminal;
    if (format[0] == '\0' && flags_exists(c->flags, "progress"))
        format = flags_string(c->flags, "progress"); /* a script that reads JSON gets JSON */
    if (status == 0)
        status = print_plan(c, &d, strcmp(format, "json") == 0);
    dry_run_end(&d);
    return status;
}
