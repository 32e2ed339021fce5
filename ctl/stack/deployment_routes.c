/* Lets a route move between the services of one deployment. The managers accept one owner at a
 * time, and the services are sent in the order of their dependencies. An owner that comes after its
 * successor therefore gives the route up beforehand. */
#include <string.h>

#include "common/message.h"
#include "common/model/route.h"
#include "ctl/ops/service.h"
#include "ctl/stack/deployment.h"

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

static int release_routes(const struct deployment *d, size_t index, struct err *e)
{
    struct ctl *c = d->plan.stack.ctl;
    const char *name = d->plan.services.items[index]->annotations->name;
    const Skep__Service *there = deployment_find(d, name);

    if (there == NULL || there->spec->https == NULL)
        return 0;
    Skep__Service *s = (Skep__Service *)message_clone_arena(&c->arena, &there->base);
    Skep__HttpsSpec *https = s->spec->https;

    remove_taken(&d->plan, index, &https->n_routes, https->routes);
    remove_taken(&d->plan, index, &https->n_redirects, https->redirects);
    if (message_equal(&https->base, &there->spec->https->base))
        return 0;
    if (https->n_routes + https->n_redirects == 0)
        s->spec->https = NULL;
    (void)fprintf(c->out, "Moving routes away from service %s\n", name);
    int rc = service_send_spec(ctl_context(c), s, e);

    return rc < 0 ? err_wrap(e, rc, "failed to update service %s", name) : 0;
}

int deployment_release_routes(const struct deployment *d, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < d->plan.services.count; i++)
        rc = release_routes(d, i, e);
    return rc;
}
