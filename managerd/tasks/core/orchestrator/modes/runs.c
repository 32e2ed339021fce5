/* Carries out the runs of a scheduled service: starts each as a task in a slot of its own, restarts
 * it under the restart policy, records how it ended, and removes it with its entry in the history.
 */

#include "common/message.h"
#include "common/text.h"
#include "managerd/model/schedule.h"
#include "managerd/tasks/core/orchestrator/modes/modes.h"

enum { ERROR_WIDTH_MAX = 200 };

static Skep__ScheduleRun *run_of(const Skep__ScheduleStatus *status, const struct slot *s)
{
    for (size_t i = 0; i < status->n_runs; i++) {
        if (status->runs[i]->number == s->number)
            return status->runs[i];
    }
    return NULL;
}

static bool has_slot(const struct pass *p, const Skep__ScheduleRun *run)
{
    for (size_t i = 0; i < p->slot_count; i++) {
        if (p->slots[i].number == run->number)
            return true;
    }
    return false;
}

/* Returns the revision that a run keeps, or NULL if it takes the current one. An update does not
 * disturb a task that runs, but it corrects a run that cannot start or keeps failing. */
static const Skep__Revision *kept_revision(const struct pass *p, const struct slot *s)
{
    const Skep__Task *t = slot_newest(s);

    /* A task whose host has returned goes before its successor. */
    for (size_t i = s->task_count; i-- > 0;) {
        const Skep__Task *o = s->tasks[i];

        if (task_is_wanted(o) && !task_has_ended(o) && !task_lost(p, o))
            t = o;
    }
    const Skep__Revision *r = store_task_revision(p->env->store, t);
    bool runs = t->status->state >= SKEP__TASK_STATE__TASK_STARTING && !task_has_ended(t);

    /* The successor of an evicted task could not start without a secret that was destroyed. */
    if (r != NULL && task_lost(p, t) && !release_can_run(p->env->store, r->spec))
        return NULL;
    /* Under the same settings, the run goes on counting its attempts. */
    return r != NULL && (runs || message_equal(&r->spec->task->base, &p->service->spec->task->base))
               ? r
               : NULL;
}

/* Shows the pass the service as a job whose iteration is this run. r NULL: with the current spec.
 */
static void enter_run(struct pass *p, uint64_t number, const Skep__Revision *r)
{
    Skep__Service *view = arena_dup(&p->o->scratch, p->service, sizeof(*view));

    view->job_iteration = number;
    if (r != NULL) {
        view->meta = arena_dup(&p->o->scratch, view->meta, sizeof(*view->meta));
        view->meta->spec_version = r->spec_version;
        view->spec = r->spec;
    }
    p->service = view;
    p->diff_count = 0;
}

static void end_run(struct pass *p, Skep__ScheduleRun *run, Skep__ScheduleRun__State state,
                    const Skep__Task *last)
{
    run->state = state;
    run->ended_at = p->env->wall_ns;
    if (last == NULL)
        return;
    const char *error = last->status->error;

    run->task_id = last->id;
    if (state == SKEP__SCHEDULE_RUN__STATE__FAILED && error[0] == '\0' && !task_ended_itself(last))
        error = task_follows_volume(p, last) && !lost_host(p, last)
                    ? "it was stopped for the move of a volume"
                    : "its node went down, or was drained or removed";
    run->error =
        arena_printf(&p->o->scratch, "%.*s", (int)text_prefix(error, ERROR_WIDTH_MAX), error);
    if (task_ended_itself(last) && last->status->container != NULL)
        run->exit_code = last->status->container->exit_code;
}

const Skep__Task *slot_completed_task(const struct slot *s)
{
    for (size_t i = 0; i < s->task_count; i++) {
        if (s->tasks[i]->status->state == SKEP__TASK_STATE__TASK_COMPLETE)
            return s->tasks[i];
    }
    return NULL;
}

/* Other jobs wait for a lost host when their task may not be replaced. A run must end instead, or
 * it would keep all later runs from starting. */
static bool is_lost(struct pass *p, const struct slot *s)
{
    return s->unreachable != NULL && s->wanted_count == 1 &&
           !restart_allowed(p, s, s->unreachable) && lost_host(p, s->unreachable);
}

static bool awaits_correction(struct pass *p, const Skep__Task *t)
{
    return task_is_wanted(t) && t->status->state < SKEP__TASK_STATE__TASK_STARTING &&
           service_task_stale(p, t);
}

/* The new task is held back, because the outdated one may be starting just now. A task on a lost
 * host is given up too, or it would run beside the new one when the host returns. */
static void correct_run(struct pass *p, struct slot *s)
{
    const struct task_plan plan = { .cause = SKEP__TASK_CAUSE__CAUSE_UPDATED,
                                    .desired = SKEP__TASK_STATE__TASK_READY };

    for (size_t i = 0; i < s->task_count; i++)
        pass_desire(p, s->tasks[i], SKEP__TASK_STATE__TASK_SHUTDOWN);
    new_task(p, s, &plan);
}

static void tend_run(struct pass *p, Skep__ScheduleRun *run, struct slot *s, int64_t deadline)
{
    const Skep__Task *completed = slot_completed_task(s);

    if (completed != NULL)
        end_run(p, run, SKEP__SCHEDULE_RUN__STATE__SUCCEEDED, completed);
    else if (p->service->run_state != SKEP__RUN_STATE__RUN_ACTIVE)
        end_run(p, run, SKEP__SCHEDULE_RUN__STATE__STOPPED, slot_newest(s));
    else if (s->wanted_count == 0 || is_lost(p, s))
        end_run(p, run, SKEP__SCHEDULE_RUN__STATE__FAILED, slot_newest(s));
    else if (deadline > 0 && pass_overdue(p, run->started_at, deadline))
        end_run(p, run, SKEP__SCHEDULE_RUN__STATE__TIMED_OUT, slot_newest(s));
    else if (awaits_correction(p, slot_newest(s)))
        correct_run(p, s);
    else
        replace_ended(p, s);
}

