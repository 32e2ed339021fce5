/* Follows a service until it has converged, and shows the lines of progress.h on a terminal
 * (redrawn) or in a log (each change a line). */
#include <inttypes.h>
#include <string.h>

#include "common/clock.h"
#include "common/message.h"
#include "common/model/compose_rules.h"
#include "common/model/release.h"
#include "common/model/service.h"
#include "ctl/model/edit.h"
#include "ctl/ops/history.h"
#include "ctl/ops/problems.h"
#include "ctl/ops/promote.h"
#include "ctl/show/hurry.h"
#include "ctl/show/last_lines.h"
#include "ctl/show/rules_wait.h"
#include "ctl/show/schedule.h"
#include "ctl/show/screen.h"
#include "ctl/show/terminal.h"
#include "ctl/watch/goal.h"
#include "ctl/watch/tracker.h"

enum {
    SECOND_MS = 1000,
    IDLE_MS = 2 * 1000, /* this long nothing may be on its way, as when an update has just begun */
    GO_ON = -1,         /* in place of an exit status */
};

struct waiting {
    struct ctl *c;
    const struct progress_options *o;
    struct tracker tracker;
    struct hurry hurry;
    struct tracked now;       /* valid during one look */
    Skep__Service *last_seen; /* the result names a service even if it was removed */
    struct screen screen;
    struct progress progress;
    uint32_t looks;
    uint32_t wait_ms;      /* the next look is due after this time, even if nothing changes */
    uint64_t converged_ms; /* 0 = not converged */
    uint64_t idle_ms;      /* 0 = something is on its way */
    bool converged, tried;
    bool one_shot;          /* another service waits for this one to complete */
    bool told_awaited;      /* the screen has a line that says what the update waits for */
    struct awaited blocker; /* the dependency whose failure has ended the wait */
    int status;
    enum outcome outcome; /* where the exit status does not tell */
    uint64_t reported[3]; /* the last counts and version of the service in JSON */
};

static void notify(struct waiting *w, const char *notice)
{
    if (w->screen.quiet)
        return;
    if (w->o->notices != NULL)
        strings_add(&w->c->arena, w->o->notices, notice);
    else
        (void)fputs(notice, w->c->out);
}

void progress_print_notices(struct ctl *c, const struct strings *notices)
{
    for (size_t i = 0; i < notices->count; i++)
        (void)fputs(notices->items[i], c->out);
}

void progress_warn_of_rival(struct ctl *c, const char *name, const Skep__Service *made,
                            const Skep__Service *now)
{
    if (made->meta == NULL || now->meta->spec_version == made->meta->spec_version ||
        service_in_rollback(now) || message_equal(&now->spec->base, &made->spec->base))
        return;
    if (!message_equal(&now->spec->task->base, &made->spec->task->base) ||
        history_rival(ctl_context(c), now->id) != NULL)
        (void)fprintf(c->err,
                      "Warning: another command has changed %s meanwhile, and its version runs; "
                      "see 'ctl service history %s'.\n",
                      name, service_name(now));
}

static void show_progress(struct waiting *w)
{
    const Skep__Service *s = w->now.service;
    const struct verdict *v = &w->now.verdict;
    struct progress *p = &w->progress;

    if (v->update == UPDATE_ROLLING_BACK && !p->rollback)
        screen_say(&w->screen, "rollback", "%s", v->update_cause.text);
    p->rollback = !p->held && service_in_rollback(s);
    progress_update(p, s->spec, v);
    w->converged = p->running + p->excused == p->wanted && (p->held || v->converged);
    /* If a node may take a task, that comes before the monitor period is over.
     * DEVIATION: docker waits for the first suitable node. */
    if (s->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL && p->wanted == 0)
        w->converged = w->now.task_count == 0;
    for (size_t i = 0; i < v->replica_count; i++)
        w->converged &= !task_is_provisional(v->replicas[i].task);
    const uint64_t counts[] = { p->running, p->wanted, s->meta->version };

    if (memcmp(counts, w->reported, sizeof(counts)) != 0)
        report_counts(w->c, s, p->running, p->wanted);
    memcpy(w->reported, counts, sizeof(counts));
    for (size_t i = 0; i < p->line_count; i++)
        screen_set(&w->screen, &p->lines[i]);
}

