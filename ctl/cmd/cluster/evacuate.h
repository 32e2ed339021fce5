/* Moves the tasks and the data off a node that is to be removed. Each function prints its progress
 * and its errors, returns the exit status, and may be repeated after an interruption. */
#ifndef SKEP_CTL_CMD_CLUSTER_EVACUATE_H
#define SKEP_CTL_CMD_CLUSTER_EVACUATE_H

#include "ctl/cmd/cluster/roster.h"
#include "ctl/cmd/cmd.h"

/* Drains a node that is ready, and moves the volumes and images that a drain leaves. It changes
 * nothing if it foresees that data or tasks cannot move. */
int evacuate_node(struct ctl *c, const struct roster_node *n);
/* Fails if the cluster keeps needing a node that has been emptied, as after the loss of another. */
int evacuate_verify(struct ctl *c, const struct roster_node *n);
/* Warns if the backups are on the node's host. `host` may be NULL. */
void evacuate_tell_backups(struct ctl *c, const struct roster_node *n,
                           const struct roster_host *host);
/* Prints what is lost with a node that is down, and tells whether a service's data, or data that
 * was set aside, is among it. */
int evacuate_tell_loss(struct ctl *c, const struct roster_node *n, bool *ret_has_data,
                       bool *ret_has_aside);
/* Waits until the mirrors and standby copies that a removed node had are on other nodes. Warns of
 * those that find none. */
int evacuate_await_copies(struct ctl *c, const struct roster_node *n);

#endif
