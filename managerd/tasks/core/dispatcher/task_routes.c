/* Chooses the routes in a task's network record. */
#include <stdlib.h>
#include <string.h>

#include "common/message.h"
#include "common/model/service_ports.h"
#include "managerd/tasks/core/dispatcher/internal.h"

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
