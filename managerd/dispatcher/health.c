/* Keeps the measurements that agents send with their heartbeats. They are never stored. */
#include "managerd/dispatcher/dispatcher.h"
#include "managerd/dispatcher/internal.h"

enum { PPM = 1000000 };

void health_take(struct session_health *h, const Skep__NodeHealth *sent)
{
    free(h->paths);
    *h = (struct session_health){ 0 };
    if (sent == NULL)
        return;
    if (sent->usage != NULL) {
        h->measured = true;
        h->cpu_ppm = MIN(sent->usage->cpu_ppm, (uint32_t)PPM);
        h->memory_bytes = MIN(sent->usage->memory_bytes, (uint64_t)INT64_MAX);
    }
    size_t count = MIN(sent->n_silent_paths, (size_t)DISPATCHER_NODE_PATHS_MAX);

    if (count > 0)
        h->paths = xcalloc(count, sizeof(*h->paths));
    for (size_t i = 0; i < count; i++) {
        const Skep__SilentPath *p = sent->silent_paths[i];

        if (id_valid(p->network_id) && id_valid(p->node_id))
            h->paths[h->path_count++] =
                (struct silent_path){ id_from_str(p->network_id), id_from_str(p->node_id) };
    }
}

static Skep__NodeHealth *node_health(const struct session *s, size_t paths_max, struct arena *a)
{
    const struct session_health *h = &s->health;
    Skep__NodeHealth *node = ARENA_NEW(a, Skep__NodeHealth);

    skep__node_health__init(node);
    node->node_id = arena_strdup(a, s->node_id);
    if (h->measured) {
        node->usage = ARENA_NEW(a, Skep__HostUsage);
        skep__host_usage__init(node->usage);
        node->usage->cpu_ppm = h->cpu_ppm;
        node->usage->memory_bytes = h->memory_bytes;
    }
    node->silent_paths = arena_array(a, h->path_count + 1, sizeof(Skep__SilentPath *));
    for (size_t i = 0; i < MIN(h->path_count, paths_max); i++) {
        Skep__SilentPath *path = ARENA_NEW(a, Skep__SilentPath);

        skep__silent_path__init(path);
        path->network_id = arena_strdup(a, h->paths[i].network.s);
        path->node_id = arena_strdup(a, h->paths[i].node.s);
        node->silent_paths[node->n_silent_paths++] = path;
    }
    return node;
}

void dispatcher_health(const struct dispatcher *d, struct arena *a,
                       Skep__ClusterHealthResponse *ret)
{
    size_t paths_left = DISPATCHER_PATHS_MAX;

    ret->nodes = arena_array(a, d->by_node.count + 1, sizeof(Skep__NodeHealth *));
    ret->n_nodes = 0;
    for (const struct session *s = d->sessions; s != NULL; s = s->next) {
        if (s->closed || s->missed)
            continue;
        Skep__NodeHealth *node = node_health(s, paths_left, a);

        paths_left -= node->n_silent_paths;
        ret->nodes[ret->n_nodes++] = node;
    }
}
