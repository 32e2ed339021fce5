/* Finds the nodes from which a task could not reach the data on a host whose agent is silent. That
 * host admits to a network only the nodes that were in it before. */
#include <string.h>

#include "managerd/model/fitness.h"
#include "managerd/model/unheard.h"
#include "managerd/tasks/core/scheduler/internal.h"

enum { NODES_MAX = 64 }; /* each placement visits them all */

static bool runs_in(const struct store *s, const Skep__Node *node, const char *network_id,
                    bool with_data)
{
    struct store_iter it;

    for (const Skep__Task *t = store_node_tasks(s, node->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        for (size_t i = 0; task_may_answer(t) && i < t->n_networks; i++) {
            if (strcmp(t->networks[i]->network_id, network_id) == 0 &&
                (!with_data || (task_is_wanted(t) && fitness_data_of(s, t) == TASK_DATA_ONE_COPY)))
                return true;
        }
    }
    return false;
}

static uint64_t strangers_to(const struct nodeset *set, const struct core_env *env,
                             const Skep__Node *silent, const char *network_id)
{
    uint64_t known = 0;

    if (!runs_in(env->store, silent, network_id, true))
        return 0;
    for (size_t i = 0; i < MIN(set->capacity, (size_t)NODES_MAX); i++) {
        const struct snode *n = set->nodes[i];

        if (n != NULL && !unheard_misses(env, n->object, silent->id) &&
            runs_in(env->store, n->object, network_id, false))
            known |= UINT64_C(1) << i;
    }
    return known != 0 ? ~known : 0;
}

uint64_t strangers_find(const struct group *g, const struct core_env *env)
{
    const struct nodeset *set = &g->scheduler->nodes;
    uint64_t strangers = 0;

    if (!g->needs.overlay || set->count > NODES_MAX)
        return 0;
    const Skep__TaskSpec *spec = g->revision->spec->task;

    for (size_t i = 0; i < set->capacity; i++) {
        const Skep__Node *node = set->nodes[i] != NULL ? set->nodes[i]->object : NULL;

        /* The leader's kernel knows of a dead host before the probes' results arrive. */
        if (node == NULL || !unheard_answers(env, node) ||
            (env->host_silent_ms != NULL &&
             env->host_silent_ms(env->host_ctx, node->status->address, env->now_ms) > 0))
            continue;
        for (size_t k = 0; k < spec->n_networks; k++)
            strangers |= strangers_to(set, env, node, spec->networks[k]->target);
    }
    return strangers;
}
