#include "ctl/compose/wait.h"

#include <string.h>

#include "common/model/release.h"
#include "common/text.h"
#include "ctl/compose/addresses.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/stop_timeout.h"
#include "ctl/compose/ties.h"
#include "ctl/model/edit.h"
#include "ctl/ops/promote.h"
#include "ctl/ops/task.h"
#include "ctl/show/heading.h"
#include "ctl/show/hurry.h"
#include "ctl/show/last_lines.h"
#include "ctl/show/progress.h"
#include "ctl/show/terminal.h"
#include "ctl/stack/release_wait.h"
#include "ctl/watch/goal.h"
#include "ctl/watch/tracker.h"

enum {
    WATCH_MS = 1000,
    LOOK_MS = 250,
    SETTLE_MS = 1000,     /* a new task without a health check must stay up this long */
    STALL_MS = 10 * 1000, /* without any progress, in addition to the services' own delays */
    CHECK_MS = 30 * 1000, /* the engine's default for a health check's interval and timeout */
    REASON_BYTES = 400,
};

/* What a verdict means for the command. Of several replicas, the last in this order counts. */
enum phase {
    PHASE_COMPLETED,
    PHASE_RUNNING,
    PHASE_UNHEALTHY, /* it runs, fails its health check, and is not stopped for that */
    PHASE_WAITING,   /* nothing happens to it now */
    PHASE_RETRYING,
    PHASE_STARTING,
    PHASE_FAILED,
};

struct watched {
    const Skep__Service *deployed;
    bool must_complete, must_be_healthy, edited;
    bool told_of_volume, tried;
    bool held; /* see goal.h */
    enum phase phase;
    const Skep__Task *task; /* its status explains the phase; may be NULL */
    struct verdict verdict; /* this, `task` and `now` are valid during one look */
    const Skep__Service *now;
    uint64_t running_ms; /* since when it runs; 0: it does not */
    uint64_t recheck_ms; /* until then, its being unhealthy may be a verdict from before its cure */
    char said[REASON_BYTES];
};

struct waiter {
    struct stop_timeout timeout;
    struct ctl *c;
    const struct wait_options *o;
    struct watched *all;
    struct arena *scratch; /* lasts for one look */
    struct tracker tracker;
    struct hurry hurry;
    /* The store's version since which no service is starting, or UINT64_MAX. Before that, a task
     * may fail only because another service is not there yet. */
    uint64_t calm_since;
    uint64_t progress_ms, stall_ms;
    bool started; /* all services have run */
    bool told_of_ports;
    struct addresses addresses;
    int exit_code;
};

/* ---- looking ---- */

/* Only a failure during this command ends the wait. */
static enum phase phase_of_failure(const struct waiter *w, const struct watched *x,
                                   const struct verdict_replica *r)
{
    const Skep__Task *t = r->cause.task;
    const Skep__RestartPolicy *policy = x->now->spec->task->restart;
    bool given_up = r->state == REPLICA_FAILED;
    bool hopeless = given_up || task_state(t) == SKEP__TASK_STATE__TASK_REJECTED ||
                    (t->restarts + 1 >= VERDICT_CRASH_LOOP && t->meta->version > w->calm_since);

    if (hopeless && task_ended_itself(t) && t->meta->version > w->o->since)
        return PHASE_FAILED;
    if (given_up || policy->condition == SKEP__RESTART_CONDITION__RESTART_NONE)
        return PHASE_WAITING;
    return PHASE_RETRYING;
}

/* Tells whether the task is held until the one before it must have stopped on its lost host. The
 * managers end that wait by themselves. */
static bool awaits_lost_task(const struct waiter *w, const struct verdict_replica *r)
{
    return r->state == REPLICA_STARTING && task_state(r->task) == SKEP__TASK_STATE__TASK_READY &&
           r->before != NULL && task_is_on_node(r->before) &&
           node_is_lost(tracker_node(&w->tracker, r->before->node_id));
}

