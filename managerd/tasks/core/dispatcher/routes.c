#include "managerd/tasks/core/dispatcher/routes.h"

#include <stdlib.h>

#include "common/model/level.h"
#include "common/model/route_options.h"
#include "managerd/tasks/core/dispatcher/internal.h"

/* Validation limits the rest of a response to 2 MiB (managerd/requests/core/https.c). */
enum { RESPONSE_PEM_BYTES = 512 << 10 };

static int compare_digests(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

static void add_missing_pems(const struct route_table *t, const Skep__RoutesRequest *req,
                             struct arena *a, Skep__RoutesResponse *out)
{
    uint64_t *known = arena_array(a, req->n_certificates + 1, sizeof(*known));
    size_t bytes = 0;

    for (size_t i = 0; i < req->n_certificates; i++)
        known[i] = req->certificates[i];
    qsort(known, req->n_certificates, sizeof(*known), compare_digests);
    out->certificates =
        arena_dup(a, out->certificates, out->n_certificates * sizeof(Skep__ProxyCertificate *));
    for (size_t i = 0; i < out->n_certificates; i++) {
        const Skep__ProxyCertificate *c = out->certificates[i];

        if (bsearch(&c->digest, known, req->n_certificates, sizeof(*known), compare_digests) !=
            NULL)
            continue;
        if (bytes >= RESPONSE_PEM_BYTES) {
            out->more = true;
            return;
        }
        out->certificates[i] = arena_dup(a, c, sizeof(*c));
        out->certificates[i]->pem = t->pems[i];
        bytes += t->pems[i].len;
    }
}

int dispatcher_routes(struct dispatcher *d, const struct dispatcher_call *c,
                      const Skep__RoutesRequest *req, Skep__RoutesResponse *ret, struct err *e)
{
    if (session_check(d, c, req->session_id, e) == NULL)
        return -ERR_STALE;
    (void)dispatcher_routes_digest(d, c->env->store); /* it brings the table up to date */
    *ret = d->routes.response;
    if (ret->n_certificates > 0)
        add_missing_pems(&d->routes, req, c->arena, ret);
    return 0;
}

/* Those agents answer 503 for a service that has an allowed address which they cannot read. */
void dispatcher_routes_fit(struct arena *a, uint32_t agent_level, Skep__RoutesResponse *response)
{
    if (agent_level >= LEVEL_6 || response->n_services == 0)
        return;
    Skep__ProxyService **services =
        arena_dup(a, response->services, response->n_services * sizeof(Skep__ProxyService *));
    char *unreadable = arena_strdup(a, "nobody");

    for (size_t i = 0; i < response->n_services; i++) {
        if (route_option_of_level_6(services[i]->https) == NULL)
            continue;
        services[i] = arena_dup(a, services[i], sizeof(*services[i]));
        services[i]->https = arena_dup(a, services[i]->https, sizeof(*services[i]->https));
        services[i]->https->allow = arena_dup(a, &unreadable, sizeof(unreadable));
        services[i]->https->n_allow = 1;
    }
    response->services = services;
}
