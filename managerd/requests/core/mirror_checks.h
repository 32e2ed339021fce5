/* Refuses the changes of a service that cannot work with a mirror, and warns of surprising ones.
 * Pure. */
#ifndef SKEP_MANAGERD_REQUESTS_CORE_MIRROR_CHECKS_H
#define SKEP_MANAGERD_REQUESTS_CORE_MIRROR_CHECKS_H

#include "managerd/model/control.h"

/* old is NULL for a new service. A rollback is not refused for a size or for lack of hosts. */
int mirror_check_service(const struct control_env *env, const Skep__Service *old,
                         const Skep__Service *service, bool rollback, struct err *e) MUST_CHECK;
void mirror_warn(const struct control_env *env, const Skep__Service *old,
                 const Skep__Service *service, struct control_subject *subject);

#endif
