/* Adds the cluster's networks, which engines do not know, to container JSON as Docker would show
 * them. agentd/worker/attached.c writes the labels of standalone containers in attachable
 * networks. */
#ifndef SKEP_CTL_API_ATTACHED_H
#define SKEP_CTL_API_ATTACHED_H

#include <jansson.h>

#include "ctl/client/objects.h"

/* Adds networks and ports to an engine's answer to GET /containers/X/json. */
void attached_show_inspected(struct ctl *c, json_t *container);
/* Adds networks and ports to each entry of an engine's list of containers. Addresses are known only
 * where a manager can be asked. */
void attached_show_listed(struct ctl *c, json_t *list, bool manager);

#endif
