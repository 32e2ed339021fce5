#include "ctl/ops/task.h"

#include <inttypes.h>
#include <string.h>

#include "common/hash.h"
#include "common/id.h"
#include "common/text.h"
#include "ctl/json/json.h"
#include "ctl/ops/network.h"
#include "ctl/ops/filter.h"

enum { REVISION_BUCKETS = 8192 };

/* The newest task of a service's slot, or of a node if the service is global; NULL when there is
 * none. */
static Skep__Task *newest_at(const struct objects *tasks, const char *place)
{
    Skep__Task *newest = NULL;
    uint64_t slot = 0;
    bool number = text_parse_u64(place, &slot, NULL) == 0;

    for (size_t i = 0; i < tasks->count; i++) {
        Skep__Task *t = tasks->items[i]->task;

        if ((number ? t->slot == slot : strcmp(t->node_id, place) == 0) &&
            (newest == NULL || t->attempt > newest->attempt))
            newest = t;
    }
    return newest;
}

static int find_by_name(struct context *c, const char *ref, Skep__Task **ret, struct err *e)
{
    const char *dot = strrchr(ref, '.');
    struct objects tasks;
    Skep__Service *s = NULL;
    int rc = dot == NULL
                 ? -ERR_NOT_FOUND
                 : service_get(c, arena_printf(c->arena, "%.*s", (int)(dot - ref), ref), &s, e);

    if (rc < 0)
        return rc;
    rc = tasks_of_services(c, &s->id, 1, &tasks, e);
    *ret = rc == 0 ? newest_at(&tasks, dot + 1) : NULL;
    return rc == 0 && *ret == NULL ? -ERR_NOT_FOUND : rc;
}

int task_get(struct context *c, const char *ref, Skep__Task **ret, struct err *e)
{
    const char *dot = strrchr(ref, '.');
    Skep__Object *o = NULL;
    int rc = object_get(c, SKEP__KIND__KIND_TASK, ref, &o, e);

    if (rc == -ERR_NOT_FOUND && dot != NULL && id_valid(dot + 1)) /* a container's name */
        rc = object_get(c, SKEP__KIND__KIND_TASK, dot + 1, &o, e);
    if (rc == -ERR_NOT_FOUND)
        rc = find_by_name(c, ref, ret, e);
    else if (rc == 0)
        *ret = o->task;
    return rc == -ERR_NOT_FOUND ? err_set(e, ERR_NOT_FOUND, "no such task: %.80s", ref) : rc;
}

int tasks_of_services(struct context *c, char *const *ids, size_t count, struct objects *ret,
                      struct err *e)
{
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;

    f.service_ids = (char **)ids;
    f.n_service_ids = count;
    *ret = (struct objects){ 0 };
    return count > 0 ? object_list(c, SKEP__KIND__KIND_TASK, &f, ret, e) : 0;
}

int tasks_of_nodes(struct context *c, char *const *ids, size_t count, struct objects *ret,
                   struct err *e)
{
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;

    f.node_ids = (char **)ids;
    f.n_node_ids = count;
    *ret = (struct objects){ 0 };
    return count > 0 ? object_list(c, SKEP__KIND__KIND_TASK, &f, ret, e) : 0;
}

/* A task knows its networks by their ids; formats ask for names. */
static void name_networks(struct context *c, json_t *task)
{
    json_t *attachment;
    size_t i;

    json_array_foreach(json_object_get(task, "NetworksAttachments"), i, attachment)
    {
        json_t *to = json_object_get(attachment, "Network");
        struct err e = { 0 };
        Skep__Network *n = NULL;

        if (network_get(c, json_string_value(json_object_get(to, "ID")), &n, &e) == 0)
            json_describe_network(to, n);
    }
}

json_t *task_json(struct context *c, const Skep__Task *t)
{
    json_t *o = json_task(t, task_spec(c, t, NULL));

    name_networks(c, o);
    return o;
}

int task_compare_age(const Skep__Task *a, const Skep__Task *b)
{
    int64_t made_a = a->meta != NULL ? a->meta->created_at : 0;
    int64_t made_b = b->meta != NULL ? b->meta->created_at : 0;

    /* Compares attempts first: leaders' clocks differ, so times alone may misorder a task and its
     * successor. */
    if (a->attempt != b->attempt && strcmp(a->service_id, b->service_id) == 0)
        return a->attempt > b->attempt ? -1 : 1;
    if (made_a != made_b)
        return made_a > made_b ? -1 : 1;
    return strcmp(a->id, b->id);
}

