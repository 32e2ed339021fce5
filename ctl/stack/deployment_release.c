/* Lets a route, or a project's published port, move between the services of one deployment. The
 * managers accept one owner at a time, and the services are sent in the order of their
 * dependencies. An owner that comes after its successor therefore gives it up beforehand. */
#include <string.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/route.h"
#include "ctl/ops/service.h"
#include "ctl/stack/deployment.h"
#include "ctl/watch/watch.h"

enum { LOOK_MS = 50, FREED_MS = 10 * 1000 };

static bool collides(const struct route *held, const Skep__HttpsSpec *wanted)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct route *routes = NULL;
    size_t count = routes_of(&a, wanted, &routes);

    for (size_t i = 0; i < count; i++) {
        if (strcmp(routes[i].name, held->name) != 0)
            continue;
        if (strcmp(routes[i].path, held->path) == 0 || routes[i].redirect != NULL ||
            held->redirect != NULL)
            return true;
    }
    return false;
}

/* Removes the routes or redirects that collide with those of the services before the owner. */
static void remove_taken(const struct stack_plan *plan, size_t owner, size_t *count, char **texts)
{
    CLEANUP_ARENA struct arena a = { 0 };
    size_t kept = 0;

    for (size_t i = 0; i < *count; i++) {
        struct route held;
        bool valid = route_parse(&a, texts[i], &held, NULL) == 0 ||
                     route_parse_redirect(&a, texts[i], &held, NULL) == 0;
        bool taken = false;

        for (size_t k = 0; valid && !taken && k < owner; k++)
            taken = collides(&held, plan->services.items[k]->https);
        if (!taken)
            texts[kept++] = texts[i];
    }
    *count = kept;
}

static bool remove_routes(const struct stack_plan *plan, size_t owner, Skep__ServiceSpec *spec)
{
    Skep__HttpsSpec *https = spec->https;

    if (https == NULL)
        return false;
    size_t before = https->n_routes + https->n_redirects;

    remove_taken(plan, owner, &https->n_routes, https->routes);
    remove_taken(plan, owner, &https->n_redirects, https->redirects);
    if (https->n_routes + https->n_redirects == 0)
        spec->https = NULL;
    return https->n_routes + https->n_redirects < before;
}

/* Two services can have the same port with `mode: host`, on different nodes. */
static bool wants_port(const Skep__EndpointSpec *wanted, const Skep__PortConfig *held)
{
    for (size_t i = 0; wanted != NULL && held->published_port != 0 && i < wanted->n_ports; i++) {
        const Skep__PortConfig *p = wanted->ports[i];

        if (p->published_port == held->published_port && p->protocol == held->protocol &&
            (p->publish_mode != SKEP__PUBLISH_MODE__PUBLISH_HOST ||
             held->publish_mode != SKEP__PUBLISH_MODE__PUBLISH_HOST))
            return true;
    }
    return false;
}

static bool remove_ports(const struct stack_plan *plan, size_t owner, Skep__EndpointSpec *held)
{
    size_t kept = 0;

    if (held == NULL || !compose_rules_apply(plan->services.items[owner]))
        return false;
    size_t before = held->n_ports;

    for (size_t i = 0; i < before; i++) {
        bool taken = false;

        for (size_t k = 0; !taken && k < owner; k++)
            taken = wants_port(plan->services.items[k]->endpoint, held->ports[i]);
        if (!taken)
            held->ports[kept++] = held->ports[i];
    }
    held->n_ports = kept;
    return kept < before;
}

static int look_at_ports(struct watch *w, struct context *scratch, struct err *e)
{
    const Skep__Service *sent = w->ctx;
    Skep__Service *now = NULL;
    int rc = service_get(scratch, sent->id, &now, e);

    w->done = rc == 0 &&
              (now->endpoint == NULL || now->endpoint->n_ports <= sent->spec->endpoint->n_ports);
    return rc;
}

/* The allocator gives a service all its ports or none. If it saw only the final specs of a swap,
 * each service would keep its old port and wait for the other's. */
static int await_freed_ports(struct ctl *c, Skep__Service *sent, struct err *e)
{
    struct watch w = { .look = look_at_ports,
                       .ctx = sent,
                       .pause_ms = LOOK_MS,
                       .deadline_ms = client_now_ms(c->client) + FREED_MS };
    int rc = watch_run(ctl_context(c), &w, e, "%s to give up its ports", service_name(sent));

    return rc == WATCH_TIMED_OUT ? w.outage : rc;
}

static int release(const struct deployment *d, size_t index, struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    const char *name = d->plan.services.items[index]->annotations->name;
    const Skep__Service *there = deployment_find(d, name);

    if (there == NULL)
        return 0;
    Skep__Service *s = (Skep__Service *)message_clone_arena(&c->arena, &there->base);
    bool routes = remove_routes(&d->plan, index, s->spec);
    bool ports = remove_ports(&d->plan, index, s->spec->endpoint);

    if (routes)
        (void)fprintf(c->out, "Moving routes away from service %s\n", name);
    if (ports)
        (void)fprintf(c->out, "Moving ports away from service %s\n", name);
    int rc = routes || ports ? service_send_spec(ctl_context(c), s, e) : 0;

    if (rc == 0 && ports && !client_is_dry(c->client))
        rc = await_freed_ports(c, s, e);
    return rc < 0 ? err_wrap(e, rc, "failed to update service %s", name) : 0;
}

int deployment_release(const struct deployment *d, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < d->plan.services.count; i++)
        rc = release(d, i, e);
    return rc;
}
