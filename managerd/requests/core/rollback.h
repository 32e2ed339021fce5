/* Finds the histories and revisions that operators name. rollback.c also implements the rollback of
 * a stack (managerd/model/control.h). Pure. */
#ifndef SKEP_MANAGERD_REQUESTS_CORE_ROLLBACK_H
#define SKEP_MANAGERD_REQUESTS_CORE_ROLLBACK_H

#include "managerd/model/control.h"

/* One service's part in the rollback of a stack. */
struct rollback_part {
    const char *stack;
    const Skep__ServiceSpec *spec;
    const char *message; /* set if the leader takes a release back */
};

struct rollback_choice {
    uint64_t number;
    const char *message;
    bool partial; /* some services stay, so the others must not collide with them */
    bool deploys; /* the revision comes as an ordinary update, because it undoes a rollback */
    /* Tells whether a service takes part, and may edit its spec; NULL: all do. `now` is NULL for a
     * service to be created, and `then` while its former spec is not known or if it has none. */
    bool (*returns)(void *ctx, const Skep__Service *now, Skep__ServiceSpec *then);
    void *ctx;
};
/* Rolls a stack back for the leader. The services keep their numbers of replicas. */
int rollback_release(const struct control_env *env, const Skep__History *h,
                     const struct rollback_choice *choice, struct store_tx *tx,
                     struct err *e) MUST_CHECK;

/* What a rollback leaves as it is. */
struct rollback_keep {
    const Skep__Service *of; /* NULL: the service has to be created again */
    bool replicas, secrets;
};

/* Returns a copy of an earlier spec with what is kept. It may point into the store. */
Skep__ServiceSpec *rollback_spec(const struct control_env *env, const struct rollback_keep *keep,
                                 const Skep__ServiceSpec *then);
/* Warns of each old version of a secret that comes back, and of routes that open. now may be NULL.
 */
void rollback_warn(const struct control_env *env, const Skep__ServiceSpec *now,
                   const Skep__ServiceSpec *then, struct control_subject *subject);
/* Warns if an update gives a protected service a version that was taken back. */
void rollback_warn_of_retry(const struct control_env *env, const Skep__Service *service,
                            struct control_subject *subject);
/* Finds a history by "service/REF" or "stack/NAME". */
int rollback_find_history(const struct store *s, const char *ref, struct arena *a,
                          const ProtobufCMessage **ret, struct err *e) MUST_CHECK;
/* Finds the spec of a service's revision. Refuses one whose secrets, configs or networks are gone.
 */
int rollback_find_spec(const struct control_env *env, const struct rollback_keep *keep,
                       uint64_t number, const Skep__ServiceSpec **ret, struct err *e) MUST_CHECK;
/* Gives spec the newest credentials that the service has had for the registry of spec's image,
 * because those of an old revision may have expired. They are borrowed from the store. Returns
 * false if there are none. An automatic rollback, and one without a revision, restore the previous
 * credentials instead, as Swarm does, because the new ones may be what failed. */
bool rollback_renew_credentials(const struct store *s, const Skep__Service *service,
                                Skep__ServiceSpec *spec);

#endif
