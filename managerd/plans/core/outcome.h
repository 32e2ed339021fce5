/* Describes what has become of the services of a sandbox, slot by slot, as proto/plan.proto defines
 * it. Pure. */
#ifndef SKEP_MANAGERD_PLANS_CORE_OUTCOME_H
#define SKEP_MANAGERD_PLANS_CORE_OUTCOME_H

#include "common/arena.h"
#include "managerd/plans/core/sandbox.h"
#include "proto/plan.pb-c.h"

enum {
    OUTCOME_TASKS_MAX = 8000,         /* listed in one answer, shared among its services */
    OUTCOME_SERVICE_TASKS_MAX = 1000, /* listed for one service */
};

struct outcome;

/* Remembers the sandbox as it is now, and becomes its observer. Free it before the sandbox. */
struct outcome *outcome_new(struct sandbox *b);
void outcome_free(struct outcome *o);

/* Has the service with this id described even if nothing happens to it. Ignores other ids. */
void outcome_include(struct outcome *o, const char *id);
/* Plays the sandbox and sets the services and `incomplete` of the answer, in the arena. The
 * sandbox's setup serves to find out what would also happen without the changes. */
void outcome_play(struct outcome *o, const struct sandbox_setup *setup, struct arena *a,
                  Skep__PlanResponse *answer);

#endif
