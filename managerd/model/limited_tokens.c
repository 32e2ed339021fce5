#include "managerd/model/limited_tokens.h"

#include <string.h>

#include "common/arena.h"
#include "common/model/limited_token.h"

#define KEPT_NS (INT64_C(1000000000) * 86400 * LIMITED_TOKEN_KEPT_DAYS)

/* Removes the token that ended first. Returns false when all are active. */
static bool make_room(Skep__Cluster *cluster, int64_t wall_ns)
{
    Skep__LimitedToken **list = cluster->limited_tokens;
    int64_t first_ns = INT64_MAX;
    size_t first = 0;

    for (size_t i = 0; i < cluster->n_limited_tokens; i++) {
        if (limited_token_ended_at(list[i], wall_ns) < first_ns) {
            first_ns = limited_token_ended_at(list[i], wall_ns);
            first = i;
        }
    }
    if (first_ns == INT64_MAX)
        return false;
    cluster->n_limited_tokens--;
    for (size_t i = first; i < cluster->n_limited_tokens; i++)
        list[i] = list[i + 1];
    return true;
}

int limited_tokens_put(const struct core_env *env, const Skep__LimitedToken *token,
                       struct store_tx *tx, struct err *e)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    const Skep__Cluster *old = store_cluster(env->store);
    Skep__Cluster cluster = *old;
    Skep__LimitedToken copy = *token;
    bool replaced = false;

    cluster.limited_tokens =
        arena_array(&scratch, old->n_limited_tokens + 1, sizeof(Skep__LimitedToken *));
    cluster.n_limited_tokens = 0;
    for (size_t i = 0; i < old->n_limited_tokens; i++) {
        Skep__LimitedToken *t = old->limited_tokens[i];
        bool same = strcmp(t->id, token->id) == 0;

        if (same || limited_token_ended_at(t, env->wall_ns) > env->wall_ns - KEPT_NS)
            cluster.limited_tokens[cluster.n_limited_tokens++] = same ? &copy : t;
        replaced |= same;
    }
    if (!replaced) {
        if (cluster.n_limited_tokens >= LIMITED_TOKENS_MAX && !make_room(&cluster, env->wall_ns))
            return err_set(e, ERR_TOO_BIG,
                           "the cluster has %d active join tokens, which is the limit; revoke one "
                           "with 'ctl token revoke'",
                           LIMITED_TOKENS_MAX);
        cluster.limited_tokens[cluster.n_limited_tokens++] = &copy;
    }
    store_tx_update(tx, &cluster.base, old->meta->version, 0);
    return 0;
}
