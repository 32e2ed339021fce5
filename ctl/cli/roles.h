/* Makes the limits of a viewer's or deployer's role visible around a command: to the user, who is
 * told what the role may not see and which grants it lacks, and to the audit log, which would not
 * learn of a change that the command gives up before sending it. */
#ifndef SKEP_CTL_CLI_ROLES_H
#define SKEP_CTL_CLI_ROLES_H

#include "ctl/cli/cli.h"

/* Call it when c->client has been opened. -ERR_PERMISSION: the role does not allow the command. */
int roles_before_command(struct ctl *c, struct err *e) MUST_CHECK;
/* Tells the user and the audit log that a command has left a stack that is not granted alone. */
void roles_warn_unchanged(struct ctl *c, const char *stack);
void roles_after_command(struct ctl *c, int status);

#endif