/* An update also replaces an earlier task that has failed for good, even with the same settings. */
static bool awaits_update(const struct watched *x, const struct verdict_replica *r)
{
    return !x->held &&
           (r->outdated || (r->state == REPLICA_FAILED && service_is_updating(x->now) &&
                            r->task->meta->created_at < x->now->update_status->started_at &&
                            r->task->spec_version < x->now->meta->spec_version));
}

static enum phase phase_of(const struct waiter *w, const struct watched *x,
                           const struct verdict_replica *r)
{
    if (awaits_update(x, r))
        return PHASE_WAITING;
    if (r->state == REPLICA_COMPLETED)
        return PHASE_COMPLETED;
    if (task_is_provisional(r->task) && r->state == REPLICA_RUNNING &&
        (w->o->verify || x->must_be_healthy))
        return PHASE_STARTING;
    if (goal_is_met(r, x->held) && !x->must_complete)
        return PHASE_RUNNING;
    if (r->state >= REPLICA_RESTARTING)
        return phase_of_failure(w, x, r);
    if (r->state == REPLICA_UNHEALTHY)
        return r->task->status->unhealthy && !x->must_complete ? PHASE_UNHEALTHY : PHASE_STARTING;
    if (r->state == REPLICA_RUNNING || (r->state <= REPLICA_WAITING && x->verdict.moving) ||
        awaits_lost_task(w, r))
        return PHASE_STARTING;
    return PHASE_WAITING;
}

static void weigh_replicas(const struct waiter *w, struct watched *x)
{
    const struct verdict *v = &x->verdict;

    for (const struct verdict_replica *r = v->replicas; r < v->replicas + v->replica_count; r++) {
        enum phase phase = phase_of(w, x, r);

        if (phase < x->phase || (phase == x->phase && x->task != NULL) ||
            (w->o->scales && goal_excuses(v, r, x->held)))
            continue;
        x->phase = phase;
        x->task = phase == PHASE_RUNNING ? r->task : r->cause.task;
        if (awaits_update(x, r))
            x->task = NULL;
    }
    if (x->phase < PHASE_WAITING && !v->converged &&
        (v->replica_count == 0 || v->replica_count != v->replicas_desired)) {
        x->phase = PHASE_WAITING;
        x->task = NULL;
    }
    if (x->phase == PHASE_WAITING && v->moving)
        x->phase = PHASE_STARTING;
}

/* Returns what the managers have made of the service's update, or else `otherwise`. */
static enum outcome outcome_of(const struct watched *x, enum outcome otherwise)
{
    if (x->verdict.update == UPDATE_CANARY)
        return OUTCOME_AWAITS_PROMOTION;
    if (!service_in_rollback(x->now))
        return x->verdict.update == UPDATE_FAILED ? OUTCOME_PAUSED : otherwise;
    return x->now->meta->spec_version != x->deployed->meta->spec_version ? OUTCOME_ROLLED_BACK
                                                                         : otherwise;
}

/* The task that has made an update fail need not have ended: it may be unhealthy or lack a node. */
static const Skep__Task *last_with_error(const struct tracked *s, uint64_t since)
{
    const Skep__Task *last = NULL;

    for (size_t i = 0; i < s->task_count; i++) {
        if (task_error(s->tasks[i])[0] != '\0' && s->tasks[i]->meta->version > since) {
            last = s->tasks[i];
            since = last->meta->version;
        }
    }
    return last;
}

static void weigh_service(const struct waiter *w, struct watched *x, const struct tracked *s)
{
    const struct wait_options *o = w->o;
    /* A command that has sent no spec is not concerned with an earlier update. */
    bool only_starts = o->only_starts && x->deployed->meta->spec_version <= o->since;
    bool updating = service_update_state(x->now) == SKEP__UPDATE_STATUS__STATE__UPDATING;
    const Skep__Task *culprit = last_with_error(s, o->since);

    x->held = (o->scales || only_starts) && service_update_is_held(x->deployed) &&
              service_update_is_held(x->now);
    weigh_replicas(w, x);
    if (outcome_of(x, OUTCOME_CONVERGED) >= OUTCOME_ROLLED_BACK && !only_starts && !x->held &&
        (culprit != NULL || x->now->meta->version > o->since)) {
        x->phase = PHASE_FAILED;
        x->task = culprit;
    } else if (updating && !x->held &&
               (x->phase == PHASE_UNHEALTHY || (x->phase == PHASE_RUNNING && o->verify))) {
        x->phase = PHASE_STARTING;
    } else if (x->phase == PHASE_UNHEALTHY && (o->verify || x->must_be_healthy || x->edited)) {
        x->phase = client_now_ms(w->c->client) < x->recheck_ms ? PHASE_STARTING : PHASE_FAILED;
    }
}

