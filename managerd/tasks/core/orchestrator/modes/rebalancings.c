#include "managerd/tasks/core/orchestrator/modes/rebalancings.h"

#include <string.h>
#include <utlist.h>

#include "common/hash.h"
#include "common/map.h"
#include "managerd/model/rebalance.h"
#include "managerd/model/spec.h"

/* A service whose rebalancing is running, or that shares another's network. */
struct entry {
    const Skep__Service *service; /* a reference */
    struct entry **list;          /* the one that it is in, or NULL */
    struct entry *prev, *next;
};

struct rebalancings {
    struct map entries;  /* by id */
    struct map sidecars; /* the same entries, by the name of the network's owner */
    struct entry *moving, *waiting_to_spread, *waiting_for_load;
    size_t moving_count, spreading_count;
    uint64_t paused_ms;
};

static bool has_id(const void *value, const void *key)
{
    return strcmp(((const struct entry *)value)->service->id, key) == 0;
}

static struct entry *find(const struct rebalancings *r, const char *service_id)
{
    return map_find(&r->entries, hash_str(service_id, 0), has_id, service_id);
}

static const char *owner_of(const Skep__Service *service)
{
    return service->spec->task != NULL ? service->spec->task->network_of : "";
}

static bool has_owner(const void *value, const void *key)
{
    return strcmp(owner_of(((const struct entry *)value)->service), key) == 0;
}

static bool is_spreading(const Skep__Service *service)
{
    return rebalance_is_running(service) && !service->rebalance->replicas_done &&
           !service_is_updating(service);
}

static void enlist(struct entry *e, struct entry **list)
{
    e->list = list;
    DL_APPEND(*list, e);
}

static void unlist(struct entry *e)
{
    if (e->list != NULL)
        DL_DELETE(*e->list, e);
    e->list = NULL;
}

/* ---- following the store ---- */

static void add(struct rebalancings *r, const Skep__Service *service)
{
    bool running = rebalance_is_running(service), sidecar = owner_of(service)[0] != '\0';

    if (!running && !sidecar)
        return;
    struct entry *e = xcalloc(1, sizeof(*e));

    e->service = object_ref(service);
    map_add(&r->entries, hash_str(service->id, 0), e);
    if (sidecar)
        map_add(&r->sidecars, hash_str(owner_of(service), 0), e);
    r->spreading_count += is_spreading(service);
    if (running && service->rebalance->n_moving > 0) {
        enlist(e, &r->moving);
        r->moving_count++;
    }
}

static void drop(struct rebalancings *r, struct entry *e)
{
    r->spreading_count -= is_spreading(e->service);
    r->moving_count -= e->list == &r->moving;
    unlist(e);
    if (owner_of(e->service)[0] != '\0')
        map_remove(&r->sidecars, hash_str(owner_of(e->service), 0), e);
    map_remove(&r->entries, hash_str(e->service->id, 0), e);
    object_unref(e->service);
    free(e);
}

void rebalancings_on_service(struct rebalancings *r, const struct store_event *ev)
{
    struct entry *e = find(r, object_id(ev->after != NULL ? ev->after : ev->before));

    if (e != NULL)
        drop(r, e);
    if (ev->after != NULL)
        add(r, (const Skep__Service *)ev->after);
}

struct rebalancings *rebalancings_new(const struct store *s)
{
    struct rebalancings *r = xcalloc(1, sizeof(*r));

    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(s, o))
        add(r, (const Skep__Service *)o);
    return r;
}

void rebalancings_free(struct rebalancings *r)
{
    size_t at = 0;

    if (r == NULL)
        return;
    for (struct entry *e; (e = map_each(&r->entries, &at)) != NULL;) {
        object_unref(e->service);
        free(e);
    }
    map_deinit(&r->entries);
    map_deinit(&r->sidecars);
    free(r);
}

/* ---- the other services ---- */

const Skep__Service *rebalancings_next_moving(const struct rebalancings *r,
                                              const Skep__Service *after)
{
    const struct entry *e = after != NULL ? find(r, after->id)->next : r->moving;

    return e != NULL ? e->service : NULL;
}

bool rebalancings_any_spreading(const struct rebalancings *r)
{
    return r->spreading_count > 0;
}

const char *rebalancings_sidecar_of(const struct rebalancings *r, const char *name)
{
    const struct entry *e = map_find(&r->sidecars, hash_str(name, 0), has_owner, name);

    return e != NULL ? object_name(&e->service->base) : NULL;
}

/* ---- taking turns ---- */

void rebalancings_wait(struct rebalancings *r, const char *service_id)
{
    struct entry *e = find(r, service_id);

    /* A service that is stored as moving is about to store that its moves have ended. */
    if (e != NULL && e->list == NULL)
        enlist(e,
               e->service->rebalance->replicas_done ? &r->waiting_for_load : &r->waiting_to_spread);
}

void rebalancings_pause(struct rebalancings *r, uint64_t until_ms)
{
    r->paused_ms = until_ms;
}

static struct entry *next_in_turn(const struct rebalancings *r)
{
    if (r->moving_count >= REBALANCINGS_MOVING_MAX)
        return NULL;
    if (r->waiting_to_spread != NULL || r->spreading_count > 0)
        return r->waiting_to_spread;
    return r->waiting_for_load;
}

const char *rebalancings_take(struct rebalancings *r, uint64_t now_ms)
{
    struct entry *e = now_ms >= r->paused_ms ? next_in_turn(r) : NULL;

    if (e == NULL)
        return NULL;
    unlist(e);
    return e->service->id;
}

uint64_t rebalancings_wake_ms(const struct rebalancings *r)
{
    return next_in_turn(r) != NULL ? r->paused_ms : CORE_NEVER;
}
