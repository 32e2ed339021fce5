#include "ctl/watch/tracker.h"

#include <inttypes.h>
#include <string.h>

#include "common/clock.h"
#include "common/hash.h"
#include "common/message.h"

struct entry {
    char *id;
    uint64_t version;
    ProtobufCMessage *message; /* a service, a task, a node, or the spec of a revision */
};

static bool has_id(const void *entry, const void *id)
{
    return strcmp(((const struct entry *)entry)->id, id) == 0;
}

static const void *find_message(const struct tracker *k, const char *id)
{
    const struct entry *entry = map_find(&k->objects, hash_str(id, 0), has_id, id);

    return entry != NULL ? entry->message : NULL;
}

const Skep__Service *tracker_service(const struct tracker *k, const char *id)
{
    return find_message(k, id);
}

const Skep__Node *tracker_node(const struct tracker *k, const char *id)
{
    return find_message(k, id);
}

static void entry_free(struct entry *entry)
{
    free(entry->id);
    free(entry->message);
    free(entry);
}

void tracker_deinit(struct tracker *k)
{
    size_t at = 0;

    for (struct entry *entry; (entry = map_each(&k->objects, &at)) != NULL;)
        entry_free(entry);
    map_deinit(&k->objects);
    k->objects = (struct map){ 0 };
}

/* Stores a copy of m, or removes the entry if m is NULL. */
static void put(struct tracker *k, const char *id, const Skep__Meta *meta,
                const ProtobufCMessage *m)
{
    uint64_t hash = hash_str(id, 0), version = meta != NULL ? meta->version : 0;
    struct entry *entry = map_find(&k->objects, hash, has_id, id);

    if (entry != NULL) {
        if (m != NULL && version < entry->version)
            return; /* the first watch repeats changes from before the list */
        map_remove(&k->objects, hash, entry);
        entry_free(entry);
    }
    if (m == NULL)
        return;
    entry = xmalloc(sizeof(*entry));
    *entry = (struct entry){ xstrdup(id), version, message_clone(m) };
    map_add(&k->objects, hash, entry);
}

static void apply(struct tracker *k, const Skep__Object *o, bool gone)
{
    if (o->object_case == SKEP__OBJECT__OBJECT_NODE) {
        put(k, o->node->id, o->node->meta, gone ? NULL : &o->node->base);
    } else if (o->object_case == SKEP__OBJECT__OBJECT_SERVICE &&
               strings_has(&k->service_ids, o->service->id)) {
        put(k, o->service->id, o->service->meta, gone ? NULL : &o->service->base);
    } else if (o->object_case == SKEP__OBJECT__OBJECT_TASK &&
               strings_has(&k->service_ids, o->task->service_id)) {
        const Skep__Task *t = o->task, *known = find_message(k, t->id);
        bool is_news =
            known != NULL ? task_state(t) > task_state(known) : k->version > 0 || task_is_wanted(t);

        if (is_news && !gone && k->on_task != NULL)
            k->on_task(k->ctx, tracker_service(k, t->service_id), t);
        put(k, t->id, t->meta, gone ? NULL : &t->base);
    }
}

static int list_all(struct tracker *k, struct context *c, struct err *e)
{
    Skep__ObjectFilter of_service = SKEP__OBJECT_FILTER__INIT, by_id = SKEP__OBJECT_FILTER__INIT;
    struct objects services = { 0 }, tasks = { 0 }, nodes = { 0 };
    const struct objects *lists[] = { &services, &tasks, &nodes };
    const Skep__WatchResponse *start = NULL;

    k->version = 0;
    by_id.ids = of_service.service_ids = k->service_ids.items;
    by_id.n_ids = of_service.n_service_ids = k->service_ids.count;
    int rc = watch_query(c, "", 0, 0, &start, e);

    /* Tasks come first: a service that was rolled back meanwhile is then seen to be. */
    if (rc == 0 && k->service_ids.count > 0)
        rc = object_list(c, SKEP__KIND__KIND_TASK, &of_service, &tasks, e);
    if (rc == 0)
        rc = object_list(c, SKEP__KIND__KIND_SERVICE, &by_id, &services, e);
    if (rc == 0)
        rc = object_list(c, SKEP__KIND__KIND_NODE, NULL, &nodes, e);
    if (rc != 0)
        return rc;
    tracker_deinit(k);
    for (size_t list = 0; list < ARRAY_LEN(lists); list++) {
        for (size_t i = 0; i < lists[list]->count; i++)
            apply(k, lists[list]->items[i], false);
    }
    k->version = start->version;
    return 0;
}

int tracker_read(struct tracker *k, struct context *c, uint32_t wait_ms, struct err *e)
{
    const char *only = k->service_ids.count == 1 ? k->service_ids.items[0] : "";
    const Skep__WatchResponse *answer = NULL;

    if (k->version == 0)
        return list_all(k, c, e);
    int rc = watch_query(c, only, k->version, wait_ms, &answer, e);

    if (rc < 0)
        return rc;
    if (answer->resync)
        return list_all(k, c, e);
    for (size_t i = 0; i < answer->n_events; i++) {
        const Skep__Object *o = answer->events[i]->object;

        if (o == NULL)
            continue;
        /* Tasks that lived on a node while it was down show as wanted again, without an event. */
        if (o->object_case == SKEP__OBJECT__OBJECT_NODE && !node_is_down(o->node) &&
            node_has_state(tracker_node(k, o->node->id), SKEP__NODE_STATE__NODE_DOWN))
            return list_all(k, c, e);
        apply(k, o, answer->events[i]->action == SKEP__WATCH_EVENT__ACTION__REMOVE);
    }
    k->version = answer->version;
    return 0;
}

struct lookup {
    struct tracker *tracker;
    struct context *context;
};

static const Skep__Node *find_node(const void *data, const char *id)
{
    return tracker_node(((const struct lookup *)data)->tracker, id);
}

static const Skep__ServiceSpec *find_spec(const void *data, const Skep__Task *t)
{
    const struct lookup *l = data;
    const char *id = arena_printf(l->context->arena, "%s.%" PRIu64, t->service_id, t->spec_version);
    Skep__Object *o = NULL;

    /* A revision that cannot be read counts as outdated, and the next look asks for it again. */
    if (find_message(l->tracker, id) == NULL &&
        object_get(l->context, SKEP__KIND__KIND_REVISION, id, &o, NULL) == 0 &&
        o->object_case == SKEP__OBJECT__OBJECT_REVISION)
        put(l->tracker, id, NULL, (const ProtobufCMessage *)o->revision->spec);
    return find_message(l->tracker, id);
}

struct tracked tracker_judge(struct tracker *k, struct context *c, const char *service_id)
{
    const struct lookup lookup = { k, c };
    struct tracked s = { .service = tracker_service(k, service_id) };
    size_t at = 0;

    for (const struct entry *entry; (entry = map_each(&k->objects, &at)) != NULL;) {
        const Skep__Task *t = (const Skep__Task *)entry->message;

        if (entry->message->descriptor == &skep__task__descriptor &&
            strcmp(t->service_id, service_id) == 0)
            LIST_ADD(c->arena, s.task_count, s.tasks, t);
    }
    const struct verdict_input in = { .service = s.service,
                                      .tasks = s.tasks,
                                      .task_count = s.task_count,
                                      .now_ns = clock_wall_ns(),
                                      .find_node = find_node,
                                      .find_spec = find_spec,
                                      .data = &lookup };

    if (s.service != NULL)
        s.verdict = verdict_of(c->arena, &in);
    return s;
}
