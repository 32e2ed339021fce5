#include "ctl/show/last_lines.h"

#include <string.h>

#include "common/model/task.h"
#include "common/text_match.h"
#include "ctl/ops/problems.h"
#include "ctl/ops/task_output.h"
#include "ctl/show/terminal.h"

enum { LINES_MAX = 20, READ_MS_MAX = 15 * 1000, LIST_AGE_MS = 1000 };

static int print_log(struct ctl *c, const char *id, enum task_output_source source, struct err *e)
{
    const struct task_output o = { id, LINES_MAX, READ_MS_MAX, source };
    struct strings lines = { 0 };
    int rc = task_output_read(ctl_context(c), &o, &lines, e);

    for (size_t i = 0; i < lines.count; i++) {
        (void)fprintf(c->err, "  | %s", c->err_terminal == NULL ? lines.items[i] : "");
        if (c->err_terminal != NULL && fflush(c->err) == 0)
            terminal_put_log(c->err_terminal, lines.items[i], strlen(lines.items[i]));
        (void)fputc('\n', c->err);
    }
    return rc;
}

const char *last_lines_print(struct ctl *c, const char *task_id)
{
    Skep__Service *service = NULL;
    Skep__Object *o = NULL;
    struct err e = { 0 };
    int rc = object_get(ctl_context(c), SKEP__KIND__KIND_TASK, task_id, &o, &e);

    if (rc == 0)
        rc = service_get(ctl_context(c), o->task->service_id, &service, &e);
    if (rc == 0 && o->task->status != NULL) {
        const char *error = o->task->status->error;

        (void)fprintf(c->err, "Task %.12s of %s %s%s%s\n", task_id, service_name(service),
                      task_has_ended(o->task) ? "ended" : "has the new version",
                      error[0] != '\0' ? ": " : "", terminal_line(&c->arena, error));
        if (o->task->status->state != SKEP__TASK_STATE__TASK_REJECTED)
            rc = print_log(c, task_id, TASK_OUTPUT_CONTAINER, &e);
    }
    /* A rollback removes the services that the release has created. Their tasks may still stop. */
    if (rc == -ERR_NOT_FOUND) {
        (void)fprintf(c->err,
                      "Task %.12s was removed; 'ctl service logs --since 24h %s' shows its log\n",
                      task_id, task_id);
        rc = print_log(c, task_id, o != NULL ? TASK_OUTPUT_BOTH : TASK_OUTPUT_KEPT, &e);
    }
    if (rc < 0)
        (void)fprintf(c->err, "Cannot read the log of task %.12s: %s\n", task_id,
                      err_message(&e, rc));
    return service != NULL ? service->id : NULL;
}

void last_lines_advise(struct ctl *c, const struct strings *service_ids)
{
    const Skep__ProblemListResponse *list = NULL;
    const Skep__Problem *next = NULL, *any = NULL;
    struct err e = { 0 };

    /* The leader keeps its list for a moment, so that may be from before the failure. */
    if (client_sleep(c->client, LIST_AGE_MS, &e) < 0 || problems_get(ctl_context(c), &list, &e) < 0)
        return;
    for (size_t i = 0; i < list->n_open; i++) {
        if (strings_has(service_ids, list->open[i]->id))
            next = problem_to_follow(next, any = list->open[i]);
    }
    (void)fflush(c->out);
    if (next != NULL)
        (void)fprintf(c->err, PROBLEM_NEXT "%s\n", problem_safe(&c->arena, next->command));
    else if (any != NULL && c->err_terminal != NULL) /* a leader of 0.6.0 gives no commands */
        (void)fprintf(c->err, PROBLEM_NEXT "ctl why %s\n", problem_safe(&c->arena, any->name));
}
