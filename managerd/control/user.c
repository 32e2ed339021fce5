/* Records the users of the cluster: who has certificates, and whose are revoked. An
 * issued certificate cannot be changed, so endpoints compare its time of issue. */
#include <string.h>

#include "managerd/control/control.h"
#include "managerd/control/validate.h"
#include "managerd/store/levels.h"

/* Certificates are taken for that much longer than they say (TLS_CLOCK_SKEW_NS). */
#define CERTIFICATE_SKEW_NS (INT64_C(3600) * 1000000000)

/* Tells whether a record is still needed. One that a rotation has ended (control_users_end())
 * serves endpoints of older versions until they have the new root, and then gives way to others. */
static bool is_needed(const struct control_env *env, const Skep__Cluster *cluster,
                      const Skep__User *u)
{
    if (u->expires_at == u->refused_until && cluster->next_root_ca != NULL)
        return true;
    if (u->expires_at == u->refused_until && cluster->n_users >= CONTROL_USERS_MAX)
        return false;
    return u->expires_at + CERTIFICATE_SKEW_NS > env->core->wall_ns;
}

static int check_level(const struct control_env *env, struct err *e)
{
    uint32_t level = level_of_cluster(env->core->store);

    if (level >= LEVEL_2)
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "users need feature level %d, or their certificates could not be revoked; the "
                   "cluster has %u, and 'ctl info' says why",
                   LEVEL_2, level);
}

/* Stores user, replacing any of the same name. Drops users whose last certificate has expired. */
static int put(const struct control_env *env, Skep__User *user, struct store_tx *tx, struct err *e)
{
    const Skep__Cluster *old = store_cluster(env->core->store);
    Skep__Cluster cluster = *old;
    size_t kept = 0;

    cluster.users = arena_array(env->arena, old->n_users + 1, sizeof(*cluster.users));
    for (size_t i = 0; i < old->n_users; i++) {
        if (is_needed(env, old, old->users[i]) && strcmp(old->users[i]->name, user->name) != 0)
            cluster.users[kept++] = old->users[i];
    }
    if (kept >= CONTROL_USERS_MAX)
        return err_set(
            e, ERR_TOO_BIG,
            "%d users have certificates that are valid or were taken back; 'ctl swarm ca "
            "--rotate' ends all certificates",
            CONTROL_USERS_MAX);
    cluster.users[kept++] = user;
    cluster.n_users = kept;
    store_tx_update(tx, &cluster.base, old->meta->version, 0);
    return 0;
}

int control_user_certified(const struct control_env *env, const Skep__User *new,
                           struct store_tx *tx, struct err *e)
{
    const Skep__User *old = access_user_find(env->core->store, new->name);
    Skep__User *user = ARENA_NEW(env->arena, Skep__User);

    if (check_level(env, e) < 0)
        return -ERR_PRECONDITION;
    if (new->deployer != NULL && control_validate_grants(new->deployer, e) < 0)
        return -ERR_INVALID;
    *user = *new;
    /* A new user's rights must not pass to earlier certificates of the name, such as those that
     * a restored state has no record of. Certificates are dated in whole seconds. */
    user->refused_until = new->created_at - new->created_at % 1000000000 - 1;
    if (old != NULL) {
        bool removed = old->created_at <= old->refused_until;
        bool valid = !removed && old->expires_at >= env->core->wall_ns;

        if (valid && (old->deployer == NULL) != (new->deployer == NULL))
            return err_set(
                e, ERR_EXISTS,
                "user %.64s exists with another role; remove it first with 'ctl user rm'",
                new->name);
        if (valid || removed)
            user->refused_until = old->refused_until;
        user->created_at = MAX(old->created_at, new->created_at);
        user->expires_at = MAX(old->expires_at, new->expires_at);
        user->read_only = new->read_only && (!valid || old->read_only);
    }
    return put(env, user, tx, e);
}

void control_users_end(const struct control_env *env, Skep__Cluster *cluster)
{
    Skep__User **users = arena_array(env->arena, cluster->n_users + 1, sizeof(*users));

    for (size_t i = 0; i < cluster->n_users; i++) {
        Skep__User *u = arena_dup(env->arena, cluster->users[i], sizeof(*u));

        u->refused_until = MAX(MAX(u->refused_until, u->created_at), env->core->wall_ns);
        u->expires_at = u->refused_until;
        users[i] = u;
    }
    cluster->users = users;
}

int control_user_remove(const struct control_env *env, const ProtobufCMessage *request,
                        struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__UserRemoveRequest *req = (const Skep__UserRemoveRequest *)request;
    const Skep__Cluster *cluster = store_cluster(env->core->store);
    const Skep__User *old = access_user_find(env->core->store, req->name);
    Skep__User *user = ARENA_NEW(env->arena, Skep__User);

    if (cluster == NULL)
        return err_set(e, ERR_NOT_FOUND, "no cluster yet");
    if (check_level(env, e) < 0)
        return -ERR_PRECONDITION;
    if (old == NULL || old->created_at <= old->refused_until)
        return err_set(e, ERR_NOT_FOUND, "no such user: %.64s", req->name);
    *user = *old;
    /* Revokes the certificate even if this leader's clock is behind that of the signer. */
    user->refused_until = MAX(env->core->wall_ns, old->created_at);
    subject->id = id_from_str(cluster->id);
    return put(env, user, tx, e);
}

int control_user_update(const struct control_env *env, const ProtobufCMessage *request,
                        struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__UserUpdateRequest *req = (const Skep__UserUpdateRequest *)request;
    const Skep__User *old = access_user_find(env->core->store, req->name);

    if (old == NULL || old->created_at <= old->refused_until)
        return err_set(e, ERR_NOT_FOUND, "no such user: %.64s", req->name);
    if (old->deployer == NULL)
        return err_set(
            e, ERR_PRECONDITION,
            "user %.64s is no deployer; to change its role, remove it and create it again",
            req->name);
    if (control_validate_grants(req->grants, e) < 0)
        return -ERR_INVALID;
    Skep__User *user = arena_dup(env->arena, old, sizeof(*old));

    user->deployer = req->grants;
    subject->id = id_from_str(store_cluster(env->core->store)->id);
    return put(env, user, tx, e);
}
