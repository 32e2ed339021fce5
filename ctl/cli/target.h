/* Decides which managers a command talks to, from its options, the environment and the current
 * context. */
#ifndef SKEP_CTL_CLI_TARGET_H
#define SKEP_CTL_CLI_TARGET_H

#include "ctl/cli/cli.h"

/* Returns the name of the context that applies, or CONTEXTS_DEFAULT if none does. */
const char *ctl_context_name(struct ctl *c);

#endif
