/* Decides which managers a command talks to, from its options, the environment and the current
 * context. */
#ifndef SKEP_CTL_CLI_TARGET_H
#define SKEP_CTL_CLI_TARGET_H

#include "ctl/cli/cli.h"
#include "ctl/client/client.h"

/* Returns the name of the context that applies, or CONTEXTS_DEFAULT if none does. */
const char *ctl_context_name(struct ctl *c);
/* Returns the managers as the user has named them, without contacting any. */
int ctl_target_find(struct ctl *c, struct client_options *ret, struct err *e) MUST_CHECK;
/* Returns options for client_open(). For SSH addresses, it opens c->tunnel first. */
int ctl_target_open(struct ctl *c, struct client_options *ret, struct err *e) MUST_CHECK;

#endif
