/* Imports services as stopped ones that name the present nodes, with their completed tasks. */
#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "common/model/compose_rules.h"
#include "common/model/service.h"
#include "common/model/title.h"
#include "common/text_list.h"
#include "managerd/backups/core/identity.h"
#include "managerd/backups/core/import/internal.h"
#include "managerd/backups/core/revisions.h"
#include "managerd/model/constraint.h"
#include "managerd/model/container_spec.h"
#include "managerd/model/hostnames.h"
#include "managerd/model/release.h"
#include "managerd/model/secret_rollout.h"
#include "managerd/model/spec.h"
#include "managerd/model/validation/validate.h"
#include "managerd/model/way_back.h"
#include "managerd/store/levels.h"
#include "managerd/store/secret_versions.h"

void import_choose_services(struct import *im)
{
    im->services =
        arena_array(im->arena, store_count(im->former, KIND(SERVICE)) + 1, sizeof(*im->services));
    EACH_OBJECT (Skep__Service, former, im->former, KIND(SERVICE)) {
        const Skep__ServiceSpec *serving = backup_serving_spec(im->former, former);
        Skep__ServiceSpec *spec = former->spec;

        if (compose_label(spec, COMPOSE_LABEL_ONE_OFF) != NULL ||
            !(import_is_whole(im) || file_stack_has(im->stack, spec->annotations)))
            continue;
        if (serving != spec) {
            spec = import_copy(im, serving);
            if (spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED)
                spec->replicated = former->spec->replicated;
            import_note(im, "service %s comes back as it was before its unfinished update",
                        spec->annotations->name);
        }
        im->services[im->service_count++] =
            (struct import_service){ .former = former, .spec = spec };
    }
}

struct import_service *import_find_service(const struct import *im, const char *name)
{
    for (size_t i = 0; i < im->service_count; i++) {
        if (strcmp(im->services[i].spec->annotations->name, name) == 0)
            return &im->services[i];
    }
    return NULL;
}

/* ---- nodes ---- */

static size_t hosts_on(const struct import *im, const Skep__Node *node)
{
    size_t count = 0;

    for (size_t i = 0; i < im->host_count; i++)
        count += im->hosts[i].node == node;
    return count;
}

static void map_constraint(struct import *im, const Skep__ServiceSpec *spec, Skep__Constraint *c)
{
    const struct node_rule rule = node_rule_compile(c);
    const char *bound_to = compose_label(spec, BINDS_LABEL_NODE);

    if (rule.property != NODE_PROPERTY_ID && rule.property != NODE_PROPERTY_HOSTNAME)
        return;
    const Skep__Node *node = import_node_for(im, c->value);

    /* A node that also stands for other hosts is not ruled out. */
    if (node == NULL || (c->not_equal && hosts_on(im, node) > 1))
        return;
    const char *value = node_property_value(node, rule.property, "");

    if (strcasecmp(value, c->value) == 0)
        return;
    if (bound_to == NULL || strcmp(bound_to, c->value) != 0)
        import_note(
            im,
            "a constraint of service %s now names %s instead of %s; change that in its file too",
            spec->annotations->name, value, c->value);
    c->value = (char *)value;
}

static void map_placement(struct import *im, Skep__ServiceSpec *spec)
{
    const Skep__Placement *p = spec->task->placement;
    Skep__KeyValue *id = import_find_label(spec->annotations, BINDS_LABEL_NODE);
    Skep__KeyValue *hostname = import_find_label(spec->annotations, BINDS_LABEL_HOSTNAME);
    const Skep__Node *node = id != NULL ? import_node_for(im, id->value) : NULL;

    for (size_t i = 0; i < p->n_constraints; i++)
        map_constraint(im, spec, p->constraints[i]);
    for (size_t i = 0; i < p->n_soft_constraints; i++)
        map_constraint(im, spec, p->soft_constraints[i]);
    if (node == NULL)
        return;
    id->value = node->id;
    if (hostname != NULL)
        hostname->value = (char *)object_name(&node->base);
}

