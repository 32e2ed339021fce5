/* Waits until every ready host has the rules of access and the own certificates of routes. The
 * functions print what a host lacks, and return the exit status. */
#ifndef SKEP_CTL_SHOW_RULES_WAIT_H
#define SKEP_CTL_SHOW_RULES_WAIT_H

#include "ctl/cli/cli.h"

struct deployment;

/* Tells whether a command's change concerns a service with routes. */
typedef bool rules_concern_fn(const Skep__Service *s, const void *arg);
/* Is such a function, for the secret of this name. */
bool rules_use_secret(const Skep__Service *s, const void *name);

/* Asks nothing unless the service has such rules, or has just lost a route. Unless its last update
 * changed its routes, a host that cannot tell what it lacks only gets a warning. */
int rules_wait(struct ctl *c, const Skep__Service *service);
/* Does the same for the services of a deployment. */
int rules_wait_deployed(struct ctl *c, const struct deployment *d);
/* Waits after a change of the rules of the cluster's services that the function chooses. */
int rules_wait_among_all(struct ctl *c, rules_concern_fn *concerns, const void *arg);

#endif
