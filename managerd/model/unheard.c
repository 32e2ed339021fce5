#include "managerd/model/unheard.h"

#include <string.h>

#include "common/model/node.h"
#include "common/model/reason.h"

static const Skep__NodeHealth *heartbeat_of(const struct core_env *env, const Skep__Node *node)
{
    uint64_t heard_ms = 0;

    return node_is_ready(node) ? env->heartbeat(env->dispatcher_ctx, node->id, &heard_ms) : NULL;
}

bool unheard_misses(const struct core_env *env, const Skep__Node *node, const char *other_id)
{
    const Skep__NodeHealth *h = heartbeat_of(env, node);

    for (size_t i = 0; h != NULL && i < h->n_silent_paths; i++) {
        if (strcmp(h->silent_paths[i]->node_id, other_id) == 0)
            return true;
    }
    return h == NULL;
}

bool unheard_answers(const struct core_env *env, const Skep__Node *node)
{
    if (env == NULL || env->heartbeat == NULL || !node_is_down(node) ||
        node_reason(node) != REASON(NODE_DOWN))
        return false;
    for (const ProtobufCMessage *o = store_first(env->store, SKEP__KIND__KIND_NODE); o != NULL;
         o = store_next(env->store, o)) {
        const Skep__NodeHealth *h = heartbeat_of(env, (const Skep__Node *)o);

        for (size_t i = 0; h != NULL && i < h->n_checks; i++) {
            const Skep__HostCheck *c = h->checks[i];

            if (c->kind == HOST_CHECK(PATH) && c->result == CHECK_RESULT(PASSES) &&
                strcmp(c->node_id, node->id) == 0)
                return true;
        }
    }
    return false;
}
