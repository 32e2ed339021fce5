#include "ctl/ops/task_output.h"

#include <ctype.h>
#include <string.h>

#include "ctl/client/log_reader.h"

enum { READ_WAIT_MS = 1000, LINES_READ = 200, SHORT_NUMBER_MAX = sizeof("500:") - 1 };

/* Repeats of a line differ in their times, ports and process IDs, so long numbers do not count. */
static char *gist_of(struct arena *a, const char *line)
{
    char *gist = arena_strdup(a, line), *to = gist;

    for (const char *at = line; *at != '\0';) {
        size_t size = strspn(at, isdigit((unsigned char)*at) ? "0123456789:./-" : "");

        if (size > SHORT_NUMBER_MAX)
            at += size;
        else
            *to++ = (char)tolower((unsigned char)*at++);
    }
    *to = '\0';
    return gist;
}

static bool mentions_error(const char *gist)
{
    return strstr(gist, "error") != NULL || strstr(gist, "fatal") != NULL ||
           strstr(gist, "exception") != NULL || strstr(gist, "panic") != NULL;
}

/* A shutdown may log many lines after its cause, so earlier errors get half as much again. */
static void choose(struct arena *a, const struct strings *all, size_t room, struct strings *lines)
{
    bool *chosen = arena_array(a, all->count + 1, sizeof(bool));
    struct strings gists = { 0 };

    for (int any = 1; any >= 0; any--) {
        for (size_t i = all->count; i-- > 0 && gists.count < room + (any ? 0 : room / 2);) {
            const char *gist = gist_of(a, all->items[i]);

            if (!(any || mentions_error(gist)) || strings_has(&gists, gist))
                continue;
            strings_add(a, &gists, gist);
            chosen[i] = true;
        }
    }
    for (size_t i = 0; i < all->count; i++) {
        if (chosen[i])
            strings_add(a, lines, all->items[i]);
    }
}

int task_output_read(struct context *c, const struct task_output *o, struct strings *lines,
                     struct err *e)
{
    Skep__LogsOpenRequest request = SKEP__LOGS_OPEN_REQUEST__INIT;
    Skep__KeptLogSelector kept = SKEP__KEPT_LOG_SELECTOR__INIT;
    const struct log_reader_options options = {
        .client = c->client, .request = &request, .now_ns = c->now_ns, .wait_ms = READ_WAIT_MS
    };
    uint64_t end_ms = client_now_ms(c->client) + o->limit_ms;
    const Skep__LogsReadResponse *answer = NULL;
    struct log_reader *reader = NULL;
    struct strings all = { 0 };
    char *id = arena_strdup(c->arena, o->task_id);

    request.task_ids = kept.task_ids = &id;
    kept.n_task_ids = 1;
    request.n_task_ids = o->source != TASK_OUTPUT_KEPT;
    request.kept = o->source != TASK_OUTPUT_CONTAINER ? &kept : NULL;
    request.tail = LINES_READ;
    int rc = log_reader_open(&options, &reader, e);

    while (rc == 0 && (answer == NULL || !answer->done)) {
        rc = client_now_ms(c->client) < end_ms
                 ? log_reader_next(reader, &answer, e)
                 : err_set(e, ERR_TIMEOUT, "its node does not answer");
        for (size_t i = 0; rc == 0 && i < answer->n_messages; i++) {
            const ProtobufCBinaryData *line = &answer->messages[i]->data;

            strings_add(c->arena, &all,
                        arena_printf(c->arena, "%.*s", (int)line->len,
                                     line->len > 0 ? (const char *)line->data : ""));
        }
    }
    if (rc == 0)
        rc = log_reader_check(reader, e);
    log_reader_free(reader);
    choose(c->arena, &all, o->lines_max, lines);
    return rc;
}
