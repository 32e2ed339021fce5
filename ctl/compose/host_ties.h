/* Ties the services that use their host's network or `host-gateway` to one host. Under Compose both
 * mean the project's host, where the servers and clients are that the file counts on. */
#ifndef SKEP_CTL_COMPOSE_HOST_TIES_H
#define SKEP_CTL_COMPOSE_HOST_TIES_H

#include "ctl/compose/binds.h"

/* Changes the plan's services, and says for each where it stays, or why it is not tied. It refuses
 * nothing. Call it after binds_place(). */
void host_ties_place(struct ctl *c, const struct binds_cluster *cluster, struct stack_plan *plan);
/* Returns the id of the node to which the several replicas of a user of host-gateway are tied, or
 * "". */
const char *host_ties_shared_gateway(const Skep__ServiceSpec *spec);

#endif
