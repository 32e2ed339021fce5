/* Implements `node update --wait`: follows a drain until the node is empty. */
#ifndef SKEP_CTL_CMD_NODE_DRAIN_H
#define SKEP_CTL_CMD_NODE_DRAIN_H

#include "ctl/cli/cli.h"

/* Tells whether the options ask for a wait. */
bool node_drain_is_awaited(const struct ctl *c);
/* Returns the command's exit status. */
int node_drain_wait(struct ctl *c, const char *node_ref);
/* Does the same for a command that has none of the options, and that moves the unused volumes. */
int node_drain_before_removal(struct ctl *c, const char *node_ref);

#endif
