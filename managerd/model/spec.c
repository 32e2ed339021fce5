#include "managerd/model/spec.h"

#include <string.h>
#include <strings.h>

#include "common/model/labels.h"
#include "common/model/service_ports.h"

bool network_is_overlay(const Skep__NetworkSpec *spec)
{
    return spec->driver != NULL && strcmp(spec->driver->name, "overlay") == 0 && !spec->config_only;
}

const char *network_option(const Skep__NetworkSpec *spec, const char *key)
{
    return driver_get(spec->driver, key, NULL);
}

bool network_encrypted(const Skep__NetworkSpec *spec)
{
    const char *value = network_option(spec, NETWORK_ENCRYPTED);

    return value != NULL && strcasecmp(value, "false") != 0 && strcmp(value, "0") != 0;
}

const char *node_data_path(const Skep__Node *node)
{
    if (node->description != NULL && node->description->network != NULL &&
        node->description->network->data_path_address[0] != '\0')
        return node->description->network->data_path_address;
    return node->status != NULL ? node->status->address : "";
}

const char *service_spec_address(const Skep__ServiceSpec *spec, const char *network_id)
{
    for (size_t i = 0; spec != NULL && spec->task != NULL && i < spec->task->n_networks; i++) {
        const Skep__NetworkAttachmentConfig *c = spec->task->networks[i];

        if (c->ipv4_address[0] != '\0' &&
            (network_id == NULL || strcmp(c->target, network_id) == 0))
            return c->ipv4_address;
    }
    return NULL;
}

bool task_has_address(const Skep__Task *t, const char *network_id, const struct ip *ip)
{
    if (t->status->state <= SKEP__TASK_STATE__TASK_NEW ||
        t->status->state > SKEP__TASK_STATE__TASK_RUNNING)
        return false;
    for (size_t i = 0; i < t->n_networks; i++) {
        const Skep__NetworkAttachment *at = t->networks[i];
        struct ip_net its;

        for (size_t k = 0; k < at->n_addresses && strcmp(at->network_id, network_id) == 0; k++)
            if (ip_net_parse_host(at->addresses[k], &its, NULL) == 0 && ip_equal(&its.address, ip))
                return true;
    }
    return false;
}

Skep__TaskState task_shown_desired(const struct store *s, const Skep__Task *t)
{
    if (t->desired_state >= SKEP__TASK_STATE__TASK_SHUTDOWN || task_is_attached(t) ||
        t->status->state < SKEP__TASK_STATE__TASK_STARTING ||
        t->status->state > SKEP__TASK_STATE__TASK_RUNNING)
        return t->desired_state;
    const Skep__Node *node = store_node(s, t->node_id);

    return node != NULL && node_is_down(node) ? SKEP__TASK_STATE__TASK_SHUTDOWN : t->desired_state;
}

bool endpoint_has_ingress(const Skep__EndpointSpec *endpoint)
{
    for (size_t i = 0; endpoint != NULL && i < endpoint->n_ports; i++) {
        if (endpoint->ports[i]->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_INGRESS)
            return true;
    }
    return false;
}

bool service_joins_ingress(const Skep__ServiceSpec *spec)
{
    return endpoint_has_ingress(spec->endpoint) || service_has_routed_ports(spec);
}

bool service_update_brought_spec(const struct store *s, const Skep__Service *service)
{
    const Skep__Revision *r = store_revision(s, service->id, service->meta->spec_version);

    return service->update_status != NULL && r != NULL &&
           service->update_status->started_at <= r->meta->created_at;
}

static const Skep__Node *find_node(const void *store, const char *id)
{
    return store_node(store, id);
}

static const Skep__ServiceSpec *find_spec(const void *store, const Skep__Task *t)
{
    const Skep__Revision *r = store_revision(store, t->service_id, t->spec_version);

    return r != NULL ? r->spec : NULL;
}

struct verdict store_verdict(struct arena *a, const struct store *s, const Skep__Service *service,
                             int64_t now_ns)
{
    size_t count = store_service_task_count(s, service->id);
    struct verdict_input in = { .service = service,
                                .tasks = arena_array(a, count + 1, sizeof(const Skep__Task *)),
                                .now_ns = now_ns,
                                .find_node = find_node,
                                .find_spec = find_spec,
                                .data = s };
    struct store_iter it;

    for (const Skep__Task *t = store_service_tasks(s, service->id, &it); t != NULL;
         t = store_iter_next(&it))
        in.tasks[in.task_count++] = t;
    return verdict_of(a, &in);
}
