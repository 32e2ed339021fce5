/* Turns the times of a schedule into runs, each exactly once. The next time and the list of runs
 * are in the same object, so one write records a run and moves on to the next time.
 *
 * The next time is stored as a local time, and only moves forward. A new leader therefore repeats
 * nothing, even if its clock is behind or its tzdata has other rules. An interval goes on from the
 * last handled moment instead, because its local times repeat when the clocks are set back. */
#include <string.h>

#include "common/text.h"
#include "managerd/model/cron/calendar.h"
#include "managerd/model/schedule.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/core/orchestrator/modes/modes.h"

enum {
    ON_TIME_S = 60,        /* a time is not missed yet, e.g. during an election */
    CLOCK_CHECK_MS = 10000 /* timers are monotonic, and the wall clock may be set meanwhile */
};

struct timetable {
    struct pass *pass;
    const Skep__Schedule *schedule;
    Skep__ScheduleStatus *status;
    struct cron cron;
    struct zone *zone;
    int64_t now_s;
};

/* Records times without a run. Times that follow each other share an entry. */
static void leave_out(struct timetable *t, Skep__ScheduleRun__State why, int64_t first_s,
                      int64_t last_s)
{
    Skep__ScheduleStatus *status = t->status;
    Skep__ScheduleRun *entry = status->n_runs > 0 ? status->runs[status->n_runs - 1] : NULL;

    if (entry == NULL || entry->state != why) {
        entry = schedule_add_entry(&t->pass->o->scratch, status, why);
        entry->scheduled_at = first_s * TEXT_NS_PER_S;
    }
    entry->scheduled_until = last_s * TEXT_NS_PER_S;
}

/* Handles the time `due`, which has come. Returns the last time that this has handled. */
static struct cron_time handle(struct timetable *t, struct cron_time due)
{
    if (t->now_s - due.utc_s > ON_TIME_S) {
        struct cron_time last = cron_last(&t->cron, t->zone, due, t->now_s);

        if (t->schedule->missed == SKEP__SCHEDULE__MISSED__DROP &&
            t->now_s - last.utc_s > ON_TIME_S) {
            leave_out(t, SKEP__SCHEDULE_RUN__STATE__MISSED, due.utc_s, last.utc_s);
            return last;
        }
        if (last.utc_s > due.utc_s)
            leave_out(t, SKEP__SCHEDULE_RUN__STATE__MISSED, due.utc_s,
                      cron_last(&t->cron, t->zone, due, last.utc_s - 1).utc_s);
        due = last;
    }
    if (schedule_blocker(t->schedule, t->status) != NULL)
        leave_out(t, SKEP__SCHEDULE_RUN__STATE__SKIPPED, due.utc_s, due.utc_s);
    else
        schedule_add_run(&t->pass->o->scratch, t->schedule, t->status, t->pass->env->wall_ns)
            ->scheduled_at = due.utc_s * TEXT_NS_PER_S;
    return due;
}

static bool continue_from(const struct timetable *t, int64_t local_s, struct cron_time *ret)
{
    return t->cron.repeats
               ? cron_after(&t->cron, t->zone, t->status->handled_at / TEXT_NS_PER_S, ret)
               : cron_from_local(&t->cron, t->zone, local_s, ret);
}

/* Finds the next time that was not handled yet. A schedule that is new, changed or started again
 * counts from that change on. */
static bool find_next(struct timetable *t, struct cron_time *ret)
{
    Skep__ScheduleStatus *status = t->status;
    const struct pass *p = t->pass;
    char *planned =
        arena_printf(&p->o->scratch, "%s %s", t->schedule->expression, t->schedule->time_zone);
    /* A leader's clock was far ahead. Waiting for that time could stop the service for years. */
    bool clock_was_wrong = status->handled_at / TEXT_NS_PER_S > t->now_s + CALENDAR_DAY_S;

    if (strcmp(status->planned, planned) == 0 && !clock_was_wrong)
        return continue_from(t, status->next_local, ret);
    int64_t changed_at = MIN(p->service->meta->updated_at, p->env->wall_ns);

    status->planned = planned;
    status->handled_at = clock_was_wrong ? changed_at : MAX(changed_at, status->handled_at);
    return cron_after(&t->cron, t->zone, status->handled_at / TEXT_NS_PER_S, ret);
}

static int advance(struct timetable *t, struct err *e)
{
    struct cron_time next = { 0 };
    int rc = cron_parse(t->schedule->expression, &t->cron, e);

    if (rc == 0)
        rc = schedule_load_zone(t->pass->env, t->schedule, t->zone, e);
    if (rc < 0)
        return rc;
    /* An older leader would take a repeated local time for the first, and run that again. */
    t->cron.repeats &= level_of_cluster(t->pass->env->store) >= LEVEL_5;
    bool found = find_next(t, &next);

    if (found && next.utc_s <= t->now_s) {
        next = handle(t, next);
        t->status->handled_at = next.utc_s * TEXT_NS_PER_S;
        found = continue_from(t, next.local_s + 1, &next);
    }
    if (!found) {
        t->status->planned = (char *)"";
        return err_set(e, ERR_INVALID, "the schedule has no more times; change it with --schedule");
    }
    t->status->next_local = next.local_s;
    t->status->next_at = next.utc_s * TEXT_NS_PER_S;
    return 0;
}

void timetable_advance(struct pass *p, Skep__ScheduleStatus *status)
{
    struct timetable t = { .pass = p,
                           .schedule = p->service->spec->schedule,
                           .status = status,
                           .zone = ARENA_NEW(&p->o->scratch, struct zone),
                           .now_s = p->env->wall_ns / TEXT_NS_PER_S };
    int64_t wait_ms = CLOCK_CHECK_MS;
    struct err e = { 0 };

    if (advance(&t, &e) < 0) {
        status->error = arena_strdup(&p->o->scratch, e.message);
        status->next_at = 0;
    } else {
        int64_t left_ns = MAX(status->next_at - p->env->wall_ns, (int64_t)0);

        status->error = (char *)"";
        wait_ms = MIN(wait_ms, (left_ns + TEXT_NS_PER_MS - 1) / TEXT_NS_PER_MS);
    }
    p->wake_ms = MIN(p->wake_ms, p->env->now_ms + (uint64_t)wait_ms);
}
