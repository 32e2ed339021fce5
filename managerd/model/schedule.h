/* Defines what the orchestrator and the operators' calls both know about scheduled services.
 *
 * Such a service is a replicated job with a schedule and no completions of its own, which is how
 * agents and Docker's clients see it. Each run has one slot, with the run's number. */
#ifndef SKEP_MANAGERD_MODEL_SCHEDULE_H
#define SKEP_MANAGERD_MODEL_SCHEDULE_H

#include "common/arena.h"
#include "managerd/model/core.h"
#include "managerd/model/cron/cron.h"

enum {
    SCHEDULE_HISTORY_DEFAULT = 10,
    SCHEDULE_HISTORY_MAX = 100,
    SCHEDULE_ACTIVE_MAX = 100, /* runs at once, where they may overlap */
};

/* Loads the schedule's time zone from this manager's tzdata. */
int schedule_load_zone(const struct core_env *env, const Skep__Schedule *schedule, struct zone *ret,
                       struct err *e) MUST_CHECK;
/* Returns a copy of the service's status that may be changed, or an empty status. */
Skep__ScheduleStatus *schedule_status_copy(struct arena *a, const Skep__Service *service);
Skep__ScheduleRun *schedule_add_entry(struct arena *a, Skep__ScheduleStatus *status,
                                      Skep__ScheduleRun__State state);
bool schedule_run_is_active(const Skep__ScheduleRun *run);
/* Returns the run because of which the rule for overlaps allows no other now, or NULL. */
const Skep__ScheduleRun *schedule_blocker(const Skep__Schedule *schedule,
                                          const Skep__ScheduleStatus *status);
/* Adds a run that waits for the orchestrator, and ends the runs that it replaces. */
Skep__ScheduleRun *schedule_add_run(struct arena *a, const Skep__Schedule *schedule,
                                    Skep__ScheduleStatus *status, int64_t now_ns);

#endif
