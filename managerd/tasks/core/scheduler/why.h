/* Explains to an operator which nodes each filter refuses, and which change would help. */
#ifndef SKEP_MANAGERD_TASKS_CORE_SCHEDULER_WHY_H
#define SKEP_MANAGERD_TASKS_CORE_SCHEDULER_WHY_H

#include "common/arena.h"
#include "managerd/tasks/core/scheduler/scheduler.h"
#include "proto/why.pb-c.h"

/* Fills *ret from a. It takes time in proportion to the nodes, and changes no decision. */
int scheduler_why(struct scheduler *s, const Skep__PlacementExplainRequest *req, struct arena *a,
                  Skep__PlacementExplainResponse *ret, struct err *e) MUST_CHECK;

#endif
