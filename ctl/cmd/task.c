/* Implements `task inspect` and the lookup of tasks. */
#include <string.h>

#include "common/id.h"
#include "common/text.h"
#include "ctl/json/json.h"
#include "ctl/client/objects.h"
#include "ctl/show/output.h"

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

static int find_by_name(struct ctl *c, const char *ref, Skep__Task **ret, struct err *e)
{
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;
    const char *dot = strrchr(ref, '.');
    struct objects tasks;
    Skep__Service *s = NULL;
    char *ids[1];
    int rc = dot == NULL
                 ? -ERR_NOT_FOUND
                 : service_get(c, arena_printf(&c->arena, "%.*s", (int)(dot - ref), ref), &s, e);

    if (rc < 0)
        return rc;
    ids[0] = s->id;
    f.service_ids = ids;
    f.n_service_ids = 1;
    rc = object_list(c, SKEP__KIND__KIND_TASK, &f, &tasks, e);
    *ret = rc == 0 ? newest_at(&tasks, dot + 1) : NULL;
    return rc == 0 && *ret == NULL ? -ERR_NOT_FOUND : rc;
}

int task_get(struct ctl *c, const char *ref, Skep__Task **ret, struct err *e)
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

/* A task knows its networks by their ids; formats ask for names. */
static void name_networks(struct ctl *c, json_t *task)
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

json_t *task_json(struct ctl *c, const Skep__Task *t)
{
    json_t *o = json_task(t, task_spec(c, t, NULL));

    name_networks(c, o);
    return o;
}

static int inspect_one(struct ctl *c, const char *ref, void *objects, struct err *e)
{
    Skep__Task *t = NULL;
    int rc = task_get(c, ref, &t, e);

    if (rc == 0)
        (void)json_array_append_new(objects, task_json(c, t));
    return rc;
}

int task_inspect(struct ctl *c)
{
    return output_inspected(c, inspect_one);
}
