#include "managerd/model/schedule.h"

#include <string.h>

#include "common/message.h"

int schedule_load_zone(const struct core_env *env, const Skep__Schedule *schedule, struct zone *ret,
                       struct err *e)
{
    if (env->load_zone != NULL)
        return env->load_zone(schedule->time_zone, ret, e);
    memset(ret, 0, sizeof(*ret));
    return schedule->time_zone[0] == '\0' ? 0 : err_set(e, ERR_INVALID, "no time zones are known");
}

Skep__ScheduleStatus *schedule_status_copy(struct arena *a, const Skep__Service *service)
{
    static const Skep__ScheduleStatus empty = SKEP__SCHEDULE_STATUS__INIT;
    const Skep__ScheduleStatus *status = service->schedule_status;

    return (Skep__ScheduleStatus *)message_clone_arena(a, status != NULL ? &status->base
                                                                         : &empty.base);
}

Skep__ScheduleRun *schedule_add_entry(struct arena *a, Skep__ScheduleStatus *status,
                                      Skep__ScheduleRun__State state)
{
    Skep__ScheduleRun **runs = arena_array(a, status->n_runs + 1, sizeof(*runs));
    Skep__ScheduleRun *run = MESSAGE_NEW(a, schedule_run);

    run->state = state;
    for (size_t i = 0; i < status->n_runs; i++)
        runs[i] = status->runs[i];
    runs[status->n_runs++] = run;
    status->runs = runs;
    return run;
}

bool schedule_run_is_active(const Skep__ScheduleRun *run)
{
    return run->state <= SKEP__SCHEDULE_RUN__STATE__RUNNING;
}

const Skep__ScheduleRun *schedule_blocker(const Skep__Schedule *schedule,
                                          const Skep__ScheduleStatus *status)
{
    size_t count = 0;

    for (size_t i = 0; i < status->n_runs; i++) {
        const Skep__ScheduleRun *run = status->runs[i];

        if (!schedule_run_is_active(run))
            continue;
        count++;
        if (schedule->overlap == SKEP__SCHEDULE__OVERLAP__SKIP || count >= SCHEDULE_ACTIVE_MAX ||
            (schedule->overlap == SKEP__SCHEDULE__OVERLAP__QUEUE && count > 1))
            return run;
    }
    return NULL;
}

Skep__ScheduleRun *schedule_add_run(struct arena *a, const Skep__Schedule *schedule,
                                    Skep__ScheduleStatus *status, int64_t now_ns)
{
    for (size_t i = 0; i < status->n_runs; i++) {
        if (schedule->overlap == SKEP__SCHEDULE__OVERLAP__REPLACE &&
            schedule_run_is_active(status->runs[i])) {
            status->runs[i]->state = SKEP__SCHEDULE_RUN__STATE__REPLACED;
            status->runs[i]->ended_at = now_ns;
        }
    }
    Skep__ScheduleRun *run = schedule_add_entry(a, status, SKEP__SCHEDULE_RUN__STATE__WAITING);

    run->number = ++status->run_count;
    return run;
}
