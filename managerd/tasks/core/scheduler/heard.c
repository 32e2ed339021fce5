/* Tracks which nodes a new leader has heard from. */
#include "managerd/tasks/core/scheduler/internal.h"

void scheduler_listen(struct scheduler *s)
{
    s->nodes.listens = true;
}

void scheduler_hear(struct scheduler *s, const char *node_id)
{
    struct snode *n = nodeset_find(&s->nodes, node_id);

    if (n == NULL || n->heard)
        return;
    n->heard = true;
    if (!snode_available(n))
        return; /* a store event follows when the node becomes available */
    n->ready = true;
    s->node_epoch++;
    forget_verdicts(s, n);
}

bool heard_enough(const struct scheduler *s, uint64_t now_ms)
{
    if (!s->nodes.listens || now_ms >= s->start_ms + SCHEDULER_SETTLE_MS)
        return true;
    for (size_t i = 0; i < s->nodes.capacity; i++) {
        const struct snode *n = s->nodes.nodes[i];

        if (n != NULL && !n->heard && snode_available(n))
            return false;
    }
    return true;
}
