/* Keeps a refused clone from acting as its node (managerd/model/machines.h). */
#ifndef SKEP_MANAGERD_TASKS_CLONE_CALLS_H
#define SKEP_MANAGERD_TASKS_CLONE_CALLS_H

#include "managerd/tasks/core/dispatcher/dispatcher.h"
#include "managerd/tasks/part.h"

/* Stores what a registration with the result rc has shown. */
void clone_calls_record(struct incoming *in, const struct dispatcher_call *c, int rc);
/* Refuses a node's call from a clone's address, on the leader. Otherwise a clone that leaves would
 * drain and demote the original, and a manager's clone would get its vote while it is off. */
int clone_calls_check(struct incoming *in, struct err *e) MUST_CHECK;

#endif
