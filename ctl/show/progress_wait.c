/* Follows a service until it has converged, and shows the lines of progress.h on a terminal
 * (redrawn) or in a log (each change a line). */
#include <inttypes.h>
#include <string.h>

#include "common/model/awaited.h"
#include "common/clock.h"
#include "common/id.h"
#include "common/model/service.h"
#include "common/text.h"
#include "ctl/json/json.h"
#include "ctl/client/objects.h"
#include "ctl/show/schedule.h"
#include "ctl/show/last_lines.h"
#include "ctl/show/progress_read.h"
#include "ctl/show/screen.h"
#include "ctl/show/terminal.h"
#include "ctl/ops/promote.h"
#include "ctl/ops/service.h"
#include "ctl/cli/cli.h"

enum {
    WATCH_MS = 30 * 1000,
    SECOND_MS = 1000,
    OUTAGE_MS = 30 * 1000, /* no manager answers: give up watching after this */
    RETRY_MS = 500,
    IDLE_MS = 2 * 1000, /* this long nothing may be on its way, as when an update has just begun */
};
#define MONITOR_DEFAULT_NS (5 * TEXT_NS_PER_S)

static bool is_global(const struct wait *w)
{
    return w->service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL ||
           w->service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB;
}

/* A slot, or a node of a global service. */
static bool same_place(const struct wait *w, const struct tracked_task *a,
                       const struct tracked_task *b)
{
    return is_global(w) ? strcmp(a->node_id.s, b->node_id.s) == 0 : a->slot == b->slot;
}

/* The last task that was made for t's place, or the last with an error; NULL = none. */
static const struct tracked_task *last_in_place(const struct wait *w, const struct tracked_task *t,
                                                bool with_error)
{
    const struct tracked_task *last = NULL;

    for (size_t i = 0; i < w->task_count; i++) {
        const struct tracked_task *o = &w->tasks[i];

        if (same_place(w, t, o) && (!with_error || o->error[0] != '\0') &&
            (last == NULL || o->attempt > last->attempt))
            last = o;
    }
    return last;
}

static bool is_done(struct wait *w, const struct tracked_task *t)
{
    return wait_may_exit(w) && t->state == SKEP__TASK_STATE__TASK_COMPLETE &&
           (w->progress.held || wait_is_current(w, t)) &&
           t->desired < SKEP__TASK_STATE__TASK_REMOVE && t == last_in_place(w, t, false);
}

static bool is_excused(struct wait *w, const struct tracked_task *t)
{
    return w->progress.held && service_update_has_failed(w->service) && wait_is_current(w, t) &&
           t == last_in_place(w, t, false) && last_in_place(w, t, true) != NULL;
}

static void update_model(struct wait *w)
{
    struct progress_task *tasks = xmalloc((w->task_count + 1) * sizeof(*tasks));

    for (size_t i = 0; i < w->task_count; i++) {
        const struct tracked_task *t = &w->tasks[i];

        tasks[i] = (struct progress_task){
            .id = t->id.s,
            .slot = t->slot,
            .node_id = t->node_id.s,
            .state = t->state,
            .desired = t->desired,
            .error = t->error,
            .current = w->progress.held || wait_is_current(w, t),
            .excused = is_excused(w, t),
            .node_down = t->node_id.s[0] != '\0' && wait_is_down(w, t->node_id.s),
            .job_iteration = t->job_iteration,
            .done = is_done(w, t),
        };
    }
    progress_update(&w->progress, w->service->spec, w->service->job_iteration, tasks,
                    w->task_count);
    free(tasks);
    const uint64_t now[] = { w->progress.running, w->progress.wanted,
                             w->service->meta != NULL ? w->service->meta->version : 0 };

    if (memcmp(now, w->reported, sizeof(now)) != 0)
        report_counts(w->c, w->service, now[0], now[1]);
    memcpy(w->reported, now, sizeof(now));
}

static bool is_job(const struct wait *w)
{
    return w->service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB ||
           w->service->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB;
}