static void advise(struct waiting *w)
{
    if (!w->o->judged)
        last_lines_advise(w->c, &w->tracker.service_ids);
}

static int paused_status(struct waiting *w)
{
    if (w->now.verdict.update == UPDATE_CANARY) {
        notify(w, arena_printf(&w->c->arena, PROMOTION_ADVICE, w->o->ref, w->o->ref));
        w->outcome = OUTCOME_AWAITS_PROMOTION;
        return 0;
    }
    w->outcome = OUTCOME_PAUSED;
    advise(w);
    return ctl_fail(w->c, "service %s paused: %s",
                    service_in_rollback(w->now.service) ? "rollback" : "update",
                    w->now.verdict.update_cause.text);
}

static uint64_t monitor_ms(const struct waiting *w)
{
    const Skep__UpdateConfig *u = w->now.service->spec->update;
    int64_t ns = u != NULL && u->monitor > 0 ? u->monitor : SPEC_MONITOR_NS;

    return (uint64_t)(ns / TEXT_NS_PER_MS);
}

/* Since when all is well, at a first look that finds it so. Of several services that were changed
 * together, the later ones have been stable while the first was waited for. */
static uint64_t converged_since(const struct waiting *w, uint64_t now)
{
    uint64_t since = w->o->changed_ms != 0 && w->looks == 1 ? w->o->changed_ms : now;

    for (size_t i = 0; since < now && i < w->now.verdict.replica_count; i++) {
        int64_t age_ms =
            (clock_wall_ns() - w->now.verdict.replicas[i].cause.since_ns) / TEXT_NS_PER_MS;

        since = MAX(since, now - MIN((uint64_t)MAX(age_ms, (int64_t)0), now));
    }
    return since;
}

static bool is_all_done(const struct waiting *w)
{
    return w->progress.done > 0 && w->progress.done == w->progress.wanted;
}

/* An update that was undone by itself did not do what was asked: scripts must see it.
 * DEVIATION: docker exits with 0 here. */
static int converged_status(struct waiting *w)
{
    const Skep__UpdateStatus *u = w->now.service->update_status;

    screen_say(&w->screen, "verify", "Service %s %s", w->o->service_id,
               is_all_done(w) ? "completed" : "converged");
    if (!service_in_rollback(w->now.service) ||
        w->now.service->meta->spec_version == w->o->version_before ||
        (service_update_is_same(w->o->before, w->now.service) && service_in_rollback(w->o->before)))
        return 0;
    if (w->o->rollback_asked) {
        if (u->state == SKEP__UPDATE_STATUS__STATE__ROLLBACK_COMPLETED)
            screen_say(&w->screen, "rollback", "%s", u->message);
        return 0;
    }
    w->outcome = OUTCOME_ROLLED_BACK;
    advise(w);
    return ctl_fail(w->c, "service rolled back: %s", u->message);
}

/* Ends the wait for replicas beside a held update. It fails only if that update has left none. */
static int held_status(struct waiting *w)
{
    const struct verdict *v = &w->now.verdict;

    if (v->update_cause.reason == REASON(DEPENDENCY_UNPROMOTED))
        w->outcome = OUTCOME_AWAITS_PROMOTION;
    if (v->update == UPDATE_CANARY || (w->progress.running == 0 && w->progress.excused > 0))
        return paused_status(w);
    notify(w, arena_printf(&w->c->arena, HELD_NOTICE, w->o->ref,
                           terminal_line(&w->c->arena, v->update_cause.text)));
    return 0;
}

/* Lists the replicas that are not as they should be, each with its last error. */
static void list_missing(struct waiting *w)
{
    const struct verdict *v = &w->now.verdict;
    struct arena *a = &w->c->arena;

    for (const struct verdict_replica *r = v->replicas; r < v->replicas + v->replica_count; r++) {
        const Skep__Task *t = r->task;

        if (task_completed(t) || r->ready || (r->state == REPLICA_RUNNING && !r->outdated))
            continue;
        (void)fprintf(
            w->c->err, "  %s.%s %.12s: %s%s", service_name(w->now.service),
            service_is_global(w->now.service->spec) ? t->node_id
                                                    : arena_printf(a, "%" PRIu64, t->slot),
            t->id, task_state_name(progress_state(t)), r->outdated ? " (of an older spec)" : "");
        if (task_error(t)[0] != '\0' || r->state == REPLICA_LOST)
            (void)fprintf(
                w->c->err, ": %s",
                terminal_line(a, r->state == REPLICA_LOST ? r->cause.text : task_error(t)));
        else if (r->before != NULL && task_error(r->before)[0] != '\0')
            (void)fprintf(w->c->err, "; before: %s", terminal_line(a, task_error(r->before)));
        (void)fputc('\n', w->c->err);
    }
}

