#include "ctl/client/objects.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/model/node.h"
#include "common/text.h"
#include "ctl/client/role.h"
#include "ctl/model/kinds.h"

static void note_read(struct context *c, Skep__Kind kind)
{
    c->kinds_read |= 1u << kind;
}

int context_call(struct context *c, const struct client_request *r, ProtobufCMessage **ret,
                 struct err *e)
{
    Skep__Origin origin = SKEP__ORIGIN__INIT;
    struct client_request sent = *r;
    unsigned flags = client_method(r->method)->flags;
    int attempts = (flags & CALL_REPEATS) != 0 ? CONFLICT_ATTEMPTS : 1;
    int rc = -ERR_CONFLICT;

    if ((flags & CALL_CHANGES) != 0 && c->author != NULL) {
        origin.author = (char *)c->author;
        origin.batch = c->batch;
        if (c->commit != NULL)
            origin.commit = (char *)c->commit;
        if (c->backup_id != NULL)
            origin.backup_id = (char *)c->backup_id;
        origin.confirmed = c->consent != NULL && c->consent->given;
        sent.origin = &origin;
    }
    if (r->method != METHOD(OBJECT_GET) && r->method != METHOD(OBJECT_LIST))
        note_read(c, SKEP__KIND__KIND_NONE);
    for (int i = 0; i < attempts && rc == -ERR_CONFLICT; i++)
        rc = client_call(c->client, &sent, c->arena, ret, e);
    if (rc == 0 || e == NULL || e->reason != REASON(UNCONFIRMED) || c->consent == NULL ||
        c->consent->ask == NULL)
        return rc;
    rc = c->consent->ask(c->consent, r, e);
    origin.confirmed = c->consent->given;
    return rc < 0 ? rc : client_call(c->client, &sent, c->arena, ret, e);
}

int context_send(struct context *c, Skep__Method method, const ProtobufCMessage *body,
                 ProtobufCMessage **ret, struct err *e)
{
    const struct client_request r = { .method = method, .body = body };

    return context_call(c, &r, ret, e);
}

/* An earlier manager cannot decode a request that names a later kind. */
static int explain_unknown_kind(Skep__Kind kind, int rc, struct err *e)
{
    if (rc != -ERR_PROTO || e == NULL || e->reason != REASON(UNKNOWN_KIND))
        return rc;
    if (kind == SKEP__KIND__KIND_MIRROR)
        return err_set(e, ERR_UNSUPPORTED,
                       "the managers are too old for mirrors; upgrade them to 0.5.0");
    if (kind != SKEP__KIND__KIND_VOLUME)
        return rc;
    return err_set(e, ERR_UNSUPPORTED,
                   "the managers are too old to manage volumes; upgrade them to 0.3.0");
}

int object_get(struct context *c, Skep__Kind kind, const char *ref, Skep__Object **ret,
               struct err *e)
{
    Skep__ObjectGetRequest body = SKEP__OBJECT_GET_REQUEST__INIT;
    ProtobufCMessage *m = NULL;

    body.kind = kind;
    body.ref = arena_strdup(c->arena, ref);
    body.stale = c->stale;
    body.at_least = c->at_least;
    note_read(c, kind);
    c->kinds_read |= kind_row(kind)->get_reads;
    int rc = context_send(c, METHOD(OBJECT_GET), &body.base, &m, e);
    if (rc == -ERR_NOT_FOUND)
        role_note_miss(c->client, kind, ref);
    if (rc < 0)
        return explain_unknown_kind(kind, rc, e);
    *ret = ((Skep__ObjectGetResponse *)m)->object;
    if (*ret == NULL || (*ret)->object_case == SKEP__OBJECT__OBJECT__NOT_SET)
        return err_set(e, ERR_PROTO, "managerd answered without the object \"%.80s\"", ref);
    return 0;
}

static int list_page(struct context *c, Skep__ObjectListRequest *body, struct objects *ret,
                     bool *ret_more, struct err *e)
{
    ProtobufCMessage *m = NULL;
    const Skep__ObjectListResponse *page;
    int rc = context_send(c, METHOD(OBJECT_LIST), &body->base, &m, e);

    if (rc < 0)
        return explain_unknown_kind(body->kind, rc, e);
    page = (const Skep__ObjectListResponse *)m;
    for (size_t i = 0; i < page->n_objects; i++)
        LIST_ADD(c->arena, ret->count, ret->items, page->objects[i]);
    for (size_t i = 0; i < page->n_statuses; i++)
        LIST_ADD(c->arena, ret->status_count, ret->statuses, page->statuses[i]);
    ret->version = page->version;
    *ret_more = page->more && page->n_objects > 0;
    return 0;
}

