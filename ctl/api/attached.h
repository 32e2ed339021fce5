/* Adds the cluster's networks, which engines do not know, to container JSON as Docker would show
 * them. agentd/worker/attached.c writes the labels of standalone containers in attachable
 * networks. */
#ifndef SKEP_CTL_API_ATTACHED_H
#define SKEP_CTL_API_ATTACHED_H

#include <jansson.h>

#include "ctl/client/objects.h"

/* Add networks and ports to an engine's JSON of a container. The first handles GET
 * /containers/X/json, also for service tasks. The second handles an entry of GET /containers/json,
 * for standalone containers only; attached holds their tasks, or is NULL when these are unknown, as
 * on workers. */
void attached_show_inspected(struct ctl *c, json_t *container);
void attached_show_listed(struct ctl *c, json_t *container, const struct objects *attached);

#endif
