/* Decides when the leader's own host is at fault. Such a leader would give up sound hosts. */
#include <string.h>

#include "managerd/fitness/core/internal.h"
#include "managerd/store/each.h"

enum { RETRY_MS = 30 * 1000 }; /* an attempt holds up all changes for a moment */

static bool is_path(const Skep__HostCheck *c, Skep__HostCheck__Result result)
{
    return c->kind == HOST_CHECK(PATH) && c->result == result;
}

/* Without its gateway, a leader reaches no receiver, DNS provider or provider of a floating
 * address. */
static bool is_cut_off(const Skep__Node *node)
{
    return node_unfit_for_visitors(node) && !node->fitness->recovering &&
           node->fitness->fault ==
               (node_unfit_for_tasks(node) ? HOST_CHECK(PATH) : HOST_CHECK(GATEWAY));
}

/* Returns a fit manager whose agent was heard after since_ms, and reaches the host, if one is
 * given. */
static const Skep__Node *find_manager(const struct core_env *env, const char *host_id,
                                      uint64_t since_ms)
{
    EACH_OBJECT (Skep__Node, node, env->store, SKEP__KIND__KIND_NODE) {
        if (node->manager == NULL || !node_is_ready(node) || node_unfit_for_tasks(node) ||
            is_cut_off(node))
            continue;
        uint64_t heard_ms = 0;
        const Skep__NodeHealth *health = env->heartbeat(env->dispatcher_ctx, node->id, &heard_ms);
        bool reaches = host_id == NULL;

        for (size_t i = 0; health != NULL && i < health->n_checks && !reaches; i++)
            reaches = is_path(health->checks[i], CHECK_RESULT(PASSES)) &&
                      strcmp(health->checks[i]->node_id, host_id) == 0;
        if (reaches && heard_ms > since_ms)
            return node;
    }
    return NULL;
}

/* Returns a host that the leader's does not reach, although another manager's does. */
static const Skep__Node *find_cut_host(const struct core_env *env, const char *leader_id)
{
    const Skep__NodeHealth *own = env->heartbeat(env->dispatcher_ctx, leader_id, &(uint64_t){ 0 });

    for (size_t i = 0; own != NULL && i < own->n_checks; i++) {
        const Skep__HostCheck *c = own->checks[i];

        if (is_path(c, CHECK_RESULT(FAILS)) && find_manager(env, c->node_id, 0) != NULL)
            return store_node(env->store, c->node_id);
    }
    return NULL;
}

const Skep__Node *judge_better_leader(struct judge *j, const struct core_env *env,
                                      const char *leader_id)
{
    if (j->count == 0 || !judge_may_act(env->store))
        return NULL;
    const Skep__Node *self = store_node(env->store, leader_id), *better = NULL;
    const Skep__Node *cut = find_cut_host(env, leader_id);

    streak_note(&j->cut, cut != NULL, env->now_ms);
    if (env->now_ms < j->next_handover_ms)
        return NULL;
    if (cut != NULL && !node_is_ready(cut) &&
        streak_has_lasted(j->cut, judge_grace_ms(env), env->now_ms))
        better = find_manager(env, cut->id, j->cut.since_ms);
    else if (is_cut_off(self))
        better = find_manager(env, cut != NULL ? cut->id : NULL, 0);
    if (better != NULL)
        j->next_handover_ms = env->now_ms + RETRY_MS;
    return better;
}
