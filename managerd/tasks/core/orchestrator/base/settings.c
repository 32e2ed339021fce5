/* Tells how a service's settings let one of its tasks take over from another. */
#include <string.h>

#include "common/model/compose_rules.h"
#include "common/model/service.h"
#include "common/model/service_ports.h"
#include "managerd/model/spec.h"
#include "managerd/model/update_order.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/core/orchestrator/base/base.h"

const Skep__UpdateConfig *settings_of_update(const struct pass *p)
{
    static const Skep__UpdateConfig fallback = {
        .base = PROTOBUF_C_MESSAGE_INIT(&skep__update_config__descriptor), .parallelism = 1
    };
    const Skep__UpdateStatus *u = p->service->update_status;
    bool back = u != NULL && (u->state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED ||
                              u->state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_PAUSED);
    const Skep__UpdateConfig *c = back ? p->service->spec->rollback : p->service->spec->update;

    return c != NULL ? c : &fallback;
}

/* An older leader would start a held-back successor beside the old task. */
bool settings_allow_handover(const struct pass *p)
{
    return level_of_cluster(p->env->store) >= LEVEL_4;
}

static bool is_fixed_host_port(const Skep__PortConfig *port)
{
    return port->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_HOST && port->published_port != 0;
}

static bool has_host_port(const Skep__EndpointSpec *ep, const Skep__PortConfig *like)
{
    for (size_t i = 0; ep != NULL && i < ep->n_ports; i++) {
        const Skep__PortConfig *port = ep->ports[i];

        if (is_fixed_host_port(port) &&
            (like == NULL ||
             (port->protocol == like->protocol && port->published_port == like->published_port)))
            return true;
    }
    return false;
}

bool settings_may_collide(const Skep__ServiceSpec *spec)
{
    return has_host_port(spec->endpoint, NULL) || service_reserves(spec);
}

bool settings_share_host_port(const Skep__EndpointSpec *a, const Skep__EndpointSpec *b)
{
    for (size_t i = 0; a != NULL && i < a->n_ports; i++) {
        if (is_fixed_host_port(a->ports[i]) && has_host_port(b, a->ports[i]))
            return true;
    }
    return false;
}

bool settings_start_first(const struct pass *p)
{
    return !p->stops_first &&
           (settings_of_update(p)->order == SKEP__UPDATE_ORDER__ORDER_START_FIRST ||
            p->auto_starts_first);
}

bool settings_hold_back(const struct pass *p)
{
    return !settings_start_first(p) ||
           (settings_allow_handover(p) && settings_may_collide(p->service->spec));
}

/* Bind mounts count too: they are the usual way to reach shared storage. */
bool settings_write_volume(const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *c = spec->task->container;

    for (size_t i = 0; c != NULL && i < c->n_mounts; i++) {
        if (c->mounts[i]->type != SKEP__MOUNT__TYPE__TMPFS && !c->mounts[i]->read_only)
            return true;
    }
    return false;
}

/* Tells whether a task may write to storage that no other task of the service uses. */
static bool writes_alone(const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *c = spec->task->container;

    for (size_t i = 0; c != NULL && i < c->n_mounts; i++) {
        const Skep__Mount *m = c->mounts[i];

        if (m->type != SKEP__MOUNT__TYPE__TMPFS && !m->read_only && !m->volume_shared &&
            m->source[0] != '\0' &&
            (spec->replicated->replicas == 1 || strstr(m->source, "{{") != NULL))
            return true;
    }
    return false;
}

static void read_revision(struct pass *p, const Skep__Service *view)
{
    p->single_writer |= writer_is_single(p->env->store, view);
    p->stops_first |= writer_stops_first(p->env->store, view);
}

static bool declares_shared(const Skep__ServiceSpec *spec)
{
    const Skep__ContainerSpec *c = spec->task->container;

    for (size_t i = 0; c != NULL && i < c->n_mounts; i++) {
        if (c->mounts[i]->volume_shared)
            return true;
    }
    return false;
}

/* The revision that a rollback returns to cannot declare what a later one has put there. */
static void read_revisions_left(struct pass *p)
{
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(p->env->store, p->service_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const Skep__Revision *r = task_has_ended(t) ? NULL : store_task_revision(p->env->store, t);

        if (r != NULL && t->spec_version != p->service->meta->spec_version)
            read_revision(p, service_at_revision(p, r));
    }
}

void settings_read(struct pass *p)
{
    uint64_t current = p->service->meta->spec_version, last = current;
    struct store_iter it;

    read_revision(p, p->service);
    if (service_in_rollback(p->service) && declares_shared(p->service->spec))
        read_revisions_left(p);
    p->auto_starts_first =
        settings_of_update(p)->order == SKEP__UPDATE_ORDER__ORDER_AUTO &&
        update_order_starts_first(p->env->store, p->service, settings_of_update(p));
    if (!p->frozen && !service_is_paused(p->service))
        return;
    /* Slots keep older revisions now, whose data needs protection even if the new one has none. */
    for (const Skep__Task *t = store_service_tasks(p->env->store, p->service_id, &it); t != NULL;
         t = store_iter_next(&it)) {
        bool unseen = task_is_wanted(t) && t->spec_version != current && t->spec_version != last;
        const Skep__Revision *r = unseen ? store_task_revision(p->env->store, t) : NULL;

        if (r == NULL)
            continue;
        const Skep__Service *view = service_at_revision(p, r);
        last = t->spec_version;
        read_revision(p, view);
        if (view->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED &&
            writes_alone(view->spec) &&
            r->spec->update->order != SKEP__UPDATE_ORDER__ORDER_START_FIRST)
            p->older_runs_alone = true;
    }
}

/* The lowest numbers have had their data for longest, and Compose keeps them too. */
bool settings_keep_low_slots(const struct pass *p)
{
    return !service_is_global(p->service->spec) &&
           (compose_rules_apply(p->service->spec) || volume_keeps_slots(p->env->store, p->service));
}

bool settings_forbid_overlap(const struct pass *p)
{
    return p->single_writer || p->stops_first || p->older_runs_alone ||
           service_spec_address(p->service->spec, NULL) != NULL;
}

bool settings_allow_overlap(const struct pass *p)
{
    const Skep__ServiceSpec *spec = p->service->spec;

    if (settings_forbid_overlap(p) || spec->task->network_of[0] != '\0')
        return false;
    if (settings_start_first(p))
        return true;
    /* Stop-first is the default order, so it does not say that an overlap does harm. But a single
     * replica without clients may be a scheduler or a migration, which must not run twice. */
    return !writes_alone(spec) &&
           (spec->replicated->replicas > 1 || service_has_routed_ports(spec) ||
            (spec->endpoint != NULL && spec->endpoint->n_ports > 0));
}
