#include "ctl/show/progress_read.h"

#include <string.h>
#include <strings.h>

#include "common/message.h"
#include "ctl/ops/service.h"
#include "ctl/ops/task.h"

enum { GRACE_MS = 100 };

struct id wait_id_of(const char *text)
{
    return id_valid(text) ? id_from_str(text) : (struct id){ 0 };
}

static void set_service(struct wait *w, const Skep__Service *s)
{
    bool changed = w->service == NULL || w->service->meta == NULL || s->meta == NULL ||
                   w->service->meta->spec_version != s->meta->spec_version;
    struct arena fresh = { 0 };
    Skep__Service *copy = (Skep__Service *)message_clone_arena(&fresh, &s->base);

    arena_deinit(&w->service_arena);
    w->service_arena = fresh;
    w->service = copy;
    if (changed)
        w->verdict_count = 0;
}

static void set_task(struct wait *w, const Skep__Task *t, bool gone)
{
    struct tracked_task *k;
    size_t at = 0;

    if (strcmp(t->service_id, w->o->service_id) != 0)
        return;
    while (at < w->task_count && strcmp(w->tasks[at].id.s, t->id) != 0)
        at++;
    if (gone) {
        if (at < w->task_count)
            w->tasks[at] = w->tasks[--w->task_count];
        return;
    }
    Skep__TaskState state = t->status != NULL ? t->status->state : SKEP__TASK_STATE__TASK_NEW;
    Skep__TaskState furthest = at < w->task_count ? MAX(w->tasks[at].furthest, state) : state;

    if (at < w->task_count ? state > w->tasks[at].furthest
                           : w->looks > 0 || t->desired_state < SKEP__TASK_STATE__TASK_SHUTDOWN)
        report_task(w->c, w->service, t);
    if (at == w->task_count) {
        if ((w->task_count & (w->task_count - 1)) == 0)
            w->tasks = xrealloc_array(w->tasks, MAX(w->task_count * 2, 1), sizeof(*w->tasks));
        w->task_count++;
    }
    k = &w->tasks[at];
    *k = (struct tracked_task){
        .id = wait_id_of(t->id),
        .node_id = wait_id_of(t->node_id),
        .slot = t->slot,
        .attempt = t->attempt,
        .spec_version = t->spec_version,
        .job_iteration = t->job_iteration,
        .state = state,
        .furthest = furthest,
        .desired = t->desired_state,
    };
    if (t->status == NULL)
        return;
    if (t->status->unready) /* it is waited for like a task that has not been ready yet */
        k->state = MIN(k->state, SKEP__TASK_STATE__TASK_STARTING);
    k->since = t->status->applied_at;
    (void)snprintf(k->error, sizeof(k->error), "%s", t->status->error);
}

bool wait_is_down(const struct wait *w, const char *node_id)
{
    for (size_t i = 0; i < w->down_count; i++) {
        if (strcmp(w->down[i].s, node_id) == 0)
            return true;
    }
    return false;
}

static void set_node(struct wait *w, const Skep__Node *n, bool gone)
{
    bool down = gone || (n->status != NULL && n->status->state == SKEP__NODE_STATE__NODE_DOWN);
    size_t at = 0;

    while (at < w->down_count && strcmp(w->down[at].s, n->id) != 0)
        at++;
    if (!down && at < w->down_count)
        w->down[at] = w->down[--w->down_count];
    if (down && at == w->down_count) {
        w->down = xrealloc_array(w->down, w->down_count + 1, sizeof(*w->down));
        w->down[w->down_count++] = wait_id_of(n->id);
    }
}

/* ---- which tasks are of the newest spec ---- */

bool wait_is_current(struct wait *w, const struct tracked_task *t)
{
    struct arena kept = w->c->arena;
    const Skep__ServiceSpec *spec;
    Skep__Task named = SKEP__TASK__INIT;
    bool current;

    if (w->service->meta == NULL || w->service->meta->spec_version == t->spec_version ||
        service_run_stands(w->service, t->state))
        return true;
    for (size_t i = 0; i < w->verdict_count; i++) {
        if (w->verdicts[i].spec_version == t->spec_version)
            return w->verdicts[i].current;
    }
    named.service_id = (char *)w->o->service_id;
    named.spec_version = t->spec_version;
    w->c->arena = (struct arena){ 0 };
    spec = task_spec(ctl_context(w->c), &named, NULL);
    current = spec != NULL && specs_agree(spec, w->service->spec);
    arena_deinit(&w->c->arena);
    w->c->arena = kept;
    w->verdicts = xrealloc_array(w->verdicts, w->verdict_count + 1, sizeof(*w->verdicts));
    w->verdicts[w->verdict_count++] = (struct verdict){ t->spec_version, current };
    return current;
}

/* ---- reading ---- */

bool wait_may_exit(const struct wait *w)
{
    const Skep__TaskSpec *t = w->service != NULL ? w->service->spec->task : NULL;

    return t != NULL && t->restart != NULL && t->restart->may_exit;
}

