/* Finds a service that would write to the data of a former one, as after a rename. The managers
 * warn of other projects, but only the file tells which services are former ones. */
#ifndef SKEP_CTL_COMPOSE_SECOND_WRITER_H
#define SKEP_CTL_COMPOSE_SECOND_WRITER_H

#include "ctl/stack/deployment.h"

/* Returns a clause such as "a and the former service b both write to v", or NULL. `only_new` skips
 * services that had the mount, unless they are stopped and have its image and command. */
const char *second_writer_find(const struct deployment *d, const Skep__Service *former,
                               bool only_new);
/* Gets a protected project's yes to new ones. `safe_way` is the option that removes `former`. */
int second_writer_confirm(const struct deployment *d, struct objects former, const char *safe_way,
                          struct err *e) MUST_CHECK;

#endif