static int judge_services(struct waiter *w, struct context *c, struct err *e)
{
    for (struct watched *x = w->all; x < w->all + w->o->services->count; x++) {
        struct tracked s = tracker_judge(&w->tracker, c, x->deployed->id);

        if (s.service == NULL && !w->started)
            return err_set(e, ERR_NOT_FOUND, "service %s was removed", service_name(x->deployed));
        for (size_t i = 0; w->o->kills && i < s.task_count; i++)
            stop_timeout_enforce(w->c, w->scratch, &w->timeout, x->deployed->spec, s.tasks[i]);
        x->now = s.service;
        x->verdict = s.verdict;
        x->phase = PHASE_COMPLETED;
        x->task = NULL;
        if (x->now != NULL && x->now->spec->schedule == NULL) /* its runs are no part of a start */
            weigh_service(w, x, &s);
    }
    return 0;
}

/* ---- telling ---- */

static const char *reason_of(struct waiter *w, const struct watched *x)
{
    const Skep__Task *t = x->task;
    const Skep__Node *node = t != NULL ? tracker_node(&w->tracker, t->node_id) : NULL;
    const char *text = "it has no task; check that a node is active and fits its placement";

    if (x->now->endpoint != NULL && x->now->endpoint->error[0] != '\0')
        text = x->now->endpoint->error;
    else if (t != NULL && task_is_on_node(t) && node_is_lost(node))
        text = reason_sentence(node_lacks_engine(node) ? node_reason(node) : REASON(NODE_DOWN));
    else if (t != NULL && task_error(t)[0] != '\0')
        text = t->status->error;
    else if (t != NULL && task_is_provisional(t))
        text = "it has yet to pass a regular health check";
    else if (t != NULL && task_completed(t))
        text = "it exits with 0 and is restarted; use restart: \"no\" if it is meant to end";
    else if (t != NULL && t->status != NULL)
        text =
            t->status->message[0] != '\0' ? t->status->message : task_state_name(t->status->state);
    else if (x->now->update_status != NULL && x->now->update_status->message[0] != '\0')
        text = x->now->update_status->message;
    text = terminal_line(w->scratch, text);
    if (reason_is_dependency(task_reason(t))) /* the node would seem to be the dependency's */
        return text;
    return node != NULL ? arena_printf(w->scratch, "%s (on %s)", text, node_name(node)) : text;
}

/* Returns what the service waits for if that is the promotion of a dependency, or else NULL. */
static const char *awaited_canaries(const struct watched *x)
{
    const struct cause *awaited = goal_awaited(&x->verdict, false);

    return awaited != NULL && awaited->reason == REASON(DEPENDENCY_UNPROMOTED) ? awaited->text
                                                                               : NULL;
}

