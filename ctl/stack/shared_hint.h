/* Names the key `shared` where it would let a protected service start first and be rolled back. */
#ifndef SKEP_CTL_STACK_SHARED_HINT_H
#define SKEP_CTL_STACK_SHARED_HINT_H

#include "ctl/cli/cli.h"
#include "ctl/ops/service.h"

/* Works like service_send_update(). At a terminal, it adds the hint to the leader's notice that the
 * service stops first. `there` is the service before the update. */
int shared_hint_send(struct ctl *c, const Skep__Service *there,
                     const Skep__ServiceUpdateRequest *body, Skep__Service **ret,
                     struct err *e) MUST_CHECK;

#endif