/* Checks the service's update status. Returns true when the wait is over, with *ret_status set. */
static bool check_update_status(struct wait *w, int *ret_status)
{
    const Skep__UpdateStatus *u = w->service->update_status;

    if (u == NULL)
        return false;
    if (service_awaits_promotion(w->service)) {
        if (!w->screen.quiet)
            (void)fprintf(w->c->out, PROMOTION_ADVICE, w->o->ref, w->o->ref);
        w->outcome = OUTCOME_AWAITS_PROMOTION;
        return true;
    }
    switch (u->state) {
    case SKEP__UPDATE_STATUS__STATE__UPDATING:
        w->progress.rollback = false;
        return false;
    case SKEP__UPDATE_STATUS__STATE__PAUSED:
        w->outcome = OUTCOME_PAUSED;
        *ret_status = ctl_fail(w->c, "service update paused: %s", u->message);
        return true;
    case SKEP__UPDATE_STATUS__STATE__ROLLBACK_PAUSED:
        w->outcome = OUTCOME_PAUSED;
        *ret_status = ctl_fail(w->c, "service rollback paused: %s", u->message);
        return true;
    case SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED:
        if (!w->progress.rollback && u->message[0] != '\0')
            screen_say(&w->screen, "rollback", "%s", u->message);
        w->progress.rollback = true;
        return false;
    case SKEP__UPDATE_STATUS__STATE__ROLLBACK_COMPLETED:
        w->progress.rollback = true;
        return false;
    case SKEP__UPDATE_STATUS__STATE__COMPLETED:
    case SKEP__UPDATE_STATUS__STATE__NONE:
    case _SKEP__UPDATE_STATUS__STATE_IS_INT_SIZE:
        break;
    }
    return false;
}

static uint64_t monitor_ms(const struct wait *w)
{
    const Skep__UpdateConfig *u = w->service->spec->update;
    int64_t ns = u != NULL && u->monitor > 0 ? u->monitor : MONITOR_DEFAULT_NS;

    return (uint64_t)(ns / TEXT_NS_PER_MS);
}

/* Since when all is well, at a first look that finds it so. Of several services that were changed
 * together, the later ones have been stable while the first was waited for. */
static uint64_t converged_since(const struct wait *w, uint64_t now)
{
    uint64_t since = w->o->changed_ms != 0 && w->looks == 1 ? w->o->changed_ms : now;

    for (size_t i = 0; since < now && i < w->task_count; i++) {
        int64_t age_ms = (clock_wall_ns() - w->tasks[i].since) / TEXT_NS_PER_MS;

        since = MAX(since, now - MIN((uint64_t)MAX(age_ms, (int64_t)0), now));
    }
    return since;
}

static bool is_all_done(const struct wait *w)
{
    return w->progress.done > 0 && w->progress.done == w->progress.wanted;
}

/* An update that was undone by itself did not do what was asked: scripts must see it.
 * DEVIATION: docker exits with 0 here. */
static int converged_status(struct wait *w)
{
    const Skep__UpdateStatus *u = w->service->update_status;
    bool rolled_back = u != NULL && (u->state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_COMPLETED ||
                                     u->state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED);

    screen_say(&w->screen, "verify", "Service %s %s", w->o->service_id,
               is_all_done(w) ? "completed" : "converged");
    if (!rolled_back || w->service->meta->spec_version == w->o->version_before ||
        (service_update_is_same(w->o->before, w->service) &&
         w->o->before->update_status->state >= SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED))
        return 0;
    if (w->o->rollback_asked) {
        if (u->state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_COMPLETED)
            screen_say(&w->screen, "rollback", "%s", u->message);
        return 0;
    }
    w->outcome = OUTCOME_ROLLED_BACK;
    return ctl_fail(w->c, "service rolled back: %s", u->message);
}

/* Ends the wait for replicas beside a held update. It fails only if that update has left none. */
static int held_status(struct wait *w)
{
    const char *message = w->service->update_status->message;
    int status = 0;

    if (awaited_promotion(message))
        w->outcome = OUTCOME_AWAITS_PROMOTION;
    if (service_awaits_promotion(w->service) ||
        (w->progress.running == 0 && w->progress.excused > 0))
        (void)check_update_status(w, &status);
    else if (!w->screen.quiet)
        (void)fprintf(w->c->out, HELD_NOTICE, w->o->ref, terminal_line(&w->c->arena, message));
    return status;
}