/* Prints a line when the state of a service has changed. */
static void tell(struct waiter *w, struct watched *x, bool settled)
{
    const Skep__Task *t = x->task;
    const char *text = "starting";
    char line[REASON_BYTES];

    /* Only the node learns from the image which volumes it declares. */
    if (!x->told_of_volume && t != NULL && t->status != NULL && t->status->n_volumes > 0 &&
        !x->must_complete) {
        x->told_of_volume = true;
        ties_tell_anonymous(w->c, x->now->spec, t->status->volumes[0]->key);
    }
    if (x->held && t == NULL)
        return;
    if (!x->held && service_awaits_promotion(x->now))
        text = "waits for promotion";
    else if (awaited_canaries(x) != NULL)
        text = "waits for the promotion of a dependency";
    else if (x->phase == PHASE_WAITING && t == NULL && x->tried && w->c->out_terminal != NULL)
        text = TRIAL_NOTICE;
    else if (x->now->spec->schedule != NULL)
        text = "scheduled";
    else if (x->phase == PHASE_COMPLETED)
        text = t != NULL ? "completed" : "has no replicas";
    else if (x->phase == PHASE_RUNNING && settled)
        text = "running";
    else if (x->phase == PHASE_UNHEALTHY)
        text = arena_printf(w->scratch, "runs, but is %s", reason_of(w, x));
    else if (x->phase == PHASE_RETRYING)
        text = arena_printf(w->scratch, "restarting after: %s", reason_of(w, x));
    else if (x->phase == PHASE_STARTING && t != NULL && t->status != NULL &&
             (t->status->unready || t->status->n_closed_ports > 0) && t->status->error[0] != '\0')
        text = arena_printf(w->scratch, "starting, %s", reason_of(w, x));
    else if (x->phase == PHASE_WAITING && t != NULL && !task_has_ended(t) &&
             task_error(t)[0] != '\0')
        text = reason_of(w, x);
    else if (x->phase == PHASE_WAITING || x->phase == PHASE_FAILED)
        return;
    (void)snprintf(line, sizeof(line), "%.*s", REASON_BYTES - 1, text);
    if (strcmp(line, x->said) != 0 && w->c->report.json != NULL)
        report_progress(w->c, x->now, line);
    else if (strcmp(line, x->said) != 0)
        (void)fprintf(x->phase <= PHASE_RUNNING ? heading_routine(w->c) : w->c->out, "%s: %s\n",
                      compose_name(x->now->spec), line);
    memcpy(x->said, line, sizeof(line));
}

static const char *awaited_of(struct waiter *w, const struct watched *x)
{
    const Skep__Task *t = x->task;
    bool checks = x->phase == PHASE_STARTING && t != NULL && task_started(t) && !t->was_healthy &&
                  task_error(t)[0] == '\0' && task_has_health_check(t, x->now->spec);
    const Skep__HealthConfig *check = x->now->spec->task->container->healthcheck;
    bool seldom = check != NULL && check->start_interval == 0 &&
                  (check->interval == 0 || check->interval > 10 * TEXT_NS_PER_S);

    return arena_printf(w->scratch, "%s: %s%s", compose_name(x->now->spec),
                        checks      ? "its health check has yet to pass"
                        : t != NULL ? reason_of(w, x)
                                    : "its next task",
                        checks && seldom ? "; with start_interval, it runs sooner" : "");
}

/* cause is OUTCOME_FAILED or OUTCOME_TIMED_OUT. */
static int fail(struct waiter *w, const struct watched *x, enum outcome cause, struct err *e)
{
    const char *how = cause == OUTCOME_TIMED_OUT ? "has not started within --wait-timeout"
                      : x->must_complete && x->phase == PHASE_FAILED ? "did not complete"
                                                                     : "cannot start";
    enum outcome result = outcome_of(x, cause);
    const Skep__Task *t = x->task;
    const char *outcome = "";
    const Skep__Release *release =
        w->o->deployment != NULL ? release_peek(w->o->deployment, w->scratch) : NULL;
    /* The verdict on a release shows the logs and the way on. */
    const bool judged = release != NULL && (release->ended_at == 0 || release->n_task_ids > 0);

    if (!judged && t != NULL && task_has_ended(t) &&
        task_state(t) != SKEP__TASK_STATE__TASK_REJECTED)
        last_lines_print(w->c, t->id);
    if (!judged)
        last_lines_advise(w->c, &(struct strings){ 1, (char **)&x->deployed->id });
    if (t != NULL && t->status != NULL && t->status->unhealthy && !t->status->awaits_turn)
        outcome = "; it keeps running";
    if (result == OUTCOME_PAUSED)
        outcome = "; its update is paused";
    else if (result == OUTCOME_ROLLED_BACK)
        outcome = "; it is rolled back";
    report_outcome(w->c, x->now, result);
    return err_set(e, ERR_PRECONDITION, "service %s %s: %s%s", compose_name(x->now->spec), how,
                   reason_of(w, x), outcome);
}

