/* Decides which specs of services a deployer may run. The specs are valid and their references are
 * resolved, as in the store. Pure. */
#ifndef SKEP_MANAGERD_ACCESS_CORE_SPECS_H
#define SKEP_MANAGERD_ACCESS_CORE_SPECS_H

#include "managerd/store/store.h"

/* Checks a spec that is to replace `old`, which is NULL for a new service. The ports, routes, image
 * and placement that an admin has put into `old` may stay without a grant. */
int access_check_spec(const struct store *s, const Skep__Grants *grants,
                      const Skep__ServiceSpec *spec, const Skep__ServiceSpec *old,
                      struct err *e) MUST_CHECK;
/* Checks that a deployer may get its own code or files into a container of this spec, as exec, cp
 * and a push do. For a task, pass the spec of its own revision. */
int access_check_enter(const struct store *s, const Skep__Grants *grants,
                       const Skep__ServiceSpec *spec, struct err *e) MUST_CHECK;
/* Tells whether an admin has granted the image's repository. */
bool access_has_repository(const Skep__Grants *grants, const char *image);

#endif
