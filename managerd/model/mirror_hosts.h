/* Decides which hosts can hold a mirror, for requests and for the leader's choice of sides. Pure.
 */
#ifndef SKEP_MANAGERD_MODEL_MIRROR_HOSTS_H
#define SKEP_MANAGERD_MODEL_MIRROR_HOSTS_H

#include "managerd/model/core.h"

struct mirror_need {
    const Skep__Mirror *mirror; /* NULL: it does not exist yet */
    const char *name;
    uint64_t size_bytes;
    const Skep__Service *const *services; /* they need not be stored */
    size_t service_count;
};

/* Refuses a new mirror that no two hosts can hold, and a size for which its hosts lack the room. */
int mirror_hosts_check(const struct core_env *env, const struct mirror_need *need,
                       struct err *e) MUST_CHECK;
/* Checks that the node can hold a copy, or holds one, and can run all of the services. */
int mirror_host_check(const struct core_env *env, const struct mirror_need *need,
                      const Skep__Node *node, struct err *e) MUST_CHECK;
/* Checks only the services' constraints. */
int mirror_host_check_constraints(const struct core_env *env, const struct mirror_need *need,
                                  const Skep__Node *node, struct err *e) MUST_CHECK;

#endif