/* On the new hosts, a service's constraints may allow others than the one with its folders. */
static void tie_to_folders(struct import *im, const Skep__Service *former, Skep__ServiceSpec *spec)
{
    Skep__Placement *p = spec->task->placement;
    const char *tied_id = backup_tied_node_id(im->trial, spec);

    if (service_is_global(spec))
        return;
    for (const struct backup_item *it = im->items.items; it < im->items.items + im->items.count;
         it++) {
        const Skep__Node *node = import_node_for(im, it->node_id);

        if (it->item->type != SKEP__BACKUP_ITEM__TYPE__FOLDER || node == NULL ||
            !text_list_has(it->service_ids, it->service_count, former->id))
            continue;
        if (tied_id != NULL && strcmp(tied_id, node->id) == 0)
            return;
        Skep__Constraint *c = MESSAGE_NEW(im->arena, constraint);

        c->key = (char *)"node.hostname";
        c->value = (char *)object_name(&node->base);
        LIST_ADD(im->arena, p->n_constraints, p->constraints, c);
        import_note(im,
                    "service %s gets the constraint node.hostname==%s, because %s is there; add "
                    "that to its file too",
                    spec->annotations->name, c->value, it->item->name);
        return;
    }
}

static void note_misfit(struct import *im, const Skep__ServiceSpec *spec)
{
    const Skep__Placement *p = spec->task->placement;
    uint64_t node_count = 0, per_node = p->max_replicas;

    EACH_OBJECT (Skep__Node, node, im->trial, KIND(NODE)) {
        if (import_node_is_usable(node) && node_constraints_match(p, node) &&
            node_platform_match(p, node))
            node_count++;
    }
    for (size_t i = 0; i < spec->endpoint->n_ports; i++) {
        const Skep__PortConfig *port = spec->endpoint->ports[i];

        if (port->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_HOST && port->published_port != 0)
            per_node = 1;
    }
    if (node_count == 0)
        import_note(im, "no node meets the constraints and platforms of service %s",
                    spec->annotations->name);
    else if (spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED && per_node > 0 &&
             spec->replicated->replicas > node_count * per_node)
        import_note(im,
                    "the nodes have room for %" PRIu64 " of the %" PRIu64
                    " replicas of service %s; add nodes, or scale it down",
                    node_count * per_node, spec->replicated->replicas, spec->annotations->name);
}

/* ---- services ---- */

static void map_reference(struct import *im, Skep__Kind kind, char **id)
{
    const ProtobufCMessage *former = store_get(im->former, kind, *id);
    const ProtobufCMessage *present = former != NULL ? import_counterpart(im, former) : NULL;

    if (present != NULL)
        *id = (char *)object_id(present);
}

static Skep__ServiceSpec *mapped_spec(struct import *im, const Skep__ServiceSpec *former)
{
    Skep__ServiceSpec *spec = import_copy(im, former);

    for (size_t i = 0; i < spec->task->n_networks; i++)
        map_reference(im, KIND(NETWORK), &spec->task->networks[i]->target);
    for (size_t i = 0; i < file_use_count(spec); i++) {
        const struct file_use use = file_use_at(spec, i);

        map_reference(im, use.kind, use.id);
    }
    map_placement(im, spec);
    return spec;
}

/* Ports that the allocator chose stay the same, unless another service may have got them since. */
static Skep__Endpoint *endpoint_of(struct import *im, const struct import_service *s)
{
    Skep__Endpoint *endpoint = MESSAGE_NEW(im->arena, endpoint);

    endpoint->spec = s->spec->endpoint;
    if (!endpoint_has_ingress(endpoint->spec)) {
        endpoint->ports = endpoint->spec->ports;
        endpoint->n_ports = endpoint->spec->n_ports;
    } else if (import_is_whole(im) && s->former->endpoint != NULL) {
        *endpoint = *s->former->endpoint;
        endpoint->n_virtual_ips = endpoint->n_replica_addresses = endpoint->n_wished_addresses = 0;
        endpoint->wished_addresses = NULL;
    }
    return endpoint;
}

