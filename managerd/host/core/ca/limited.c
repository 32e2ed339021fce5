#include "managerd/host/core/ca/limited.h"

#include <string.h>

#include "common/assert.h"
#include "common/model/limited_token.h"
#include "managerd/host/core/ca/ca.h"
#include "managerd/model/limited_tokens.h"
#include "managerd/store/each.h"

static bool same_digest(ProtobufCBinaryData stored, const uint8_t digest[SHA256_BYTES])
{
    volatile uint8_t difference = 0;

    if (stored.len != SHA256_BYTES)
        return false;
    for (size_t i = 0; i < SHA256_BYTES; i++)
        difference |= stored.data[i] ^ digest[i];
    return difference == 0;
}

const Skep__LimitedToken *ca_limited_find(const Skep__Cluster *cluster, const char *text)
{
    const Skep__LimitedToken *found = NULL;
    uint8_t hash[SHA256_BYTES];

    sha256_of(text, strnlen(text, TOKEN_CHARS + 1), hash);
    for (size_t i = 0; cluster != NULL && i < cluster->n_limited_tokens; i++) {
        if (same_digest(cluster->limited_tokens[i]->hash, hash))
            found = cluster->limited_tokens[i];
    }
    return found;
}

static void find_earlier(const struct store *s, const Skep__EnrolRequest *req,
                         struct ca_limited_use *use)
{
    struct sha256 *h = sha256_new();

    sha256_add(h, req->token, strlen(req->token));
    sha256_add(h, req->join_id.data, req->join_id.len);
    sha256_finish(h, use->digest);
    use->digest_size = SHA256_BYTES;
    EACH_OBJECT (Skep__Node, n, s, SKEP__KIND__KIND_NODE) {
        if (ca_is_silent(n) && n->role == use->token->role &&
            same_digest(n->join_digest, use->digest))
            use->earlier = n;
    }
}

int ca_limited_check(const struct core_env *env, const Skep__EnrolRequest *req,
                     struct ca_limited_use *ret, struct err *e)
{
    struct ca_limited_use use = { .token = ca_limited_find(store_cluster(env->store), req->token) };

    if (use.token == NULL) {
        (void)err_set(e, ERR_PERMISSION,
                      "invalid join token: it is not, or no longer, a token of this cluster; "
                      "'ctl swarm join-token worker' on a manager shows the current one");
        (void)err_because(e, REASON(TOKEN_REFUSED), -ERR_PERMISSION);
        return -ERR_PERMISSION;
    }
    enum limited_state state = limited_token_state(use.token, env->wall_ns);

    if (state != LIMITED_REVOKED && req->join_id.len >= CA_JOIN_ID_BYTES_MIN)
        find_earlier(env->store, req, &use);
    if (state != LIMITED_ACTIVE && use.earlier == NULL) {
        (void)err_set(e, ERR_PERMISSION,
                      "join token %.12s is %s; create a new one with 'ctl token create' on a "
                      "manager, and join with that",
                      use.token->id, limited_state_text(state));
        return -ERR_PERMISSION;
    }
    *ret = use;
    return 0;
}

void ca_limited_admit(const struct core_env *env, const struct ca_limited_use *use,
                      const Skep__Node *node, struct store_tx *tx)
{
    Skep__LimitedToken token = *use->token;
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;
    Skep__NodeSpec spec = *node->spec;
    Skep__Node labelled = *node;

    annotations.n_labels = token.n_labels;
    annotations.labels = token.labels;
    spec.annotations = &annotations;
    labelled.spec = &spec;
    labelled.join_digest =
        (ProtobufCBinaryData){ .len = use->digest_size, .data = (uint8_t *)use->digest };
    store_tx_create(tx, &labelled.base);
    token.uses++;
    token.used_at = env->wall_ns;
    int rc = limited_tokens_put(env, &token, tx, NULL);

    ASSERT(rc == 0); /* a listed token needs no room */
}
