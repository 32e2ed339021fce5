/* Decides which tag a registry is asked about, and whether a service's tag has a newer image. The
 * answers are stored, so that neither another command nor another leader asks again. Pure. */
#ifndef SKEP_MANAGERD_IMAGES_CORE_OUTDATED_H
#define SKEP_MANAGERD_IMAGES_CORE_OUTDATED_H

#include "managerd/model/control.h"

#define IMAGE_STATE(name) SKEP__IMAGE_STATUS__STATE__##name
#define IMAGE_NOTICE_ON SKEP__CLUSTER_SPEC__IMAGE_NOTICE__IMAGE_NOTICE_ON
enum { TAG_CHANGES_MAX = 8, TAG_ARCHITECTURES_MAX = 12 };

struct tag_question {
    Skep__TagCheck *check, *last; /* the first has only the tag, and takes the answer */
    char **digests;               /* that services have for the tag */
    size_t digest_count;
    const char *registry, *auth; /* the tag's, and the cluster's login for it or "" */
    const char *login_origin;    /* the only token server elsewhere that gets the login */
    bool insecure;               /* the registry may lack a valid certificate, or TLS */
};

/* Counts the weeks of the notice. They begin with the cluster, so not all clusters ask at once. */
int64_t outdated_week(const struct store *s, int64_t at_ns);
Skep__TagChange *outdated_change(const Skep__TagCheck *check, const char *digest);
/* In these two, answers from before since_ns are too old; 0: only the notice needs answers. */
Skep__ImageStatus *outdated_status(const struct control_env *env, const Skep__Service *service,
                                   int64_t since_ns);
bool outdated_next(const struct control_env *env, int64_t since_ns, struct tag_question *ret);
/* Adds the answer to tx, and drops those that no service needs. Returns false without room. */
bool outdated_store(const struct control_env *env, Skep__TagCheck *check, struct store_tx *tx);

#endif