/* ---- deciding ---- */

/* A process that exits at once is reported as running first. */
static bool is_settled(const struct waiter *w, struct watched *x, uint64_t now_ms, bool overdue)
{
    const Skep__Task *t = x->task;

    if (!x->held && (service_awaits_promotion(x->now) || awaited_canaries(x) != NULL))
        return true;
    if (x->phase != PHASE_RUNNING) {
        x->running_ms = 0;
        return x->phase == PHASE_COMPLETED || x->phase == PHASE_UNHEALTHY;
    }
    if (x->running_ms == 0)
        x->running_ms = now_ms;
    const Skep__UpdateConfig *u = x->now->spec->update;
    uint64_t monitor_ms = (uint64_t)((u != NULL ? u->monitor : SPEC_MONITOR_NS) / TEXT_NS_PER_MS);

    if (x->edited && w->o->verify && !overdue && now_ms - x->running_ms < monitor_ms)
        return false;
    return now_ms - x->running_ms >= SETTLE_MS || task_has_health_check(t, x->now->spec) ||
           (t->meta->version <= w->o->since && t->cause != SKEP__TASK_CAUSE__CAUSE_RESTARTED);
}

/* A detailed exit code says what the managers make of an update, so their decision is awaited. The
 * progress deadline limits that, except while the update waits for a dependency. */
static bool awaits_decision(const struct waiter *w, const struct watched *x)
{
    return w->c->report.detailed && x->verdict.update == UPDATE_ROLLING;
}

static void report_started(struct waiter *w)
{
    for (const struct watched *x = w->all; x < w->all + w->o->services->count; x++) {
        bool canary = service_awaits_promotion(x->now);
        const char *awaited = awaited_canaries(x);

        if (canary)
            (void)fprintf(w->c->out, PROMOTION_ADVICE, service_name(x->now), service_name(x->now));
        else if (x->held && awaited == NULL)
            (void)fprintf(w->c->out, HELD_NOTICE, service_name(x->now),
                          terminal_line(w->scratch, x->now->update_status->message));
        if (awaited != NULL)
            (void)fprintf(w->c->out, DEPENDENT_ADVICE, service_name(x->now),
                          terminal_line(w->scratch, awaited));
        progress_warn_of_rival(w->c, compose_name(x->now->spec), x->deployed, x->now);
        report_outcome(w->c, x->now,
                       canary || awaited != NULL ? OUTCOME_AWAITS_PROMOTION : OUTCOME_CONVERGED);
    }
}

/* Tells whether a dependency is about to get its first regular check. It may be optional, or no
 * part of the command. */
static bool awaits_check(const struct waiter *w)
{
    for (const struct watched *x = w->all; x < w->all + w->o->services->count; x++) {
        const struct cause *cause = goal_awaited(&x->verdict, x->held);
        Skep__Object *o = NULL;
        struct objects tasks = { 0 };
        struct err e = { 0 };

        if (cause == NULL)
            continue;
        struct awaited on =
            cause->task != NULL ? task_awaited(cause->task) : update_awaited(x->now->update_status);

        if (object_get(ctl_context(w->c), SKEP__KIND__KIND_SERVICE, on.service, &o, &e) < 0 ||
            compose_tasks(ctl_context(w->c), &(struct objects){ .items = &o, .count = 1 }, &tasks,
                          &e) < 0)
            continue;
        for (size_t i = 0; i < tasks.count; i++) {
            if (task_is_wanted(tasks.items[i]->task) && task_is_provisional(tasks.items[i]->task) &&
                !node_is_lost(tracker_node(&w->tracker, tasks.items[i]->task->node_id)))
                return true;
        }
    }
    return false;
}