const Skep__ServiceSpec *task_spec(struct context *c, const Skep__Task *t,
                                   const Skep__Service *service)
{
    Skep__Object *o = NULL;

    if (service != NULL && service->meta != NULL && service->meta->spec_version == t->spec_version)
        return service->spec;
    if (object_get(c, SKEP__KIND__KIND_REVISION,
                   arena_printf(c->arena, "%s.%" PRIu64, t->service_id, t->spec_version), &o,
                   NULL) < 0 ||
        o->object_case != SKEP__OBJECT__OBJECT_REVISION)
        return NULL;
    return o->revision->spec;
}

/* Old revisions repeat in a history: ask for each once. */
struct revision {
    struct revision *next;  /* in its bucket */
    const Skep__Task *task; /* one that was made from it */
    const Skep__ServiceSpec *spec;
};

const Skep__ServiceSpec *revisions_find(struct context *c, struct revisions *known,
                                        const Skep__Task *t, const Skep__Service *service)
{
    if (service != NULL && service->meta != NULL && service->meta->spec_version == t->spec_version)
        return service->spec;
    if (known->buckets == NULL)
        known->buckets = arena_array(c->arena, REVISION_BUCKETS, sizeof(*known->buckets));
    struct revision **bucket =
                        &known
                             ->buckets[hash_str(t->service_id, t->spec_version) % REVISION_BUCKETS],
                    *r;

    for (r = *bucket; r != NULL; r = r->next) {
        if (r->task->spec_version == t->spec_version &&
            strcmp(r->task->service_id, t->service_id) == 0)
            return r->spec;
    }
    r = ARENA_NEW(c->arena, struct revision);
    r->task = t;
    r->spec = task_spec(c, t, service);
    r->next = *bucket;
    *bucket = r;
    return r->spec;
}

static int filter_state(struct context *c, Skep__ObjectFilter *f, const char *value, struct err *e)
{
    Skep__TaskState *states;
    Skep__TaskState state;

    if (!task_state_parse(value, &state))
        return err_set(e, ERR_INVALID,
                       "invalid filter 'desired-state=%.40s': use running, shutdown, accepted, "
                       "ready, complete or remove",
                       value);
    states = arena_array(c->arena, f->n_desired_states + 1, sizeof(*states));
    for (size_t i = 0; i < f->n_desired_states; i++)
        states[i] = f->desired_states[i];
    states[f->n_desired_states++] = state;
    f->desired_states = states;
    return 0;
}

int tasks_filter(struct context *c, Skep__ObjectFilter *f, bool with_node, struct err *e)
{
    static const char *const keys_service[] = { "id", "name", "node", "desired-state", NULL };
    static const char *const keys_node[] = { "id", "name", "desired-state", NULL };

    for (size_t i = 0; i < c->filters.count; i++) {
        const char *key;
        const char *value;
        Skep__Node *node = NULL;
        int rc = filter_parse(c->arena, c->filters.items[i], with_node ? keys_service : keys_node,
                              &key, &value, e);

        if (rc < 0)
            return rc;
        if (strcmp(key, "id") == 0 || strcmp(key, "name") == 0) {
            rc = filter_add(c->arena, f, key, value, e);
        } else if (strcmp(key, "node") == 0) {
            rc = node_get(c, value, &node, e);
            if (rc == 0)
                LIST_ADD(c->arena, f->n_node_ids, f->node_ids, node->id);
        } else {
            rc = filter_state(c, f, value, e);
        }
        if (rc < 0)
            return rc;
    }
    return 0;
}

bool task_has_health_check(const Skep__Task *t, const Skep__ServiceSpec *spec)
{
    const Skep__HealthConfig *h = spec->task->container->healthcheck;

    return (h != NULL && h->n_test > 0 && strcmp(h->test[0], "NONE") != 0) ||
           (t->status->container != NULL && t->status->container->has_health_check);
}

bool task_has_container(const Skep__Task *t)
{
    return t != NULL && t->status != NULL && t->status->container != NULL &&
           t->status->container->container_id[0] != '\0';
}
