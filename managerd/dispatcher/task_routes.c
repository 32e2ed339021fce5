/* Chooses the routes in a task's network record, and the routed ports that it must open. */
#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "common/model/reason.h"
#include "common/model/route.h"
#include "common/model/service.h"
#include "common/model/service_ports.h"
#include "common/model/task.h"
#include "managerd/dispatcher/internal.h"
#include "managerd/store/levels.h"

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
    routes.task_tls = all->task_tls;
    if (message_equal(&routes.base, (const ProtobufCMessage *)ep->https))
        return false;
    free(ep->https);
    ep->https = (Skep__HttpsSpec *)message_clone(&routes.base);
    return true;
}

bool task_same_closed_ports(const Skep__Task *a, const Skep__Task *b)
{
    size_t count = a->status->n_closed_ports;

    return count == b->status->n_closed_ports &&
           (count == 0 || memcmp(a->status->closed_ports, b->status->closed_ports,
                                 count * sizeof(*a->status->closed_ports)) == 0);
}

/* An older agent does not report closed ports, and below level 6 only the error was stored. */
static bool knows_closed_ports(const struct store *s, const Skep__Task *t)
{
    const Skep__Node *node = store_node(s, t->node_id);

    return node != NULL && level_of_node(node) >= LEVEL_6 &&
           (t->status->n_closed_ports > 0 || t->status->reason != REASON(NOT_READY));
}

/* Finds the task that serves until t runs. */
static const Skep__Task *predecessor(const struct store *s, const Skep__Task *t, bool global)
{
    struct store_iter it;

    for (const Skep__Task *other = global ? store_node_tasks(s, t->node_id, &it)
                                          : store_slot_tasks(s, t->service_id, t->slot, &it);
         other != NULL && (global || other->slot == t->slot); other = store_iter_next(&it)) {
        if (strcmp(other->service_id, t->service_id) == 0 && task_is_wanted(other) &&
            task_serves(other))
            return other;
    }
    return NULL;
}

void assignment_require_ports(const struct store *s, const Skep__ServiceSpec *spec, struct arena *a,
                              Skep__TaskAssignment *as)
{
    if (!service_has_routed_ports(spec) || task_state(as->task) >= SKEP__TASK_STATE__TASK_RUNNING ||
        level_of_cluster(s) < LEVEL_6)
        return;
    const Skep__Task *old = predecessor(s, as->task, service_is_global(spec));
    const Skep__Revision *revision =
        old != NULL && knows_closed_ports(s, old) ? store_task_revision(s, old) : NULL;

    if (revision == NULL || revision->spec == NULL)
        return;
    const Skep__ServiceSpec *old_spec =
        newest_with_ports(store_service(s, old->service_id), revision->spec);
    struct route *routes, *old_routes;
    size_t count = routes_of(a, spec->https, &routes);
    size_t old_count = routes_of(a, old_spec->https, &old_routes);

    as->required_ports = arena_array(a, count, sizeof(*as->required_ports));
    for (size_t i = 0; i < count; i++) {
        uint16_t port = route_port_of_task(&routes[i], old_routes, old_count);

        if (port != 0 &&
            !port_listed(old->status->closed_ports, old->status->n_closed_ports, port) &&
            !port_listed(as->required_ports, as->n_required_ports, routes[i].port))
            as->required_ports[as->n_required_ports++] = routes[i].port;
    }
}
