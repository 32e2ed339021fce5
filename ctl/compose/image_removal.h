/* Removes the images of a project, for `compose down --rmi`. */
#ifndef SKEP_CTL_COMPOSE_IMAGE_REMOVAL_H
#define SKEP_CTL_COMPOSE_IMAGE_REMOVAL_H

#include "ctl/compose/deployed.h"

/* Removes the images of d->selected from the cluster and from all engines, after these services
 * were removed. Unless `all` is set, only images that the file gives no name are removed. Images in
 * use stay, with a warning. */
int compose_remove_images(struct ctl *c, const struct deployed *d, bool all,
                          struct err *e) MUST_CHECK;

#endif
