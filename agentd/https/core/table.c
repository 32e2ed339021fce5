/* Validates the routes again, and finds the tasks and the certificate of each. */
#include "agentd/https/core/table.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/model/service_ports.h"
#include "common/id.h"
#include "common/model/route_page.h"
#include "common/model/route_user.h"
#include "common/text_list.h"

enum { REFUSED_MAX = 16, THUMBPRINT_CHARS = 43 };

#define BASE64URL "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"

struct task {
    const struct proxy_backend *backend;
    struct route *routes;
    size_t route_count;
};

struct maker {
    struct arena *a;
    const struct proxy_input *in;
    struct proxy_table table;
    struct task *tasks; /* of the service that is being added */
    size_t task_count;
    int64_t awaited_until_s;
};

static void report(struct maker *m, const char *service_id, const char *error)
{
    struct proxy_table *t = &m->table;

    if (t->refused_count == REFUSED_MAX)
        return;
    for (size_t i = 0; i < t->refused_count; i++) {
        if (strcmp(t->refused[i]->service_id, service_id) == 0)
            return;
    }
    Skep__RefusedRoute *refused = MESSAGE_NEW(m->a, refused_route);

    refused->service_id = arena_strdup(m->a, service_id);
    refused->error = arena_strdup(m->a, error);
    t->refused[t->refused_count++] = refused;
}

/* Leaves out invalid subnets, which admits and trusts fewer clients. */
static size_t read_subnets(struct arena *a, char **texts, size_t count, const char ***ret_subnets)
{
    const char **subnets = arena_array(a, count + 1, sizeof(*subnets));
    size_t valid = 0;

    for (size_t i = 0; i < count; i++) {
        char text[IP_NET_CHARS + 1];
        struct ip_net net;

        if (ip_net_parse_host(texts[i], &net, NULL) < 0)
            continue;
        net = ip_net_base(&net);
        subnets[valid++] = arena_strdup(a, ip_net_format(&net, text));
    }
    *ret_subnets = subnets;
    return valid;
}

/* Returns NULL, or why the service cannot be protected as its owner asked. */
static const char *read_access(struct arena *a, const Skep__ProxyService *from,
                               struct proxy_service *s)
{
    s->allowed_count = read_subnets(a, from->https->allow, from->https->n_allow, &s->allowed);
    if (s->allowed_count != from->https->n_allow)
        return "a value of --https-allow is no address or subnet";
    if (from->https->basic_auth[0] == '\0')
        return NULL;
    for (size_t i = 0; i < from->n_users; i++) {
        if (!route_user_valid(from->users[i]->name, from->users[i]->hash))
            return "the secret of --https-basic-auth has an invalid user or hash";
    }
    s->needs_password = true;
    s->users = from->users;
    s->user_count = from->n_users;
    return NULL;
}

/* Returns NULL, or why the service cannot be served as its owner asked. */
static const char *read_options(struct arena *a, const Skep__HttpsSpec *https,
                                struct proxy_service *s)
{
    if (route_headers_read(a, https, &s->headers, NULL) < 0)
        return "a value of --https-header is invalid";
    s->header_count = https->n_headers;
    s->compresses = https->compress;
    s->prefers_http1 = https->http2 == SKEP__HTTPS_SPEC__HTTP2__HTTP2_NEVER;
    s->sticky = https->sticky;
    s->strips_prefix = https->strip_prefix;
    s->hides_password = https->hide_password;
    return NULL;
}

static const char *read_page(struct arena *a, ProtobufCBinaryData page)
{
    return route_page_valid(page) ? arena_printf(a, "%.*s", (int)page.len, (char *)page.data)
                                  : NULL;
}

/* ---- pools ---- */

static void find_tasks(struct maker *m, const char *service_id)
{
    m->task_count = 0;
    m->awaited_until_s = 0;
    for (size_t i = 0; i < m->in->backend_count; i++) {
        const struct proxy_backend *b = &m->in->backends[i];

        if (strcmp(b->service_id, service_id) != 0)
            continue;
        m->awaited_until_s = MAX(m->awaited_until_s, b->awaited_until_s);
        /* HAProxy reads the address 0.0.0.0 as the one that the client has connected to. */
        if (b->address.family != IP_V4 || ip_is_any(&b->address))
            continue;
        struct task *task = &m->tasks[m->task_count++];

        task->backend = b;
        task->route_count = routes_of(m->a, b->https, &task->routes);
    }
}

