#include "ctl/api/engine/host_overlays.h"

#include <string.h>

#include "common/message.h"
#include "common/rpc/exchange_local.h"
#include "common/text_match.h"
#include "ctl/api/engine/engine.h"
#include "ctl/json/json.h"
#include "proto/dispatcher.pb-c.h"
#include "ctl/api/engine/handlers.h"

static Skep__NetworksResponse *ask_agent(struct api_request *r)
{
    const struct exchange_request q = { .method = "GET", .path = EXCHANGE_OVERLAYS_PATH };
    ProtobufCAllocator allocator = message_arena_allocator(r->c->arena);
    CLEANUP_BUF struct buf b = BUF_INIT(ENGINE_LIST_BYTES_MAX);
    const struct exchange_answer *head = NULL;
    struct exchange *x = NULL;
    struct err e = { 0 };
    char data[16 << 10];
    ssize_t n = -1;

    if (engine_start(r, &q, &x, &e) < 0)
        return NULL;
    exchange_limit(x, ENGINE_LIMIT_MS);
    if (exchange_answer(x, &head, &e) == 0 && head->status == 200) {
        do
            n = exchange_read(x, data, sizeof(data), &e);
        while (n > 0 && buf_append(&b, data, (size_t)n) == 0);
    }
    exchange_free(x);
    return n == 0 ? skep__networks_response__unpack(&allocator, b.size, b.data) : NULL;
}

static Skep__Network *network_of(struct arena *a, const Skep__NetworkHead *h)
{
    Skep__Network *n = MESSAGE_NEW(a, network);
    Skep__NetworkSpec *spec = MESSAGE_NEW(a, network_spec);

    spec->annotations = MESSAGE_NEW(a, annotations);
    spec->annotations->name = h->name;
    spec->driver = MESSAGE_NEW(a, driver);
    spec->driver->name = arena_strdup(a, "overlay");
    spec->internal = h->internal;
    spec->ingress = h->ingress;
    spec->attachable = h->attachable;
    n->id = h->id;
    n->spec = spec;
    n->ipam = h->ipam;
    n->n_ipam = h->n_ipam;
    return n;
}

static Skep__Task *task_of(struct arena *a, const Skep__NetworkEndpoint *endpoint)
{
    Skep__Task *t = MESSAGE_NEW(a, task);

    t->id = endpoint->task_id;
    t->service_id = endpoint->service_id;
    t->networks = endpoint->networks;
    t->n_networks = endpoint->n_networks;
    return t;
}

void host_overlays_get(struct api_request *r, struct objects *ret_networks,
                       struct objects *ret_tasks)
{
    struct arena *a = r->c->arena;
    const Skep__NetworksResponse *m = ask_agent(r);
    size_t count = m != NULL ? m->n_records : 0;

    *ret_networks = (struct objects){ .items = arena_array(a, count + 1, sizeof(Skep__Object *)) };
    *ret_tasks = (struct objects){ .items = arena_array(a, count + 1, sizeof(Skep__Object *)) };
    for (size_t i = 0; i < count; i++) {
        const Skep__NetworkRecord *record = m->records[i];
        Skep__Object *o = MESSAGE_NEW(a, object);

        if (record->record_case == SKEP__NETWORK_RECORD__RECORD_NETWORK) {
            o->object_case = SKEP__OBJECT__OBJECT_NETWORK;
            o->network = network_of(a, record->network);
            ret_networks->items[ret_networks->count++] = o;
        } else if (record->record_case == SKEP__NETWORK_RECORD__RECORD_ENDPOINT) {
            o->object_case = SKEP__OBJECT__OBJECT_TASK;
            o->task = task_of(a, record->endpoint);
            ret_tasks->items[ret_tasks->count++] = o;
        }
    }
}

/* Answers GET /networks/X with an overlay network when the engine has no such network. */
int api_host_network_shown(struct api_request *r, struct api_answer *a, struct err *e)
{
    const char *ref = r->names.items[0], *scope = api_param(r, "scope");
    const struct exchange_answer *head = NULL;
    struct objects networks = { 0 }, tasks;
    int rc = exchange_answer(r->exchange, &head, e);

    if (rc < 0)
        return rc;
    if (head->status == 404 && (scope[0] == '\0' || strcmp(scope, "swarm") == 0))
        host_overlays_get(r, &networks, &tasks);
    for (size_t i = 0; i < networks.count; i++) {
        const Skep__Network *n = networks.items[i]->network;

        if (strcmp(n->spec->annotations->name, ref) == 0 ||
            (strlen(ref) >= ENGINE_ID_CHARS_MIN && strncmp(n->id, ref, strlen(ref)) == 0))
            return api_answer_json(a, 200, json_network(n));
    }
    return engine_answer(r, a, e);
}

/* The agent knows no labels, so a filter by label matches no overlay network. */
static bool passes(const Skep__Network *n, const char *filter)
{
    static const char *const always[] = { "driver=overlay", "scope=swarm", "type=custom",
                                          "dangling=false", "dangling=0" };
    const char *value = strchr(filter, '=') + 1;

    return TEXT_IS_IN(filter, always) ||
           (strncmp(filter, "name=", 5) == 0 &&
            strstr(n->spec->annotations->name, value) != NULL) ||
           (strncmp(filter, "id=", 3) == 0 && strstr(n->id, value) != NULL);
}

/* Each key needs one value that passes. The values of a key follow each other. */
static bool passes_all(const Skep__Network *n, const struct strings *filters)
{
    bool passed = false;

    for (size_t i = 0; i < filters->count; i++) {
        const char *filter = filters->items[i];

        passed |= passes(n, filter);
        if (i + 1 < filters->count &&
            strncmp(filter, filters->items[i + 1], strcspn(filter, "=") + 1) == 0)
            continue;
        if (!passed)
            return false;
        passed = false;
    }
    return true;
}

/* Adds the overlay networks to the engine's answer to GET /networks. */
int api_host_networks_listed(struct api_request *r, struct api_answer *a, struct err *e)
{
    const struct exchange_answer *head = NULL;
    struct objects networks, tasks;
    struct strings filters = { 0 };
    json_t *list = NULL;
    int rc = exchange_answer(r->exchange, &head, e);

    if (rc < 0 || head->status != 200)
        return rc < 0 ? rc : engine_answer(r, a, e);
    rc = api_filters(r, NULL, &filters, NULL, e);
    if (rc == 0)
        rc = engine_read_json(r->exchange, &list, e);
    if (rc < 0)
        return rc;
    host_overlays_get(r, &networks, &tasks);
    for (size_t i = 0; i < networks.count; i++) {
        if (passes_all(networks.items[i]->network, &filters))
            (void)json_array_append_new(list, json_network(networks.items[i]->network));
    }
    return api_answer_json(a, 200, list);
}
