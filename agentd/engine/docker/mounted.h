/* Reads from the engine's answers which containers mount which volumes. */
#ifndef SKEP_AGENTD_ENGINE_DOCKER_MOUNTED_H
#define SKEP_AGENTD_ENGINE_DOCKER_MOUNTED_H

#include "agentd/engine/docker/container.h"
#include "agentd/tasks/core/container.h"

/* Finds the anonymous volumes in a container_inspect() of a's container. Returns a malloc'ed block
 * in which only `volumes` is set, or NULL if there are none. */
Skep__TaskStatus *mounted_parse_anonymous(const struct engine_response *r,
                                          const Skep__TaskAssignment *a);

/* Lists the running containers that mount a volume. */
struct engine_call *mounted_list_users(struct engine *en, const char *volume,
                                       struct docker_reply to, struct err *e);
struct mounted_rivals {
    const char *volume;
    const char *cluster_id; /* its tasks are no rivals */
    const char *project;    /* only containers of this Compose project count; NULL: all do */
};
/* Fails with -ERR_CONFLICT if that list has a container which can write to the volume. */
int mounted_check_users(const struct engine_response *r, const struct mounted_rivals *rivals,
                        struct err *e) MUST_CHECK;

#endif
