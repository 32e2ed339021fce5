/* Implements swarm update, and the rotation of tokens and the unlock key. */
#include <string.h>

#include "common/state_file/unlock_key.h"
#include "managerd/access/core/control_user.h"
#include "managerd/cluster/core/control_floating.h"
#include "managerd/model/control.h"
#include "managerd/model/patch_turn.h"
#include "managerd/model/validation/validate.h"
#include "managerd/requests/core/https.h"
#include "managerd/requests/core/network.h"
#include "managerd/requests/core/requests.h"
#include "managerd/store/levels.h"

enum { BINDING_ID_BYTES_MAX = 256, BINDING_KEY_BYTES_MIN = 16, BINDING_KEY_BYTES_MAX = 1024 };
enum { PATCH_TURN_BYTES_MAX = 32 << 10 };

/* Autolock went on or off, or another key is wanted. */
static int change_unlock_key(const struct control_env *env, const Skep__Cluster *old, bool rotate,
                             Skep__Cluster *cluster, struct err *e)
{
    bool on = cluster->spec->autolock;

    if (rotate && !on)
        return err_set(e, ERR_PRECONDITION,
                       "no unlock key is set; 'ctl swarm update --autolock' makes one");
    if (on == old->spec->autolock && !rotate)
        return 0;
    cluster->unlock_key = (ProtobufCBinaryData){ 0 };
    if (on) {
        cluster->unlock_key.len = UNLOCK_KEY_BYTES;
        cluster->unlock_key.data = arena_alloc(env->arena, UNLOCK_KEY_BYTES);
        core_random(env->core, cluster->unlock_key.data, UNLOCK_KEY_BYTES);
    }
    cluster->unlock_key_version++;
    return 0;
}

static char *new_token(const struct control_env *env, const Skep__Cluster *cluster)
{
    char *text = arena_alloc(env->arena, TOKEN_CHARS + 1);

    core_token(env->core, cluster->root_ca->digest, text);
    return text;
}

/* The external CAs were checked against the newest root before this change had its turn. */
static int check_external_cas(const Skep__Cluster *c, struct err *e)
{
    const Skep__RootCa *root = c->next_root_ca != NULL ? c->next_root_ca : c->root_ca;

    for (size_t i = 0; root != NULL && i < c->spec->n_external_cas; i++) {
        const char *pem = c->spec->external_cas[i]->ca_cert;

        if (strlen(pem) != root->certificate_pem.len ||
            memcmp(pem, root->certificate_pem.data, root->certificate_pem.len) != 0)
            return err_set(e, ERR_CONFLICT,
                           "update out of sequence: the root CA was changed meanwhile");
    }
    return 0;
}

/* The binding is kept with the account's key, which no read returns. No error quotes it. */
static int change_binding(const struct control_env *env, const Skep__AcmeBinding *given,
                          Skep__Cluster *cluster, struct err *e)
{
    Skep__AcmeAccount *account = MESSAGE_NEW(env->arena, acme_account);
    const Skep__HttpsSettings *https = cluster->spec->https;

    if (cluster->acme_account != NULL)
        *account = *cluster->acme_account;
    cluster->acme_account = account;
    account->binding = NULL;
    if (given->key_id[0] == '\0')
        return 0;
    if (https == NULL || https->acme_directory[0] == '\0')
        return err_set(e, ERR_INVALID,
                       "--acme-eab-file: Let's Encrypt takes no binding; name the certificate "
                       "authority with --acme-directory");
    if (strlen(given->key_id) > BINDING_ID_BYTES_MAX || given->key.len < BINDING_KEY_BYTES_MIN ||
        given->key.len > BINDING_KEY_BYTES_MAX)
        return err_set(e, ERR_INVALID,
                       "--acme-eab-file: the key's ID may have %d bytes, and the key needs %d to "
                       "%d; copy both again from the certificate authority",
                       BINDING_ID_BYTES_MAX, BINDING_KEY_BYTES_MIN, BINDING_KEY_BYTES_MAX);
    account->binding = MESSAGE_NEW(env->arena, acme_binding);
    account->binding->key_id = given->key_id;
    account->binding->key = given->key;
    account->binding->directory = https->acme_directory;
    account->binding->given_at = env->core->wall_ns;
    return 0;
}

static int change_spec(const struct control_env *env, const Skep__ClusterSpec *given,
                       Skep__Cluster *cluster, struct err *e)
{
    const Skep__ClusterSpec *old = cluster->spec;
    int rc = control_validate_cluster(given, env->arena, &cluster->spec, e);

    if (rc < 0)
        return rc;
    if (env->client_lacks_https && given->https == NULL)
        cluster->spec->https = old->https;
    if (env->client_lacks_https) /* it is too old for this setting as well */
        cluster->spec->encrypt_networks |= old->encrypt_networks;
    if (given->encryption_port == 0) /* older clients and Docker's do not know it */
        cluster->spec->encryption_port = old->encryption_port;
    if (given->log_limit == 0) /* likewise */
        cluster->spec->log_limit = old->log_limit;
    if (given->floating == NULL) /* likewise */
        cluster->spec->floating = old->floating;
    if (given->healing == SKEP__CLUSTER_SPEC__HEALING__HEALING_UNSET) /* likewise */
        cluster->spec->healing = old->healing;
    else if (given->healing != SKEP__CLUSTER_SPEC__HEALING__HEALING_OFF)
        cluster->spec->healing = SKEP__CLUSTER_SPEC__HEALING__HEALING_UNSET;
    if (given->image_notice == SKEP__CLUSTER_SPEC__IMAGE_NOTICE__IMAGE_NOTICE_UNSET) /* likewise */
        cluster->spec->image_notice = old->image_notice;
    uint32_t level = level_of_cluster(env->core->store), max = cluster->spec->feature_level_max;

    if (max != 0 && max < level)
        return err_set(e, ERR_PRECONDITION,
                       "feature_level_max: the cluster has level %u, and no way leads back to %u",
                       level, max);
    return 0;
}