/* Sets w->started when all services run. */
static int decide_start(struct waiter *w, struct watch *watch, struct err *e)
{
    uint64_t now_ms = client_now_ms(w->c->client);
    const struct watched *late = NULL;
    bool starting = false, retrying = false;

    for (struct watched *x = w->all; x < w->all + w->o->services->count; x++) {
        bool settled = is_settled(w, x, now_ms, watch->overdue);

        tell(w, x, settled);
        if (x->phase == PHASE_FAILED && !settled && !awaits_decision(w, x))
            return fail(w, x, OUTCOME_FAILED, e);
        starting |= x->phase == PHASE_STARTING && x->task != NULL &&
                    x->task->cause != SKEP__TASK_CAUSE__CAUSE_RESTARTED;
        retrying |= !settled && (x->phase != PHASE_WAITING || awaits_decision(w, x) ||
                                 release_has_trial(x->now));
        /* A service that waits, waits for one that starts. */
        if (!settled && (late == NULL || x->phase == PHASE_STARTING))
            watch->awaited = awaited_of(w, x);
        if (!settled && late == NULL)
            late = x;
    }
    w->started = late == NULL;
    if (w->started)
        report_started(w);
    w->calm_since = starting ? UINT64_MAX : MIN(w->calm_since, w->tracker.version);
    if (starting || retrying || (now_ms - w->progress_ms >= w->stall_ms && awaits_check(w)))
        w->progress_ms = now_ms;
    if (late != NULL && watch->overdue)
        return fail(w, late, OUTCOME_TIMED_OUT, e);
    if (late != NULL && now_ms - w->progress_ms >= w->stall_ms)
        return fail(w, late, OUTCOME_FAILED, e);
    return 0;
}

static int highest_exit_code(const struct verdict *v)
{
    int code = 0;

    for (size_t i = 0; i < v->replica_count; i++) {
        const Skep__Task *t = v->replicas[i].task;

        if (t->status != NULL && t->status->container != NULL)
            code = MAX(code, MAX(t->status->container->exit_code, task_failed(t) ? 1 : 0));
    }
    return code;
}

/* Tells whether the services whose end is awaited have ended. */
static bool has_ended(const struct waiter *w, int *ret_exit_code)
{
    bool all = true;

    for (const struct watched *x = w->all; x < w->all + w->o->services->count; x++) {
        const char *name = compose_name(x->deployed->spec);
        bool ended = x->now == NULL || x->verdict.ended;
        bool awaited = w->o->until_this_ends != NULL ? strcmp(name, w->o->until_this_ends) == 0
                                                     : w->o->until_any_ends && !x->must_complete;

        awaited |= w->o->until_any_fails && highest_exit_code(&x->verdict) != 0;
        if (awaited && ended && x->phase != PHASE_WAITING) {
            *ret_exit_code = highest_exit_code(&x->verdict);
            return true;
        }
        all &= ended || x->now->run_state == SKEP__RUN_STATE__RUN_STOPPED;
    }
    return all && w->started;
}

/* Prints logs until the next look is due. */
static int print_logs(struct waiter *w, struct err *e)
{
    uint64_t until_ms = client_now_ms(w->c->client) + (w->started ? WATCH_MS : LOOK_MS);
    bool done = false;
    int rc = 0;

    while (rc == 0 && client_now_ms(w->c->client) < until_ms) {
        rc = project_logs_print(w->o->logs, &done, e);
        if (rc == 0 && done)
            rc = client_sleep(w->c->client, LOOK_MS, e);
    }
    return rc;
}

/* A task runs once the wait for its routed ports is over, so its address alone would mislead. */
static void tell_closed_ports(struct waiter *w)
{
    w->told_of_ports = true;
    (void)fflush(w->c->out);
    for (const struct watched *x = w->all; x < w->all + w->o->services->count; x++) {
        for (size_t i = 0; x->now != NULL && i < x->verdict.replica_count; i++) {
            const Skep__Task *t = x->verdict.replicas[i].task;

            if (task_has_ended(t) || t->status == NULL || t->status->n_closed_ports == 0)
                continue;
            (void)fprintf(w->c->err, "Warning: %s runs, but cannot answer its route: %s\n",
                          compose_name(x->now->spec),
                          terminal_line(w->scratch, task_error(t)[0] != '\0'
                                                        ? task_error(t)
                                                        : "a routed port is not open yet"));
            break;
        }
    }
}

