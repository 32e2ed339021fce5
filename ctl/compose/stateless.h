/* Finds the new services of a project whose images declare no volume. The managers cannot see into
 * an image, so they would start every single replica beside the project's data. */
#ifndef SKEP_CTL_COMPOSE_STATELESS_H
#define SKEP_CTL_COMPOSE_STATELESS_H

#include "ctl/stack/deployment.h"

/* Fills d->stateless. The plan's images must have been chosen. */
void stateless_find(struct ctl *c, const struct objects *nodes, struct deployment *d);
/* Takes the file's mirror from the services that are known to have no volume. */
void stateless_leave_mirror(struct ctl *c, const struct objects *nodes, struct deployment *d);

#endif
