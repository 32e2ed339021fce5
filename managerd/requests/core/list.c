/* Serves reads: one object, pages of objects, and the changes since a version. */
#include "managerd/model/control.h"

#include <stdlib.h>
#include <string.h>

#include "common/hash.h"
#include "common/text_list.h"
#include "common/utf8.h"
#include "managerd/access/core/reads.h"
#include "managerd/model/spec.h"
#include "managerd/model/volume_use.h"
#include "managerd/requests/core/filter.h"
#include "managerd/requests/core/requests.h"
#include "managerd/requests/core/rollback.h"
#include "managerd/requests/core/secret_versions.h"
#include "managerd/store/secret_versions.h"

/* Hashes the data that reads add from outside the store (node_completed() in redact.c). */
static uint64_t view_of(const struct control_env *env)
{
    uint64_t view = env->leadership;

    for (size_t i = 0; i < env->member_count; i++) {
        const struct control_member *m = &env->members[i];

        view = hash_u64(m->raft_id << 1 | m->leader, view);
        view = hash_u64((uint64_t)m->reachability << 32 | m->feature_level, view);
        view = hash_str(m->version, view);
    }
    return view;
}

static Skep__Changes *changes_of(const struct control_env *env)
{
    Skep__Changes *c = MESSAGE_NEW(env->arena, changes);

    c->version = store_version(env->core->store);
    c->kinds = arena_array(env->arena, (size_t)kind_count(), sizeof(*c->kinds));
    for (; c->n_kinds < (size_t)kind_count(); c->n_kinds++)
        c->kinds[c->n_kinds] = store_changed(env->core->store, (Skep__Kind)c->n_kinds);
    c->view = view_of(env);
    return c;
}

int control_object_get(const struct control_env *env, const ProtobufCMessage *request,
                       const struct control_subject *subject, ProtobufCMessage **ret_answer,
                       struct err *e)
{
    const Skep__ObjectGetRequest *req = (const Skep__ObjectGetRequest *)request;
    const ProtobufCMessage *object = NULL;
    Skep__ObjectGetResponse *answer = MESSAGE_NEW(env->arena, object_get_response);

    (void)subject; /* a read has none */
    if (req->changes) {
        answer->changes = changes_of(env);
        *ret_answer = &answer->base;
        return 0;
    }
    if (req->kind == SKEP__KIND__KIND_CLUSTER) {
        const Skep__Cluster *cluster = store_cluster(env->core->store);

        if (cluster == NULL)
            return err_set(e, ERR_NOT_FOUND, "no cluster yet");
        object = &cluster->base;
    } else if (req->kind == SKEP__KIND__KIND_VOLUME) {
        const Skep__Volume *volume = NULL;
        int rc = volume_resolve(env->core->store, req->ref, &volume, e);

        if (rc < 0)
            return rc;
        object = &volume->base;
    } else {
        int rc = req->kind == SKEP__KIND__KIND_HISTORY
                     ? rollback_find_history(env->core->store, req->ref, env->arena, &object, e)
                 : kind_is_file(req->kind)
                     ? control_file_resolve(env->core->store, req->kind, req->ref, &object, e)
                     : store_resolve(env->core->store, req->kind, req->ref, &object, e);

        if (rc < 0)
            return rc;
    }
    if (!access_shows(env->who, env->core->store, object))
        object = access_outline(env->who, env->core->store, env->arena, object);
    if (object == NULL)
        return err_set(e, ERR_NOT_FOUND, "%s %s not found", object_kind_str(req->kind), req->ref);
    answer->object = control_redacted(env, object);
    *ret_answer = &answer->base;
    return 0;
}

struct page {
    Skep__ObjectListResponse *out;
    size_t bytes, limit;
};

/* False when the page is full. */
static bool page_add(const struct control_env *env, struct page *p, const ProtobufCMessage *object)
{
    if (!access_shows(env->who, env->core->store, object))
        return true;
    Skep__Object *redacted = control_redacted(env, object);
    size_t size = skep__object__get_packed_size(redacted) + 8;

    if (p->out->n_objects >= p->limit ||
        (p->out->n_objects > 0 && p->bytes + size > CONTROL_LIST_BYTES_MAX)) {
        p->out->more = true;
        return false;
    }
    p->bytes += size;
    p->out->objects[p->out->n_objects++] = redacted;
    return true;
}

