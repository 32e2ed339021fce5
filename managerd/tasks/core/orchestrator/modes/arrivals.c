#include "managerd/tasks/core/orchestrator/modes/arrivals.h"

#include <string.h>

#include "common/hash.h"
#include "common/map.h"
#include "managerd/model/spec.h"

enum { CALM_MS = 2 * ARRIVAL_WAIT_MS_MAX, NS_PER_MS = 1000 * 1000 };

struct arrival {
    enum { ARRIVAL_NOTICED, ARRIVAL_WAITING, ARRIVAL_STABLE, ARRIVAL_AWAY } state;
    bool was_down; /* since its last arrival */
    uint64_t at_ms, wait_ms;
    char id[ID_CHARS + 1];
};

struct arrivals {
    struct map nodes;
    uint64_t wake_ms;
};

static bool match(const void *value, const void *key)
{
    return strcmp(((const struct arrival *)value)->id, key) == 0;
}

static struct arrival *find(const struct arrivals *a, const char *id)
{
    return map_find(&a->nodes, hash_str(id, 0), match, id);
}

static bool is_available(const Skep__Node *n)
{
    return node_is_ready(n) &&
           n->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE;
}

static void notice(struct arrivals *a, const char *id)
{
    struct arrival *n = find(a, id);

    if (n == NULL) {
        n = xcalloc(1, sizeof(*n));
        (void)snprintf(n->id, sizeof(n->id), "%s", id);
        map_add(&a->nodes, hash_str(n->id, 0), n);
    }
    n->state = ARRIVAL_NOTICED;
    a->wake_ms = 0;
}

struct arrivals *arrivals_new(const struct core_env *env)
{
    struct arrivals *a = xcalloc(1, sizeof(*a));
    int64_t since_ns = env->wall_ns - (int64_t)CALM_MS * NS_PER_MS;

    a->wake_ms = CORE_NEVER;
    /* A plan shows only the results of its own changes. */
    for (const ProtobufCMessage *o = store_first(env->store, SKEP__KIND__KIND_NODE);
         o != NULL && !env->no_scheduled_runs; o = store_next(env->store, o)) {
        if (is_available((const Skep__Node *)o) && object_meta(o)->updated_at > since_ns)
            notice(a, object_id(o));
    }
    return a;
}

void arrivals_free(struct arrivals *a)
{
    size_t at = 0;

    if (a == NULL)
        return;
    for (struct arrival *n; (n = map_each(&a->nodes, &at)) != NULL;)
        free(n);
    map_deinit(&a->nodes);
    free(a);
}

void arrivals_on_node(struct arrivals *a, const struct store_event *ev)
{
    const Skep__Node *before = (const Skep__Node *)ev->before,
                     *after = (const Skep__Node *)ev->after;
    struct arrival *n = find(a, object_id(after != NULL ? ev->after : ev->before));

    if (after != NULL && is_available(after)) {
        if (!is_available(before))
            notice(a, after->id);
    } else if (n != NULL && after != NULL) {
        n->state = ARRIVAL_AWAY;
        n->was_down |= node_is_down(after);
        n->was_down |= node_is_shutting_down(after); /* a quick reboot also loses the tasks */
    } else if (n != NULL) {
        map_remove(&a->nodes, hash_str(n->id, 0), n);
        free(n);
    }
}

/* The first return of a node is an ordinary one, however soon it comes. */
static void begin_wait(struct arrival *n, uint64_t now_ms)
{
    if (n->at_ms == 0 || now_ms - n->at_ms > CALM_MS)
        n->wait_ms = 0;
    if (n->was_down)
        n->wait_ms =
            n->wait_ms == 0 ? ARRIVAL_WAIT_MS : MIN(2 * n->wait_ms, (uint64_t)ARRIVAL_WAIT_MS_MAX);
    n->state = ARRIVAL_WAITING;
    n->was_down = false;
    n->at_ms = now_ms;
}

bool arrivals_run(struct arrivals *a, uint64_t now_ms)
{
    bool any = false;
    size_t at = 0;

    if (now_ms < a->wake_ms)
        return false;
    a->wake_ms = CORE_NEVER;
    for (struct arrival *n; (n = map_each(&a->nodes, &at)) != NULL;) {
        if (n->state == ARRIVAL_NOTICED)
            begin_wait(n, now_ms);
        if (n->state != ARRIVAL_WAITING)
            continue;
        uint64_t stable_ms = n->at_ms + MAX(n->wait_ms, (uint64_t)ARRIVAL_WAIT_MS);

        if (now_ms < stable_ms) {
            a->wake_ms = MIN(a->wake_ms, stable_ms);
        } else {
            n->state = ARRIVAL_STABLE;
            any = true;
        }
    }
    return any;
}

uint64_t arrivals_wake_ms(const struct arrivals *a)
{
    return a->wake_ms;
}

bool arrivals_is_stable(const struct arrivals *a, const char *node_id)
{
    const struct arrival *n = find(a, node_id);

    return n == NULL || n->state == ARRIVAL_STABLE;
}
