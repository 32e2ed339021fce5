#include "ctl/api/engine/subrequest.h"

#include <string.h>

#include "common/json_member.h"
#include "ctl/api/engine/engine.h"
#include "ctl/api/http/hangup.h"
#include "ctl/client/engine.h"

static int start(struct api_request *r, const char *node, const struct subrequest *q,
                 struct exchange **ret, struct err *e)
{
    static const struct exchange_header type = { "Content-Type", "application/json" };
    CLEANUP_FREE char *body = q->body != NULL ? json_dumps(q->body, JSON_COMPACT) : NULL;
    const struct exchange_request request = { .node = node,
                                              .method = q->method,
                                              .path = q->path,
                                              .headers = &type,
                                              .header_count = body != NULL,
                                              .has_body = body != NULL };
    struct exchange *x = NULL;
    int rc = engine_start(r, &request, &x, e);

    if (rc == 0)
        exchange_limit(x, q->limit_ms);
    if (rc == 0 && body != NULL)
        rc = exchange_write(x, body, strlen(body), e);
    if (rc == 0 && body != NULL)
        rc = exchange_end(x, e);
    if (rc < 0)
        exchange_free(x);
    else
        *ret = x;
    return rc;
}

static int refusal(int status, const json_t *body, struct err *e)
{
    enum err_code code = status == 400   ? ERR_INVALID
                         : status == 403 ? ERR_PERMISSION
                         : status == 404 ? ERR_NOT_FOUND
                         : status == 409 ? ERR_EXISTS
                                         : ERR_INTERNAL;
    const char *message = json_member_text(body, "message");

    return err_set(e, code, "%s", message[0] != '\0' ? message : "the engine gave no reason");
}

static void cancel(void *ctx)
{
    exchange_cancel(ctx);
}

/* Reads the answer and frees x. */
static int finish(struct api_request *r, struct exchange *x, json_t **ret, struct err *e)
{
    struct hangup *h = r->fd > 0 ? hangup_watch(r->fd, cancel, x) : NULL;
    const struct exchange_answer *head = NULL;
    json_t *body = NULL;
    int rc = exchange_answer(x, &head, e);
    int status = rc == 0 ? head->status : 0;

    if (rc == 0)
        rc = engine_read_json(x, &body, e);
    if (status >= 400)
        rc = refusal(status, body, e);
    hangup_end(h);
    exchange_free(x);
    if (rc == 0 && ret != NULL)
        *ret = body;
    else
        json_decref(body);
    return rc;
}

int subrequest_send(struct api_request *r, const struct subrequest *q, json_t **ret, struct err *e)
{
    const char *node = q->node;
    struct exchange *x = NULL;
    int rc = node == NULL && !r->of_host ? engine_node(r, &node, e) : 0;

    if (rc == 0)
        rc = start(r, node, q, &x, e);
    return rc < 0 ? rc : finish(r, x, ret, e);
}

static int list_hosts(struct api_request *r, struct host_replies *ret, struct err *e)
{
    Skep__InfoResponse *info = NULL;
    struct objects nodes = { 0 };
    int rc = r->of_host ? 0 : object_list(r->c, SKEP__KIND__KIND_NODE, NULL, &nodes, e);

    if (rc < 0)
        return rc;
    *ret = (struct host_replies){ .items = arena_array(r->c->arena, nodes.count + 1,
                                                       sizeof(*ret->items)) };
    if (r->of_host) /* the local engine answers without managerd too */
        ret->items[ret->count++] = (struct host_reply){
            .node_id = "", .node_name = manager_info(r->c, &info, NULL) == 0 ? info->hostname : ""
        };
    for (size_t i = 0; i < nodes.count; i++) {
        const Skep__Node *n = nodes.items[i]->node;

        if (engine_is_up(n))
            ret->items[ret->count++] =
                (struct host_reply){ .node_id = n->id, .node_name = node_name(n) };
    }
    return 0;
}

static void note_result(struct api_request *r, struct host_reply *h, int rc, const struct err *e)
{
    h->rc = rc;
    h->error = rc < 0 ? arena_strdup(r->c->arena, err_bare_message(e, rc)) : "";
}

int subrequest_send_all(struct api_request *r, const struct subrequest *q, struct host_replies *ret,
                        struct err *e)
{
    int rc = list_hosts(r, ret, e);

    if (rc < 0)
        return rc;
    struct exchange **open = arena_array(r->c->arena, ret->count + 1, sizeof(*open));

    for (size_t i = 0; i < ret->count; i++) {
        struct err why = { 0 };

        note_result(r, &ret->items[i], start(r, ret->items[i].node_id, q, &open[i], &why), &why);
    }
    for (size_t i = 0; i < ret->count; i++) {
        struct err why = { 0 };

        if (ret->items[i].rc == 0)
            note_result(r, &ret->items[i], finish(r, open[i], &ret->items[i].json, &why), &why);
    }
    return 0;
}

void host_replies_deinit(struct host_replies *replies)
{
    for (size_t i = 0; i < replies->count; i++)
        json_decref(replies->items[i].json);
    replies->count = 0;
}

const char *subrequest_path(struct api_request *r, const char *path, const struct strings *filters,
                            const char *const omit[])
{
    struct arena *a = r->c->arena;
    json_t *all = json_object();

    for (size_t i = 0; i < filters->count; i++) {
        const char *filter = filters->items[i];
        size_t size = strcspn(filter, "=");
        const char *key = arena_printf(a, "%.*s", (int)size, filter);

        if (json_object_get(all, key) == NULL)
            (void)json_object_set_new(all, key, json_object());
        (void)json_object_set_new(json_object_get(all, key), filter + size + 1, json_true());
    }
    CLEANUP_FREE char *text = json_dumps(all, JSON_COMPACT);

    json_decref(all);
    path = arena_printf(a, "%s?filters=%s", path, engine_quote(a, text != NULL ? text : ""));
    for (size_t i = 0; i < r->param_count; i++) {
        const struct api_param *p = &r->params[i];
        bool kept = strcmp(p->name, "filters") != 0;

        for (size_t k = 0; omit != NULL && omit[k] != NULL; k++)
            kept &= strcmp(p->name, omit[k]) != 0;
        if (kept)
            path = arena_printf(a, "%s&%s=%s", path, engine_quote(a, p->name),
                                engine_quote(a, p->value));
    }
    return path;
}
