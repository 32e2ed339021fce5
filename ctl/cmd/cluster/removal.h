/* Decides what `cluster remove` does about the managers, and which data keeps a node in the
 * cluster. Pure. */
#ifndef SKEP_CTL_CMD_CLUSTER_REMOVAL_H
#define SKEP_CTL_CMD_CLUSTER_REMOVAL_H

#include "ctl/cmd/cluster/roster.h"
#include "ctl/ops/what_if.h"

/* The change that makes the number of the remaining managers odd. At most one member is set. */
struct removal_roles {
    struct roster_node *promote, *demote;
};
/* Refuses to remove the last manager, one that the majority needs, or the last one at which this
 * machine can log in. */
int removal_plan_roles(const struct roster *r, const struct roster_node *leaving,
                       struct removal_roles *ret, struct err *e) MUST_CHECK;

/* The loss in the following functions is that of the one node that leaves. */

/* Returns a sentence for each service whose data is in a folder of the host. */
struct strings removal_folders(struct arena *a, const struct what_if *v);
/* Returns a sentence for each volume and mirror of which the node has the only usable copy,
 * although it does not hold it. */
struct strings removal_last_copies(struct arena *a, const struct what_if *v);
/* Returns a sentence for each mirror and volume that has one of its two copies on the node, if no
 * node is left to take that copy. The loss should be planned. */
struct strings removal_lone_copies(struct arena *a, const struct what_if *v);
/* Returns a sentence for each copy that was set aside on the node, which no drain moves. */
struct strings removal_set_aside(struct arena *a, const struct what_if *v);
/* Tells whether the volume is on the node, and has to leave it. A drain leaves it behind if no
 * service uses it, as after `compose down`. */
bool removal_is_left_over(const struct what_if *v, const Skep__Volume *volume);
/* Returns why the cluster still needs the node after its drain, or NULL. */
const char *removal_need(struct arena *a, const struct what_if *v, const Skep__Cluster *cluster);
/* Tells whether the address of a backup repository has this name or IP address as its host. */
bool removal_hosts_repository(const char *repository, const char *host);

#endif
