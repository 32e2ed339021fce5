/* Implements `node update --availability active --wait`: waits until the node is ready, and until
 * the members of projects that its drain has put on one host have parted again. */
#ifndef SKEP_CTL_CMD_NODE_RETURN_H
#define SKEP_CTL_CMD_NODE_RETURN_H

#include "ctl/cli/cli.h"

/* Returns the command's exit status. */
int node_return_wait(struct ctl *c, const char *node_ref);

#endif
