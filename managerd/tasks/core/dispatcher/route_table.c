/* Builds the table of routes and its digest, when they are needed after a change. */
#include <stdlib.h>
#include <string.h>

#include "common/hash.h"
#include "common/message.h"
#include "common/model/record_digest.h"
#include "common/text_match.h"
#include "managerd/model/route_pauses.h"
#include "managerd/model/route_users.h"
#include "managerd/model/routes.h"
#include "managerd/tasks/core/dispatcher/internal.h"
#include "managerd/tasks/core/dispatcher/routes.h"

/* Debian 12's git cannot push safely by HTTP/2 (agentd/https/proxy/README.md), and a proxy learns
 * of the client only after the handshake. So the image decides. The service may be NULL. */
static bool serves_git(const Skep__Service *service)
{
    static const char *const programs[] = { "gitea", "forgejo", "gogs", "gitlab-ce", "gitlab-ee" };

    if (service == NULL || !routes_in_spec(service->spec))
        return false;
    const char *image = service->spec->task->container->image;
    const char *slash = strrchr(image, '/');

    for (size_t i = 0; i < ARRAY_LEN(programs); i++) {
        const char *rest = text_after(slash != NULL ? slash + 1 : image, programs[i]);

        if (rest != NULL && strcspn(rest, ":@") == 0)
            return true;
    }
    return false;
}

static ProtobufCBinaryData page_text(const struct store *s, const char *name)
{
    const Skep__Config *page = routes_page(s, name);

    return page != NULL ? page->spec->data : (ProtobufCBinaryData){ 0 };
}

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
        entry.https = arena_dup(&t->arena, service->spec->https, sizeof(*entry.https));
        if (entry.https->http2 == SKEP__HTTPS_SPEC__HTTP2__HTTP2_UNLESS_GIT && serves_git(service))
            entry.https->http2 = SKEP__HTTPS_SPEC__HTTP2__HTTP2_NEVER;
        const Skep__Secret *users = routes_secret(s, entry.https->basic_auth);

        if (users != NULL && route_users_read(&t->arena, users->spec->data, &entry, NULL) < 0)
            entry.n_users = 0; /* nobody is admitted */
        entry.error_page = page_text(s, entry.https->error_page);
        entry.maintenance_page = page_text(s, entry.https->maintenance_page);
        out->services[out->n_services++] =
            (Skep__ProxyService *)message_clone_arena(&t->arena, &entry.base);
    }
}

static void add_certificate(struct route_table *t, const char *name, ProtobufCBinaryData pem)
{
    Skep__RoutesResponse *out = &t->response;
    Skep__ProxyCertificate *c = MESSAGE_NEW(&t->arena, proxy_certificate);

    c->name = (char *)name;
    c->digest = hash_bytes(pem.data, pem.len, 0);
    t->pems[out->n_certificates] = pem;
    out->certificates[out->n_certificates++] = c;
}

static void add_certificates(struct route_table *t, const struct routed_name *names, size_t count)
{
    ProtobufCBinaryData pem = { 0 };

    t->response.certificates = arena_array(&t->arena, count, sizeof(Skep__ProxyCertificate *));
    t->pems = arena_array(&t->arena, count, sizeof(*t->pems));
    for (size_t i = 0; i < count; i++) {
        /* Many names may share a secret, whose text is then made once. */
        if (i == 0 || names[i].secret == NULL || names[i].secret != names[i - 1].secret)
            pem = routes_pem(&t->arena, &names[i]);
        if (pem.len > 0)
            add_certificate(t, names[i].name, pem);
    }
}

/* An outer proxy may pass the CA's challenge on by TLS, and then needs some certificate for the
 * name. That of a wildcard serves it better, and a wildcard itself is proved by DNS. */
static void add_temporary_certificates(struct route_table *t, struct routed_name *names,
                                       size_t count, char *pem)
{
    CLEANUP_ARENA struct arena a = { 0 };

    for (size_t i = 0; i < count; i++) {
        const struct routed_name *n = &names[i];

        if (n->name[0] == '*' || n->secret_name[0] != '\0' || routes_pem(&a, n).len > 0)
            continue;
        const struct routed_name *wildcard = routes_find_name(
            names, count, arena_printf(&a, "*%s", n->name + strcspn(n->name, ".")));

        if (wildcard == NULL || routes_pem(&a, wildcard).len == 0)
            add_certificate(t, n->name, (ProtobufCBinaryData){ strlen(pem), (uint8_t *)pem });
    }
}

/* The table borrows only from secrets, because any change of one makes it stale. */
static void build_table(struct route_table *t, const struct store *s, char *temporary_site)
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
    out->n_pauses = route_pauses_list(&t->arena, s, &out->pauses);
    out->settings = MESSAGE_NEW(&t->arena, https_settings);
    if (cluster != NULL && cluster->spec != NULL && cluster->spec->https != NULL)
        out->settings =
            (Skep__HttpsSettings *)message_clone_arena(&t->arena, &cluster->spec->https->base);
    if (cluster != NULL && cluster->acme_account != NULL)
        out->thumbprint = arena_strdup(&t->arena, cluster->acme_account->thumbprint);
    out->digest = record_digest(&out->base) | 1; /* 0 means that there are no routes */
    /* Each leader has another one, which is no reason for the proxies to reload. */
    if (temporary_site != NULL)
        add_temporary_certificates(t, names, count, temporary_site);
}

void dispatcher_set_temporary_site(struct dispatcher *d, char *pem)
{
    route_table_clear(&d->routes);
    free(d->temporary_site);
    d->temporary_site = pem;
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
    if (routes_touched(ev) || ev->kind == SKEP__KIND__KIND_CONFIG || /* it may hold a page */
        (ev->kind == SKEP__KIND__KIND_SERVICE && serves_git((const Skep__Service *)ev->before) !=
                                                     serves_git((const Skep__Service *)ev->after)))
        t->current = false;
}

uint64_t dispatcher_routes_digest(struct dispatcher *d, const struct store *s)
{
    uint64_t before = d->routes.response.digest;

    if (!d->routes.current)
        build_table(&d->routes, s, d->temporary_site);
    d->routes.current = d->leading; /* only a leader hears of changes */
    if (d->routes.response.digest != before)
        d->wake_all = true;
    return d->routes.response.digest;
}