static int look_at_start(struct watch *watch, struct context *scratch, struct err *e)
{
    struct waiter *w = watch->ctx;
    bool attached = w->o->logs != NULL;
    int rc = tracker_read(&w->tracker, scratch, attached ? 0 : LOOK_MS, e);

    w->scratch = scratch->arena;
    if (rc == 0)
        rc = judge_services(w, scratch, e);
    if (rc < 0)
        return rc;
    if (watch->outage != 0)
        w->progress_ms = client_now_ms(scratch->client);
    for (struct watched *x = w->all; x < w->all + w->o->services->count; x++) {
        if (release_has_trial(x->now) && !x->tried && watch->deadline_ms != 0)
            watch->deadline_ms += RELEASE_TRIAL_MS;
        x->tried = release_has_trial(x->now);
    }
    if (attached && has_ended(w, &w->exit_code)) {
        watch->done = true;
    } else if (!w->started) {
        rc = decide_start(w, watch, e);
    }
    if (rc == 0 && !w->started) {
        uint64_t waited_ms = w->hurry.waited_ms;

        hurry_look(&w->hurry, w->c, scratch, watch->deadline_ms);
        watch->deadline_ms += w->hurry.waited_ms - waited_ms;
        w->addresses.deadline_ms = watch->deadline_ms;
    }
    if (rc == 0 && w->o->on_look != NULL)
        rc = w->o->on_look(w->o->ctx, w->started, e);
    if (w->started && !w->addresses.done)
        addresses_print(&w->addresses, scratch);
    if (w->started && w->addresses.done && !w->told_of_ports)
        tell_closed_ports(w);
    if (w->started && w->addresses.done && !attached)
        watch->done = true;
    if (w->started) { /* the deadline is only for the start */
        watch->deadline_ms = 0;
        watch->overdue = false;
        watch->awaited = NULL;
    }
    return rc == 0 && attached ? print_logs(w, e) : rc;
}

/* Returns the time in which a health check under way ends, and the next one passes and is reported.
 * Only agents know the settings of an image's check. A script that expects a prompt failure waits
 * no longer than for a default check, and gets that failure instead of a timeout. */
static uint64_t further_check_ms(const Skep__HealthConfig *h, uint64_t timeout_s)
{
    int64_t interval_ms = h != NULL && h->interval > 0 ? h->interval / TEXT_NS_PER_MS : CHECK_MS;
    int64_t timeout_ms = h != NULL && h->timeout > 0 ? h->timeout / TEXT_NS_PER_MS : CHECK_MS;
    uint64_t ms = (uint64_t)MIN(timeout_ms + interval_ms, 2 * (int64_t)CHECK_MS) + STALL_MS;

    return timeout_s > 0 ? MIN(ms, MIN(timeout_s, UINT32_MAX) * 1000) : ms;
}

