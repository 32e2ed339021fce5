/* Implements the creation and revocation of limited join tokens. */
#include <string.h>

#include "common/tls/crypto.h"
#include "managerd/model/control.h"
#include "managerd/model/limited_tokens.h"
#include "managerd/model/validation/validate.h"

enum { LABEL_BYTES_MAX = 1024, DESCRIPTION_BYTES_MAX = 200, LIFETIME_HOURS_MAX = 87600 };

static int check_request(const Skep__Cluster *cluster, const Skep__TokenCreateRequest *req,
                         struct err *e)
{
    if (!id_valid(req->id) || req->hash.len != SHA256_BYTES)
        return err_set(e, ERR_INVALID, "a token needs an id and a SHA-256 hash");
    if (req->role != SKEP__NODE_ROLE__ROLE_WORKER && req->role != SKEP__NODE_ROLE__ROLE_MANAGER)
        return err_set(e, ERR_INVALID, "the role must be worker or manager");
    if (req->lifetime < 0 || req->lifetime > INT64_C(3600000000000) * LIFETIME_HOURS_MAX)
        return err_set(e, ERR_INVALID, "--expires must be between 0 (never) and %dh",
                       LIFETIME_HOURS_MAX);
    if (strlen(req->description) > DESCRIPTION_BYTES_MAX)
        return err_set(e, ERR_INVALID, "the description is longer than %d bytes",
                       DESCRIPTION_BYTES_MAX);
    if (cluster->root_ca == NULL || strcmp(cluster->root_ca->digest, req->root_digest) != 0)
        return err_set(e, ERR_PRECONDITION, "the root CA has just changed; repeat the command");
    for (size_t i = 0; i < cluster->n_limited_tokens; i++) {
        const Skep__LimitedToken *t = cluster->limited_tokens[i];

        if (strcmp(t->id, req->id) == 0 ||
            (t->hash.len == SHA256_BYTES &&
             memcmp(t->hash.data, req->hash.data, SHA256_BYTES) == 0))
            return err_set(e, ERR_EXISTS, "token %s already exists", t->id);
    }
    return 0;
}

/* Validates the labels as those of a node, so that no join can fail because of them. */
static int take_labels(struct arena *a, const Skep__TokenCreateRequest *req,
                       Skep__LimitedToken *token, struct err *e)
{
    Skep__Annotations annotations = SKEP__ANNOTATIONS__INIT;
    Skep__NodeSpec spec = SKEP__NODE_SPEC__INIT, *valid = NULL;

    annotations.n_labels = req->n_labels;
    annotations.labels = req->labels;
    spec.annotations = &annotations;
    if (protobuf_c_message_get_packed_size(&annotations.base) > LABEL_BYTES_MAX)
        return err_set(e, ERR_TOO_BIG,
                       "a token's labels may have about %d bytes together; add the others with "
                       "'ctl node update --label-add'",
                       LABEL_BYTES_MAX);
    int rc = control_validate_node(&spec, a, &valid, e);

    if (rc < 0)
        return rc;
    token->n_labels = valid->annotations->n_labels;
    token->labels = valid->annotations->labels;
    return 0;
}

int control_token_create(const struct control_env *env, const ProtobufCMessage *request,
                         struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__TokenCreateRequest *req = (const Skep__TokenCreateRequest *)request;
    const Skep__Cluster *cluster = store_cluster(env->core->store);
    Skep__LimitedToken token = SKEP__LIMITED_TOKEN__INIT;

    (void)subject; /* the answer is empty */
    if (cluster == NULL)
        return err_set(e, ERR_NOT_FOUND, "no cluster yet");
    int rc = check_request(cluster, req, e);

    if (rc == 0)
        rc = take_labels(env->arena, req, &token, e);
    if (rc < 0)
        return rc;
    token.id = req->id;
    token.hash = req->hash;
    token.role = req->role;
    token.description = req->description;
    token.created_at = env->core->wall_ns;
    token.expires_at = req->lifetime != 0 ? token.created_at + req->lifetime : 0;
    token.max_uses = req->max_uses;
    return limited_tokens_put(env->core, &token, tx, e);
}

int control_token_revoke(const struct control_env *env, const ProtobufCMessage *request,
                         struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const char *ref = ((const Skep__TokenRevokeRequest *)request)->ref;
    const Skep__Cluster *cluster = store_cluster(env->core->store);
    const Skep__LimitedToken *found = NULL;

    (void)subject; /* the answer is empty */
    for (size_t i = 0; cluster != NULL && ref[0] != '\0' && i < cluster->n_limited_tokens; i++) {
        if (strncmp(cluster->limited_tokens[i]->id, ref, strlen(ref)) != 0)
            continue;
        if (found != NULL)
            return err_set(e, ERR_INVALID, "several tokens begin with %s; give more of the ID",
                           ref);
        found = cluster->limited_tokens[i];
    }
    if (found == NULL)
        return err_set(e, ERR_NOT_FOUND, "token %.25s not found; 'ctl token ls' lists the IDs",
                       ref);
    if (found->revoked_at != 0)
        return 0;
    Skep__LimitedToken token = *found;

    token.revoked_at = env->core->wall_ns;
    return limited_tokens_put(env->core, &token, tx, e);
}
