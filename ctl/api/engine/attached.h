/* Adds the cluster's networks, which engines do not know, to container JSON as Docker would show
 * them. agentd/networks/core/attached.c writes the labels of standalone containers in attachable
 * networks. */
#ifndef SKEP_CTL_API_ENGINE_ATTACHED_H
#define SKEP_CTL_API_ENGINE_ATTACHED_H

#include <jansson.h>

#include "ctl/api/http/api.h"

/* Adds networks and ports to an engine's answer to GET /containers/X/json. */
void attached_show_inspected(struct api_request *r, json_t *container);
/* Adds networks and ports to each entry of an engine's list of containers. */
void attached_show_listed(struct api_request *r, json_t *list);
/* Adds the containers of the services' running tasks to "Containers" of an inspected network. */
int attached_show_tasks(struct api_request *r, const Skep__Network *n, json_t *network,
                        struct err *e) MUST_CHECK;

#endif
