/* Implements registry login and logout, and the decisions of registry.h. */
#include "managerd/images/core/registry.h"

#include <string.h>

#include "common/base64.h"
#include "common/model/credentials.h"
#include "common/model/registry_name.h"
#include "managerd/model/image_use.h"
#include "managerd/model/registry_logins.h"

#define SECOND_NS INT64_C(1000000000)

/* Stores the cluster with `login` in place of the registry's present one; NULL removes it. */
static void replace(const struct control_env *env, const char *registry, Skep__RegistryLogin *login,
                    struct store_tx *tx)
{
    const Skep__Cluster *old = store_cluster(env->core->store);
    Skep__Cluster cluster = *old;

    cluster.registry_logins =
        arena_array(env->arena, old->n_registry_logins + 1, sizeof(Skep__RegistryLogin *));
    cluster.n_registry_logins = 0;
    for (size_t i = 0; i < old->n_registry_logins; i++) {
        if (strcmp(old->registry_logins[i]->registry, registry) != 0)
            cluster.registry_logins[cluster.n_registry_logins++] = old->registry_logins[i];
    }
    if (login != NULL)
        cluster.registry_logins[cluster.n_registry_logins++] = login;
    store_tx_update(tx, &cluster.base, old->meta->version, 0);
}

static int check_credentials(const Skep__Cluster *cluster, const Skep__RegistryLogin *login,
                             struct err *e)
{
    size_t bytes = strlen(login->auth);

    if (strlen(login->username) > REGISTRY_TEXT_BYTES_MAX)
        return err_set(e, ERR_INVALID, "the user name is longer than %d bytes",
                       REGISTRY_TEXT_BYTES_MAX);
    if (bytes > REGISTRY_AUTH_BYTES_MAX)
        return err_set(e, ERR_TOO_BIG, "the encoded credentials have %zu bytes; the limit is %d",
                       bytes, REGISTRY_AUTH_BYTES_MAX);
    if (!base64_has_only_digits(login->auth))
        return err_set(e, ERR_INVALID, "auth: not base64, as the value of X-Registry-Auth is");
    for (size_t i = 0; i < cluster->n_registry_logins; i++) {
        if (strcmp(cluster->registry_logins[i]->registry, login->registry) != 0)
            bytes += strlen(cluster->registry_logins[i]->auth);
    }
    if (bytes > REGISTRY_AUTHS_BYTES_MAX)
        return err_set(e, ERR_TOO_BIG,
                       "all registry logins together may have %d bytes; remove one with 'ctl "
                       "registry logout'",
                       REGISTRY_AUTHS_BYTES_MAX);
    return 0;
}

static int check_helper(const Skep__RegistryLoginRequest *req, struct err *e)
{
    if ((req->helper[0] == '\0') == (req->auth[0] == '\0'))
        return err_set(e, ERR_INVALID, "a login needs either credentials or a credential helper");
    if (req->helper[0] == '\0')
        return 0;
    if (!credentials_is_helper_name(req->helper) || strlen(req->helper) > REGISTRY_TEXT_BYTES_MAX)
        return err_set(e, ERR_INVALID,
                       "the helper's name is invalid: give the NAME of docker-credential-NAME, "
                       "without a path or arguments");
    if (req->renew_every < REGISTRY_RENEW_SECONDS_MIN * SECOND_NS ||
        req->renew_every > REGISTRY_RENEW_SECONDS_MAX * SECOND_NS)
        return err_set(e, ERR_INVALID, "--renew-every must be between %ds and %dh",
                       REGISTRY_RENEW_SECONDS_MIN, REGISTRY_RENEW_SECONDS_MAX / 3600);
    return 0;
}

int control_registry_login(const struct control_env *env, const ProtobufCMessage *request,
                           struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__RegistryLoginRequest *req = (const Skep__RegistryLoginRequest *)request;
    const Skep__Cluster *cluster = store_cluster(env->core->store);
    Skep__RegistryLogin login = SKEP__REGISTRY_LOGIN__INIT;
    char registry[REGISTRY_NAME_BYTES_MAX];

    if (cluster == NULL)
        return err_set(e, ERR_NOT_FOUND, "no cluster yet");
    if (registry_name_parse(req->registry, registry, e) < 0 || check_helper(req, e) < 0)
        return -ERR_INVALID;
    const Skep__RegistryLogin *old = registry_login_find(cluster, registry);

    if (old == NULL && cluster->n_registry_logins >= REGISTRY_LOGINS_MAX)
        return err_set(e, ERR_TOO_BIG,
                       "the cluster has %d registry logins, which is the limit; remove one with "
                       "'ctl registry logout'",
                       REGISTRY_LOGINS_MAX);
    login.registry = registry;
    login.created_at = MAX(env->core->wall_ns, old != NULL ? old->created_at + 1 : 0);
    if (req->helper[0] == '\0') {
        login.username = req->username;
        login.auth = req->auth;
        login.updated_at = login.created_at;
    } else {
        login.helper = req->helper;
        login.renew_every = req->renew_every;
    }
    if (req->helper[0] != '\0' && old != NULL) { /* pulls go on until the helper has succeeded */
        login.username = old->username;
        login.auth = old->auth;
        login.updated_at = old->updated_at;
    }
    int rc = check_credentials(cluster, &login, e);

    if (rc < 0)
        return rc;
    (void)subject; /* the answer is empty */
    replace(env, registry, &login, tx);
    return 0;
}

