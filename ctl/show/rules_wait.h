/* Waits until every ready host has the rules of access and the own certificates of routes. Both
 * waits print what a host lacks, and return the exit status. */
#ifndef SKEP_CTL_SHOW_RULES_WAIT_H
#define SKEP_CTL_SHOW_RULES_WAIT_H

#include "ctl/cli/cli.h"

/* Tells whether a command's change concerns a service with routes. */
typedef bool rules_concern_fn(const Skep__Service *s, const void *arg);
/* Is such a function, for the secret of this name. */
bool rules_use_secret(const Skep__Service *s, const void *name);

/* Tells whether a service has such rules, and other routes than before, which may be NULL. */
bool rules_have_changed(struct arena *a, const Skep__ServiceSpec *before, const Skep__Service *s);

/* Asks nothing unless a service has such rules, or has just lost a route. Unless the command has
 * changed the rules, a host that cannot tell what it lacks only gets a warning. */
int rules_wait(struct ctl *c, const Skep__Service *const *services, size_t count, bool changed);
/* Waits after a change of the rules of the cluster's services that the function chooses. */
int rules_wait_among_all(struct ctl *c, rules_concern_fn *concerns, const void *arg);

#endif
