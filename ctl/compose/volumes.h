/* Removes the volumes of a project. */
#ifndef SKEP_CTL_COMPOSE_VOLUMES_H
#define SKEP_CTL_COMPOSE_VOLUMES_H

#include "ctl/compose/deployed.h"

/* Removes the volumes of d->selected, after these services were removed. Returns the exit status.
 */
int compose_remove_volumes(struct ctl *c, const struct deployed *d, bool only_anonymous);

#endif