/* Neither request fails because of another run. Its caller learns the present turn from the answer.
 */
static int change_patch_turn(const struct control_env *env, const Skep__ClusterUpdateRequest *req,
                             Skep__Cluster *cluster, struct err *e)
{
    const Skep__PatchTurn *given = req->begin_patch_turn, *turn = patch_turn_of(env->core->store);

    if (turn == NULL || strcmp(turn->id, req->end_patch_turn) == 0)
        cluster->patch_turn = NULL;
    if (given == NULL || cluster->patch_turn != NULL)
        return 0;
    if (store_node(env->core->store, given->node_id) == NULL)
        return err_set(e, ERR_NOT_FOUND, "node %.64s not found", given->node_id);
    if (protobuf_c_message_get_packed_size(&given->base) > PATCH_TURN_BYTES_MAX)
        return err_set(e, ERR_PRECONDITION,
                       "the cluster has too many problems to be patched; see 'ctl status'");
    cluster->patch_turn = MESSAGE_NEW(env->arena, patch_turn);
    cluster->patch_turn->id = arena_strdup(env->arena, id_from_prng(env->core->prng).s);
    cluster->patch_turn->node_id = given->node_id;
    cluster->patch_turn->known_faults = given->known_faults;
    cluster->patch_turn->n_known_faults = given->n_known_faults;
    return 0;
}

int control_cluster_update(const struct control_env *env, const ProtobufCMessage *request,
                           struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__ClusterUpdateRequest *req = (const Skep__ClusterUpdateRequest *)request;
    const Skep__Cluster *old = store_cluster(env->core->store);

    if (old == NULL)
        return err_set(e, ERR_NOT_FOUND, "no cluster yet");
    Skep__Cluster cluster = *old;

    if (req->spec_version != 0 && req->spec_version != old->meta->spec_version)
        return err_set(e, ERR_CONFLICT,
                       "update out of sequence: the cluster was changed meanwhile");
    int rc = req->spec != NULL ? change_spec(env, req->spec, &cluster, e) : 0;

    if (rc < 0)
        return rc;
    if ((req->rotate_worker_token || req->rotate_manager_token) && old->root_ca == NULL)
        return err_set(e, ERR_PRECONDITION, "this cluster has no root CA to join it by");
    if (req->rotate_worker_token)
        cluster.join_token_worker = new_token(env, old);
    if (req->rotate_manager_token)
        cluster.join_token_manager = new_token(env, old);
    if (req->rotate_root_ca && env->next_root_ca == NULL)
        return err_set(e, ERR_PRECONDITION, "this cluster has no root CA that could be replaced");
    if (req->rotate_root_ca) {
        cluster.next_root_ca = env->next_root_ca;
        control_users_end(env, &cluster);
    }
    rc = change_unlock_key(env, old, req->rotate_unlock_key, &cluster, e);
    if (rc == 0)
        rc = check_external_cas(&cluster, e);
    if (rc == 0 && req->acme_binding != NULL)
        rc = change_binding(env, req->acme_binding, &cluster, e);
    if (rc == 0)
        rc = change_patch_turn(env, req, &cluster, e);
    if (rc == 0)
        rc = https_check_cluster(env, &cluster, e);
    if (rc == 0)
        rc = control_floating_check(env, cluster.spec, subject, e);
    if (rc == 0 && req->move_networks)
        rc = control_networks_may_move(env->core->store, e);
    if (rc == 0)
        rc = control_networks_encrypt(env, &cluster, tx, e);
    if (rc < 0)
        return rc;
    if (req->move_networks)
        control_networks_move(env, tx);
    control_floating_await_hook(env, &cluster);
    store_tx_update(tx, &cluster.base, old->meta->version, 0);
    subject->id = id_from_str(old->id);
    return 0;
}

int control_cluster_updated(const struct control_env *env, const ProtobufCMessage *request,
                            const struct control_subject *subject, ProtobufCMessage **ret_answer,
                            struct err *e)
{
    const Skep__Cluster *cluster = store_cluster(env->core->store);
    Skep__ClusterUpdateResponse *answer = ARENA_NEW(env->arena, Skep__ClusterUpdateResponse);

    (void)request; /* everything is in the store */
    (void)subject;
    if (cluster == NULL)
        return err_set(e, ERR_NOT_FOUND, "no cluster yet");
    skep__cluster_update_response__init(answer);
    answer->cluster = control_redacted(env, &cluster->base)->cluster;
    *ret_answer = &answer->base;
    return 0;
}

int control_unlock_key(const struct control_env *env, const ProtobufCMessage *request,
                       const struct control_subject *subject, ProtobufCMessage **ret_answer,
                       struct err *e)
{
    const Skep__Cluster *cluster = store_cluster(env->core->store);
    Skep__UnlockKeyResponse *answer = MESSAGE_NEW(env->arena, unlock_key_response);

    (void)request; /* everything is in the store */
    (void)subject;
    if (cluster == NULL || cluster->unlock_key.len != UNLOCK_KEY_BYTES)
        return err_set(e, ERR_PRECONDITION,
                       "no unlock key is set; 'ctl swarm update --autolock' makes one");
    answer->key = arena_alloc(env->arena, UNLOCK_KEY_CHARS + 1);
    unlock_key_format(cluster->unlock_key.data, answer->key);
    *ret_answer = &answer->base;
    return 0;
}
