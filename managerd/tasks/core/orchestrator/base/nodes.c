/* Keeps a small table of the nodes, and tells which of them can run tasks. */
#include <string.h>

#include "common/hash.h"
#include "managerd/tasks/core/orchestrator/base/base.h"

/* A host whose agent has never spoken runs nothing: a dedicated manager, or a node just enrolled.
 */
static bool agent_never_seen(const Skep__Node *node)
{
    return node->status != NULL && node->status->state == SKEP__NODE_STATE__NODE_UNKNOWN &&
           (node->description == NULL || node->description->resources == NULL);
}

bool node_usable(const Skep__Node *node)
{
    return !node_is_down(node) && !agent_never_seen(node) && !node_is_shutting_down(node) &&
           !node_is_drained(node);
}

/* Relies on the node having been last heard before the task was assigned. */
bool task_undelivered(const struct pass *p, const Skep__Task *t)
{
    const Skep__Node *node = t->node_id[0] != '\0' ? store_node(p->env->store, t->node_id) : NULL;

    return node_is_disconnected(node) && !node_is_shutting_down(node) &&
           t->status->state == SKEP__TASK_STATE__TASK_ASSIGNED &&
           t->status->timestamp >= node->status->since;
}

static bool known_match(const void *value, const void *key)
{
    return strcmp(((const struct known_node *)value)->id, key) == 0;
}

void nodes_note(struct orchestrator *o, const Skep__Node *node)
{
    uint64_t hash = hash_str(node->id, 0);
    struct known_node *k = map_find(&o->known, hash, known_match, node->id);

    if (k == NULL) {
        k = xcalloc(1, sizeof(*k));
        copy_id(k->id, node->id);
        k->down_ms = UINT64_MAX;
        map_add(&o->known, hash, k);
    }
    if (!node_is_down(node))
        k->down_ms = UINT64_MAX;
    o->drained_count -= k->drained;
    k->drained = node->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_DRAIN ||
                 node_is_shutting_down(node);
    o->drained_count += k->drained;
    k->usable = node_usable(node) && !node_is_disconnected(node);
    o->node_returned |= k->missing && k->usable;
    o->missing_count -= k->missing;
    k->missing = node_is_disconnected(node) && !k->drained &&
                 node->spec->availability == SKEP__NODE_AVAILABILITY__AVAILABILITY_ACTIVE;
    o->missing_count += k->missing;
    o->unfit_count -= k->unfit;
    k->unfit = node_usable(node) && node_unfit_for_tasks(node);
    o->unfit_count += k->unfit;
}

bool nodes_is_well(const struct orchestrator *o, const char *node_id)
{
    const struct known_node *k = map_find(&o->known, hash_str(node_id, 0), known_match, node_id);

    return k != NULL && k->usable;
}

bool nodes_is_drained(const struct orchestrator *o, const char *node_id)
{
    const struct known_node *k =
        o->drained_count > 0 ? map_find(&o->known, hash_str(node_id, 0), known_match, node_id)
                             : NULL;

    return k != NULL && k->drained;
}

bool nodes_is_unfit(const struct orchestrator *o, const char *node_id)
{
    const struct known_node *k =
        o->unfit_count > 0 ? map_find(&o->known, hash_str(node_id, 0), known_match, node_id) : NULL;

    return k != NULL && k->unfit;
}

void nodes_touch_unfit(struct orchestrator *o)
{
    const struct known_node *k;

    for (size_t at = 0; o->unfit_count > 0 && (k = map_each(&o->known, &at)) != NULL;) {
        if (k->unfit)
            queue_touch_node(o, k->id);
    }
}

uint64_t nodes_down_since_ms(struct orchestrator *o, const char *node_id, uint64_t now_ms)
{
    struct known_node *k = map_find(&o->known, hash_str(node_id, 0), known_match, node_id);

    if (k == NULL)
        return now_ms;
    k->down_ms = MIN(k->down_ms, now_ms);
    return k->down_ms;
}

void nodes_forget(struct orchestrator *o, const char *node_id)
{
    uint64_t hash = hash_str(node_id, 0);
    struct known_node *k = map_find(&o->known, hash, known_match, node_id);

    if (k != NULL) {
        o->drained_count -= k->drained;
        o->missing_count -= k->missing;
        o->unfit_count -= k->unfit;
        map_remove(&o->known, hash, k);
        free(k);
    }
}

void nodes_forget_all(struct orchestrator *o)
{
    size_t at = 0;

    for (void *k = map_each(&o->known, &at); k != NULL; k = map_each(&o->known, &at))
        free(k);
    map_deinit(&o->known);
    o->known = (struct map){ 0 };
    o->drained_count = o->missing_count = o->unfit_count = 0;
    o->node_returned = false;
}