static void list_servers(struct maker *m, struct proxy_pool *pool, bool draining)
{
    size_t count = 0;

    pool->servers = arena_array(m->a, m->task_count + 1, sizeof(*pool->servers));
    for (size_t i = 0; i < m->task_count; i++) {
        const struct proxy_backend *b = m->tasks[i].backend;
        char address[IP_CHARS + 1];

        bool closed = port_listed(b->closed_ports, b->closed_port_count, pool->task_ports[i]);

        if (pool->task_ports[i] != 0 && (b->draining || closed) == draining)
            pool->servers[count++] =
                arena_printf(m->a, "%s:%u%s", ip_format(&b->address, address), pool->task_ports[i],
                             b->https->task_tls ? PROXY_TLS_SUFFIX : "");
    }
    qsort(pool->servers, count, sizeof(*pool->servers), text_list_compare);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || strcmp(pool->servers[i], pool->servers[i - 1]) != 0)
            pool->servers[pool->server_count++] = pool->servers[i];
    }
}

/* Routes with the same port share a pool, unless an update leads them there from different ones. */
static const struct proxy_pool *pool_of(struct maker *m, struct proxy_service *s,
                                        const struct route *route)
{
    uint16_t *ports = arena_array(m->a, m->task_count + 1, sizeof(*ports));
    struct proxy_pool **link = &s->pools;
    unsigned variant = 0;

    for (size_t i = 0; i < m->task_count; i++)
        ports[i] = route_port_of_task(route, m->tasks[i].routes, m->tasks[i].route_count);
    for (; *link != NULL; link = &(*link)->next) {
        if ((*link)->port != route->port)
            continue;
        if (memcmp((*link)->task_ports, ports, m->task_count * sizeof(*ports)) == 0)
            return *link;
        variant++;
    }
    struct proxy_pool *pool = ARENA_NEW(m->a, struct proxy_pool);

    pool->name = arena_printf(m->a, "%s-%u-%u", s->id, route->port, variant);
    pool->port = route->port;
    pool->sticky = s->sticky;
    pool->waits_until_s = m->awaited_until_s;
    pool->task_ports = ports;
    list_servers(m, pool, false);
    if (pool->server_count == 0)
        list_servers(m, pool, true);
    *link = pool;
    return pool;
}

/* ---- routes ---- */

static void add_service(struct maker *m, const Skep__ProxyService *from)
{
    struct proxy_table *t = &m->table;

    if (from->https == NULL || !id_valid(from->id))
        return;
    for (size_t i = 0; i < t->service_count; i++) {
        if (strcmp(t->services[i].id, from->id) == 0)
            return;
    }
    struct proxy_service *s = &t->services[t->service_count++];
    const char *error = read_access(m->a, from, s);
    struct route *routes = NULL;
    size_t count = routes_of(m->a, from->https, &routes);

    if (error == NULL)
        error = read_options(m->a, from->https, s);
    s->id = from->id;
    s->error_page = read_page(m->a, from->error_page);
    s->maintenance_page = read_page(m->a, from->maintenance_page);
    s->own_certificate = from->https->certificate[0] != '\0';
    s->refused = error != NULL;
    if (error != NULL)
        report(m, s->id, error);
    if (count != from->https->n_routes + from->https->n_redirects)
        report(m, s->id, "a value of --https or --https-redirect is invalid");
    find_tasks(m, s->id);
    for (size_t i = 0; i < count; i++) {
        struct proxy_route *r = &t->routes[t->route_count++];

        *r = (struct proxy_route){ .route = routes[i], .service = s };
        if (!s->refused && routes[i].redirect == NULL)
            r->pool = pool_of(m, s, &routes[i]);
    }
}

static int compare_places(const struct proxy_route *a, const struct proxy_route *b)
{
    int order = strcmp(a->route.name, b->route.name);

    return order != 0 ? order : strcmp(a->route.path, b->route.path);
}

static int compare_routes(const void *left, const void *right)
{
    const struct proxy_route *a = left;
    const struct proxy_route *b = right;
    int order = compare_places(a, b);

    return order != 0 ? order : strcmp(a->service->id, b->service->id);
}

static void sort_routes(struct maker *m)
{
    struct proxy_table *t = &m->table;
    size_t kept = 0;

    qsort(t->routes, t->route_count, sizeof(*t->routes), compare_routes);
    for (size_t i = 0; i < t->route_count; i++) {
        const struct proxy_route *r = &t->routes[i];

        if (kept > 0 && compare_places(r, &t->routes[kept - 1]) == 0)
            report(m, r->service->id,
                   arena_printf(m->a, "%s%s has another route", r->route.name, r->route.path));
        else
            t->routes[kept++] = *r;
    }
    t->route_count = kept;
}

/* A wildcard serves the name if that has lost its own route. */
static void add_pause(struct maker *m, const Skep__RoutePause *from)
{
    struct proxy_table *t = &m->table;
    char *name = arena_strdup(m->a, from->name);

    if (route_normalize_name(name, NULL) < 0)
        return;
    const char *wildcard = arena_printf(m->a, "*%s", strchr(name, '.'));
    struct proxy_pause *p = &t->pauses[t->pause_count++];

    p->name = name;
    p->allowed_count = read_subnets(m->a, from->allow, from->n_allow, &p->allowed);
    for (const struct proxy_route *r = t->routes; r < t->routes + t->route_count; r++)
        t->services[r->service - t->services].has_pause |=
            strcmp(r->route.name, name) == 0 || strcmp(r->route.name, wildcard) == 0;
}

