/* Declares what the service commands share with each other and with other groups. */
#ifndef SKEP_CTL_CMD_SERVICE_SERVICE_H
#define SKEP_CTL_CMD_SERVICE_SERVICE_H

#include "ctl/cmd/cmd.h"

/* Prints services as `service ls` does. Returns the exit status. */
int services_print(struct ctl *c, const struct objects *list);
/* Does what `service rebalance` does without arguments. Returns the exit status. */
int services_rebalance_all(struct ctl *c);

#endif
