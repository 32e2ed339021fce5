#include "managerd/model/update_order.h"

#include <string.h>

#include "common/model/node.h"
#include "common/model/requests.h"
#include "common/model/service.h"
#include "common/model/shared_files.h"
#include "managerd/model/constraint.h"
#include "managerd/model/spec.h"
#include "managerd/model/writer.h"
#include "managerd/store/each.h"

static int weight_of(const Skep__Task *t)
{
    if (task_state(t) == SKEP__TASK_STATE__TASK_RUNNING)
        return t->status->n_open_ports > 0 ? 3 : 2;
    return t->running_at != 0 || t->n_awaited_ports > 0;
}

const Skep__Task *update_order_witness(const struct store *s, const Skep__Service *service)
{
    const Skep__Task *best = NULL;
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const Skep__Revision *r = store_task_revision(s, t);

        /* A rollback waits for the ports of its own version, which the failed one may lack. */
        if (t->running_at != 0 && t->status->n_open_ports > 0 && r != NULL &&
            service_specs_agree(r->spec, service->spec))
            return t;
        if (best == NULL || weight_of(t) > weight_of(best) ||
            (weight_of(t) == weight_of(best) && t->meta->created_at > best->meta->created_at))
            best = t;
    }
    return best;
}

/* A declaration of shared files in the `next` spec also covers the tasks that it replaces. */
static const char *obstacle_in(struct arena *a, const struct store *s,
                               const Skep__ServiceSpec *spec, const Skep__ServiceSpec *next)
{
    const Skep__ContainerSpec *c = spec->task->container;

    for (size_t i = 0; i < c->n_mounts; i++) {
        const Skep__Mount *m = c->mounts[i];

        if (m->type != SKEP__MOUNT__TYPE__TMPFS && !m->read_only && !m->volume_shared &&
            shared_files_mount(next, m->source, m->target) == NULL)
            return arena_printf(a, "it can write to %.200s", m->target);
    }
    for (size_t i = 0; spec->endpoint != NULL && i < spec->endpoint->n_ports; i++) {
        const Skep__PortConfig *port = spec->endpoint->ports[i];

        if (port->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_HOST && port->published_port != 0)
            return arena_printf(a, "it has its host's port %u", port->published_port);
    }
    for (size_t i = 0; i < spec->task->n_networks; i++) {
        const Skep__Network *n = (const Skep__Network *)store_get(s, SKEP__KIND__KIND_NETWORK,
                                                                  spec->task->networks[i]->target);

        if (n != NULL && n->spec->driver != NULL && strcmp(n->spec->driver->name, "host") == 0)
            return "it uses its host's network";
    }
    if (spec->task->network_of[0] != '\0')
        return arena_printf(a, "it shares the network of %s", spec->task->network_of);
    if (c->n_devices > 0)
        return "it uses a device of its host";
    return service_spec_address(spec, NULL) != NULL ? "it has a fixed address" : NULL;
}

static bool fills_nodes(const struct store *s, const Skep__ServiceSpec *spec)
{
    const Skep__Placement *p = spec->task->placement;
    uint64_t room = 0;

    if (p == NULL || p->max_replicas == 0 || spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED)
        return false;
    EACH_OBJECT (Skep__Node, n, s, SKEP__KIND__KIND_NODE) {
        if (node_is_ready(n) && node_constraints_match(p, n) &&
            n->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE)
            room += p->max_replicas;
    }
    return room <= spec->replicated->replicas;
}

const char *update_order_obstacle(struct arena *a, const struct store *s,
                                  const Skep__Service *service)
{
    const char *why = obstacle_in(a, s, service->spec, service->spec);
    struct store_iter it;

    /* The old tasks count too: a replica keeps a volume that only its image still names. */
    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL && why == NULL;
         t = store_iter_next(&it)) {
        const Skep__Revision *r = task_has_ended(t) ? NULL : store_task_revision(s, t);

        if (r == NULL)
            continue;
        /* An earlier revision cannot declare what a later one has put there. */
        const Skep__ServiceSpec *declares = service_in_rollback(service) ? r->spec : service->spec;
        const char *path = shared_files_lacking(declares, t->status->volumes, t->status->n_volumes);

        if (path != NULL)
            why = arena_printf(a, "it has a volume at %.200s", path);
        else
            why = obstacle_in(a, s, r->spec, declares);
    }
    if (why != NULL)
        return why;
    if (shared_files_lacking_in(service) != NULL || writer_stops_first(s, service))
        return "it is the only writer of its data";
    if (!service_gets_requests(service->spec, update_order_witness(s, service)))
        return "it was not seen listening on a port, so it may be a worker that must not run twice";
    EACH_OBJECT (Skep__Service, o, s, SKEP__KIND__KIND_SERVICE) {
        if (strcmp(o->spec->task->network_of, service->spec->annotations->name) == 0)
            return "another service shares its network";
    }
    return fills_nodes(s, service->spec) ? "max_replicas_per_node leaves no room for another task"
                                         : NULL;
}

bool update_order_starts_first(const struct store *s, const Skep__Service *service,
                               const Skep__UpdateConfig *config)
{
    CLEANUP_ARENA struct arena a = { 0 };

    if (config->order == SKEP__UPDATE_ORDER__ORDER_AUTO)
        return update_order_obstacle(&a, s, service) == NULL;
    return config->order == SKEP__UPDATE_ORDER__ORDER_START_FIRST;
}
