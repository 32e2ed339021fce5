/* Serves host-local networks (bridges, macvlans), which only their engine knows. The API lists
 * those of the manager's own host beside the cluster's, as a Docker Swarm manager does; `docker
 * compose up` creates one for each project. */
#ifndef SKEP_CTL_API_ENGINE_HOST_NETWORKS_H
#define SKEP_CTL_API_ENGINE_HOST_NETWORKS_H

#include "ctl/api/http/api.h"

/* The network that a request names. Exactly one member is set; the caller owns of_host. */
struct network_found {
    Skep__Network *of_cluster;
    json_t *of_host;
};

/* Finds a network by name, id or id prefix, within the parameter `scope`. Returns -ERR_NOT_FOUND
 * when there is none. */
int api_network_find(struct api_request *r, const char *name, struct network_found *ret,
                     struct err *e) MUST_CHECK;
/* Appends the host's networks that match the request's filters; none when there is no engine. */
void host_networks_add(struct api_request *r, struct api_answer *a);
/* Removes the host's unused networks that match the request's filters, and appends their names to
 * `names`. */
void host_networks_prune(struct api_request *r, json_t *names);
/* Tells whether the host has a network of exactly this name. */
bool host_network_exists(struct api_request *r, const char *name);

#endif
