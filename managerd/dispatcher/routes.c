#include "managerd/dispatcher/routes.h"

#include <stdlib.h>

#include "common/hash.h"
#include "common/message.h"
#include "common/model/record_digest.h"
#include "common/model/service_ports.h"
#include "managerd/dispatcher/internal.h"
#include "managerd/store/route_users.h"
#include "managerd/store/routes.h"

/* Validation limits the rest of a response to 2 MiB (managerd/control/https.c). */
enum { RESPONSE_PEM_BYTES = 512 << 10 };

/* ---- the table ---- */

static void add_services(struct route_table *t, const struct store *s)
{
    Skep__RoutesResponse *out = &t->response;

    out->services = arena_array(&t->arena, store_count(s, SKEP__KIND__KIND_SERVICE),
                                sizeof(Skep__ProxyService *));
    for (const ProtobufCMessage *o = store_first(s, SKEP__KIND__KIND_SERVICE); o != NULL;
         o = store_next(s, o)) {
        const Skep__Service *service = (const Skep__Service *)o;
        Skep__ProxyService entry = SKEP__PROXY_SERVICE__INIT;

        if (!routes_in_spec(service->spec))
            continue;
        entry.id = service->id;
        entry.https = service->spec->https;
        const Skep__Secret *users = routes_secret(s, entry.https->basic_auth);

        if (users != NULL && route_users_read(&t->arena, users->spec->data, &entry, NULL) < 0)
            entry.n_users = 0; /* nobody is admitted */
        out->services[out->n_services++] =
            (Skep__ProxyService *)message_clone_arena(&t->arena, &entry.base);
    }
}

static void add_certificates(struct route_table *t, const struct routed_name *names, size_t count)
{
    Skep__RoutesResponse *out = &t->response;

    out->certificates = arena_array(&t->arena, count, sizeof(Skep__ProxyCertificate *));
    t->pems = arena_array(&t->arena, count, sizeof(*t->pems));
    for (size_t i = 0; i < count; i++) {
        ProtobufCBinaryData pem = routes_pem(&t->arena, &names[i]);

        if (pem.len == 0)
            continue;
        Skep__ProxyCertificate *c = MESSAGE_NEW(&t->arena, proxy_certificate);

        c->name = (char *)names[i].name;
        c->digest = hash_bytes(pem.data, pem.len, 0);
        t->pems[out->n_certificates] = pem;
        out->certificates[out->n_certificates++] = c;
    }
}

/* The table borrows only from secrets, because any change of one makes it stale. */
static void build_table(struct route_table *t, const struct store *s)
{
    const Skep__Cluster *cluster = store_cluster(s);
    Skep__RoutesResponse *out = &t->response;
    struct routed_name *names;

    route_table_clear(t);
    t->current = true;
    size_t count = routes_names(&t->arena, s, &names);

    if (count == 0)
        return;
    add_services(t, s);
    add_certificates(t, names, count);
    out->settings = MESSAGE_NEW(&t->arena, https_settings);
    if (cluster != NULL && cluster->spec != NULL && cluster->spec->https != NULL)
        out->settings =
            (Skep__HttpsSettings *)message_clone_arena(&t->arena, &cluster->spec->https->base);
    if (cluster != NULL && cluster->acme_account != NULL)
        out->thumbprint = arena_strdup(&t->arena, cluster->acme_account->thumbprint);
    out->digest = record_digest(&out->base) | 1; /* 0 means that there are no routes */
}

void route_table_clear(struct route_table *t)
{
    arena_deinit(&t->arena);
    *t = (struct route_table){ .response = SKEP__ROUTES_RESPONSE__INIT };
}

void route_table_note(struct route_table *t, const struct store_event *ev)
{
    if (t->response.digest == 0 && ev->kind != SKEP__KIND__KIND_SERVICE)
        return;
    if (routes_touched(ev))
        t->current = false;
}

uint64_t dispatcher_routes_digest(struct dispatcher *d, const struct store *s)
{
    uint64_t before = d->routes.response.digest;

    if (!d->routes.current)
        build_table(&d->routes, s);
    d->routes.current = d->leading; /* only a leader hears of changes */
    if (d->routes.response.digest != before)
        d->wake_all = true;
    return d->routes.response.digest;
}

/* ---- an agent's request ---- */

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

/* ---- a task's routes ---- */

/* Names change without new tasks, so a task's own revision may lack the names that it serves. */
static const Skep__ServiceSpec *newest_with_ports(const Skep__Service *service,
                                                  const Skep__ServiceSpec *own)
{
    if (service == NULL)
        return own;
    if (service_same_routed_ports(service->spec, own))
        return service->spec;
    if (service->previous_spec != NULL && service_same_routed_ports(service->previous_spec, own))
        return service->previous_spec;
    return own;
}

bool endpoint_set_routes(struct endpoint *ep, const Skep__Service *service)
{
    Skep__HttpsSpec routes = SKEP__HTTPS_SPEC__INIT;

    if (ep->revision == NULL || !service_has_routed_ports(ep->revision->spec))
        return false;
    const Skep__HttpsSpec *all = newest_with_ports(service, ep->revision->spec)->https;

    routes.n_routes = all->n_routes;
    routes.routes = all->routes;
    if (message_equal(&routes.base, (const ProtobufCMessage *)ep->https))
        return false;
    free(ep->https);
    ep->https = (Skep__HttpsSpec *)message_clone(&routes.base);
    return true;
}
