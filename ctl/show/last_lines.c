#include "ctl/show/last_lines.h"

#include "ctl/client/log_reader.h"
#include "ctl/client/objects.h"
#include "ctl/show/terminal.h"

enum {
    READ_WAIT_MS = 1000,
    READ_MS_MAX = 15 * 1000, /* the task's node may be unreachable */
};

static int print_log(struct ctl *c, Skep__Task *t, struct err *e)
{
    Skep__LogsOpenRequest request = SKEP__LOGS_OPEN_REQUEST__INIT;
    const struct log_reader_options o = {
        .client = c->client, .request = &request, .now_ns = c->now_ns, .wait_ms = READ_WAIT_MS
    };
    uint64_t end_ms = client_now_ms(c->client) + READ_MS_MAX;
    const Skep__LogsReadResponse *answer = NULL;
    struct log_reader *reader = NULL;

    request.task_ids = &t->id;
    request.n_task_ids = 1;
    request.tail = LAST_LINES_MAX;
    int rc = log_reader_open(&o, &reader, e);

    while (rc == 0 && (answer == NULL || !answer->done)) {
        rc = client_now_ms(c->client) < end_ms
                 ? log_reader_next(reader, &answer, e)
                 : err_set(e, ERR_TIMEOUT, "its node does not answer");
        for (size_t i = 0; rc == 0 && i < answer->n_messages; i++) {
            const ProtobufCBinaryData *line = &answer->messages[i]->data;

            (void)fprintf(c->err, "  | %.*s\n", (int)line->len,
                          line->len > 0 ? (const char *)line->data : "");
        }
    }
    if (rc == 0)
        rc = log_reader_check(reader, e);
    log_reader_free(reader);
    return rc;
}

void last_lines_print(struct ctl *c, const char *task_id)
{
    Skep__Service *service = NULL;
    Skep__Object *o = NULL;
    struct err e = { 0 };
    int rc = object_get(ctl_context(c), SKEP__KIND__KIND_TASK, task_id, &o, &e);

    if (rc == 0)
        rc = service_get(ctl_context(c), o->task->service_id, &service, &e);
    if (rc == 0 && o->task->status != NULL) {
        const char *error = o->task->status->error;

        (void)fprintf(c->err, "Task %.12s of %s ended%s%s\n", task_id, service_name(service),
                      error[0] != '\0' ? ": " : "", terminal_line(&c->arena, error));
        if (o->task->status->state != SKEP__TASK_STATE__TASK_REJECTED)
            rc = print_log(c, o->task, &e);
    }
    if (rc < 0)
        (void)fprintf(c->err, "Cannot read the log of task %.12s: %s\n", task_id,
                      err_message(&e, rc));
}