int wait_started(struct ctl *c, const struct wait_options *o, int *ret_exit_code, struct err *e)
{
    struct waiter w = { .c = c, .o = o, .timeout.kill_ms = o->kill_ms, .calm_since = UINT64_MAX };
    struct watch watch = { .look = look_at_start, .ctx = &w };

    w.progress_ms = client_now_ms(c->client);
    if (o->timeout_s > 0)
        watch.deadline_ms = w.progress_ms + MIN(o->timeout_s, UINT32_MAX) * 1000;
    w.addresses = (struct addresses){ .ctl = c,
                                      .services = o->services,
                                      .deadline_ms = watch.deadline_ms,
                                      .done = !o->shows_routes };
    w.all = arena_array(&c->arena, o->services->count + 1, sizeof(*w.all));
    for (size_t i = 0; i < o->services->count; i++) {
        const Skep__Service *s = o->services->items[i]->service;
        const Skep__UpdateConfig *u = s->spec->update;
        struct watched *x = &w.all[i];

        strings_add(&c->arena, &w.tracker.service_ids, s->id);
        strings_add(&c->arena, &w.hurry.tracker.service_ids, s->id);
        x->deployed = s;
        x->edited = strings_has(&o->edited, service_name(s));
        x->must_complete = service_is_job(s->spec) ||
                           strings_has(&o->must_complete, service_name(s)) ||
                           goal_is_required(o->services, s, SKEP__DEPENDENCY__CONDITION__COMPLETED);
        x->must_be_healthy = strings_has(&o->must_be_healthy, service_name(s)) ||
                             goal_is_required(o->services, s, SKEP__DEPENDENCY__CONDITION__HEALTHY);
        if (strings_has(&o->rechecked, service_name(s)))
            x->recheck_ms = w.progress_ms +
                            further_check_ms(s->spec->task->container->healthcheck, o->timeout_s);
        x->told_of_volume = ties_anonymous_path(s->spec, s) != NULL;
        if (u != NULL && s->update_status != NULL)
            w.stall_ms = MAX(w.stall_ms,
                             (uint64_t)(u->delay / TEXT_NS_PER_MS + u->monitor / TEXT_NS_PER_MS));
    }
    w.stall_ms += STALL_MS;
    w.hurry.monitors = o->verify;
    int rc = watch_run(ctl_context(c), &watch, e, "the services to start");

    tracker_deinit(&w.tracker);
    tracker_deinit(&w.hurry.tracker);
    *ret_exit_code = w.exit_code;
    return rc == WATCH_TIMED_OUT ? watch.outage : rc;
}

/* ---- stopping ---- */

struct stopper {
    struct ctl *c;
    const struct objects *services;
    struct stop_timeout timeout;
    struct tracker tracker;
};

static int look_at_stop(struct watch *watch, struct context *scratch, struct err *e)
{
    struct stopper *w = watch->ctx;
    int rc = tracker_read(&w->tracker, scratch, LOOK_MS, e);

    watch->done = rc == 0;
    for (size_t i = 0; rc == 0 && i < w->services->count; i++) {
        const Skep__Service *stopped = w->services->items[i]->service;
        struct tracked s = tracker_judge(&w->tracker, scratch, stopped->id);

        for (size_t k = 0; k < s.task_count; k++) {
            const Skep__Task *t = s.tasks[k];
            bool started_again = t->start_count > stopped->start_count;

            if (!task_is_on_node(t) || started_again ||
                node_is_down(tracker_node(&w->tracker, t->node_id)))
                continue;
            watch->done = false;
            watch->awaited = arena_printf(scratch->arena, "%s to stop on %s", service_name(stopped),
                                          node_name(tracker_node(&w->tracker, t->node_id)));
            if (watch->overdue)
                return err_set(e, ERR_PRECONDITION,
                               "task %s has not stopped within --wait-timeout; it continues to "
                               "stop in the background",
                               t->id);
            stop_timeout_enforce(w->c, scratch->arena, &w->timeout, stopped->spec, t);
        }
    }
    return rc;
}

int wait_stopped(struct ctl *c, const struct objects *services, uint64_t kill_ms, struct err *e)
{
    const struct stop_limits limits = { .kill_ms = kill_ms, .give_up_ms = UINT64_MAX };

    return wait_stopped_within(c, services, &limits, e);
}

int wait_stopped_within(struct ctl *c, const struct objects *services,
                        const struct stop_limits *limits, struct err *e)
{
    struct stopper w = { c, services, .timeout.kill_ms = limits->kill_ms };
    struct watch watch = { .look = look_at_stop, .ctx = &w };

    if (limits->give_up_ms != UINT64_MAX)
        watch.deadline_ms = client_now_ms(c->client) + limits->give_up_ms;
    for (size_t i = 0; i < services->count; i++)
        strings_add(&c->arena, &w.tracker.service_ids, services->items[i]->service->id);
    int rc = watch_run(ctl_context(c), &watch, e, "the services to stop");

    tracker_deinit(&w.tracker);
    return rc == WATCH_TIMED_OUT ? watch.outage : rc;
}
