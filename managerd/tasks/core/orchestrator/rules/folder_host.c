/* Lets a service that is tied to a host's folders follow that host when it comes back as a new
 * node, as after `managerd restore`. Nothing tells whether a folder has its data, so the host must
 * have both its former name and its former engine. */
#include <string.h>

#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/node.h"
#include "managerd/model/constraint.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/each.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

enum { FOLDER_HOSTS_MAX = 8 }; /* a rollback can bring back the tie to an earlier node */

static const Skep__VolumeHost *recorded_host(const Skep__Service *service, const char *node_id)
{
    for (size_t i = 0; i < service->n_folder_hosts; i++) {
        if (strcmp(service->folder_hosts[i]->node_id, node_id) == 0)
            return service->folder_hosts[i];
    }
    return NULL;
}

/* The node may be removed before its host joins again. */
static bool record(struct pass *p, Skep__VolumeHost *host)
{
    const Skep__VolumeHost *known = recorded_host(p->service, host->node_id);
    Skep__VolumeHost *hosts[FOLDER_HOSTS_MAX] = { host };
    Skep__Service service = *p->service;

    if (level_of_cluster(p->env->store) < LEVEL_6 || host->host_id[0] == '\0' ||
        (known != NULL && message_equal(&known->base, &host->base)))
        return false;
    service.folder_hosts = hosts;
    service.n_folder_hosts = 1;
    for (size_t i = 0; i < MIN(p->service->n_folder_hosts, ARRAY_LEN(hosts) - 1); i++) {
        if (p->service->folder_hosts[i] != known)
            hosts[service.n_folder_hosts++] = p->service->folder_hosts[i];
    }
    store_tx_update(p->tx, &service.base, service.meta->version, 0);
    return true;
}

static const Skep__Node *find_returned(const struct store *s, const Skep__VolumeHost *host)
{
    EACH_OBJECT (Skep__Node, node, s, SKEP__KIND__KIND_NODE) {
        if (node_is_ready(node) && volume_host_is_back(s, host, node, false))
            return node;
    }
    return NULL;
}

static void retie(Skep__ServiceSpec *spec, const char *former_id, char *node_id)
{
    const Skep__Placement *placement = spec->task->placement;

    for (size_t i = 0; i < spec->annotations->n_labels; i++) {
        if (strcmp(spec->annotations->labels[i]->key, BINDS_LABEL_NODE) == 0)
            spec->annotations->labels[i]->value = node_id;
    }
    for (size_t i = 0; placement != NULL && i < placement->n_constraints; i++) {
        Skep__Constraint *c = placement->constraints[i];

        if (node_rule_compile(c).property == NODE_PROPERTY_ID && strcmp(c->value, former_id) == 0)
            c->value = node_id;
    }
}

static bool follow(struct pass *p, const Skep__VolumeHost *host)
{
    const Skep__Node *node = find_returned(p->env->store, host);
    Skep__Service service = *p->service;
    struct store_iter it;

    if (node == NULL)
        return false;
    service.spec = (Skep__ServiceSpec *)message_clone_arena(&p->o->scratch, &service.spec->base);
    retie(service.spec, host->node_id, node->id);
    service.deployed_version = release_deployed_version(p->service); /* it is the same release */
    store_tx_update(p->tx, &service.base, service.meta->version, 0);
    /* Tasks with the former tie would begin an update, which could end in a rollback. */
    for (const Skep__Task *t = store_service_tasks(p->env->store, service.id, &it);
         t != NULL && pass_room(p); t = store_iter_next(&it)) {
        if (task_is_wanted(t) && !task_has_ended(t))
            pass_desire(p, t,
                        task_is_assigned(t) ? SKEP__TASK_STATE__TASK_SHUTDOWN
                                            : SKEP__TASK_STATE__TASK_REMOVE);
    }
    return true;
}

bool folder_host_track(struct pass *p)
{
    const char *node_id = compose_label(p->service->spec, BINDS_LABEL_NODE);

    if (node_id == NULL || p->service->spec->task == NULL)
        return false;
    const Skep__Node *node = store_node(p->env->store, node_id);
    const Skep__VolumeHost *host = recorded_host(p->service, node_id);
    Skep__VolumeHost present;
    bool changed = false;

    if (node != NULL) {
        present = volume_host_of(node);
        host = &present;
        changed = record(p, &present);
    }
    if (!changed && host != NULL && node_is_down(node)) {
        p->watches_others = true; /* for a new node */
        changed = follow(p, host);
    }
    p->changed |= changed;
    return changed;
}