static void stop_tasks(struct pass *p, struct slot *s)
{
    for (size_t i = 0; i < s->task_count && pass_room(p); i++) {
        const Skep__Task *t = s->tasks[i];

        if (task_is_wanted(t) && t->status->state != SKEP__TASK_STATE__TASK_COMPLETE) {
            pass_desire(p, t, SKEP__TASK_STATE__TASK_SHUTDOWN);
            s->touched = true;
        }
    }
}

static void tend_slots(struct pass *p, Skep__ScheduleStatus *status)
{
    const Skep__Service *service = p->service;

    for (size_t i = 0; i < p->slot_count && pass_room(p); i++) {
        struct slot *s = &p->slots[i];
        Skep__ScheduleRun *run = run_of(status, s);

        enter_run(p, s->number, kept_revision(p, s));
        slot_judge(p, s);
        if (run == NULL)
            reaper_discard_slot(p, s);
        else if (run->state == SKEP__SCHEDULE_RUN__STATE__RUNNING)
            tend_run(p, run, s, service->spec->schedule->deadline);
        else
            stop_tasks(p, s);
        p->service = service;
    }
    p->diff_count = 0;
    for (size_t i = 0; i < status->n_runs; i++) {
        if (status->runs[i]->state == SKEP__SCHEDULE_RUN__STATE__RUNNING &&
            !has_slot(p, status->runs[i]))
            end_run(p, status->runs[i], SKEP__SCHEDULE_RUN__STATE__FAILED, NULL);
    }
}

/* Tells whether a run is under way, or a task of one that has ended may still be running. */
static bool is_busy(struct pass *p, const Skep__ScheduleStatus *status)
{
    for (size_t i = 0; i < status->n_runs; i++) {
        if (status->runs[i]->state == SKEP__SCHEDULE_RUN__STATE__RUNNING)
            return true;
    }
    for (size_t i = 0; i < p->slot_count; i++) {
        for (size_t k = 0; k < p->slots[i].task_count; k++) {
            const Skep__Task *t = p->slots[i].tasks[k];

            if (lost_lease_runs(p, t) || (!task_over(t) && (task_is_wanted(t) || !lost_host(p, t))))
                return true;
        }
    }
    return false;
}

/* Starts the oldest waiting run, if it may start. The next pass looks at the others. */
static void start_run(struct pass *p, Skep__ScheduleStatus *status)
{
    const struct task_plan plan = { .cause = SKEP__TASK_CAUSE__CAUSE_CREATED,
                                    .desired = SKEP__TASK_STATE__TASK_COMPLETE };
    const Skep__Service *service = p->service;
    size_t at = 0;

    while (at < status->n_runs && status->runs[at]->state != SKEP__SCHEDULE_RUN__STATE__WAITING)
        at++;
    if (at == status->n_runs ||
        (service->spec->schedule->overlap != SKEP__SCHEDULE__OVERLAP__ALLOW && is_busy(p, status)))
        return;
    struct slot fresh = { .number = status->runs[at]->number };

    status->runs[at]->state = SKEP__SCHEDULE_RUN__STATE__RUNNING;
    status->runs[at]->started_at = p->env->wall_ns;
    enter_run(p, fresh.number, NULL);
    new_task(p, &fresh, &plan);
    p->service = service;
}

/* Times that pass while the service is stopped do not count as missed. */
static void suspend(struct pass *p, Skep__ScheduleStatus *status)
{
    status->planned = status->error = (char *)"";
    status->next_at = status->next_local = 0;
    for (size_t i = 0; i < status->n_runs; i++) {
        if (status->runs[i]->state == SKEP__SCHEDULE_RUN__STATE__WAITING)
            end_run(p, status->runs[i], SKEP__SCHEDULE_RUN__STATE__STOPPED, NULL);
    }
}

/* Counts runs and entries for times without a run separately, so that the latter do not push the
 * results out. */
static void trim_history(const Skep__Schedule *schedule, Skep__ScheduleStatus *status)
{
    uint64_t limit = schedule->history != 0 ? schedule->history : SCHEDULE_HISTORY_DEFAULT;
    uint64_t counts[2] = { 0, 0 };
    size_t first = status->n_runs;

    for (size_t i = status->n_runs; i-- > 0;) {
        Skep__ScheduleRun *run = status->runs[i];

        if (schedule_run_is_active(run) || ++counts[run->number != 0] <= limit)
            status->runs[--first] = run;
    }
    if (first > 0)
        status->runs += first;
    status->n_runs -= first;
}

void runs_pass(struct pass *p)
{
    Skep__Service service = *p->service;
    Skep__ScheduleStatus *status = schedule_status_copy(&p->o->scratch, &service);

    slots_gather(p, false);
    tend_slots(p, status);
    reaper_slots(p);
    if (!pass_room(p))
        return; /* a new task and the status that records it must be in one transaction */
    if (service.run_state == SKEP__RUN_STATE__RUN_ACTIVE) {
        if (!p->env->no_scheduled_runs)
            timetable_advance(p, status);
        start_run(p, status);
    } else {
        suspend(p, status);
    }
    trim_history(service.spec->schedule, status);
    if (message_equal((const ProtobufCMessage *)service.schedule_status, &status->base))
        return;
    service.schedule_status = status;
    store_tx_update(p->tx, &service.base, service.meta->version, 0);
    p->changed = true;
}
