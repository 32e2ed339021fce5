/* Handles GET /containers/json: merges the containers of all hosts into one list. */
#include <string.h>

#include "common/log.h"
#include "ctl/api/engine.h"

/* A pending request to one host's engine. */
struct part {
    const Skep__Node *node;
    struct exchange *x;
};

static int take_part(const struct part *p, json_t *all, struct err *e)
{
    const struct exchange_answer *head = NULL;
    json_t *list = NULL, *container;
    size_t i;
    int rc = exchange_answer(p->x, &head, e);

    if (rc == 0)
        rc = engine_read_json(p->x, &list, e);
    if (rc == 0 && head->status != 200) {
        const char *why = json_string_value(json_object_get(list, "message"));

        rc = err_set(e, head->status == 400 ? ERR_INVALID : ERR_INTERNAL, "%.200s",
                     why != NULL ? why : "the engine refused");
    }
    json_array_foreach(rc == 0 ? list : NULL, i, container)
    {
        json_t *labels = json_object_get(container, "Labels");

        if (json_is_object(labels))
            (void)json_object_set_new(labels, NODE_LABEL, json_string(node_name(p->node)));
        (void)json_array_append(all, container);
    }
    json_decref(list);
    return rc;
}

static int compare_created(const void *a, const void *b)
{
    json_int_t x = json_integer_value(json_object_get(*(json_t *const *)a, "Created"));
    json_int_t y = json_integer_value(json_object_get(*(json_t *const *)b, "Created"));

    return x > y ? -1 : x < y;
}

/* Sorts containers newest first, as Docker does. Takes ownership of `all`. */
static json_t *sorted(struct arena *a, json_t *all)
{
    size_t count = json_array_size(all);
    json_t **items = arena_array(a, count + 1, sizeof(*items));
    json_t *list = json_array();

    for (size_t i = 0; i < count; i++)
        items[i] = json_array_get(all, i);
    qsort(items, count, sizeof(*items), compare_created);
    for (size_t i = 0; i < count; i++)
        (void)json_array_append(list, items[i]);
    json_decref(all);
    return list;
}

bool engine_is_up(const Skep__Node *n)
{
    return n->status != NULL && n->status->state == SKEP__NODE_STATE__NODE_READY &&
           n->description != NULL && n->description->engine != NULL;
}

/* Sends the request to all hosts before it reads the first answer. A host that fails is left out
 * without an error: users need the list most when something is wrong. */
int api_containers(struct api_request *r, struct api_answer *a, struct err *e)
{
    struct objects nodes = { 0 };
    struct part *parts;
    size_t count = 0, answered = 0;
    json_t *all;
    int rc = object_list(r->c, SKEP__KIND__KIND_NODE, NULL, &nodes, e);
    int worst = 0;
    /* Sets no time limit when sizes are requested: engines read them from the disk. */
    uint32_t limit_ms = api_param_true(r, "size") ? 0 : ENGINE_LIMIT_MS;

    if (rc < 0)
        return rc;
    parts = arena_array(&r->c->arena, nodes.count + 1, sizeof(*parts));
    for (size_t i = 0; i < nodes.count; i++) {
        const Skep__Node *n = nodes.items[i]->node;

        if (!engine_is_up(n))
            continue;
        rc = engine_open_for(r, n->id, NULL, r->tail, e);
        if (rc == 0) {
            exchange_limit(r->exchange, limit_ms);
            parts[count++] = (struct part){ n, r->exchange };
        }
        if (rc < 0)
            log_warn("api.containers", "node=%s error=\"%s\"", node_name(n), err_message(e, rc));
        r->exchange = NULL;
        worst = rc < 0 ? rc : worst;
    }
    all = json_array();
    for (size_t i = 0; i < count; i++) {
        rc = take_part(&parts[i], all, e);
        if (rc < 0)
            log_warn("api.containers", "node=%s error=\"%s\"", node_name(parts[i].node),
                     err_message(e, rc));
        answered += rc == 0;
        worst = rc < 0 ? rc : worst;
        exchange_free(parts[i].x);
    }
    containers_show(r, all);
    if (answered > 0 || worst == 0)
        return api_answer_json(a, 200, sorted(&r->c->arena, all));
    json_decref(all);
    return worst;
}