static void wish_address(struct import *im, Skep__Endpoint *to, uint64_t slot, char *network_id,
                         char *address)
{
    Skep__ReplicaAddress *wish = MESSAGE_NEW(im->arena, replica_address);

    wish->slot = slot;
    wish->network_id = network_id;
    wish->address = address;
    map_reference(im, KIND(NETWORK), &wish->network_id);
    LIST_ADD(im->arena, to->n_wished_addresses, to->wished_addresses, wish);
}

/* Gives the replicas the hostnames and addresses that their data may name. Other services wish for
 * their virtual addresses too, or they would take those of replicas. */
static void keep_identities(struct import *im, const struct import_service *s, Skep__Service *to)
{
    const Skep__Endpoint *was = s->former->endpoint;

    if (level_of_cluster(im->trial) < LEVEL_6)
        return;
    for (size_t i = 0; was != NULL && i < was->n_virtual_ips; i++)
        wish_address(im, to->endpoint, 0, was->virtual_ips[i]->network_id,
                     was->virtual_ips[i]->address);
    for (size_t i = 0; was != NULL && i < was->n_replica_addresses; i++) {
        const Skep__ReplicaAddress *r = was->replica_addresses[i];

        wish_address(im, to->endpoint, r->slot, r->network_id, r->address);
    }
    for (uint64_t slot = 1; hostnames_are_kept(to->spec, slot); slot++) {
        const char *name = hostnames_find(s->former, slot, container_spec_digest(s->spec));

        if (name != NULL)
            (void)hostnames_put(im->arena, to, slot, container_spec_digest(to->spec), name);
    }
}

void import_service(struct import *im, const void *object)
{
    const Skep__Service *former = import_copy(im, object);
    const Skep__Service *present = import_counterpart(im, former);
    const char *name = object_name(object);
    const struct import_service *s = import_find_service(im, name);
    Skep__Service service = SKEP__SERVICE__INIT;

    if (s == NULL || im->only_data)
        return;
    service.spec = mapped_spec(im, s->spec);
    tie_to_folders(im, former, service.spec);
    note_misfit(im, service.spec);
    if (present != NULL) {
        if (strcmp(present->id, former->id) != 0)
            im->rc = err_set(im->e, ERR_EXISTS, "another service has the name %s; first remove %s",
                             name, title_of_service(present->spec).s);
        return;
    }
    im->rc = control_validate_service_in(service.spec, im->trial, "", im->e);
    if (im->rc < 0) {
        (void)err_wrap(im->e, im->rc, "service %s", name);
        return;
    }
    service.id = former->id;
    service.endpoint = endpoint_of(im, s);
    keep_identities(im, s, &service);
    service.run_state = SKEP__RUN_STATE__RUN_STOPPED;
    service.job_iteration = former->job_iteration;
    service.waits_by_default = former->waits_by_default;
    service.n_volumes = former->n_volumes;
    service.volumes = former->volumes;
    for (size_t i = 0; i < service.n_volumes; i++) {
        const Skep__Node *node = import_node_for(im, service.volumes[i]->node_id);

        if (node != NULL)
            service.volumes[i]->node_id = node->id;
    }
    if (former->schedule_status != NULL) {
        service.schedule_status = MESSAGE_NEW(im->arena, schedule_status);
        service.schedule_status->run_count = former->schedule_status->run_count;
    }
    import_put(im, &service);
}

/* ---- tasks ---- */

