/* Decides what becomes of a project's bind mounts on a cluster. A small read-only bind of the
 * project becomes a secret, which travels with the task. Any other bind stays a path of one host,
 * and its service is placed there, together with all that share a path or a volume with it. If
 * nothing names a host for it, a path of the project is stored in a volume (stored.h). */
#ifndef SKEP_CTL_COMPOSE_BINDS_H
#define SKEP_CTL_COMPOSE_BINDS_H

#include "common/model/compose_rules.h"
#include "ctl/compose/stored.h"

struct binds_cluster {
    const struct objects *nodes;
    const struct objects *services; /* those that the project has now */
    const struct objects *tasks;    /* of these services */
    const struct objects *volumes;
    const Skep__Node *here;       /* whose socket the command uses, or where it runs; may be NULL */
    bool forwarded;               /* the command runs on another host than `here` */
    const Skep__Node *asked;      /* --node, or NULL */
    const Skep__Node *taken_over; /* where `docker compose` runs the project, or NULL */
    const char *taken_over_dir;
    bool one_off; /* the command is `run` */
    struct storage *storage;
};

/* Adds the constraint key==value to a spec, and returns it. */
Skep__Constraint *binds_constrain(struct arena *a, Skep__ServiceSpec *spec, const char *key,
                                  const char *value);

/* Changes the plan's services, adds secrets to it, and prints which service is bound to which host
 * and why. Reads the project's files, and asks the cluster only through the storage. */
int binds_place(const struct project *p, const struct binds_cluster *cluster,
                struct stack_plan *plan, struct err *e) MUST_CHECK;

#endif
