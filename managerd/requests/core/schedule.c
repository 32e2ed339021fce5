/* Validates schedules, and implements `service run`. */
#include "managerd/model/schedule.h"

#include <inttypes.h>
#include <string.h>

#include "common/text.h"
#include "managerd/model/control.h"
#include "managerd/requests/core/requests.h"

static int check_settings(const Skep__ServiceSpec *spec, struct err *e)
{
    const Skep__Schedule *s = spec->schedule;

    if (spec->mode_case != SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB)
        return err_set(e, ERR_INVALID, "schedule: only a service with --mode cron can have one");
    if (spec->replicated_job->total_completions > 1 || spec->replicated_job->max_concurrent > 1)
        return err_set(e, ERR_INVALID,
                       "a scheduled service runs one task each time and cannot be scaled; use "
                       "'ctl service run' for another run");
    if ((unsigned)s->overlap > SKEP__SCHEDULE__OVERLAP__ALLOW ||
        (unsigned)s->missed > SKEP__SCHEDULE__MISSED__DROP)
        return err_set(e, ERR_INVALID, "schedule: unknown rule for overlapping or missed runs");
    if (s->deadline < 0)
        return err_set(e, ERR_INVALID, "--schedule-deadline must not be negative; 0 means none");
    if (s->history > SCHEDULE_HISTORY_MAX)
        return err_set(e, ERR_INVALID, "--schedule-history: %" PRIu64 " is not between 1 and %d",
                       s->history, SCHEDULE_HISTORY_MAX);
    return 0;
}

int control_check_schedule(const struct control_env *env, const Skep__ServiceSpec *spec,
                           struct err *e)
{
    const Skep__Schedule *s = spec->schedule;
    struct cron_time next;
    struct cron cron;

    if (s == NULL)
        return 0;
    struct zone *zone = ARENA_NEW(env->arena, struct zone);
    int64_t now_s = env->core->wall_ns / TEXT_NS_PER_S;
    int rc = check_settings(spec, e);

    if (rc < 0)
        return rc;
    rc = cron_parse(s->expression, &cron, e);
    if (rc < 0)
        return err_wrap(e, rc, "schedule \"%.40s\"", s->expression);
    memset(zone, 0, sizeof(*zone));
    if (!cron_after(&cron, zone, now_s, &next))
        return err_set(e, ERR_INVALID,
                       "schedule \"%.60s\" never runs: none of its months has that day; change the "
                       "day of the month or the month",
                       s->expression);
    return schedule_load_zone(env->core, s, zone, e);
}

int control_service_trigger(const struct control_env *env, const ProtobufCMessage *request,
                            struct store_tx *tx, struct control_subject *subject, struct err *e)
{
    const Skep__ServiceTriggerRequest *req = (const Skep__ServiceTriggerRequest *)request;
    const ProtobufCMessage *found = NULL;
    int rc = store_resolve(env->core->store, SKEP__KIND__KIND_SERVICE, req->ref, &found, e);

    if (rc < 0)
        return rc;
    Skep__Service service = *(const Skep__Service *)found;
    const Skep__Schedule *schedule = service.spec->schedule;
    const char *name = service.spec->annotations->name;

    if (!id_valid(req->trigger_id))
        return err_set(e, ERR_INVALID, "trigger_id: it is not an ID");
    if (schedule == NULL)
        return err_set(e, ERR_PRECONDITION,
                       "service %s has no schedule; 'ctl service update --force' runs a job again "
                       "or restarts a service",
                       name);
    subject->id = id_from_str(service.id);
    service.schedule_status = schedule_status_copy(env->arena, &service);
    for (size_t i = 0; i < service.schedule_status->n_runs; i++) {
        if (strcmp(service.schedule_status->runs[i]->trigger_id, req->trigger_id) == 0)
            return 0;
    }
    if (service.run_state != SKEP__RUN_STATE__RUN_ACTIVE)
        return err_set(e, ERR_PRECONDITION,
                       "service %s is stopped; start it with 'ctl service start' first", name);
    const Skep__ScheduleRun *obstacle = schedule_blocker(schedule, service.schedule_status);

    if (obstacle != NULL)
        return err_set(e, ERR_PRECONDITION,
                       "run %" PRIu64 " of service %s has not ended; wait for it, or change "
                       "--schedule-overlap",
                       obstacle->number, name);
    schedule_add_run(env->arena, schedule, service.schedule_status, env->core->wall_ns)
        ->trigger_id = req->trigger_id;
    store_tx_update(tx, &service.base, service.meta->version, 0);
    return 0;
}
