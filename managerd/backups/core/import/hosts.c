/* Chooses the node that takes the place of each former host, and gives it that host's labels. */
#include <string.h>
#include <strings.h>

#include "common/model/bind_rules.h"
#include "common/model/node.h"
#include "managerd/backups/core/identity.h"
#include "managerd/backups/core/import/internal.h"
#include "managerd/model/constraint.h"
#include "managerd/model/dns_names.h"
#include "managerd/model/volume_use.h"
#include "managerd/store/levels.h"

/* Names the label that records a choice, so that later requests make the same one. */
static char *choice_label(struct import *im, const struct import_host *host)
{
    return arena_printf(im->arena, BACKUP_LABEL_REPLACES "%s", host->id);
}

static bool is_called(const struct import_host *host, const char *ref)
{
    return strcmp(host->id, ref) == 0 || strcasecmp(host->name, ref) == 0;
}

static struct import_host *find_host(const struct import *im, const char *ref)
{
    for (size_t i = 0; i < im->host_count; i++) {
        if (is_called(&im->hosts[i], ref))
            return &im->hosts[i];
    }
    return NULL;
}

const Skep__Node *import_node_for(const struct import *im, const char *former)
{
    const struct import_host *host = find_host(im, former);

    return host != NULL ? host->node : NULL;
}

bool import_node_is_usable(const Skep__Node *node)
{
    return node_is_ready(node) && level_of_node(node) >= LEVEL_5 &&
           node->description->engine != NULL &&
           node->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE;
}

static void add_host(struct import *im, const char *id, const char *name)
{
    if (find_host(im, id) == NULL)
        im->hosts[im->host_count++] =
            (struct import_host){ .id = id, .name = name, .former = store_node(im->former, id) };
}

/* Hosts with data come first, so that they get a node of their own. */
static void list_hosts(struct import *im)
{
    size_t most = store_count(im->former, KIND(NODE)) + store_count(im->former, KIND(VOLUME)) +
                  im->items.count;

    im->hosts = arena_array(im->arena, most + 1, sizeof(*im->hosts));
    EACH_OBJECT (Skep__Volume, v, im->former, KIND(VOLUME)) {
        if (v->n_claims > 0)
            add_host(im, v->holder->node_id, v->holder->hostname);
    }
    for (size_t i = 0; i < im->items.count; i++) {
        const struct backup_item *it = &im->items.items[i];

        if (it->item->type == SKEP__BACKUP_ITEM__TYPE__FOLDER)
            add_host(im, it->node_id, it->item->hostname);
    }
    EACH_OBJECT (Skep__Node, node, im->former, KIND(NODE)) {
        add_host(im, node->id, object_name(&node->base));
    }
}

/* Returns the host itself, the node that was chosen earlier, or its namesake; else NULL. */
static const Skep__Node *obvious_node(struct import *im, const struct import_host *host)
{
    const char *label = choice_label(im, host);
    const Skep__Node *namesake = NULL;
    bool is_fixed = im->earlier != NULL && import_is_whole(im);

    EACH_OBJECT (Skep__Node, node, im->env->store, KIND(NODE)) {
        bool chosen = strcmp(node->id, host->id) == 0 ||
                      import_find_label(node->spec->annotations, label) != NULL;

        if (chosen && (is_fixed || import_node_is_usable(node)))
            return node;
        if (import_node_is_usable(node) && is_called(host, object_name(&node->base)))
            namesake = node;
    }
    return namesake;
}