/* The last task of every place that is not as it should be, and the last error there. */
static void list_missing(struct wait *w)
{
    for (size_t i = 0; i < w->task_count; i++) {
        const struct tracked_task *t = &w->tasks[i];
        const struct tracked_task *failed;
        char slot[24];

        if (t->desired == SKEP__TASK_STATE__TASK_REMOVE || t != last_in_place(w, t, false) ||
            t->state == SKEP__TASK_STATE__TASK_COMPLETE ||
            (t->state == SKEP__TASK_STATE__TASK_RUNNING && wait_is_current(w, t)))
            continue;
        failed = last_in_place(w, t, true);
        (void)snprintf(slot, sizeof(slot), "%" PRIu64, t->slot);
        (void)fprintf(w->c->err, "  %s.%s %.12s: %s%s", service_name(w->service),
                      is_global(w) ? t->node_id.s : slot, t->id.s, text_task_state(t->state),
                      wait_is_current(w, t) ? "" : " (of an older spec)");
        if (failed != NULL)
            (void)fprintf(w->c->err, "%s%s", failed == t ? ": " : "; before: ",
                          terminal_line(&w->c->arena, failed->error));
        (void)fputc('\n', w->c->err);
    }
}

/* Nothing is on its way, but not everything runs: the restart policy allows no more. Tasks that
 * have done their work are no failure. DEVIATION: docker waits for ever. */
static int ended_status(struct wait *w)
{
    bool complete = true;

    for (size_t i = 0; i < w->task_count && complete; i++)
        complete = w->tasks[i].desired != SKEP__TASK_STATE__TASK_SHUTDOWN ||
                   last_in_place(w, &w->tasks[i], false)->state == SKEP__TASK_STATE__TASK_COMPLETE;
    if (complete) {
        screen_say(&w->screen, "verify", "Tasks are complete and will not be restarted");
        return 0;
    }
    (void)ctl_fail(w->c, "service %s: tasks have ended and will not be restarted", w->o->ref);
    list_missing(w);
    return CMD_EXIT_FAILED;
}

/* Returns what the service's update or its tasks wait for, or NULL. Shows that of an update: tasks
 * have their own lines. */
static const char *show_awaited(struct wait *w)
{
    const Skep__UpdateStatus *u = w->service->update_status;

    if (u != NULL && !w->progress.held && awaited_is(u->message)) {
        const char *failure = awaited_failure(u->message);

        screen_say(&w->screen, "update", "%.*s",
                   (int)(failure != NULL ? (size_t)(failure - u->message) : strlen(u->message)),
                   u->message);
        w->told_awaited = true;
        return u->message;
    }
    if (w->told_awaited)
        screen_say(&w->screen, "update", "dependencies are ready");
    for (size_t i = 0; i < w->task_count; i++) {
        if (w->tasks[i].desired <= SKEP__TASK_STATE__TASK_READY && awaited_is(w->tasks[i].error))
            return w->tasks[i].error;
    }
    return NULL;
}

/* Ends the wait because a dependency has failed or awaits promotion. The service waits on. */
static int blocked_status(struct wait *w, const char *awaited)
{
    const char *task = strstr(awaited, AWAITED_TASK);

    if (awaited_promotion(awaited)) {
        if (!w->screen.quiet)
            (void)fprintf(w->c->out, DEPENDENT_ADVICE, w->o->ref,
                          terminal_line(&w->c->arena, awaited));
        w->outcome = OUTCOME_AWAITS_PROMOTION;
        return 0;
    }
    if (task != NULL)
        w->culprit =
            wait_id_of(arena_printf(&w->c->arena, "%.*s", ID_CHARS, task + strlen(AWAITED_TASK)));
    return ctl_fail(w->c, "service %s is %s; it goes on once that service works", w->o->ref,
                    terminal_line(&w->c->arena, awaited));
}

/* Handles a service of which nothing is on its way, as look() does. */
static bool look_idle(struct wait *w, const char *awaited, uint32_t *ret_wait_ms, int *ret_status)
{
    uint64_t now = client_now_ms(w->c->client);

    w->converged_ms = 0;
    w->idle_ms = w->idle_ms != 0 ? w->idle_ms : now;
    if (now - w->idle_ms >= IDLE_MS) {
        *ret_status = awaited != NULL ? blocked_status(w, awaited) : ended_status(w);
        return true;
    }
    *ret_wait_ms = (uint32_t)(IDLE_MS - (now - w->idle_ms));
    return false;
}

