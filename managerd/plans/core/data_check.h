/* Refuses a change of a Compose project after which a task could not reach the project's data. The
 * scheduler never starts such a task on an empty volume, but lets it wait
 * (tasks/core/scheduler/wants.h). This check asks the same code before anything changes, and the
 * mover whether the data would follow.
 *
 * A client asks by sending its writes as a plan with `results_only`, as deployment_rehearse() does
 * for `compose up`, `create` and `run`. The result of a service's change then has the error, which
 * names a way out. A tie to a host counts like any other constraint. Pure. */
#ifndef SKEP_MANAGERD_PLANS_CORE_DATA_CHECK_H
#define SKEP_MANAGERD_PLANS_CORE_DATA_CHECK_H

#include "managerd/plans/core/sandbox.h"

/* Accepts every service that is not of a project. `grants` are a deployer's, or NULL. */
int data_check(struct sandbox *b, const Skep__Service *service, const Skep__Grants *grants,
               struct err *e) MUST_CHECK;

#endif
