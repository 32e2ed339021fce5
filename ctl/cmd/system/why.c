/* Implements `why`, and its former names `service why` and `task why`. */
#include <string.h>

#include "common/json_member.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/problems.h"
#include "ctl/ops/task.h"
#include "ctl/ops/why.h"
#include "ctl/show/output.h"

enum { EXIT_NOT_WORKING = 2, EXIT_WAITING = 3 };

static void print_list(FILE *out, const char *prefix, const json_t *o, const char *key)
{
    const json_t *list = json_object_get(o, key);

    for (size_t i = 0; i < json_array_size(list); i++)
        (void)fprintf(out, "%s%s\n", prefix, json_string_value(json_array_get(list, i)));
}

static void print_answer(FILE *out, const json_t *answer)
{
    const json_t *checks = json_object_get(answer, "Checks");
    const json_t *failure = json_object_get(answer, "LastFailure");

    (void)fprintf(out, "%s\n", json_member_text(answer, "Verdict"));
    for (size_t i = 0; i < json_array_size(checks); i++) {
        const json_t *check = json_array_get(checks, i);
        const char *status =
            why_has_status(check, WHY_NOTE) ? "-" : json_member_text(check, "Status");

        (void)fprintf(out, "%s  %-13s %-8s %s\n", i == 0 ? "\n" : "",
                      json_member_text(check, "Name"), status, json_member_text(check, "Text"));
        print_list(out, "      ", check, "Details");
    }
    if (json_member_text(answer, "LastChange")[0] != '\0')
        (void)fprintf(out, "\nLast change:  %s\n", json_member_text(answer, "LastChange"));
    if (json_is_object(failure))
        (void)fprintf(out, "Last failure: %s (task %.12s), %s: %s\n",
                      json_member_text(failure, "Task"), json_member_text(failure, "TaskID"),
                      json_member_text(failure, "Ago"), json_member_text(failure, "Error"));
    print_list(out, "  | ", failure, "Output");
    print_list(out, "Not checked:  ", answer, "NotChecked");
    if (json_member_text(answer, "Command")[0] != '\0')
        (void)fprintf(out, "\n" PROBLEM_NEXT "%s\n", json_member_text(answer, "Command"));
}

static int run(struct ctl *c,
               int (*ask)(struct context *, const char *, bool, json_t **, struct err *))
{
    json_t *answer = NULL;
    struct err e = { 0 };

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    int rc = ask(ctl_context(c), flags_arg(c->flags, 0), !flags_bool(c->flags, "no-connect"),
                 &answer, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    int status = why_has_status(answer, WHY_OK)        ? 0
                 : why_has_status(answer, WHY_WAITING) ? EXIT_WAITING
                                                       : EXIT_NOT_WORKING;

    if (flags_given(c->flags, "format")) {
        rc = output_object(c, answer);
        return rc != 0 ? rc : status;
    }
    print_answer(c->out, answer);
    json_decref(answer);
    return status;
}

/* Returns advice for a name that is not the short name of a service either. */
static const char *other_meaning(struct context *c, const char *ref, const struct objects *services)
{
    size_t size = strcspn(ref, ".");

    for (size_t i = 0; i < services->count; i++) {
        const char *name = service_name(services->items[i]->service);

        if (strncmp(name, ref, size) != 0)
            continue;
        if (name[size] == '\0')
            return arena_printf(c->arena, "'ctl service ps %s' lists the service's tasks", name);
        if (name[size] == '_' && ref[size] == '\0')
            return arena_printf(
                c->arena,
                "for a project or stack, run 'ctl status', or name one service, as in 'ctl why %s'",
                name);
    }
    return "'ctl service ls' lists the services; for a node or volume, see 'ctl status --details'";
}

/* Reports that nothing has this name. In a Compose project people know a service by its short name,
 * so the error names the first service that ends with it. */
static int not_found(struct context *c, const char *ref, struct err *e)
{
    int size = (int)strcspn(ref, ".");
    const char *ending = arena_printf(c->arena, "_%.*s", size, ref);
    const char *meant = NULL;
    struct objects services;
    size_t count = 0;
    int rc = object_list(c, SKEP__KIND__KIND_SERVICE, NULL, &services, e);

    if (rc < 0)
        return rc;
    for (size_t i = 0; i < services.count; i++) {
        const char *name = service_name(services.items[i]->service);
        size_t at = strlen(name) - MIN(strlen(name), strlen(ending));

        if (strcmp(name + at, ending) == 0 && count++ == 0)
            meant = name;
    }
    if (count == 0)
        return err_set(e, ERR_NOT_FOUND, "no such service or task: %.60s; %s", ref,
                       other_meaning(c, ref, &services));
    return err_set(e, ERR_NOT_FOUND,
                   "no such service or task: %.40s; the name begins with the project or stack, %s "
                   "'ctl why %s%.30s'",
                   ref, count == 1 ? "so run" : "and several have one, as in", meant, ref + size);
}

static int why_either(struct context *c, const char *ref, bool connect, json_t **ret, struct err *e)
{
    Skep__Service *service = NULL;
    Skep__Task *task = NULL;
    int rc = service_get(c, ref, &service, e);

    if (rc != -ERR_NOT_FOUND)
        return rc < 0 ? rc : why_service(c, service->id, connect, ret, e);
    rc = task_get(c, ref, &task, e);
    if (rc != -ERR_NOT_FOUND)
        return rc < 0 ? rc : why_task(c, ref, connect, ret, e);
    return not_found(c, ref, e);
}

static int why(struct ctl *c)
{
    return run(c, why_either);
}

static int service_why(struct ctl *c)
{
    return run(c, why_service);
}

static int task_why(struct ctl *c)
{
    return run(c, why_task);
}

/* clang-format off */
static const struct flag why_flags[] = {
    STR("format", 0, NULL, NULL, "Print \"json\", or use the given Go template", "json"),
    BOOL("no-connect", 0, "Do not look up the name or connect to the ports"),
    END,
};

const struct cmd command_why = {
    .name = "why", .run = why, ARGS(1, 1, "SERVICE|TASK"), .complete = "service",
    .summary = "Explain whether a service or a task works, and why not",
    .details = "Prints a verdict, and then each step from placement to the published ports. The exit status is 0 if it "
               "works, 2 if it has a problem or is stopped, 3 if it is still waiting, and 1 if the command itself failed.\n\n"
               "A service of a Compose project or a stack is named PROJECT_SERVICE. " TASKS " If the argument fits both a "
               "service and a task, it means the service; give the task's whole ID then.",
    .examples = EXAMPLE("Find out why the service web of the project shop does not work", "ctl why shop_web")
                EXAMPLE("Ask about its second replica", "ctl why shop_web.2"),
    .flags = why_flags,
};

const struct cmd command_service_why = {
    .name = "service why", .run = service_why, ARGS(1, 1, "SERVICE"), .complete = "service",
    .summary = "The former name of 'ctl why', for services only", .hidden = true, .flags = why_flags,
};

const struct cmd command_task_why = {
    .name = "task why", .run = task_why, ARGS(1, 1, "TASK"), .complete = "task",
    .summary = "The former name of 'ctl why', for tasks only", .hidden = true, .flags = why_flags,
};
/* clang-format on */