/* Tells whether a task has done its slot's work, so that no other is to follow it. */
static bool has_done_its_work(const struct import *im, const struct import_service *s,
                              const Skep__Task *t)
{
    const Skep__Revision *revision = store_task_revision(im->former, t);
    struct store_iter it;

    if (t->status->state != SKEP__TASK_STATE__TASK_COMPLETE ||
        t->desired_state >= SKEP__TASK_STATE__TASK_REMOVE || s->spec->schedule != NULL)
        return false;
    if (service_is_job(s->spec))
        return t->job_iteration == s->former->job_iteration;
    for (const Skep__Task *other = store_slot_tasks(im->former, t->service_id, t->slot, &it);
         other != NULL && other->slot == t->slot; other = store_iter_next(&it)) {
        if (other->attempt > t->attempt &&
            (t->slot != 0 || strcmp(other->node_id, t->node_id) == 0))
            return false;
    }
    return service_may_complete(s->spec) && revision != NULL &&
           (release_same_tasks(revision->spec, s->spec) ||
            file_run_counts(im->former, s->former, t));
}

static bool is_within_reach(const struct import *im, const struct import_service *s,
                            const struct backup_item *it)
{
    for (size_t i = 0; i < s->spec->n_depends_on; i++) {
        const Skep__Service *on = store_service_named(im->former, s->spec->depends_on[i]->service);

        if (on != NULL && text_list_has(it->service_ids, it->service_count, on->id))
            return true;
    }
    return text_list_has(it->service_ids, it->service_count, s->former->id);
}

/* A volume that another stack still uses keeps its present data. */
static bool is_fetched(const struct import *im, const struct backup_item *it)
{
    for (size_t i = 0; i < im->part_count; i++) {
        if (strcmp(im->parts[i].snapshot->item->path, it->item->path) == 0)
            return true;
    }
    return it->item->type == SKEP__BACKUP_ITEM__TYPE__FOLDER; /* their parts are added later */
}

/* The state can be from a later backup than the data that a migration has changed. A snapshot has
 * the time at which its backup began, so it may have the change all the same. */
static bool has_lost_its_work(struct import *im, const struct import_service *s,
                              const Skep__Task *t)
{
    for (const struct backup_item *it = im->items.items;
         !im->only_data && it < im->items.items + im->items.count; it++) {
        if (it->item->disposable || !is_within_reach(im, s, it) || !is_fetched(im, it))
            continue;
        const Skep__BackupSnapshot *data = import_part_of(im, it).snapshot;

        if (!backup_item_is_files(it->item) || data->id[0] == '\0' ||
            data->taken_at >= t->status->applied_at)
            continue;
        if (!way_back_is_awaited(im->former, s->spec))
            return false;
        import_note(im, "service %s runs again, because the data of %s may be from before its run",
                    s->spec->annotations->name, it->item->name);
        return true;
    }
    return false;
}

/* Only its completed task keeps a job from running again, and lets its dependents start. */
void import_task(struct import *im, const void *object)
{
    const Skep__Task *former = object;
    const Skep__Service *service = store_service(im->trial, former->service_id);
    const struct import_service *s =
        service != NULL ? import_find_service(im, object_name(&service->base)) : NULL;
    const Skep__Node *node = import_node_for(im, former->node_id);
    Skep__Task task = SKEP__TASK__INIT;
    struct id id = id_from_prng(im->env->prng);

    if (s == NULL || !import_awaits_start(service) || !has_done_its_work(im, s, former) ||
        has_lost_its_work(im, s, former))
        return;
    const Skep__Task *present = import_counterpart(im, former);

    /* A task of the removed stack may still wait for its own removal. */
    if (present != NULL && present->desired_state < SKEP__TASK_STATE__TASK_REMOVE)
        return;
    task.id = present != NULL ? id.s : former->id;
    task.service_id = service->id;
    task.spec_version = service->meta->spec_version;
    task.slot = former->slot;
    task.node_id = node != NULL ? node->id : former->node_id;
    task.desired_state = former->desired_state;
    task.job_iteration = former->job_iteration;
    task.attempt = former->attempt;
    task.running_at = former->running_at;
    task.status = import_copy(im, former->status);
    task.status->container = MESSAGE_NEW(im->arena, container_status);
    task.status->n_host_ports = 0;
    import_put(im, &task);
}
