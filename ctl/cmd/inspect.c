/* Implements `inspect` for an id or name of any kind of object, as `docker inspect` does. */
#include <string.h>

#include "ctl/ops/file_object.h"
#include "ctl/json/json.h"
#include "ctl/client/objects.h"
#include "ctl/show/output.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/node.h"
#include "ctl/ops/task.h"

static json_t *object_json(struct ctl *c, const Skep__Object *o)
{
    struct file_object f;

    if (o->object_case == SKEP__OBJECT__OBJECT_NETWORK)
        return json_network(o->network);
    if (o->object_case == SKEP__OBJECT__OBJECT_SERVICE)
        return json_service(o->service);
    if (o->object_case == SKEP__OBJECT__OBJECT_NODE)
        return node_json(ctl_context(c), o->node);
    return file_object_from(o, &f) ? file_object_json(ctl_context(c), &f) : json_null();
}

static int inspect_one(struct ctl *c, const char *ref, void *objects, struct err *e)
{
    static const struct {
        Skep__Kind kind;
        const char *type;
    } kinds[] = { { SKEP__KIND__KIND_NETWORK, "network" },
                  { SKEP__KIND__KIND_SERVICE, "service" },
                  { SKEP__KIND__KIND_NODE, "node" },
                  { SKEP__KIND__KIND_SECRET, "secret" },
                  { SKEP__KIND__KIND_CONFIG, "config" } };
    const char *type = flags_string(c->flags, "type");
    Skep__Object *o = NULL;
    Skep__Task *t = NULL;
    int rc = type[0] == '\0' || strcmp(type, "task") == 0 ? task_get(ctl_context(c), ref, &t, e)
                                                          : -ERR_NOT_FOUND;

    if (t != NULL)
        (void)json_array_append_new(objects, task_json(ctl_context(c), t));
    for (size_t i = 0; rc == -ERR_NOT_FOUND && i < ARRAY_LEN(kinds); i++) {
        if (type[0] != '\0' && strcmp(type, kinds[i].type) != 0)
            continue;
        rc = object_get(ctl_context(c), kinds[i].kind, ref, &o, e);
        if (rc == 0)
            (void)json_array_append_new(objects, object_json(c, o));
    }
    return rc == -ERR_NOT_FOUND ? err_set(e, ERR_NOT_FOUND, "no such object: %.80s", ref) : rc;
}

int any_inspect(struct ctl *c)
{
    static const char *const types[] = { "",     "task",   "network", "service",
                                         "node", "secret", "config" };
    const char *type = flags_string(c->flags, "type");
    bool known = false;

    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        known |= strcmp(type, types[i]) == 0;
    if (!known)
        return ctl_fail(c,
                        "\"%s\" is not a valid value for --type: containers, images and volumes "
                        "are the engines'",
                        type);
    return output_inspected(c, inspect_one);
}