static int map_as_asked(struct import *im, const Skep__KeyValue *pair)
{
    const ProtobufCMessage *found = NULL;

    if (find_host(im, pair->key) == NULL)
        return err_set(im->e, ERR_INVALID,
                       "--map: the backup has no host %.64s; --dry-run without --map lists them",
                       pair->key);
    int rc = store_resolve(im->env->store, KIND(NODE), pair->value, &found, im->e);

    if (rc < 0)
        return err_wrap(im->e, rc, "--map");
    const Skep__Node *node = (const Skep__Node *)found;

    for (size_t i = 0; i < im->host_count; i++) {
        struct import_host *host = &im->hosts[i];

        if (!is_called(host, pair->key) || host->node == node)
            continue;
        if (!import_node_is_usable(node))
            return err_set(im->e, ERR_PRECONDITION,
                           "--map: node %.64s is not ready and active, or its agent is too old",
                           pair->value);
        if (im->earlier != NULL && import_is_whole(im) && host->node != NULL)
            return err_set(im->e, ERR_PRECONDITION,
                           "--map: this recovery has already put %.64s on %.64s; remove all "
                           "services to begin again",
                           host->name, object_name(&host->node->base));
        host->node = node;
    }
    return 0;
}

/* Tells whether the node already gets a volume with the name of one of the host's. */
static bool volumes_collide(const struct import *im, const struct import_host *host,
                            const Skep__Node *node)
{
    EACH_OBJECT (Skep__Volume, v, im->former, KIND(VOLUME)) {
        if (v->n_claims == 0 || strcmp(v->holder->node_id, host->id) != 0)
            continue;
        for (const Skep__Volume *other = volume_first_named(im->former, volume_name(v));
             other != NULL; other = volume_next_named(im->former, other)) {
            if (other->n_claims > 0 && import_node_for(im, other->holder->node_id) == node)
                return true;
        }
    }
    return false;
}

bool import_folder_is_taken(const struct import *im, const struct backup_item *folder,
                            const Skep__Node *node, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct backup_item *other = &im->items.items[i];

        if (other->item->type == SKEP__BACKUP_ITEM__TYPE__FOLDER &&
            strcmp(other->node_id, folder->node_id) != 0 &&
            (bind_path_below(folder->item->name, other->item->name) != NULL ||
             bind_path_below(other->item->name, folder->item->name) != NULL) &&
            import_node_for(im, other->node_id) == node)
            return true;
    }
    return false;
}

static bool folders_collide(const struct import *im, const struct import_host *host,
                            const Skep__Node *node)
{
    for (size_t i = 0; i < im->items.count; i++) {
        const struct backup_item *it = &im->items.items[i];

        if (it->item->type == SKEP__BACKUP_ITEM__TYPE__FOLDER &&
            strcmp(it->node_id, host->id) == 0 &&
            import_folder_is_taken(im, it, node, im->items.count))
            return true;
    }
    return false;
}

/* Tells whether a service with mounts on the host asks for a role or a platform that the node
 * lacks. Names and labels do not count, because they move with the host. */
static bool strands_service(const struct import *im, const struct import_host *host,
                            const Skep__Node *node)
{
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(im->former, host->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        const Skep__Service *service = store_service(im->former, t->service_id);
        const Skep__Placement *p = service != NULL ? service->spec->task->placement : NULL;

        if (p == NULL || service->spec->task->container->n_mounts == 0)
            continue;
        if (!node_platform_match(p, node))
            return true;
        for (size_t i = 0; i < p->n_constraints; i++) {
            const struct node_rule rule = node_rule_compile(p->constraints[i]);

            if (rule.property == NODE_PROPERTY_ROLE && !node_rule_match(&rule, node))
                return true;
        }
    }
    return false;
}

static uint64_t cost_of(const struct import *im, const struct import_host *host,
                        const Skep__Node *node)
{
    enum { OTHER_ROLE = 1, PER_HOST = 2, STRANDED = 1 << 20, COLLISION = 1 << 21 };
    uint64_t cost = 0;

    if (volumes_collide(im, host, node) || folders_collide(im, host, node))
        cost += COLLISION;
    if (strands_service(im, host, node))
        cost += STRANDED;
    for (size_t i = 0; i < im->host_count; i++) {
        if (im->hosts[i].node == node)
            cost += PER_HOST;
    }
    if (host->former != NULL && host->former->role != node->role)
        cost += OTHER_ROLE;
    return cost;
}