/* ---- certificates ---- */

static int compare_name(const void *name, const void *route)
{
    return strcmp(name, ((const struct proxy_route *)route)->route.name);
}

/* Returns the file that a crt-list has for a name, or NULL. */
static const char *served_file(struct arena *a, const char *list, const char *name)
{
    const char *word = arena_printf(a, " %s", name);

    for (const char *at = list; at != NULL && (at = strstr(at, word)) != NULL; at++) {
        if (at[strlen(word)] != ' ' && at[strlen(word)] != '\n')
            continue;
        while (at > list && at[-1] != '\n')
            at--;
        return arena_printf(a, "%.*s", (int)strcspn(at, " "), at);
    }
    return NULL;
}

static void add_for_one_name(struct maker *m, const struct proxy_route *r,
                             struct proxy_certificate c)
{
    c.prefers_http1 = proxy_name_prefers_http1(&m->table, r);
    c.names = arena_dup(m->a, &r->route.name, sizeof(char *));
    c.name_count = 1;
    m->table.certificates[m->table.certificate_count++] = c;
}

static void keep_former(struct maker *m, const struct proxy_route *r,
                        const struct proxy_certificate *rejected)
{
    const char *file = served_file(m->a, m->in->served, r->route.name);
    bool kept = file != NULL && strcmp(file, rejected->file) != 0;

    report(m, r->service->id,
           arena_printf(m->a,
                        "HAProxy cannot load the certificate of %s%s; agentd's log says why. "
                        "Replace the certificate",
                        r->route.name, kept ? ", and serves the former one" : ""));
    if (kept)
        add_for_one_name(
            m, r,
            (struct proxy_certificate){ .index = rejected->index, .former = true, .file = file });
}

static void add_certificates(struct maker *m)
{
    struct proxy_table *t = &m->table;
    Skep__ProxyCertificate **all = m->in->routes->certificates;
    size_t count = m->in->routes->n_certificates;
    const char **names = arena_array(m->a, count + 1, sizeof(*names));

    t->certificates = arena_array(m->a, count + 1, sizeof(*t->certificates));
    for (size_t i = 0; i < count;) {
        uint64_t digest = all[i]->digest;
        struct proxy_certificate c = { .index = i, .names = &names[i] };

        c.file = arena_printf(m->a, "%016" PRIx64 ".pem", digest);
        for (; i < count && all[i]->digest == digest; i++) {
            const struct proxy_route *r =
                bsearch(all[i]->name, t->routes, t->route_count, sizeof(*r), compare_name);

            if (r == NULL)
                continue;
            if (m->in->verdicts[c.index] == PROXY_REJECTED)
                keep_former(m, r, &c);
            else if (proxy_name_prefers_http1(t, r))
                add_for_one_name(m, r, c);
            else
                c.names[c.name_count++] = r->route.name;
        }
        if (c.name_count > 0)
            t->certificates[t->certificate_count++] = c;
    }
}

struct proxy_table proxy_table_make(struct arena *a, const struct proxy_input *in)
{
    const Skep__RoutesResponse *routes = in->routes;
    struct maker m = { .a = a, .in = in, .table.thumbprint = "" };
    struct proxy_table *t = &m.table;
    size_t room = 1;

    for (size_t i = 0; i < routes->n_services; i++) {
        const Skep__HttpsSpec *https = routes->services[i]->https;

        if (https != NULL)
            room += https->n_routes + https->n_redirects;
    }
    m.tasks = arena_array(a, in->backend_count + 1, sizeof(*m.tasks));
    t->services = arena_array(a, routes->n_services + 1, sizeof(*t->services));
    t->routes = arena_array(a, room, sizeof(*t->routes));
    t->refused = arena_array(a, REFUSED_MAX, sizeof(void *));
    for (size_t i = 0; i < routes->n_services; i++)
        add_service(&m, routes->services[i]);
    sort_routes(&m);
    add_certificates(&m);
    t->pauses = arena_array(a, routes->n_pauses + 1, sizeof(*t->pauses));
    for (size_t i = 0; i < routes->n_pauses; i++)
        add_pause(&m, routes->pauses[i]);
    if (routes->settings != NULL) {
        t->trusted_count = read_subnets(a, routes->settings->trusted_proxies,
                                        routes->settings->n_trusted_proxies, &t->trusted);
        t->proxy_protocol = routes->settings->proxy_protocol;
    }
    if (strlen(routes->thumbprint) == THUMBPRINT_CHARS &&
        strspn(routes->thumbprint, BASE64URL) == THUMBPRINT_CHARS)
        t->thumbprint = routes->thumbprint;
    return m.table;
}