/* Nothing is on its way, but not everything runs: the restart policy allows no more. Tasks that
 * have done their work are no failure. DEVIATION: docker waits for ever. */
static int ended_status(struct waiting *w)
{
    const struct verdict *v = &w->now.verdict;

    for (const struct verdict_replica *r = v->replicas; r < v->replicas + v->replica_count; r++) {
        if (r->state == REPLICA_FAILED && !task_completed(r->task)) {
            (void)ctl_fail(w->c, "service %s: tasks have ended and will not be restarted",
                           w->o->ref);
            list_missing(w);
            return CMD_EXIT_FAILED;
        }
    }
    screen_say(&w->screen, "verify", "Tasks are complete and will not be restarted");
    return 0;
}

/* Shows what the update waits for. Tasks have their own lines. */
static void show_awaited(struct waiting *w, const struct cause *awaited)
{
    if (awaited != NULL && awaited->task == NULL) {
        screen_say(&w->screen, "update", "%s", awaited->text);
        w->told_awaited = true;
    } else if (w->told_awaited) {
        screen_say(&w->screen, "update", "dependencies are ready");
    }
}

/* Ends the wait because a dependency has failed or awaits promotion. The service waits on. */
static int blocked_status(struct waiting *w, const struct cause *awaited)
{
    const char *text = terminal_line(&w->c->arena, awaited->text);

    if (awaited->reason == REASON(DEPENDENCY_UNPROMOTED)) {
        notify(w, arena_printf(&w->c->arena, DEPENDENT_ADVICE, w->o->ref, text));
        w->outcome = OUTCOME_AWAITS_PROMOTION;
        return 0;
    }
    w->blocker = awaited->task != NULL ? task_awaited(awaited->task)
                                       : update_awaited(w->now.service->update_status);
    return ctl_fail(w->c, "service %s is %s; it goes on once that service works", w->o->ref, text);
}

/* Lets a service that has converged stay so for its monitor period. Returns as decide() does. */
static int verify(struct waiting *w, uint64_t now)
{
    if (service_is_job(w->now.service->spec)) {
        if (!w->screen.quiet)
            (void)fprintf(w->c->out, "job complete\n");
        return 0;
    }
    if (w->one_shot && w->progress.done < w->progress.wanted) {
        screen_say(&w->screen, "verify", "Waiting for the tasks to complete...");
        return GO_ON;
    }
    if (w->converged_ms == 0)
        w->converged_ms = converged_since(w, now);
    uint64_t end_ms = w->converged_ms + monitor_ms(w);

    if (now < end_ms && !is_all_done(w)) {
        screen_say(&w->screen, "verify",
                   "Waiting %" PRIu64 " seconds to verify that tasks are stable...",
                   (end_ms - now + SECOND_MS - 1) / SECOND_MS);
        w->wait_ms = (uint32_t)((end_ms - now - 1) % SECOND_MS + 1);
        return GO_ON;
    }
    if (w->progress.held)
        return held_status(w);
    /* The leader ends an update by its own clock, and a script may read the state right after the
     * command. */
    return service_is_updating(w->now.service) ? GO_ON : converged_status(w);
}

