#include "agentd/https/core/request_origin.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/hash.h"
#include "common/id.h"
#include "common/model/route.h"

/* The first route of each name is in the map. */
struct known_route {
    struct known_route *next;
    const char *service_id;
    struct route route;
};

struct known_task {
    char address[IP_CHARS + 1];
    struct id id;
    int64_t since_ns; /* before that, the address may have been another task's */
};

static bool has_name(const void *route, const void *name)
{
    return strcmp(((const struct known_route *)route)->route.name, name) == 0;
}

static bool has_address(const void *task, const void *address)
{
    return strcmp(((const struct known_task *)task)->address, address) == 0;
}

static struct known_route *routes_of_name(const struct request_origins *o, const char *name)
{
    return map_find(&o->names, hash_str(name, 0), has_name, name);
}

static struct known_task *task_at(const struct request_origins *o, const char *address)
{
    return map_find(&o->tasks, hash_str(address, 0), has_address, address);
}

void request_origins_deinit(struct request_origins *o)
{
    struct known_task *task;

    for (size_t at = 0; (task = map_each(&o->tasks, &at)) != NULL;)
        free(task);
    map_deinit(&o->tasks);
    request_origins_set_routes(o, NULL);
}

static void add_service(struct request_origins *o, const Skep__ProxyService *s)
{
    const char *id = arena_strdup(&o->arena, s->id);
    struct route *routes = NULL;
    size_t count = routes_of(&o->arena, s->https, &routes);

    for (size_t i = 0; i < count; i++) {
        struct known_route *first = routes_of_name(o, routes[i].name);
        struct known_route *r = ARENA_NEW(&o->arena, struct known_route);

        *r = (struct known_route){ .service_id = id, .route = routes[i] };
        if (first == NULL) {
            map_add(&o->names, hash_str(r->route.name, 0), r);
        } else {
            r->next = first->next;
            first->next = r;
        }
    }
}

void request_origins_set_routes(struct request_origins *o, const Skep__RoutesResponse *routes)
{
    map_deinit(&o->names);
    arena_deinit(&o->arena);
    for (size_t i = 0; routes != NULL && i < routes->n_services; i++) {
        if (id_valid(routes->services[i]->id))
            add_service(o, routes->services[i]);
    }
}

void request_origins_add_task(struct request_origins *o, const struct proxy_backend *b,
                              int64_t now_ns)
{
    char address[IP_CHARS + 1] = "";

    if (b->task_id == NULL || !id_valid(b->task_id))
        return;
    struct known_task *task = task_at(o, ip_format(&b->address, address));

    if (task == NULL) {
        task = xcalloc(1, sizeof(*task));
        memcpy(task->address, address, sizeof(address));
        map_add(&o->tasks, hash_str(address, 0), task);
    }
    if (strcmp(task->id.s, b->task_id) != 0) {
        task->id = id_from_str(b->task_id);
        task->since_ns = now_ns;
    }
}

bool request_path_within(const char *path, const char *start)
{
    size_t length = strlen(start);

    return length == 0 ||
           (strncmp(path, start, length) == 0 && (path[length] == '\0' || path[length] == '/'));
}

/* Follows the rules of frontend.c: a name goes before a wildcard, and the longest path wins. */
static const struct known_route *route_of(const struct request_origins *o,
                                          const struct proxy_request *r)
{
    const struct known_route *route = routes_of_name(o, r->name);
    const struct known_route *best = NULL;
    const char *dot = strchr(r->name, '.');

    if (route == NULL && dot != NULL) {
        char wildcard[ROUTE_NAME_CHARS_MAX + 2];

        (void)snprintf(wildcard, sizeof(wildcard), "*%.*s", ROUTE_NAME_CHARS_MAX, dot);
        route = routes_of_name(o, wildcard);
    }
    for (; route != NULL; route = route->next) {
        if (request_path_within(r->path, route->route.path) &&
            (best == NULL || strlen(route->route.path) > strlen(best->route.path)))
            best = route;
    }
    return best;
}

void request_origins_find(const struct request_origins *o, struct proxy_request *r)
{
    const struct known_route *route = r->reason != PROXY_REASON(NO_ROUTE) ? route_of(o, r) : NULL;
    const struct known_task *task = task_at(o, r->task_address);

    if (task != NULL && task->since_ns <= r->time_ns)
        r->task_id = task->id.s;
    /* A route may have gone to another service since, which must not see the request. */
    if (route == NULL ||
        (r->service_id[0] != '\0' && strcmp(r->service_id, route->service_id) != 0))
        return;
    r->service_id = route->service_id;
    r->route_name = route->route.name;
    r->route_path = route->route.path;
}
