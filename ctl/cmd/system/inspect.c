/* Implements `inspect` for an id or name of any kind of object, as `docker inspect` does. */
#include <string.h>

#include "ctl/ops/mirror_view.h"
#include "ctl/ops/plain_object.h"
#include "ctl/json/json.h"
#include "ctl/client/objects.h"
#include "ctl/show/output.h"
#include "ctl/cmd/cmd.h"
#include "ctl/ops/node.h"
#include "ctl/ops/task.h"

static json_t *object_json(struct ctl *c, const Skep__Object *o)
{
    struct object_parts parts;

    if (o->object_case == SKEP__OBJECT__OBJECT_NETWORK)
        return json_network(o->network);
    if (o->object_case == SKEP__OBJECT__OBJECT_SERVICE)
        return json_service(o->service);
    if (o->object_case == SKEP__OBJECT__OBJECT_NODE)
        return node_json(ctl_context(c), o->node);
    return object_parts(o, &parts) && parts.annotations != NULL ? plain_object_json(&parts)
                                                                : json_null();
}

static int inspect_as(struct ctl *c, const struct kind_row *k, const char *ref, json_t *objects,
                      struct err *e)
{
    Skep__Object *o = NULL;
    Skep__Task *t = NULL;
    /* A task also has names that the managers do not know, such as web.1. */
    bool is_task = k->kind == SKEP__KIND__KIND_TASK;
    int rc = is_task ? task_get(ctl_context(c), ref, &t, e)
                     : object_get(ctl_context(c), k->kind, ref, &o, e);

    if (rc == 0)
        (void)json_array_append_new(objects,
                                    is_task ? task_json(ctl_context(c), t) : object_json(c, o));
    return rc;
}

static int inspect_mirror(struct ctl *c, const char *ref, json_t *objects, struct err *e)
{
    struct objects mirrors, nodes;
    int rc = mirror_view_list(ctl_context(c), &mirrors, e);

    for (size_t i = 0; rc == 0 && i < mirrors.count; i++) {
        const Skep__Mirror *m = mirrors.items[i]->mirror;

        if (strcmp(m->id, ref) != 0 && strcmp(m->spec->annotations->name, ref) != 0)
            continue;
        rc = object_list(ctl_context(c), SKEP__KIND__KIND_NODE, NULL, &nodes, e);
        if (rc < 0)
            return rc;
        const struct data_facts d = mirror_view_facts(m, &nodes);

        (void)json_array_append_new(objects, mirror_view_json(&d));
        return 0;
    }
    return rc < 0 ? rc : -ERR_NOT_FOUND;
}

static int inspect_one(struct ctl *c, const char *ref, void *objects, struct err *e)
{
    const char *type = flags_string(c->flags, "type");
    int rc = -ERR_NOT_FOUND;

    for (const struct kind_row *k = kind_rows; rc == -ERR_NOT_FOUND && k->name != NULL; k++) {
        if ((k->flags & ROW_INSPECT) != 0 && (type[0] == '\0' || strcmp(type, k->name) == 0))
            rc = k->kind == SKEP__KIND__KIND_MIRROR ? inspect_mirror(c, ref, objects, e)
                                                    : inspect_as(c, k, ref, objects, e);
    }
    return rc == -ERR_NOT_FOUND ? err_set(e, ERR_NOT_FOUND, "no such object: %.80s", ref) : rc;
}

static int any_inspect(struct ctl *c)
{
    const char *type = flags_string(c->flags, "type");
    const struct kind_row *k = kind_row_named(type);

    if (type[0] != '\0' && (k == NULL || (k->flags & ROW_INSPECT) == 0))
        return ctl_fail(c,
                        "\"%s\" is not a valid value for --type: containers, images and volumes "
                        "are the engines'",
                        type);
    return output_inspected(c, inspect_one);
}

/* clang-format off */
const struct cmd command_inspect = {
    .name = "inspect", .run = any_inspect, ARGS(1, CMD_ARGS_ANY, "NAME|ID [NAME|ID...]"), .complete = "task-id",
    .summary = "Return low-level information on objects of the cluster",
    .details = "Looks for a task, then a network, service, node, secret, config and mirror. Containers, images and volumes "
               "are the engines': see `docker inspect`.",
    OPTIONS(STR("format", 'f', NULL, NULL, "Format output using a custom template: 'json' or a Go template", "json"),
            FLAG_STALE,
            STR("type", 0, NULL, NULL, "Only objects of this type", "task|network|service|node|secret|config|mirror")),
};
/* clang-format on */