/* Shows where things stand. Returns the exit status, or GO_ON. */
static int decide(struct waiting *w)
{
    const Skep__Service *s = w->now.service;
    const struct verdict *v = &w->now.verdict;
    struct progress *p = &w->progress;
    uint64_t now = client_now_ms(w->c->client);

    if (s->run_state == SKEP__RUN_STATE__RUN_STOPPED) {
        screen_say(&w->screen, "verify",
                   "The service is stopped; the change applies when it starts");
        return 0;
    }
    if (s->spec->schedule != NULL) {
        if (!schedule_is_planned(s))
            return GO_ON;
        screen_say(&w->screen, "schedule", "%s", schedule_summary(w->c, s));
        return 0;
    }
    p->held = service_update_is_held(s) && service_update_is_same(w->o->before, s);
    if (!p->held && (v->update == UPDATE_CANARY || v->update == UPDATE_FAILED))
        return paused_status(w);
    const struct cause *awaited = goal_awaited(v, p->held);

    show_progress(w);
    show_awaited(w, awaited);
    if (awaited != NULL ? reason_is_blocked(awaited->reason) : p->ended > 0 && p->pending == 0) {
        w->converged_ms = 0;
        if (w->idle_ms == 0)
            w->idle_ms = now;
        if (now - w->idle_ms < IDLE_MS)
            return GO_ON;
        return awaited != NULL ? blocked_status(w, awaited) : ended_status(w);
    }
    w->idle_ms = 0;
    if (w->converged && awaited == NULL)
        return verify(w, now);
    if (w->converged_ms != 0)
        screen_say(&w->screen, "verify", "Detected task failure");
    w->converged_ms = 0;
    return GO_ON;
}

/* --wait-timeout has passed: say what is missing. */
static int timed_out(struct waiting *w)
{
    char text[TEXT_SHORT_MAX];
    const struct cause *awaited = goal_awaited(&w->now.verdict, w->progress.held);

    w->outcome = OUTCOME_TIMED_OUT;
    if (awaited != NULL)
        return ctl_fail(w->c, "service %s did not converge within %s: it is %s", w->o->ref,
                        text_format_duration(text, w->o->timeout_ns),
                        terminal_line(&w->c->arena, awaited->text));
    if (w->one_shot && w->converged)
        return ctl_fail(w->c, "service %s did not complete within %s", w->o->ref,
                        text_format_duration(text, w->o->timeout_ns));
    (void)ctl_fail(
        w->c, "service %s did not converge within %s: %" PRIu64 " out of %" PRIu64 " tasks %s%s",
        w->o->ref, text_format_duration(text, w->o->timeout_ns), w->progress.running,
        w->progress.wanted, service_is_job(w->now.service->spec) ? "complete" : "running",
        w->converged ? ", but not yet for the monitor period" : "");
    list_missing(w);
    return CMD_EXIT_FAILED;
}

/* Returns the task whose failure has ended the wait, or "". Under Swarm's restart policies that is
 * only a dependency's task. */
static const char *find_culprit(const struct waiting *w)
{
    const Skep__Service *s = w->now.service;
    const Skep__Task *t = w->now.verdict.last_failure;

    if (w->blocker.task_id[0] != '\0' || !service_may_exit(s->spec) || t == NULL)
        return w->blocker.task_id;
    bool recent =
        t->spec_version == s->meta->spec_version ||
        (s->update_status != NULL && t->status->applied_at >= s->update_status->started_at);

    return recent && task_state(t) == SKEP__TASK_STATE__TASK_FAILED ? t->id : "";
}

static void report_culprit(struct waiting *w)
{
    const char *id = find_culprit(w);
    struct strings *reported = w->o->reported;

    if (id[0] == '\0' || (reported != NULL && strings_has(reported, id)))
        return;
    if (reported != NULL)
        strings_add(&w->c->arena, reported, arena_strdup(&w->c->arena, id));
    last_lines_print(w->c, id);
}

/* Finds out whether the service is meant to complete. Its own spec does not tell: a server without
 * a restart policy has the same. */
static int read_one_shot(struct waiting *w, struct context *c, struct err *e)
{
    struct objects services = { 0 };
    int rc = object_list(c, SKEP__KIND__KIND_SERVICE, NULL, &services, e);

    w->one_shot = rc == 0 && goal_is_required(&services, w->now.service,
                                              SKEP__DEPENDENCY__CONDITION__COMPLETED);
    return rc;
}

