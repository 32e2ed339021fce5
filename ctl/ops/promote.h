/* Promotes the canaries of an update. */
#ifndef SKEP_CTL_OPS_PROMOTE_H
#define SKEP_CTL_OPS_PROMOTE_H

#include "ctl/client/objects.h"

/* Tells whether the update is paused for either reason, or waits for a dependency. */
bool service_update_is_held(const Skep__Service *s);
/* Tells whether no other update has begun since `before` was read, which may be NULL. */
bool service_update_is_same(const Skep__Service *before, const Skep__Service *now);
/* Tells whether this scaling would send the same spec again, which resumes an update. */
bool service_scale_would_resume(const Skep__Service *s, uint64_t replicas);
/* Lets the update replace the remaining tasks, and does not wait for that. Without force, the
 * managers refuse unless the canaries have passed their monitor period and still run. */
int service_send_promote(struct context *c, const char *ref, bool force, struct err *e) MUST_CHECK;

#endif
