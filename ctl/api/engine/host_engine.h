/* Answers on a host that is not a manager as a Docker Swarm worker does: requests about containers,
 * images and volumes go through the local agent to the local engine, without managers. */
#ifndef SKEP_CTL_API_ENGINE_HOST_ENGINE_H
#define SKEP_CTL_API_ENGINE_HOST_ENGINE_H

#include "ctl/api/http/api.h"

/* Tells whether r must go to the local engine because this host is not a manager. */
bool host_engine_wanted(struct api_request *r);
/* Returns the local engine's answer to GET /info or /version, which the caller owns; NULL when it
 * does not answer. */
json_t *host_engine_describe(const struct api_request *r, const char *path);

#endif
