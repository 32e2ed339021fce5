/* Promotes the canaries of an update. */
#ifndef SKEP_CTL_OPS_PROMOTE_H
#define SKEP_CTL_OPS_PROMOTE_H

#include "ctl/client/objects.h"

/* Tells whether the service's update is paused until service_send_promote() or a rollback. */
bool service_awaits_promotion(const Skep__Service *s);
/* Lets the update replace the remaining tasks, and does not wait for that. Without force, the
 * managers refuse unless the canaries have passed their monitor period and still run. */
int service_send_promote(struct context *c, const char *ref, bool force, struct err *e) MUST_CHECK;

#endif