static int look(struct watch *watch, struct context *scratch, struct err *e)
{
    struct waiting *w = watch->ctx;
    int rc = tracker_read(&w->tracker, scratch, watch_limit_ms(watch, scratch, w->wait_ms), e);

    if (client_is_outage(rc) && (w->c->err_terminal == NULL || w->c->out_terminal == NULL))
        screen_say(&w->screen, "overall progress", "no answer from the managers, trying again");
    if (rc < 0)
        return rc;
    w->now = tracker_judge(&w->tracker, scratch, w->o->service_id);
    if (w->now.service == NULL)
        return err_set(e, ERR_NOT_FOUND, "service %.80s was removed", w->o->ref);
    if (w->looks == 0 && service_may_exit(w->now.service->spec))
        rc = read_one_shot(w, scratch, e);
    if (rc < 0)
        return rc;
    free(w->last_seen);
    w->last_seen = (Skep__Service *)message_clone(&w->now.service->base);
    w->looks++;
    w->wait_ms = SECOND_MS;
    if (release_has_trial(w->now.service) && !w->tried) {
        w->tried = true;
        watch->deadline_ms += watch->deadline_ms != 0 ? RELEASE_TRIAL_MS : 0;
        if (w->screen.terminal != NULL)
            screen_say(&w->screen, "update", TRIAL_NOTICE);
    }
    w->status = decide(w);
    if (w->status == GO_ON && watch->overdue)
        w->status = timed_out(w);
    if (w->status > 0)
        report_culprit(w);
    /* Only people get this hint. A failed update has had the leader's advice. */
    if (w->status > 0 && w->c->err_terminal != NULL && !w->o->judged &&
        w->outcome != OUTCOME_PAUSED && w->outcome != OUTCOME_ROLLED_BACK)
        (void)fprintf(w->c->err, PROBLEM_NEXT "ctl why %s\n", service_name(w->now.service));
    watch->done = w->status != GO_ON;
    if (!watch->done && compose_rules_apply(w->now.service->spec))
        hurry_look(&w->hurry, w->c, scratch, watch->deadline_ms);
    return 0;
}

static void on_task(void *ctx, const Skep__Service *s, const Skep__Task *t)
{
    report_task(ctx, s, t);
}

int progress_wait(struct ctl *c, const struct progress_options *o)
{
    struct waiting w = { .c = c, .o = o, .tracker = { .on_task = on_task, .ctx = c } };
    uint64_t started_ms = o->changed_ms != 0 ? o->changed_ms : client_now_ms(c->client);
    struct watch watch = { .look = look,
                           .ctx = &w,
                           .deadline_ms = watch_deadline(started_ms + o->trials_ms, o->timeout_ns),
                           .catch_interrupt = true };
    struct err e = { 0 };

    if (client_is_dry(c->client))
        return 0;
    w.screen = screen_of(c, o->quiet);
    strings_add(&c->arena, &w.tracker.service_ids, o->service_id);
    strings_add(&c->arena, &w.hurry.tracker.service_ids, o->service_id);
    w.hurry.verifies = true;
    int rc = watch_run(ctl_context(c), &watch, &e, "service %s to converge", o->ref);

    if (rc != 0 && rc != -ERR_NOT_FOUND && !w.converged && !w.screen.quiet)
        (void)fprintf(
            c->out,
            "Operation continuing in background.\nUse `ctl service ps %s` to check progress.\n",
            o->ref);
    if (rc == -ERR_CANCELED) {
        w.outcome = OUTCOME_INTERRUPTED;
        w.status = 0;
    } else if (rc != 0) {
        w.status = ctl_error(c, rc == WATCH_TIMED_OUT ? watch.outage : rc, &e);
    }
    if (rc == 0 && w.status == 0 && o->made != NULL && w.last_seen != NULL)
        progress_warn_of_rival(c, o->ref, o->made, w.last_seen);
    if (rc == 0 && w.status == 0 && o->awaits_rules && w.last_seen != NULL) {
        const Skep__Service *s = w.last_seen;

        w.status = rules_wait(c, &s, 1, rules_have_changed(&c->arena, s->previous_spec, s));
        w.outcome = w.status != 0 ? OUTCOME_FAILED : w.outcome;
    }
    report_outcome(c, w.last_seen,
                   w.status != 0 && w.outcome == OUTCOME_CONVERGED ? OUTCOME_FAILED : w.outcome);
    free(w.last_seen);
    tracker_deinit(&w.tracker);
    tracker_deinit(&w.hurry.tracker);
    return w.status;
}
