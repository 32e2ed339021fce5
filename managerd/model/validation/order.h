/* Checks what a service's spec says about other services: its dependencies, and the service whose
 * network it shares. Pure. */
#ifndef SKEP_MANAGERD_MODEL_VALIDATION_ORDER_H
#define SKEP_MANAGERD_MODEL_VALIDATION_ORDER_H

#include "managerd/model/control.h"

enum { ORDER_DEPENDENCIES_MAX = 256 };

/* Validates the names and the settings that conflict with a shared network, and refuses a cycle. */
int order_validate(const Skep__ServiceSpec *spec, const struct store *s, struct err *e) MUST_CHECK;
/* Adds a warning for each required service that does not exist. */
void order_warn(const struct control_env *env, const Skep__ServiceSpec *spec,
                struct control_subject *subject);
/* Tells whether a service with Compose's restart policy has failed and stays so. An update then
 * tries again even if it changes nothing, because the cause may have been in another service. */
bool order_has_failed(const struct store *s, const Skep__Service *service);

/* Tells whether the service's release waits for a dependency that was rolled back since. Only
 * sending the release again ends that wait. */
bool order_is_stranded(const struct store *s, const Skep__Service *service);

#endif