/* Finds out whether the service is meant to complete. Its own spec does not tell: a server without
 * a restart policy has the same. */
static int read_one_shot(struct wait *w, struct err *e)
{
    struct objects services = { 0 };
    int rc = object_list(ctl_context(w->c), SKEP__KIND__KIND_SERVICE, NULL, &services, e);

    for (size_t i = 0; rc == 0 && i < services.count; i++) {
        const Skep__ServiceSpec *spec = services.items[i]->service->spec;

        for (size_t k = 0; spec != NULL && k < spec->n_depends_on; k++)
            w->one_shot |=
                spec->depends_on[k]->condition == SKEP__DEPENDENCY__CONDITION__COMPLETED &&
                strcasecmp(spec->depends_on[k]->service, service_name(w->service)) == 0;
    }
    return rc;
}

static void set_object(struct wait *w, const Skep__Object *o, bool gone)
{
    if (o->object_case == SKEP__OBJECT__OBJECT_TASK)
        set_task(w, o->task, gone);
    else if (o->object_case == SKEP__OBJECT__OBJECT_NODE)
        set_node(w, o->node, gone);
    else if (o->object_case == SKEP__OBJECT__OBJECT_SERVICE && !gone && o->service->spec != NULL)
        set_service(w, o->service);
}

static int watch(struct wait *w, uint64_t since, uint32_t wait_ms, struct arena *a,
                 Skep__WatchResponse **ret, struct err *e)
{
    Skep__Kind kinds[] = { SKEP__KIND__KIND_SERVICE, SKEP__KIND__KIND_TASK, SKEP__KIND__KIND_NODE };
    Skep__WatchRequest body = SKEP__WATCH_REQUEST__INIT;
    /* An answer that is lost comes again with the next. */
    struct client_request r = { .method = METHOD(WATCH),
                                .body = &body.base,
                                .wait_ms = since > 0 ? MAX(wait_ms, 1) : 0,
                                .grace_ms = since > 0 ? GRACE_MS : 0 };
    ProtobufCMessage *m = NULL;
    int rc;

    body.since = since;
    body.kinds = kinds;
    body.n_kinds = ARRAY_LEN(kinds);
    body.service_id = (char *)w->o->service_id;
    body.wait_ms = wait_ms;
    rc = client_call(w->c->client, &r, a, &m, e);
    if (rc == 0)
        *ret = (Skep__WatchResponse *)m;
    return rc;
}

int wait_read_all(struct wait *w, struct err *e)
{
    struct arena kept = w->c->arena;
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;
    char *ids[1] = { (char *)w->o->service_id };
    Skep__WatchResponse *now = NULL;
    Skep__Service *service = NULL;
    struct objects tasks = { 0 };
    struct objects nodes = { 0 };
    int rc;

    f.service_ids = ids;
    f.n_service_ids = 1;
    w->c->arena = (struct arena){ 0 };
    rc = watch(w, 0, 0, &w->c->arena, &now, e);
    if (rc == 0)
        rc = service_get(ctl_context(w->c), w->o->service_id, &service, e);
    if (rc == 0)
        rc = object_list(ctl_context(w->c), SKEP__KIND__KIND_TASK, &f, &tasks, e);
    if (rc == 0)
        rc = object_list(ctl_context(w->c), SKEP__KIND__KIND_NODE, NULL, &nodes, e);
    if (rc == 0) {
        w->version = now->version;
        w->task_count = 0;
        w->down_count = 0;
        set_service(w, service);
        for (size_t i = 0; i < tasks.count; i++)
            set_object(w, tasks.items[i], false);
        for (size_t i = 0; i < nodes.count; i++)
            set_object(w, nodes.items[i], false);
    }
    if (rc == 0 && wait_may_exit(w))
        rc = read_one_shot(w, e);
    arena_deinit(&w->c->arena);
    w->c->arena = kept;
    return rc;
}

int wait_read_changes(struct wait *w, uint32_t wait_ms, struct err *e)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    Skep__WatchResponse *answer = NULL;
    int rc = watch(w, w->version, wait_ms, &scratch, &answer, e);

    if (rc < 0)
        return rc;
    if (answer->resync)
        return wait_read_all(w, e);
    for (size_t i = 0; i < answer->n_events; i++) {
        const Skep__WatchEvent *ev = answer->events[i];
        bool gone = ev->action == SKEP__WATCH_EVENT__ACTION__REMOVE;
        size_t down_count = w->down_count;

        if (ev->object == NULL)
            continue;
        if (gone && ev->object->object_case == SKEP__OBJECT__OBJECT_SERVICE)
            return err_set(e, ERR_NOT_FOUND, "service %.80s was removed", w->o->ref);
        set_object(w, ev->object, gone);
        if (w->down_count < down_count) /* tasks that lived on there show as wanted again */
            return wait_read_all(w, e);
    }
    w->version = answer->version;
    return 0;
}