/* Lists a service's tasks through its index. Returns false, with an empty page, if they do not fit
 * into one page: the next page would begin after an id, and the index has another order. */
static bool list_tasks_of_service(const struct control_env *env, const Skep__ObjectListRequest *req,
                                  struct page *p)
{
    const struct page empty = *p;
    struct store_iter it;
    const Skep__Task *t;

    for (t = store_service_tasks(env->core->store, req->filter->service_ids[0], &it); t != NULL;
         t = store_iter_next(&it)) {
        if (control_filter_matches(req->filter, &t->base, env->core->store) &&
            !page_add(env, p, &t->base)) {
            *p = empty;
            p->out->n_objects = 0;
            p->out->more = false;
            return false;
        }
    }
    return true;
}

/* Looks tasks' services up in a sorted list: `stack ps` may name thousands. */
static void list_all(const struct control_env *env, const Skep__ObjectListRequest *req,
                     struct page *p)
{
    Skep__ObjectFilter f =
        req->filter != NULL ? *req->filter : (Skep__ObjectFilter)SKEP__OBJECT_FILTER__INIT;
    size_t count = req->kind == SKEP__KIND__KIND_TASK ? f.n_service_ids : 0;
    char **ids = count > 0 ? arena_dup(env->arena, f.service_ids, count * sizeof(*ids)) : NULL;
    const ProtobufCMessage *o;

    if (ids != NULL)
        qsort(ids, count, sizeof(*ids), text_list_compare);
    f.n_service_ids = 0;
    for (o = store_after(env->core->store, req->kind, req->after_id); o != NULL;
         o = store_next(env->core->store, o)) {
        if (ids != NULL && bsearch(&((const Skep__Task *)o)->service_id, ids, count, sizeof(*ids),
                                   text_list_compare) == NULL)
            continue;
        const ProtobufCMessage *shown =
            kind_is_file(req->kind) ? control_file_listed(env->arena, &f, o) : o;

        if (shown != NULL && control_filter_matches(&f, shown, env->core->store) &&
            !page_add(env, p, shown))
            return;
    }
}

static Skep__ServiceStatus *status_of(const struct control_env *env, const Skep__Service *service)
{
    enum { CAUSE_BYTES_MAX = 200 }; /* the size of a page does not count its statuses */
    CLEANUP_ARENA struct arena scratch = { 0 };
    const struct verdict v = store_verdict(&scratch, env->core->store, service, env->core->wall_ns);
    Skep__ServiceStatus *status = MESSAGE_NEW(env->arena, service_status);

    status->service_id = service->id;
    status->running = v.running;
    status->desired = v.desired;
    status->completed = v.completed;
    status->state = arena_strdup(env->arena, verdict_state_name(v.state));
    status->cause = arena_printf(env->arena, "%.*s", CAUSE_BYTES_MAX, v.cause.text);
    utf8_trim(status->cause);
    return status;
}

static void add_statuses(const struct control_env *env, Skep__ObjectListResponse *out)
{
    out->statuses = arena_array(env->arena, out->n_objects, sizeof(*out->statuses));
    for (size_t i = 0; i < out->n_objects; i++) {
        out->statuses[i] = status_of(env, out->objects[i]->service);
    }
    out->n_statuses = out->n_objects;
}

int control_object_list(const struct control_env *env, const ProtobufCMessage *request,
                        const struct control_subject *subject, ProtobufCMessage **ret_answer,
                        struct err *e)
{
    const Skep__ObjectListRequest *req = (const Skep__ObjectListRequest *)request;
    Skep__ObjectListResponse *out = ARENA_NEW(env->arena, Skep__ObjectListResponse);
    struct page p = { .out = out, .limit = CONTROL_LIST_OBJECTS_MAX };

    (void)subject; /* a read has none */
    if (!kind_valid((int)req->kind))
        return err_set(e, ERR_INVALID, "kind: %d is not a kind of object", (int)req->kind);
    if (req->limit > 0)
        p.limit = MIN(p.limit, (size_t)req->limit);
    skep__object_list_response__init(out);
    out->objects = arena_array(env->arena, p.limit, sizeof(*out->objects));
    out->version = store_version(env->core->store);
    bool indexed =
        req->kind == SKEP__KIND__KIND_TASK && req->filter != NULL &&
        req->filter->n_service_ids == 1 && req->filter->service_ids[0][0] != '\0' &&
        req->after_id[0] == '\0' && req->limit == 0 &&
        store_service_task_count(env->core->store, req->filter->service_ids[0]) < p.limit / 2;
    if (!indexed || !list_tasks_of_service(env, req, &p))
        list_all(env, req, &p);
    if (req->kind == SKEP__KIND__KIND_SERVICE && req->service_status)
        add_statuses(env, out);
    *ret_answer = &out->base;
    return 0;
}

