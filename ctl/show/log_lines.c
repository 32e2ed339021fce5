#include "ctl/show/log_lines.h"

#include <inttypes.h>
#include <string.h>

#include "common/hash.h"
#include "common/id.h"
#include "common/model/kept_logs.h"
#include "ctl/client/log_details.h"
#include "ctl/client/objects.h"
#include "ctl/show/heading.h"
#include "ctl/show/terminal.h"

enum { SOURCES_MAX = 10000 }; /* tasks whose labels are remembered */

struct source {
    const char *task_id, *label;
    size_t width;
};

static bool has_id(const void *source, const void *id)
{
    return strcmp(((const struct source *)source)->task_id, id) == 0;
}

static const struct source *source_of(struct log_lines *l, const Skep__LogMessage *m)
{
    struct source *s = map_find(&l->sources, hash_str(m->task_id, 0), has_id, m->task_id);

    if (s != NULL)
        return s;
    CLEANUP_ARENA struct arena scratch = { 0 };
    struct context context = *ctl_context(l->c);

    context.arena = &scratch;
    const char *label = l->label(l, &context, m);

    s = ARENA_NEW(&l->arena, struct source);
    s->task_id = arena_strdup(&l->arena, m->task_id);
    s->label = label != NULL ? arena_strdup(&l->arena, label) : NULL;
    s->width = label != NULL ? text_width(label) : 0;
    l->width = MAX(l->width, s->width);
    map_add(&l->sources, hash_str(s->task_id, 0), s);
    return s;
}

static void print_prefix(const struct log_lines *l, FILE *out, const struct source *s,
                         const Skep__LogMessage *m)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    char time[TEXT_TIME_MAX];

    if (!l->no_label && l->as_compose)
        (void)fprintf(out, "%s%*s  | ", s->label, (int)(l->width - s->width), "");
    if (l->timestamps)
        (void)fprintf(out, "%.19s.%09" PRId64 "Z ", text_format_time(time, m->timestamp),
                      m->timestamp % TEXT_NS_PER_S);
    if (!l->no_label && !l->as_compose)
        (void)fprintf(out, "%s%*s    | ", s->label, (int)(l->width - s->width), "");
    if (l->request.details && (l->no_label || m->details[0] != '\0')) /* a label has the ids */
        (void)fprintf(out, "%s ", l->no_label ? log_details(&scratch, m) : m->details);
}

/* Says how far back the output reaches. `first` is NULL if it is empty. */
static void print_start(struct log_lines *l, const Skep__LogMessage *first)
{
    const Skep__LogsOpenRequest *q = &l->request;
    int64_t oldest_ns = q->since != 0 ? q->since : q->until;
    const char *hint = q->kept == NULL && oldest_ns == 0 ? "; --since adds removed containers" : "";
    char time[TEXT_TIME_MAX];

    l->has_begun = true;
    if (!l->sorted || q->tail == 0 || output_is_discarded(l->c->out) ||
        !remarks_are_welcome(l->c) ||
        (streams_are_merged(l->c) && (q->kept == NULL || l->no_label || first == NULL)))
        return;
    if (q->kept != NULL && oldest_ns < l->c->now_ns - KEPT_AGE_NS_MAX)
        hint = "; logs of removed containers are kept for a week only";
    if (first == NULL)
        (void)fprintf(l->c->err, "No lines were found%s.\n", hint);
    else if (first->timestamp > 0)
        (void)fprintf(l->c->err, "The lines shown begin at %.19sZ%s%s.\n",
                      text_format_time(time, first->timestamp),
                      q->tail > 0 ? "; --tail may leave out others" : "", hint);
    if (first != NULL && first->origin != NULL && l->c->err_terminal != NULL)
        (void)fprintf(l->c->err,
                      "Some are of removed containers; --no-removed leaves those out.\n");
}

/* Returns " (w1)" for a warning about a node, or "". */
static const char *host_of(struct log_lines *l, struct log_gap gap)
{
    Skep__Object *o = NULL;

    if (gap.node_id.s[0] == '\0' ||
        object_get(ctl_context(l->c), SKEP__KIND__KIND_NODE, gap.node_id.s, &o, NULL) < 0)
        return "";
    return arena_printf(&l->arena, " (%s)", terminal_line(&l->arena, node_name(o->node)));
}

static void print_message(struct log_lines *l, const Skep__LogMessage *m)
{
    bool to_stderr = !l->as_compose && m->is_stderr;
    FILE *out = to_stderr ? l->c->err : l->c->out;
    FILE *terminal = to_stderr ? l->c->err_terminal : l->c->out_terminal;
    const struct source *s = source_of(l, m);

    if (s->label == NULL)
        return;
    if (!l->has_begun)
        print_start(l, m);
    if (to_stderr)
        (void)fflush(l->c->out); /* lines of both streams keep their order on a terminal */
    print_prefix(l, out, s, m);
    if (terminal != NULL) {
        (void)fflush(out);
        terminal_put_log(terminal, m->data.data, m->data.len);
    } else if (m->data.len > 0) {
        (void)fwrite(m->data.data, 1, m->data.len, out);
    }
    (void)fputc('\n', out);
}

