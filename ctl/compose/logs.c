#include "ctl/compose/logs.h"

#include <inttypes.h>
#include <string.h>

#include "common/model/service.h"
#include "common/text.h"
#include "ctl/compose/deployed.h"
#include "ctl/show/log_lines.h"

struct project_logs {
    struct log_lines lines;
    struct project_logs_options o;
};

/* A replica of a global service has no number, and is named after its node. */
static const char *label(struct log_lines *lines, struct context *c, const Skep__LogMessage *m)
{
    const struct project_logs *l = CONTAINER_OF(lines, struct project_logs, lines);
    const Skep__LogOrigin *kept = m->origin;
    const Skep__ServiceSpec *spec = NULL;
    const char *name = m->service_id, *replica = "?";
    uint64_t slot = kept != NULL ? kept->slot : 0;
    Skep__Object *o = NULL;

    for (size_t i = 0; i < l->o.services->count; i++) {
        if (strcmp(l->o.services->items[i]->service->id, m->service_id) == 0)
            spec = l->o.services->items[i]->service->spec;
    }
    if (spec != NULL)
        name = compose_name(spec);
    else if (kept != NULL && kept->one_off)
        return NULL; /* `run --rm` has shown its output, which may be a database's dump */
    else if (kept != NULL)
        name = kept->short_name[0] != '\0' ? kept->short_name
                                           : compose_name_in(kept->stack, kept->service_name);
    if (spec != NULL ? service_is_global(spec) : kept != NULL && slot == 0) {
        if (object_get(c, SKEP__KIND__KIND_NODE, m->node_id, &o, NULL) == 0)
            replica = node_name(o->node);
    } else if (kept != NULL || object_get(c, SKEP__KIND__KIND_TASK, m->task_id, &o, NULL) == 0) {
        slot = kept != NULL ? slot : o->task->slot;
        replica = arena_printf(c->arena, "%" PRIu64, slot);
    }
    if (strings_has(&l->o.muted, name) || (l->o.slot != 0 && slot != l->o.slot))
        return NULL;
    return arena_printf(c->arena, "%s-%s", name, replica);
}

int project_logs_print(struct project_logs *l, bool *ret_done, struct err *e)
{
    return log_lines_print(&l->lines, ret_done, e);
}

int project_logs_open(struct ctl *c, const struct project_logs_options *o,
                      struct project_logs **ret, struct err *e)
{
    struct project_logs *l = xcalloc(1, sizeof(*l));
    Skep__LogsOpenRequest *q = &l->lines.request;

    l->o = *o;
    l->lines = (struct log_lines){ .c = c,
                                   .request = SKEP__LOGS_OPEN_REQUEST__INIT,
                                   .label = label,
                                   .as_compose = true,
                                   .sorted = o->sorted,
                                   .timestamps = o->timestamps,
                                   .no_label = o->no_prefix };
    q->kept = o->kept;
    q->until = o->until_ns;
    q->follow = o->follow;
    q->tail = o->tail;
    q->since = o->since_ns;
    for (size_t i = 0; i < o->services->count; i++) {
        const Skep__Service *s = o->services->items[i]->service;

        LIST_ADD(&c->arena, q->n_service_ids, q->service_ids, s->id);
        l->lines.width = MAX(l->lines.width, text_width(compose_name(s->spec)) + strlen("-1"));
    }
    int rc = log_lines_open(&l->lines, o->wait_ms, e);

    if (rc < 0)
        project_logs_free(l);
    else
        *ret = l;
    return rc;
}

void project_logs_free(struct project_logs *l)
{
    if (l != NULL)
        log_lines_deinit(&l->lines);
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
        rc = log_reader_check(l->lines.reader, e);
    project_logs_free(l);
    return rc;
}
