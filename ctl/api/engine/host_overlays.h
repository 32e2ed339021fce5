/* Shows the overlay networks on a host that has no manager to ask. The engine does not know them,
 * but the agent knows those that its containers are in. Portainer's agent finds its own address so.
 */
#ifndef SKEP_CTL_API_ENGINE_HOST_OVERLAYS_H
#define SKEP_CTL_API_ENGINE_HOST_OVERLAYS_H

#include "ctl/api/http/api.h"

/* Gets the host's overlay networks, and its tasks with their ids, services and attachments only.
 * Both live in r's arena, and are empty when the agent does not tell. Needs r->of_host. */
void host_overlays_get(struct api_request *r, struct objects *ret_networks,
                       struct objects *ret_tasks);

#endif