/* Shows where things stand. True when the wait is over with *ret_status; else *ret_wait_ms is how
 * long nothing needs to be done unless something changes. */
static bool look(struct wait *w, uint32_t *ret_wait_ms, int *ret_status)
{
    uint64_t now = client_now_ms(w->c->client);
    uint64_t passed;

    w->looks++;
    *ret_wait_ms = WATCH_MS;
    if (w->service->run_state == SKEP__RUN_STATE__RUN_STOPPED) {
        screen_say(&w->screen, "verify",
                   "The service is stopped; the change applies when it starts");
        return true;
    }
    if (w->service->spec->schedule != NULL) {
        if (!schedule_is_planned(w->service))
            return false;
        screen_say(&w->screen, "schedule", "%s", schedule_summary(w->c, w->service));
        return true;
    }
    w->progress.held =
        service_update_is_held(w->service) && service_update_is_same(w->o->before, w->service);
    if (!w->progress.held && check_update_status(w, ret_status))
        return true;
    update_model(w);
    for (size_t i = 0; i < w->progress.line_count; i++)
        screen_set(&w->screen, &w->progress.lines[i]);
    const char *awaited = show_awaited(w);

    if (awaited != NULL ? awaited_failure(awaited) != NULL : w->progress.idle)
        return look_idle(w, awaited, ret_wait_ms, ret_status);
    w->idle_ms = 0;
    if (!w->progress.converged || awaited != NULL) {
        if (w->converged_ms != 0)
            screen_say(&w->screen, "verify", "Detected task failure");
        w->converged_ms = 0;
        return false;
    }
    if (is_job(w)) {
        if (!w->screen.quiet)
            (void)fprintf(w->c->out, "job complete\n");
        *ret_status = 0;
        return true;
    }
    if (w->one_shot && w->progress.done < w->progress.wanted) {
        screen_say(&w->screen, "verify", "Waiting for the tasks to complete...");
        return false;
    }
    if (w->converged_ms == 0)
        w->converged_ms = converged_since(w, now);
    passed = now - w->converged_ms;
    if (passed >= monitor_ms(w) || is_all_done(w)) {
        if (!w->progress.held && report_awaits_update(w->c, w->service))
            return false;
        *ret_status = w->progress.held ? held_status(w) : converged_status(w);
        return true;
    }
    screen_say(&w->screen, "verify",
               "Waiting %" PRIu64 " seconds to verify that tasks are stable...",
               (monitor_ms(w) - passed + SECOND_MS - 1) / SECOND_MS);
    *ret_wait_ms = (uint32_t)MAX((monitor_ms(w) - passed) % SECOND_MS, 1);
    if (*ret_wait_ms == 1 && monitor_ms(w) - passed >= SECOND_MS)
        *ret_wait_ms = SECOND_MS;
    return false;
}

/* --wait-timeout has passed: say what is missing. */
static int timed_out(struct wait *w)
{
    char text[TEXT_SHORT_MAX];
    const char *awaited = show_awaited(w);

    w->outcome = OUTCOME_TIMED_OUT;
    if (awaited != NULL)
        return ctl_fail(w->c, "service %s did not converge within %s: it is %s", w->o->ref,
                        text_format_duration(text, w->o->timeout_ns),
                        terminal_line(&w->c->arena, awaited));
    if (w->one_shot && w->progress.converged)
        return ctl_fail(w->c, "service %s did not complete within %s", w->o->ref,
                        text_format_duration(text, w->o->timeout_ns));
    (void)ctl_fail(
        w->c, "service %s did not converge within %s: %" PRIu64 " out of %" PRIu64 " tasks %s%s",
        w->o->ref, text_format_duration(text, w->o->timeout_ns), w->progress.running,
        w->progress.wanted, is_job(w) ? "complete" : "running",
        w->progress.converged ? ", but not yet for the monitor period" : "");
    list_missing(w);
    return CMD_EXIT_FAILED;
}

static int interrupted(struct wait *w)
{
    if (w->progress.converged || w->screen.quiet)
        return 0;
    (void)fprintf(w->c->out,
                  "Operation continuing in background.\nUse `ctl service ps %s` to check "
                  "progress.\n",
                  w->o->ref);
    return 0;
}