int object_list(struct context *c, Skep__Kind kind, const Skep__ObjectFilter *filter,
                struct objects *ret, struct err *e)
{
    Skep__ObjectListRequest body = SKEP__OBJECT_LIST_REQUEST__INIT;
    bool more = true;

    *ret = (struct objects){ 0 };
    body.kind = kind;
    body.filter = (Skep__ObjectFilter *)(uintptr_t)filter; /* only read: packed */
    body.service_status = kind == SKEP__KIND__KIND_SERVICE;
    body.stale = c->stale;
    body.at_least = c->at_least;
    note_read(c, kind);
    c->kinds_read |= kind_row(kind)->list_reads;
    while (more) {
        int rc = list_page(c, &body, ret, &more, e);

        if (rc < 0)
            return rc;
        if (more)
            body.after_id = object_parts_id(ret->items[ret->count - 1]);
        if (more && body.after_id == NULL)
            return err_set(e, ERR_PROTO, "managerd listed an object without an id");
    }
    if (ret->count == 0)
        role_note_empty(c->client, filter);
    if ((kind_row(kind)->flags & ROW_INDEXED) != 0)
        objects_index(c->arena, ret);
    return 0;
}

/* docker's words for a reference that names nothing. */
static int not_found(int rc, const char *what, const char *ref, struct err *e)
{
    return rc == -ERR_NOT_FOUND ? err_set(e, ERR_NOT_FOUND, "no such %s: %.80s", what, ref) : rc;
}

int service_get(struct context *c, const char *ref, Skep__Service **ret, struct err *e)
{
    Skep__Object *o = NULL;
    int rc = object_get(c, SKEP__KIND__KIND_SERVICE, ref, &o, e);

    if (rc < 0)
        return not_found(rc, "service", ref, e);
    if (o->object_case != SKEP__OBJECT__OBJECT_SERVICE || o->service->spec == NULL)
        return err_set(e, ERR_PROTO, "managerd answered with something else than a service");
    *ret = o->service;
    return 0;
}

int manager_info(struct context *c, Skep__InfoResponse **ret, struct err *e)
{
    Skep__InfoRequest body = SKEP__INFO_REQUEST__INIT;
    ProtobufCMessage *m = NULL;
    int rc = context_send(c, METHOD(INFO), &body.base, &m, e);

    if (rc == 0)
        *ret = (Skep__InfoResponse *)m;
    return rc;
}

int changes_get(struct context *c, const Skep__Changes **ret, struct err *e)
{
    Skep__ObjectGetRequest body = SKEP__OBJECT_GET_REQUEST__INIT;
    ProtobufCMessage *m = NULL;

    body.kind = SKEP__KIND__KIND_CLUSTER;
    body.changes = true;
    int rc = context_send(c, METHOD(OBJECT_GET), &body.base, &m, e);
    if (rc < 0)
        return rc;
    *ret = ((const Skep__ObjectGetResponse *)m)->changes;
    return *ret != NULL ? 0 : err_set(e, ERR_UNSUPPORTED, "managerd does not tell changes yet");
}

int node_get(struct context *c, const char *ref, Skep__Node **ret, struct err *e)
{
    Skep__InfoResponse *info = NULL;
    Skep__Object *o = NULL;
    int rc = 0;

    if (strcmp(ref, "self") == 0) {
        rc = manager_info(c, &info, e);
        if (rc < 0)
            return rc;
        ref = info->node_id;
    }
    rc = object_get(c, SKEP__KIND__KIND_NODE, ref, &o, e);
    if (rc < 0)
        return not_found(rc, "node", ref, e);
    if (o->object_case != SKEP__OBJECT__OBJECT_NODE || o->node->spec == NULL)
        return err_set(e, ERR_PROTO, "managerd answered with something else than a node");
    *ret = o->node;
    return 0;
}

int cluster_get(struct context *c, Skep__Cluster **ret, struct err *e)
{
    Skep__Object *o = NULL;
    int rc = object_get(c, SKEP__KIND__KIND_CLUSTER, "", &o, e);

    if (rc < 0)
        return rc;
    if (o->object_case != SKEP__OBJECT__OBJECT_CLUSTER || o->cluster->spec == NULL)
        return err_set(e, ERR_PROTO, "managerd answered with something else than the cluster");
    *ret = o->cluster;
    return 0;
}

