/* Finds the histories and revisions that operators name. rollback.c also implements the rollback of
 * a stack (control.h). Pure. */
#ifndef SKEP_MANAGERD_CONTROL_ROLLBACK_H
#define SKEP_MANAGERD_CONTROL_ROLLBACK_H

#include "managerd/control/control.h"

/* One service's part in the rollback of a stack. */
struct rollback_part {
    const char *stack;
    const Skep__ServiceSpec *spec;
};

/* Finds a history by "service/REF" or "stack/NAME". */
int rollback_find_history(const struct store *s, const char *ref, struct arena *a,
                          const ProtobufCMessage **ret, struct err *e) MUST_CHECK;
/* Finds the spec of a service's revision. Refuses one whose secrets, configs or networks are gone.
 */
int rollback_find_spec(const struct store *s, const Skep__Service *service, uint64_t number,
                       const Skep__ServiceSpec **ret, struct err *e) MUST_CHECK;
/* Gives spec the newest credentials that the service has had for the registry of spec's image,
 * because those of an old revision may have expired. They are borrowed from the store. Returns
 * false if there are none. */
bool rollback_renew_credentials(const struct store *s, const Skep__Service *service,
                                Skep__ServiceSpec *spec);

#endif