static bool watch_wants(const Skep__WatchRequest *req, const struct store_event *ev)
{
    const ProtobufCMessage *object = ev->after != NULL ? ev->after : ev->before;
    bool kind = req->n_kinds == 0;

    for (size_t i = 0; i < req->n_kinds; i++)
        kind = kind || req->kinds[i] == ev->kind;
    if (!kind)
        return false;
    if (req->service_id[0] == '\0')
        return true;
    if (ev->kind == SKEP__KIND__KIND_TASK)
        return strcmp(((const Skep__Task *)object)->service_id, req->service_id) == 0;
    return ev->kind != SKEP__KIND__KIND_SERVICE || strcmp(object_id(object), req->service_id) == 0;
}

static Skep__WatchEvent *watch_event(const struct control_env *env, const struct store_event *ev)
{
    Skep__WatchEvent *out = MESSAGE_NEW(env->arena, watch_event);

    out->action = ev->action == STORE_CREATE   ? SKEP__WATCH_EVENT__ACTION__CREATE
                  : ev->action == STORE_UPDATE ? SKEP__WATCH_EVENT__ACTION__UPDATE
                                               : SKEP__WATCH_EVENT__ACTION__REMOVE;
    out->object = control_redacted(env, ev->after != NULL ? ev->after : ev->before);
    out->version = ev->version;
    return out;
}

/* Tells whether the caller may know an object whose change it cannot be shown: the object has left
 * the caller's stacks, or it was a task of a service that is gone. */
static bool vanishes(const struct control_env *env, const struct store_event *ev)
{
    const struct store *s = env->core->store;

    if (ev->kind == SKEP__KIND__KIND_TASK && ev->after == NULL)
        return store_service(s, ((const Skep__Task *)ev->before)->service_id) == NULL;
    return ev->before != NULL && access_shows(env->who, s, ev->before);
}

static void watch_collect(const struct control_env *env, const Skep__WatchRequest *req,
                          const struct store_event *events, size_t count, Skep__WatchResponse *ret)
{
    ret->events = arena_array(env->arena, count, sizeof(*ret->events));
    for (size_t i = 0; i < count; i++) {
        const struct store_event *ev = &events[i];

        if (!watch_wants(req, ev))
            continue;
        if (access_shows(env->who, env->core->store, ev->after != NULL ? ev->after : ev->before))
            ret->events[ret->n_events++] = watch_event(env, ev);
        else if (vanishes(env, ev))
            ret->resync = true;
    }
}

int control_watch(const struct control_env *env, const Skep__WatchRequest *req, bool *ret_ready,
                  Skep__WatchResponse *ret, struct err *e)
{
    uint64_t version = store_version(env->core->store);
    struct store_event *events = arena_array(env->arena, CONTROL_WATCH_EVENTS_MAX, sizeof(*events));

    (void)e; /* every request has an answer */
    skep__watch_response__init(ret);
    ret->version = version;
    *ret_ready = true;
    if (req->since == 0)
        return 0;
    *ret_ready = false;
    if (req->since >= version) {
        ret->version = req->since;
        return 0;
    }
    for (uint64_t since = req->since; ret->n_events == 0; since = ret->version) {
        int count = store_history(env->core->store, since, events, CONTROL_WATCH_EVENTS_MAX);

        if (count < 0) {
            ret->resync = true;
            *ret_ready = true;
            return 0;
        }
        if (count == 0)
            break;
        watch_collect(env, req, events, (size_t)count, ret);
        if (ret->resync || skep__watch_response__get_packed_size(ret) > CONTROL_LIST_BYTES_MAX) {
            ret->n_events = 0; /* no answer can say it all, so the client lists again */
            ret->version = version;
            ret->resync = true;
            *ret_ready = true;
            return 0;
        }
        ret->version = events[count - 1].version;
    }
    if (ret->n_events == 0)
        ret->version = version;
    *ret_ready = ret->n_events > 0;
    return 0;
}
