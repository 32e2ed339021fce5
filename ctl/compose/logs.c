#include "ctl/compose/logs.h"

#include <inttypes.h>
#include <string.h>

#include "common/hash.h"
#include "common/map.h"
#include "common/model/service.h"
#include "common/text.h"
#include "ctl/client/log_reader.h"
#include "ctl/compose/deployed.h"
#include "ctl/show/terminal.h"

enum { SOURCES_MAX = 10000 }; /* tasks whose prefixes are remembered */

struct source {
    const char *task_id, *prefix;
    uint64_t slot;
    bool muted;
};

struct project_logs {
    struct ctl *c;
    struct project_logs_options o;
    Skep__LogsOpenRequest request;
    struct log_reader *reader;
    struct arena arena; /* of the sources */
    struct map sources; /* by task id */
    size_t source_count;
    size_t width; /* of the widest prefix so far */
};

static bool has_id(const void *source, const void *id)
{
    return strcmp(((const struct source *)source)->task_id, id) == 0;
}

static const struct source *find_source(const struct project_logs *l, const Skep__LogMessage *m)
{
    return map_find(&l->sources, hash_str(m->task_id, 0), has_id, m->task_id);
}

/* A replica of a global service has no number, and is named after its node. */
static void add_source(struct project_logs *l, const Skep__LogMessage *m)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    struct context context = *ctl_context(l->c);
    struct source *s = ARENA_NEW(&l->arena, struct source);
    const Skep__ServiceSpec *spec = NULL;
    const char *replica = "?";
    Skep__Object *o = NULL;

    context.arena = &scratch;
    for (size_t i = 0; i < l->o.services->count; i++) {
        if (strcmp(l->o.services->items[i]->service->id, m->service_id) == 0)
            spec = l->o.services->items[i]->service->spec;
    }
    if (spec != NULL && service_is_global(spec)) {
        if (object_get(&context, SKEP__KIND__KIND_NODE, m->node_id, &o, NULL) == 0)
            replica = node_name(o->node);
    } else if (object_get(&context, SKEP__KIND__KIND_TASK, m->task_id, &o, NULL) == 0) {
        s->slot = o->task->slot;
        replica = arena_printf(&scratch, "%" PRIu64, s->slot);
    }
    s->muted = spec != NULL && strings_has(&l->o.muted, compose_name(spec));
    s->task_id = arena_strdup(&l->arena, m->task_id);
    s->prefix = arena_printf(&l->arena, "%s-%s", spec != NULL ? compose_name(spec) : m->service_id,
                             replica);
    l->width = MAX(l->width, text_width(s->prefix));
    l->source_count++;
    map_add(&l->sources, hash_str(s->task_id, 0), s);
}

/* As in Compose, both streams of a container go to standard output. */
static void print_message(const struct project_logs *l, const Skep__LogMessage *m)
{
    FILE *out = l->o.to_stderr ? l->c->err : l->c->out;
    FILE *terminal = l->o.to_stderr ? l->c->err_terminal : l->c->out_terminal;
    const struct source *s = find_source(l, m);
    char time[TEXT_TIME_MAX];

    if (s->muted || (l->o.slot != 0 && s->slot != l->o.slot) ||
        (l->o.until_ns != 0 && m->timestamp >= l->o.until_ns))
        return;
    if (!l->o.no_prefix)
        (void)fprintf(out, "%s%*s  | ", s->prefix, (int)(l->width - text_width(s->prefix)), "");
    if (l->o.timestamps)
        (void)fprintf(out, "%.19s.%09" PRId64 "Z ", text_format_time(time, m->timestamp),
                      m->timestamp % TEXT_NS_PER_S);
    if (terminal != NULL) {
        (void)fflush(out);
        terminal_put_log(terminal, m->data.data, m->data.len);
    } else if (m->data.len > 0) {
        (void)fwrite(m->data.data, 1, m->data.len, out);
    }
    (void)fputc('\n', out);
}

int project_logs_print(struct project_logs *l, bool *ret_done, struct err *e)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    const Skep__LogsReadResponse *r = NULL;
    int rc = log_reader_next(l->reader, &r, e);

    if (rc < 0)
        return rc;
    if (l->source_count > SOURCES_MAX) {
        map_deinit(&l->sources);
        arena_reset(&l->arena);
        l->sources = (struct map){ 0 };
        l->source_count = 0;
    }
    for (size_t i = 0; i < r->n_messages; i++) {
        if (find_source(l, r->messages[i]) == NULL)
            add_source(l, r->messages[i]); /* calls the manager, so not in the pause */
    }
    log_reader_pause(l->reader);
    for (size_t i = 0; i < r->n_messages; i++)
        print_message(l, r->messages[i]);
    rc = fflush(l->c->out) == 0 ? 0 : err_set(e, ERR_IO, "cannot write the output");
    log_reader_resume(l->reader);
    for (size_t i = 0; i < r->n_warnings; i++)
        (void)fprintf(l->c->err, "warning: incomplete log stream: %s\n",
                      terminal_line(&scratch, r->warnings[i]));
    if (r->dropped > 0)
        (void)fprintf(l->c->err, "warning: %" PRIu64 " messages were lost\n", r->dropped);
    *ret_done = r->done;
    return rc;
}

int project_logs_open(struct ctl *c, const struct project_logs_options *o,
                      struct project_logs **ret, struct err *e)
{
    struct project_logs *l = xcalloc(1, sizeof(*l));
    Skep__LogsOpenRequest *q = &l->request;

    *l = (struct project_logs){ .c = c, .o = *o, .request = SKEP__LOGS_OPEN_REQUEST__INIT };
    q->follow = o->follow;
    q->tail = o->tail;
    q->since = o->since_ns;
    if (o->task_id != NULL)
        LIST_ADD(&c->arena, q->n_task_ids, q->task_ids, arena_strdup(&c->arena, o->task_id));
    for (size_t i = 0; o->task_id == NULL && i < o->services->count; i++) {
        const Skep__Service *s = o->services->items[i]->service;

        LIST_ADD(&c->arena, q->n_service_ids, q->service_ids, s->id);
        l->width = MAX(l->width, text_width(compose_name(s->spec)) + strlen("-1"));
    }
    const struct log_reader_options reader = {
        .client = c->client, .request = q, .now_ns = c->now_ns, .wait_ms = o->wait_ms
    };
    int rc = log_reader_open(&reader, &l->reader, e);

    if (rc < 0)
        project_logs_free(l);
    else
        *ret = l;
    return rc;
}

void project_logs_free(struct project_logs *l)
{
    if (l == NULL)
        return;
    log_reader_free(l->reader);
    map_deinit(&l->sources);
    arena_deinit(&l->arena);
    free(l);
}

int project_logs_print_all(struct ctl *c, const struct project_logs_options *o, struct err *e)
{
    struct project_logs *l = NULL;
    bool done = false;
    int rc = project_logs_open(c, o, &l, e);

    if (rc < 0)
        return rc;
    while (rc == 0 && !done)
        rc = project_logs_print(l, &done, e);
    if (rc == 0)
        rc = log_reader_check(l->reader, e);
    project_logs_free(l);
    return rc;
}
