#include "managerd/tasks/core/scheduler/projects.h"

#include <string.h>

#include "common/hash.h"

enum {
    QUIET_MS = 300, /* without a new service, after which a project counts as complete */
    SETTLE_MS_MAX = 2000,
};

struct project {
    char *name;
    struct id *services;
    size_t count, capacity;
};

/* ---- the services by project ---- */

static bool project_match(const void *value, const void *key)
{
    return strcmp(((const struct project *)value)->name, key) == 0;
}

static struct project *find(const struct scheduler *s, const char *name)
{
    return name != NULL ? map_find(&s->projects, hash_str(name, 0), project_match, name) : NULL;
}

static void free_project(struct project *p)
{
    free(p->name);
    free(p->services);
    free(p);
}

static void add_service(struct scheduler *s, const Skep__Service *service)
{
    const char *name = project_of(service);
    struct project *p = find(s, name);

    if (name == NULL)
        return;
    if (p == NULL) {
        p = xcalloc(1, sizeof(*p));
        p->name = xstrdup(name);
        map_add(&s->projects, hash_str(name, 0), p);
    }
    ARRAY_RESERVE(p->services, p->count, p->capacity, 8);
    (void)snprintf(p->services[p->count++].s, sizeof(struct id), "%s", service->id);
}

static void remove_service(struct scheduler *s, const Skep__Service *service)
{
    struct project *p = find(s, project_of(service));

    for (size_t i = 0; p != NULL && i < p->count; i++) {
        if (strcmp(p->services[i].s, service->id) == 0)
            p->services[i] = p->services[--p->count];
    }
    if (p != NULL && p->count == 0) {
        map_remove(&s->projects, hash_str(p->name, 0), p);
        free_project(p);
    }
}

void projects_restart(struct scheduler *s)
{
    size_t at = 0;

    for (struct project *p; (p = map_each(&s->projects, &at)) != NULL;)
        free_project(p);
    map_deinit(&s->projects);
    for (const ProtobufCMessage *o =
             s->store != NULL ? store_first(s->store, SKEP__KIND__KIND_SERVICE) : NULL;
         o != NULL; o = store_next(s->store, o))
        add_service(s, (const Skep__Service *)o);
}

void projects_on_event(struct scheduler *s, const struct store_event *ev)
{
    if (ev->kind != SKEP__KIND__KIND_SERVICE)
        return;
    const Skep__Service *before = (const Skep__Service *)ev->before;
    const Skep__Service *after = (const Skep__Service *)ev->after;
    const char *was = project_of(before), *is = project_of(after);

    if (was != NULL && is != NULL && strcmp(was, is) == 0)
        return;
    remove_service(s, before);
    add_service(s, after);
}

static struct project_services list(struct arena *a, const struct scheduler *s,
                                    const Skep__Service *service)
{
    const struct project *p = find(s, project_of(service));
    struct project_services all = { 0 };

    if (p == NULL || p->count > PROJECT_SERVICES_MAX)
        return all;
    all.items = arena_array(a, p->count, sizeof(const Skep__Service *));
    while (all.count < p->count) {
        all.items[all.count] = store_service(s->store, p->services[all.count].s);
        all.count++;
    }
    return all;
}

static const Skep__Service *service_of(const struct group *g)
{
    const struct scheduler *s = g->scheduler;

    return g->revision != NULL && siblings_considered(g->revision->spec)
               ? store_service(s->store, g->service->id)
               : NULL;
}

/* ---- marks ---- */

static void mark(struct scheduler *s, struct snode *n, const struct project_peer *peer,
                 uint32_t tasks)
{
    if (n == NULL)
        return;
    ARRAY_RESERVE(s->marked, s->marked_count, s->marked_capacity, 16);
    s->marked[s->marked_count++] = n;
    project_tally_add(&n->project, peer, tasks);
}

void projects_mark(struct scheduler *s, const struct group *g)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const Skep__Service *service = service_of(g);
    const struct project_peers peers = project_peers(&a, s->store, service, list(&a, s, service));

    for (const struct project_peer *p = peers.items; p != NULL && p < peers.items + peers.count;
         p++) {
        /* Unlike the store, the mirror has the decisions of this transaction. */
        const struct service *placed = groups_find_service(s, p->service->id);

        if (p->node_id != NULL) {
            mark(s, nodeset_find(&s->nodes, p->node_id), p, 1);
            continue;
        }
        for (uint32_t i = 0; placed != NULL && i < placed->capacity; i++) {
            if (placed->counts[i].key != 0)
                mark(s, s->nodes.nodes[placed->counts[i].key - 1], p, placed->counts[i].count);
        }
    }
}

void projects_unmark(struct scheduler *s)
{
    while (s->marked_count > 0)
        s->marked[--s->marked_count]->project = (struct project_tally){ 0 };
}

/* ---- new projects ---- */

static int64_t age_ms(const Skep__Service *service, int64_t wall_ns)
{
    return (wall_ns - service->meta->created_at) / 1000000;
}

uint64_t projects_settle_ms(const struct group *g, int64_t wall_ns)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const struct scheduler *s = g->scheduler;
    const Skep__Service *own = service_of(g);

    if (project_of(own) == NULL || s->nodes.count == 1 || age_ms(own, wall_ns) < 0 ||
        age_ms(own, wall_ns) >= SETTLE_MS_MAX || !project_lacks_home(s->store, own))
        return 0;
    const struct project_services all = list(&a, s, own);
    int64_t youngest_ms = QUIET_MS;

    for (size_t i = 0; i < all.count; i++)
        youngest_ms = MIN(youngest_ms, MAX(age_ms(all.items[i], wall_ns), (int64_t)0));
    return (uint64_t)(QUIET_MS - youngest_ms);
}
