/* Waits until every ready host has the rules of access and the own certificates of routes. Both
 * functions print what a host lacks, and return the exit status. */
#ifndef SKEP_CTL_SHOW_RULES_WAIT_H
#define SKEP_CTL_SHOW_RULES_WAIT_H

#include "ctl/cli/cli.h"

/* Tells whether a command's change concerns a service with routes. */
typedef bool rules_concern_fn(const Skep__Service *s, const void *arg);

/* Asks nothing unless a service has such rules, or has just lost a route. */
int rules_wait(struct ctl *c, const Skep__Service *const *services, size_t count);
/* Does the same for those of the cluster's services that the function chooses. */
int rules_wait_among_all(struct ctl *c, rules_concern_fn *concerns, const void *arg);

#endif