static const Skep__Node *best_node(const struct import *im, const struct import_host *host)
{
    const Skep__Node *best = NULL;
    uint64_t least = UINT64_MAX;

    EACH_OBJECT (Skep__Node, node, im->env->store, KIND(NODE)) {
        uint64_t cost = import_node_is_usable(node) ? cost_of(im, host, node) : UINT64_MAX;

        if (cost < least) {
            least = cost;
            best = node;
        }
    }
    return best;
}

int import_map_hosts(struct import *im)
{
    const Skep__BackupRestoreRequest *request = im->source->request;

    list_hosts(im);
    for (size_t i = 0; i < im->host_count; i++)
        im->hosts[i].node = obvious_node(im, &im->hosts[i]);
    for (size_t i = 0; i < request->n_hosts; i++) {
        int rc = map_as_asked(im, request->hosts[i]);

        if (rc < 0)
            return rc;
    }
    for (size_t i = 0; i < im->host_count; i++) {
        struct import_host *host = &im->hosts[i];

        if (host->node == NULL)
            host->node = best_node(im, host);
        if (host->node == NULL)
            return err_set(
                im->e, ERR_PRECONDITION,
                "no node is ready and active, so the data has no place; see 'ctl node ls'");
        if (strcmp(host->id, host->node->id) != 0)
            import_note(im, "node %s takes the place of the former host %s",
                        object_name(&host->node->base), host->name);
    }
    return 0;
}

/* ---- labels ---- */

static void add_label(struct import *im, Skep__Node *node, const char *key, const char *value)
{
    Skep__Annotations *own = node->spec->annotations;
    const Skep__KeyValue *there = import_find_label(own, key);

    if (there != NULL) {
        if (strcmp(there->value, value) != 0)
            import_note(im, "node %s has the label %s=%s, so it does not get %s=%s",
                        object_name(&node->base), key, there->value, key, value);
        return;
    }
    Skep__KeyValue **labels = arena_array(im->arena, own->n_labels + 1, sizeof(Skep__KeyValue *));
    size_t at = 0;

    for (; at < own->n_labels && strcmp(own->labels[at]->key, key) < 0; at++)
        labels[at] = own->labels[at];
    labels[at] = MESSAGE_NEW(im->arena, key_value);
    labels[at]->key = (char *)key;
    labels[at]->value = (char *)value;
    for (; at < own->n_labels; at++)
        labels[at + 1] = own->labels[at];
    own->labels = labels;
    own->n_labels++;
}

static void remove_label(Skep__Annotations *own, const char *key)
{
    size_t kept = 0;

    for (size_t i = 0; i < own->n_labels; i++) {
        if (strcmp(own->labels[i]->key, key) != 0)
            own->labels[kept++] = own->labels[i];
    }
    own->n_labels = kept;
}

/* DNS records would send visitors to the former host, or to whoever has its address now. */
static bool stays_behind(const struct import *im, const Skep__Node *node,
                         const Skep__KeyValue *label)
{
    return strcmp(label->key, PUBLIC_ADDRESS_LABEL) == 0 && dns_settings_of(im->former) != NULL &&
           (node->status == NULL || strcmp(node->status->address, label->value) != 0);
}

void import_node_labels(struct import *im)
{
    EACH_OBJECT (Skep__Node, present, im->env->store, KIND(NODE)) {
        Skep__Node *node = import_copy(im, present);

        if (node->spec->annotations == NULL)
            node->spec->annotations = MESSAGE_NEW(im->arena, annotations);
        for (size_t i = 0; i < im->host_count; i++) {
            const struct import_host *host = &im->hosts[i];
            const Skep__Annotations *former =
                host->former != NULL ? host->former->spec->annotations : NULL;

            remove_label(node->spec->annotations, choice_label(im, host));
            if (host->node != present)
                continue;
            add_label(im, node, choice_label(im, host), host->name);
            for (size_t k = 0; former != NULL && k < former->n_labels; k++) {
                if (!stays_behind(im, node, former->labels[k]))
                    add_label(im, node, former->labels[k]->key, former->labels[k]->value);
            }
        }
        import_put(im, node);
    }
}
