#include "managerd/store/spec.h"

#include <string.h>
#include <strings.h>

bool network_is_overlay(const Skep__NetworkSpec *spec)
{
    return spec->driver != NULL && strcmp(spec->driver->name, "overlay") == 0 && !spec->config_only;
}

const char *network_option(const Skep__NetworkSpec *spec, const char *key)
{
    for (size_t i = 0; spec->driver != NULL && i < spec->driver->n_options; i++) {
        if (strcmp(spec->driver->options[i]->key, key) == 0)
            return spec->driver->options[i]->value;
    }
    return NULL;
}

bool network_encrypted(const Skep__NetworkSpec *spec)
{
    const char *value = network_option(spec, NETWORK_ENCRYPTED);

    return value != NULL && strcasecmp(value, "false") != 0 && strcmp(value, "0") != 0;
}

bool node_is_shutting_down(const Skep__Node *node)
{
    return node != NULL && node->description != NULL && node->description->shutting_down &&
           node->status != NULL && node->status->state == SKEP__NODE_STATE__NODE_DISCONNECTED;
}

bool node_disk_full(const Skep__Node *node)
{
    return node->description != NULL && node->description->disk_full[0] != '\0';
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

bool task_serves(const Skep__Task *t)
{
    return t->status->state == SKEP__TASK_STATE__TASK_RUNNING && !t->status->unready;
}

bool task_is_attached(const Skep__Task *t)
{
    return t->container_name[0] != '\0';
}

Skep__TaskState task_shown_desired(const struct store *s, const Skep__Task *t)
{
    if (t->desired_state >= SKEP__TASK_STATE__TASK_SHUTDOWN || task_is_attached(t) ||
        t->status->state < SKEP__TASK_STATE__TASK_STARTING ||
        t->status->state > SKEP__TASK_STATE__TASK_RUNNING)
        return t->desired_state;
    const Skep__Node *node = store_node(s, t->node_id);

    return node != NULL && node->status != NULL &&
                   node->status->state == SKEP__NODE_STATE__NODE_DOWN
               ? SKEP__TASK_STATE__TASK_SHUTDOWN
               : t->desired_state;
}

bool endpoint_has_ingress(const Skep__EndpointSpec *endpoint)
{
    for (size_t i = 0; endpoint != NULL && i < endpoint->n_ports; i++) {
        if (endpoint->ports[i]->publish_mode == SKEP__PUBLISH_MODE__PUBLISH_INGRESS)
            return true;
    }
    return false;
}

bool service_spec_is_job(const Skep__ServiceSpec *spec)
{
    return spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB ||
           spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB;
}

bool service_is_updating(const Skep__Service *service)
{
    const Skep__UpdateStatus *status = service->update_status;

    return status != NULL && (status->state == SKEP__UPDATE_STATUS__STATE__UPDATING ||
                              status->state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED);
}

bool service_spec_may_exit(const Skep__ServiceSpec *spec)
{
    return spec->task != NULL && spec->task->restart != NULL && spec->task->restart->may_exit;
}

bool task_is_placeholder(const Skep__Task *t)
{
    return t->network_owner != NULL && t->network_owner->task_id[0] == '\0';
}

bool service_rolled_back(const Skep__Service *service)
{
    return service->update_status != NULL && service->previous_spec == NULL &&
           service->update_status->state >= SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED;
}

bool service_update_brought_spec(const struct store *s, const Skep__Service *service)
{
    const Skep__Revision *r = store_revision(s, service->id, service->meta->spec_version);

    return service->update_status != NULL && r != NULL &&
           service->update_status->started_at <= r->meta->created_at;
}