const char *id_short(struct arena *a, const char *id)
{
    return arena_printf(a, "%.12s", id);
}

const char *text_title(struct arena *a, const char *text)
{
    char *copy = arena_strdup(a, text);

    copy[0] = (char)toupper((unsigned char)copy[0]);
    return copy;
}

const char *size_text(struct arena *a, uint64_t bytes)
{
    return text_format_bytes(arena_alloc(a, TEXT_SHORT_MAX),
                             (int64_t)MIN(bytes, (uint64_t)INT64_MAX));
}

const char *time_or_never(struct arena *a, int64_t ns)
{
    return ns > 0 ? text_format_time(arena_alloc(a, TEXT_TIME_MAX), ns - ns % TEXT_NS_PER_S)
                  : "never";
}

const char *service_name(const Skep__Service *s)
{
    return s->spec != NULL && s->spec->annotations != NULL ? s->spec->annotations->name : "";
}

const char *node_name(const Skep__Node *n)
{
    const Skep__Annotations *a = n->spec != NULL ? n->spec->annotations : NULL;

    if (n->description != NULL && n->description->hostname[0] != '\0')
        return n->description->hostname;
    return a != NULL && a->name[0] != '\0' ? a->name : n->id;
}

bool service_has_several_replicas(const Skep__ServiceSpec *spec)
{
    return spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED && spec->replicated->replicas > 1;
}

bool engine_is_up(const Skep__Node *n)
{
    return node_is_ready(n) && n->description != NULL && n->description->engine != NULL;
}

bool node_takes_tasks(const Skep__Node *n)
{
    return engine_is_up(n) && n->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE;
}

static int compare_id(const void *id, const void *item)
{
    const char *own = object_parts_id(*(Skep__Object *const *)item);

    return strcmp(id, own != NULL ? own : "");
}

static int compare_items(const void *a, const void *b)
{
    const char *id = object_parts_id(*(Skep__Object *const *)a);

    return compare_id(id != NULL ? id : "", b);
}

void objects_index(struct arena *a, struct objects *list)
{
    if (list->count == 0)
        return;
    list->by_id = arena_dup(a, list->items, list->count * sizeof(*list->items));
    list->indexed_count = list->count;
    qsort(list->by_id, list->count, sizeof(*list->by_id), compare_items);
}

static const Skep__Object *find(const struct objects *list, const char *id)
{
    if (list->count > 0 && list->indexed_count == list->count) {
        Skep__Object **at = bsearch(id, list->by_id, list->count, sizeof(*at), compare_id);

        return at != NULL ? *at : NULL;
    }
    for (size_t i = 0; i < list->count; i++) {
        if (compare_id(id, &list->items[i]) == 0)
            return list->items[i];
    }
    return NULL;
}

const Skep__Service *objects_service(const struct objects *list, const char *id)
{
    const Skep__Object *o = find(list, id);

    return o != NULL && o->object_case == SKEP__OBJECT__OBJECT_SERVICE ? o->service : NULL;
}

const Skep__Node *objects_node(const struct objects *list, const char *id)
{
    const Skep__Object *o = find(list, id);

    return o != NULL && o->object_case == SKEP__OBJECT__OBJECT_NODE ? o->node : NULL;
}

const Skep__Network *objects_network(const struct objects *list, const char *id)
{
    const Skep__Object *o = find(list, id);

    return o != NULL && o->object_case == SKEP__OBJECT__OBJECT_NETWORK ? o->network : NULL;
}

const Skep__Task *objects_task(const struct objects *list, const char *id)
{
    const Skep__Object *o = find(list, id);

    return o != NULL && o->object_case == SKEP__OBJECT__OBJECT_TASK ? o->task : NULL;
}

const char *objects_node_name(const struct objects *nodes, const char *id)
{
    const Skep__Node *n = objects_node(nodes, id);

    return n != NULL ? node_name(n) : id;
}

Skep__Object *objects_named(const struct objects *services, const char *name)
{
    for (size_t i = 0; services != NULL && i < services->count; i++) {
        Skep__Object *o = services->items[i];

        if (o->service != NULL && strcmp(service_name(o->service), name) == 0)
            return o;
    }
    return NULL;
}

Skep__Service *objects_service_named(const struct objects *services, const char *name)
{
    const Skep__Object *o = objects_named(services, name);

    return o != NULL ? o->service : NULL;
}
