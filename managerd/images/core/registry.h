/* Decides when the cluster's registry logins are renewed, and stores the results. Pure;
 * managerd/images/logins runs the credential helpers. */
#ifndef SKEP_MANAGERD_IMAGES_CORE_REGISTRY_H
#define SKEP_MANAGERD_IMAGES_CORE_REGISTRY_H

#include "managerd/model/control.h"

enum {
    REGISTRY_LOGINS_MAX = 64,
    REGISTRY_AUTH_BYTES_MAX = 16 << 10,
    REGISTRY_AUTHS_BYTES_MAX = 256 << 10, /* of all logins; they share the cluster object */
    REGISTRY_TEXT_BYTES_MAX = 255,        /* of a user name, a helper's name and an error */
    REGISTRY_RENEW_SECONDS_MIN = 5,
    REGISTRY_RENEW_SECONDS_MAX = 365 * 24 * 3600,
    REGISTRY_RETRY_SECONDS =
        60, /* after a helper has failed, or a registry has refused its result */
};

/* The credentials that registries have refused. Each is named by its login's attempted_at, so the
 * helper's next run ends its effect. */
struct registry_refusals {
    int64_t attempted_at[REGISTRY_LOGINS_MAX];
    size_t count; /* ever; the oldest is overwritten */
};
/* Takes a task's report that its login was refused, and ignores other events. */
void registry_note_refusal(struct registry_refusals *r, const struct store *s,
                           const struct store_event *ev);

/* Returns the login whose helper has to run next, or NULL if none has a helper. *ret_wait_ns is 0
 * or less when it is due. */
const Skep__RegistryLogin *registry_next_renewal(const struct core_env *env,
                                                 const struct registry_refusals *refusals,
                                                 int64_t *ret_wait_ns);

/* The result of one run of a credential helper. */
struct registry_renewal {
    const char *registry;
    int64_t created_at; /* of the login that the helper ran for */
    const char *username, *auth;
    const char *error; /* NULL: the run succeeded */
};
/* Adds the result to tx. A failure keeps the old credentials. Adds nothing if an operator has
 * replaced or removed the login meanwhile. */
void registry_store_renewal(const struct control_env *env, const struct registry_renewal *r,
                            struct store_tx *tx);

#endif