int log_lines_print(struct log_lines *l, bool *ret_done, struct err *e)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    const Skep__LogsReadResponse *r = NULL;
    int rc = log_reader_next(l->reader, &r, e);

    if (rc < 0)
        return rc;
    if (l->sources.count > SOURCES_MAX) {
        map_deinit(&l->sources);
        arena_reset(&l->arena);
        l->sources = (struct map){ 0 };
    }
    for (size_t i = 0; i < r->n_messages; i++)
        (void)source_of(l, r->messages[i]); /* may call the manager, so not in the pause */
    for (size_t i = 0; i < r->n_notes && !(l->no_label && streams_are_merged(l->c)); i++)
        (void)fprintf(l->c->err, "%s\n", terminal_line(&scratch, r->notes[i]));
    for (size_t i = 0; i < r->n_warnings; i++) {
        if (strings_has(&l->warned, r->warnings[i]))
            continue; /* a follower gets it for the past, and again for the live lines */
        strings_add(&l->c->arena, &l->warned, r->warnings[i]);
        (void)fprintf(l->c->err, "warning: incomplete log stream: %s%s\n",
                      terminal_line(&scratch, r->warnings[i]), host_of(l, log_gap(r, i)));
    }
    if (r->dropped > 0)
        (void)fprintf(l->c->err, "warning: %" PRIu64 " messages were lost\n", r->dropped);
    if (r->n_messages > 0)
        log_reader_pause(l->reader);
    for (size_t i = 0; i < r->n_messages; i++)
        print_message(l, r->messages[i]);
    if (r->done && !l->has_begun)
        print_start(l, NULL);
    if (fflush(l->c->out) != 0 || ferror(l->c->out) != 0)
        rc = err_set(e, ERR_IO, "cannot write the output");
    log_reader_resume(l->reader);
    *ret_done = r->done;
    return rc;
}

int log_lines_open(struct log_lines *l, uint32_t wait_ms, struct err *e)
{
    const struct log_reader_options o = { .client = l->c->client,
                                          .request = &l->request,
                                          .now_ns = l->c->now_ns,
                                          .wait_ms = wait_ms,
                                          .sorted = l->sorted };

    return log_reader_open(&o, &l->reader, e);
}

void log_lines_deinit(struct log_lines *l)
{
    log_reader_free(l->reader);
    map_deinit(&l->sources);
    arena_deinit(&l->arena);
}

int kept_logs_ask(struct ctl *c, Skep__KeptLogSelector *selector, bool is_removed,
                  struct kept_logs *ret, struct err *e)
{
    struct log_lines l = { .c = c, .request = SKEP__LOGS_OPEN_REQUEST__INIT }; /* its tail is 0 */
    const Skep__LogsReadResponse *r = NULL;
    struct kept_logs kept = { 0 };

    l.request.kept = selector;
    l.request.until = is_removed ? INT64_MAX : 0;
    int rc = log_lines_open(&l, LOG_LINES_WAIT_MS, e);

    while (rc == 0 && (r == NULL || !r->done) && (rc = log_reader_next(l.reader, &r, e)) == 0) {
        for (size_t i = 0; i < r->n_kept; i++)
            kept.bytes += r->kept[i]->bytes;
        kept.known |= r->n_kept > 0;
        for (size_t i = 0; selector->erase && i < r->n_notes; i++)
            (void)fprintf(c->err, "Not asked: %s\n", terminal_line(&c->arena, r->notes[i]));
        for (size_t i = 0; i < (selector->erase ? r->n_warnings : r->n_notes); i++)
            strings_add(&c->arena, &kept.faults,
                        terminal_line(&c->arena, selector->erase ? r->warnings[i] : r->notes[i]));
    }
    log_lines_deinit(&l);
    if (rc == 0)
        *ret = kept;
    return rc;
}

bool kept_logs_exist(struct ctl *c, Skep__KeptLogSelector *selector)
{
    struct kept_logs kept = { 0 };
    struct err e = { 0 };
    int rc = kept_logs_ask(c, selector, false, &kept, &e);

    /* These two come from an older leader, and for another deployer's stack. */
    if (rc < 0 && rc != -ERR_INVALID && rc != -ERR_NOT_FOUND)
        strings_add(&c->arena, &kept.faults, e.message);
    for (size_t i = 0; kept.bytes == 0 && i < kept.faults.count; i++)
        (void)fprintf(c->err, LOG_KEPT_MISSING "\n", kept.faults.items[i]);
    return kept.bytes > 0;
}