int control_registry_logout(const struct control_env *env, const ProtobufCMessage *request,
                            struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__RegistryLogoutRequest *req = (const Skep__RegistryLogoutRequest *)request;
    const Skep__Cluster *cluster = store_cluster(env->core->store);
    char registry[REGISTRY_NAME_BYTES_MAX];

    if (registry_name_parse(req->registry, registry, e) < 0)
        return -ERR_INVALID;
    if (cluster == NULL || registry_login_find(cluster, registry) == NULL)
        return err_set(e, ERR_NOT_FOUND,
                       "the cluster has no login for %.100s; 'ctl registry ls' lists its logins",
                       registry);
    (void)subject; /* the answer is empty */
    replace(env, registry, NULL, tx);
    return 0;
}

/* ---- renewal ---- */

static bool was_refused(const struct registry_refusals *r, const Skep__RegistryLogin *login)
{
    for (size_t i = 0; i < MIN(r->count, (size_t)REGISTRY_LOGINS_MAX); i++) {
        if (r->attempted_at[i] == login->attempted_at)
            return true;
    }
    return false;
}

static bool reports_refusal(const ProtobufCMessage *task)
{
    const Skep__Task *t = (const Skep__Task *)task;

    return t != NULL && t->status != NULL && t->status->login_refused;
}

void registry_note_refusal(struct registry_refusals *r, const struct store *s,
                           const struct store_event *ev)
{
    if (ev->kind != SKEP__KIND__KIND_TASK || !reports_refusal(ev->after) ||
        reports_refusal(ev->before))
        return;
    const Skep__Revision *revision = store_task_revision(s, (const Skep__Task *)ev->after);
    const Skep__RegistryLogin *login = registry_login_of_image(
        store_cluster(s), image_of_spec(revision != NULL ? revision->spec : NULL));

    if (login != NULL && !was_refused(r, login))
        r->attempted_at[r->count++ % REGISTRY_LOGINS_MAX] = login->attempted_at;
}

static int64_t wait_ns(const Skep__RegistryLogin *login, const struct registry_refusals *refusals,
                       int64_t wall_ns)
{
    int64_t period = login->renew_every;

    if (login->error[0] != '\0' || was_refused(refusals, login))
        period = MIN(period, REGISTRY_RETRY_SECONDS * SECOND_NS);
    /* A time in the future comes from a leader whose clock was ahead. */
    if (login->attempted_at == 0 || login->attempted_at > wall_ns)
        return INT64_MIN;
    return period - (wall_ns - login->attempted_at);
}

const Skep__RegistryLogin *registry_next_renewal(const struct core_env *env,
                                                 const struct registry_refusals *refusals,
                                                 int64_t *ret_wait_ns)
{
    const Skep__Cluster *cluster = store_cluster(env->store);
    const Skep__RegistryLogin *next = NULL;

    for (size_t i = 0; cluster != NULL && i < cluster->n_registry_logins; i++) {
        const Skep__RegistryLogin *login = cluster->registry_logins[i];

        if (login->helper[0] != '\0' && (next == NULL || wait_ns(login, refusals, env->wall_ns) <
                                                             wait_ns(next, refusals, env->wall_ns)))
            next = login;
    }
    if (next != NULL)
        *ret_wait_ns = wait_ns(next, refusals, env->wall_ns);
    return next;
}

void registry_store_renewal(const struct control_env *env, const struct registry_renewal *r,
                            struct store_tx *tx)
{
    const Skep__Cluster *cluster = store_cluster(env->core->store);
    const Skep__RegistryLogin *old = registry_login_find(cluster, r->registry);
    const char *error = r->error;
    struct err e = { 0 };

    if (old == NULL || old->created_at != r->created_at)
        return;
    Skep__RegistryLogin login = *old;

    if (error == NULL) {
        login.username = (char *)r->username;
        login.auth = (char *)r->auth;
        login.updated_at = env->core->wall_ns;
        login.error = (char *)"";
        if (check_credentials(cluster, &login, &e) < 0)
            error = e.message;
    }
    if (error != NULL) {
        login = *old;
        login.error = arena_printf(env->arena, "%.*s", REGISTRY_TEXT_BYTES_MAX, error);
    }
    login.attempted_at = env->core->wall_ns;
    replace(env, r->registry, &login, tx);
}

/* ---- lookups ---- */

/* The path is built here and not by the caller, so a login goes only to its own registry. */
