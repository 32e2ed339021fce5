/* Records the machines that register as one node (managerd/model/machines.h). */
#ifndef SKEP_MANAGERD_TASKS_CORE_DISPATCHER_CLONES_H
#define SKEP_MANAGERD_TASKS_CORE_DISPATCHER_CLONES_H

#include "managerd/tasks/core/dispatcher/dispatcher.h"

/* Describes the caller in the call's arena. The request must have a description. */
Skep__Machine clones_caller(const struct dispatcher_call *c, const Skep__SessionRequest *req);
/* Adds to tx what the result rc of dispatcher_open() has shown. A lost transaction needs no retry,
 * because a refused machine registers again. */
void clones_record(struct dispatcher *d, const struct dispatcher_call *c,
                   const Skep__SessionRequest *req, int rc, struct store_tx *tx);

#endif
