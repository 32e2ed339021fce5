/* Answers on a host that is not a manager as a Docker Swarm worker does: requests about containers,
 * images and volumes go through the local agent to the local engine, without managers. */
#ifndef SKEP_CTL_API_HOST_ENGINE_H
#define SKEP_CTL_API_HOST_ENGINE_H

#include "ctl/api/api.h"

/* Tells whether r must go to the local engine because this host is not a manager. */
bool host_engine_wanted(struct api_request *r);
/* Opens r->exchange with the local engine. */
int host_engine_open(struct api_request *r, struct err *e) MUST_CHECK;
/* Returns the local engine's GET /info, which the caller owns; NULL when it does not answer. */
json_t *host_engine_info(const struct api_request *r);

#endif