/* Reads until something changes or wait_ms pass. A cluster that is electing a leader and a manager
 * that is restarting are waited for, but not beyond end_ms. */
static int next(struct wait *w, uint32_t wait_ms, uint64_t end_ms, struct err *e)
{
    uint64_t until = MIN(client_now_ms(w->c->client) + OUTAGE_MS, end_ms);

    for (;;) {
        int rc = w->version == 0 ? wait_read_all(w, e) : wait_read_changes(w, wait_ms, e);

        if (rc != -ERR_UNAVAILABLE && rc != -ERR_NOT_LEADER && rc != -ERR_TIMEOUT &&
            rc != -ERR_STALE)
            return rc;
        if (rc == -ERR_TIMEOUT && w->version != 0)
            return 0; /* nothing changed for as long as we were ready to wait */
        if (client_now_ms(w->c->client) >= until || w->version == 0)
            return rc;
        screen_say(&w->screen, "overall progress", "no answer from the managers, trying again");
        rc = client_sleep(w->c->client, RETRY_MS, e);
        if (rc < 0)
            return rc;
    }
}

static int run(struct wait *w, struct err *e)
{
    uint64_t end_ms = w->o->timeout_ns > 0
                          ? w->started_ms + (uint64_t)(w->o->timeout_ns / TEXT_NS_PER_MS)
                          : UINT64_MAX;
    uint32_t wait_ms = 0;
    int status = 0;

    for (;;) {
        uint64_t now;
        int rc = next(w, wait_ms, end_ms, e);

        if (rc == -ERR_CANCELED) {
            w->outcome = OUTCOME_INTERRUPTED;
            return interrupted(w);
        }
        if (rc < 0 && rc != -ERR_NOT_FOUND)
            (void)interrupted(w);
        if (rc < 0)
            return ctl_error(w->c, rc, e);
        if (look(w, &wait_ms, &status))
            return status;
        now = client_now_ms(w->c->client);
        if (now >= end_ms)
            return timed_out(w);
        wait_ms = (uint32_t)MIN(wait_ms, MAX(end_ms - now, 1));
    }
}

/* Returns the task whose failure has ended the wait, or "". Under Swarm's restart policies that is
 * only a dependency's task. */
static const char *find_culprit(struct wait *w)
{
    const struct tracked_task *last = NULL;

    if (w->culprit.s[0] != '\0' || !wait_may_exit(w))
        return w->culprit.s;
    const Skep__UpdateStatus *u = w->service->update_status;

    for (size_t i = 0; i < w->task_count; i++) {
        const struct tracked_task *t = &w->tasks[i];
        bool recent = t->spec_version == w->service->meta->spec_version ||
                      (u != NULL && t->since >= u->started_at);

        if (t->state == SKEP__TASK_STATE__TASK_FAILED && recent &&
            (last == NULL || t->since > last->since))
            last = t;
    }
    return last != NULL ? last->id.s : "";
}

static void report_culprit(struct wait *w)
{
    const char *id = find_culprit(w);
    struct strings *reported = w->o->reported;

    if (id[0] == '\0' || (reported != NULL && strings_has(reported, id)))
        return;
    if (reported != NULL)
        strings_add(&w->c->arena, reported, id);
    last_lines_print(w->c, id);
}

int progress_wait(struct ctl *c, const struct progress_options *o)
{
    struct wait w = { .c = c, .o = o };
    struct err e = { 0 };
    int status;

    if (client_is_dry(c->client))
        return 0;
    w.screen = screen_of(c, o->quiet);
    (void)fflush(c->out);
    client_catch_interrupt(c->client, false);
    w.started_ms = o->changed_ms != 0 ? o->changed_ms : client_now_ms(c->client);
    status = run(&w, &e);
    if (status != 0)
        report_culprit(&w);
    report_outcome(c, w.service,
                   status != 0 && w.outcome == OUTCOME_CONVERGED ? OUTCOME_FAILED : w.outcome);
    progress_deinit(&w.progress);
    arena_deinit(&w.service_arena);
    free(w.tasks);
    free(w.down);
    free(w.verdicts);
    return status;
}
