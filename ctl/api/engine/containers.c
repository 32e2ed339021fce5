/* Handles GET /containers/json: merges the containers of all hosts into one list, and applies
 * filters and the limit to that list. */

#include "common/json_member.h"
#include "common/log.h"
#include "common/text.h"
#include "ctl/api/engine/container_filter.h"
#include "ctl/api/engine/container_names.h"
#include "ctl/api/engine/engine.h"
#include "ctl/api/engine/subrequest.h"
#include "ctl/api/engine/handlers.h"

enum { INSPECTS_MAX = 128 }; /* that one request may spend on the order of its containers */

struct entry {
    json_t *container; /* borrowed */
    const char *node_id;
    int64_t created_ns; /* whole seconds, until refine() */
    size_t place;       /* in the engines' own order, which is exact within a host */
};

struct listing {
    struct api_request *r;
    struct container_names names;
    struct entry *entries;
    size_t count, inspects;
};

/* Orders containers newest first, as Docker does. */
static int compare_entries(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;

    if (x->created_ns != y->created_ns)
        return x->created_ns > y->created_ns ? -1 : 1;
    return x->place < y->place ? -1 : x->place > y->place;
}

static void sort(struct listing *l)
{
    qsort(l->entries, l->count, sizeof(*l->entries), compare_entries);
}

/* Gets the exact creation times of the containers that were created in the same second as at_ns.
 * Lists have whole seconds only, and `docker rm $(docker ps -lq)` must name the right container. */
static void refine(struct listing *l, int64_t at_ns)
{
    for (struct entry *en = l->entries; en < l->entries + l->count && l->inspects < INSPECTS_MAX;
         en++) {
        if (en->created_ns != at_ns - at_ns % TEXT_NS_PER_S)
            continue;
        const struct subrequest q = { .node = en->node_id,
                                      .method = "GET",
                                      .path = arena_printf(l->r->c->arena, "/containers/%s/json",
                                                           json_member_text(en->container, "Id")),
                                      .limit_ms = ENGINE_LIMIT_MS };
        json_t *o = NULL;
        struct err e = { 0 };
        int rc = subrequest_send(l->r, &q, &o, &e);

        if (rc == 0)
            rc = text_parse_time(json_member_text(o, "Created"), &en->created_ns, NULL);
        json_decref(o);
        l->inspects = rc == -ERR_TIMEOUT ? INSPECTS_MAX : l->inspects + 1;
    }
}

/* Keeps the containers that were created before, or after, each of the named ones. */
static int keep_beside(struct listing *l, const struct strings *names, bool before, struct err *e)
{
    for (size_t i = 0; i < names->count; i++) {
        json_t *named = NULL;
        int64_t at_ns = 0;
        size_t kept = 0;
        int rc = container_find(l->r, names->items[i], &named, e);

        if (rc == 0)
            rc = text_parse_time(json_member_text(named, "Created"), &at_ns, e);
        json_decref(named);
        if (rc < 0)
            return rc;
        refine(l, at_ns);
        for (size_t k = 0; k < l->count; k++) {
            if (before ? l->entries[k].created_ns < at_ns : l->entries[k].created_ns > at_ns)
                l->entries[kept++] = l->entries[k];
        }
        l->count = kept;
    }
    return 0;
}

/* Keeps the newest containers, in their exact order: the first of `docker ps -n 2` is the newest.
 */
static void keep_newest(struct listing *l, uint64_t limit)
{
    if (limit == 0 || l->count == 0)
        return;
    size_t last = (size_t)MIN(limit, (uint64_t)l->count - 1);

    /* The second at the limit comes first, because it decides which containers are listed. */
    for (size_t i = last; i > 0; i--) {
        const struct entry *en = &l->entries[i], *newer = en - 1;

        if (newer->created_ns == en->created_ns && (i == limit || newer->node_id != en->node_id))
            refine(l, en->created_ns);
    }
    sort(l);
    l->count = (size_t)MIN(limit, (uint64_t)l->count);
}

/* Collects the containers that pass the filter. A host that fails is left out without an error
 * unless all fail: users need the list most when something is wrong. */
static int collect(struct listing *l, const struct host_replies *hosts,
                   const struct container_filter *f, struct err *e)
{
    json_t *all = json_array(), *container;
    size_t failed = 0, i;
    int rc = 0;

    for (const struct host_reply *h = hosts->items; h < hosts->items + hosts->count; h++) {
        (void)json_array_extend(all, h->json);
        if (h->rc < 0)
            log_warn("api.containers", "node=%s error=\"%s\"", h->node_name, h->error);
        if (h->rc < 0 && ++failed == hosts->count)
            rc = err_set(e, (enum err_code) - h->rc, "%s", h->error);
    }
    containers_show(l->r, all);
    container_names_show(l->r, &l->names, all);
    l->entries = arena_array(l->r->c->arena, json_array_size(all) + 1, sizeof(*l->entries));
    json_decref(all);
    for (const struct host_reply *h = hosts->items; h < hosts->items + hosts->count; h++) {
        json_array_foreach(h->json, i, container)
        {
            json_int_t seconds = json_integer_value(json_object_get(container, "Created"));

            (void)json_object_set_new(json_object_get(container, "Labels"), NODE_LABEL,
                                      json_string(h->node_name));
            if (!container_filter_matches(f, container))
                continue;
            seconds = MIN(MAX(seconds, (json_int_t)0), (json_int_t)(INT64_MAX / TEXT_NS_PER_S));
            l->entries[l->count] =
                (struct entry){ container, h->node_id, seconds * TEXT_NS_PER_S, l->count };
            l->count++;
        }
    }
    return rc;
}

/* Returns the path for the engines. They may apply the limit only if they apply all filters too; a
 * limit includes stopped containers. */
static const char *path_for_engines(struct api_request *r, const struct container_filter *f,
                                    uint64_t limit)
{
    static const char *const omit[] = { "limit", "all", NULL };

    if (!f->any)
        return r->tail;
    return arena_printf(r->c->arena, "%s&all=%d",
                        subrequest_path(r, "/containers/json", &f->for_engines, omit),
                        limit > 0 || api_param_true(r, "all"));
}

int api_containers(struct api_request *r, struct api_answer *a, struct err *e)
{
    /* Sets no time limit for a single host, nor for sizes, which engines read from the disk. */
    struct subrequest q = { .method = "GET",
                            .limit_ms =
                                r->of_host || api_param_true(r, "size") ? 0 : ENGINE_LIMIT_MS };
    struct host_replies hosts = { 0 };
    struct listing l = { .r = r };
    struct container_filter f;
    uint64_t limit = 0;
    int rc = container_filter_parse(r, &f, e);

    if (rc < 0)
        return rc;
    if (text_parse_u64(api_param(r, "limit"), &limit, NULL) < 0)
        limit = 0; /* absent or -1; engines refuse other text */
    f.any |= container_names_widen(r, &l.names, &f.for_engines);
    q.path = path_for_engines(r, &f, limit);
    rc = subrequest_send_all(r, &q, &hosts, e);
    if (rc == 0)
        rc = collect(&l, &hosts, &f, e);
    if (rc == 0)
        rc = keep_beside(&l, &f.before, true, e);
    if (rc == 0)
        rc = keep_beside(&l, &f.since, false, e);
    if (rc == 0) {
        json_t *list = json_array();

        sort(&l);
        keep_newest(&l, limit);
        for (size_t i = 0; i < l.count; i++)
            (void)json_array_append(list, l.entries[i].container);
        rc = api_answer_json(a, 200, list);
    }
    host_replies_deinit(&hosts);
    return rc;
}
