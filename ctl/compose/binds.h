/* Decides what becomes of a project's bind mounts on a cluster. A small read-only bind of the
 * project becomes a secret, which travels with the task. Any other bind stays a path of one host,
 * and its service is placed there, together with all that share a path or a volume with it. */
#ifndef SKEP_CTL_COMPOSE_BINDS_H
#define SKEP_CTL_COMPOSE_BINDS_H

#include "ctl/stack/project/project.h"

/* Labels of a service that is bound to a host. Later deployments read them. */
#define BINDS_LABEL_NODE "io.skep.compose.node"         /* the node's id */
#define BINDS_LABEL_HOSTNAME "io.skep.compose.hostname" /* finds a node that has joined again */
#define BINDS_LABEL_DIR "io.skep.compose.dir"           /* the project's directory on that host */

struct binds_cluster {
    const struct objects *nodes;
    const struct objects *services; /* those that the project has now */
    const Skep__Node *here;         /* where the command runs; NULL: on no node */
    const Skep__Node *asked;        /* --node, or NULL */
};

/* Changes the plan's services, adds secrets to it, and prints which service is bound to which host
 * and why. Reads the project's files, and asks no manager. */
int binds_place(const struct project *p, const struct binds_cluster *cluster,
                struct stack_plan *plan, struct err *e) MUST_CHECK;

#endif
