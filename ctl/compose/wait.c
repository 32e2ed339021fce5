#include "ctl/compose/wait.h"

#include <inttypes.h>
#include <string.h>

#include "common/model/awaited.h"
#include "common/message.h"
#include "common/model/service.h"
#include "common/text.h"
#include "ctl/client/engine.h"
#include "ctl/compose/deployed.h"
#include "ctl/compose/judge.h"
#include "ctl/compose/ties.h"
#include "ctl/model/words.h"
#include "ctl/ops/promote.h"
#include "ctl/ops/service.h"
#include "ctl/ops/task.h"
#include "ctl/show/progress.h"
#include "ctl/show/terminal.h"

enum {
    WATCH_MS = 1000,
    GATHER_MS = 20,        /* changes come in bursts, and each look lists all tasks */
    SETTLE_MS = 1000,      /* a new task without a health check must stay up this long */
    STALL_MS = 10 * 1000,  /* without any progress, in addition to the services' own delays */
    OUTAGE_MS = 30 * 1000, /* without an answer from the managers */
    LINGER_MS = 1000,
    LAST_LINES = 20,
    REASON_BYTES = 400,
};

struct watched {
    const Skep__Service *deployed;
    bool must_complete, must_be_healthy;
    bool told_of_volume;
    bool held;              /* as in judged_service */
    struct verdict verdict; /* valid during one look */
    const Skep__Service *now;
    uint64_t running_ms; /* since when it runs; 0: it does not */
    char said[REASON_BYTES];
};

struct stopping {
    struct stopping *next;
    const char *task_id;
    uint64_t since_ms;
    bool killed;
};

struct waiter {
    struct stopping *stopping;
    struct ctl *c;
    const struct wait_options *o;
    struct watched *all;
    struct context context; /* its arena lasts for one look */
    struct objects nodes;
    uint64_t version, calm_since;
    uint64_t began_ms, progress_ms, stall_ms;
    bool started; /* all services have run */
};

int wait_for_change(struct ctl *c, uint64_t *version, struct err *e)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    Skep__Kind kinds[] = { SKEP__KIND__KIND_SERVICE, SKEP__KIND__KIND_TASK, SKEP__KIND__KIND_NODE };
    Skep__WatchRequest body = SKEP__WATCH_REQUEST__INIT;
    struct client_request r = { .method = METHOD(WATCH),
                                .body = &body.base,
                                .wait_ms = *version > 0 ? WATCH_MS / 4 : 0 };
    ProtobufCMessage *m = NULL;

    body.since = *version;
    body.kinds = kinds;
    body.n_kinds = ARRAY_LEN(kinds);
    body.wait_ms = r.wait_ms;
    int rc = *version > 0 ? client_sleep(c->client, GATHER_MS, e) : 0;

    if (rc == 0)
        rc = client_call(c->client, &r, &scratch, &m, e);
    if (rc == 0)
        *version = ((const Skep__WatchResponse *)m)->version;
    return rc;
}

static bool is_on_down_node(const struct objects *nodes, const char *id)
{
    const Skep__Node *n = objects_node(nodes, id);

    return id[0] != '\0' &&
           (n == NULL || (n->status != NULL && n->status->state == SKEP__NODE_STATE__NODE_DOWN));
}

/* A timeout counts from the stop signal, which comes only when the task has left the balancers. */
static uint64_t with_linger(uint64_t kill_ms)
{
    return kill_ms == 0 || kill_ms == UINT64_MAX ? kill_ms : kill_ms + LINGER_MS;
}

/* ---- looking ---- */

static bool is_current(struct waiter *w, struct revisions *known, const Skep__Service *s,
                       const Skep__Task *t)
{
    if (t->job_iteration != s->job_iteration)
        return false;
    if (t->spec_version == s->meta->spec_version ||
        (t->status != NULL && service_run_stands(s, t->status->state)))
        return true;
    const Skep__ServiceSpec *spec = revisions_find(&w->context, known, t, s);
    bool updating =
        s->update_status != NULL && s->update_status->state == SKEP__UPDATE_STATUS__STATE__UPDATING;

    /* The update tells whether a task may stay under a new placement. */
    return spec != NULL && specs_agree(spec, s->spec) &&
           (!updating || message_equal((const ProtobufCMessage *)spec->task->placement,
                                       (const ProtobufCMessage *)s->spec->task->placement));
}

static void judge_service(struct waiter *w, struct watched *x, const struct objects *tasks)
{
    struct revisions known = { 0 };
    struct judged_service j = {
        .service = x->now,
        .tasks = arena_array(w->context.arena, tasks->count + 1, sizeof(*j.tasks)),
        .spec_version = x->deployed->meta->spec_version,
        .must_complete = x->must_complete,
        .must_be_healthy = x->must_be_healthy,
        .verify = w->o->verify,
        .only_starts = w->o->only_starts && x->deployed->meta->spec_version <= w->o->since,
        .since = w->o->since,
        .calm_since = w->calm_since,
    };

    x->held = j.held = (w->o->scales || j.only_starts) && service_update_is_held(x->deployed) &&
                       service_update_is_held(x->now);
    j.excuses = j.held && w->o->scales && service_update_has_failed(x->now);
    for (size_t i = 0; i < tasks->count; i++) {
        const Skep__Task *t = tasks->items[i]->task;

        if (strcmp(t->service_id, x->now->id) == 0)
            j.tasks[j.task_count++] =
                (struct judged_task){ t, is_current(w, &known, x->now, t),
                                      is_on_down_node(&w->nodes, t->node_id) };
    }
    x->verdict = judge(&j);
}

static void kill_task(struct ctl *c, struct arena *a, const Skep__Task *t);

static void kill_if_late(struct waiter *w, const Skep__Task *t)
{
    uint64_t now_ms = client_now_ms(w->c->client);
    struct stopping *s = w->stopping;

    if (t->desired_state < SKEP__TASK_STATE__TASK_SHUTDOWN || t->status == NULL ||
        t->status->state > SKEP__TASK_STATE__TASK_RUNNING)
        return;
    while (s != NULL && strcmp(s->task_id, t->id) != 0)
        s = s->next;
    if (s == NULL) {
        s = ARENA_NEW(&w->c->arena, struct stopping);
        *s = (struct stopping){ w->stopping, arena_strdup(&w->c->arena, t->id), now_ms, false };
        w->stopping = s;
    }
    if (!s->killed && now_ms - s->since_ms >= with_linger(w->o->kill_ms)) {
        s->killed = true;
        kill_task(w->c, w->context.arena, t);
    }
}

static int look(struct waiter *w, struct err *e)
{
    Skep__ObjectFilter f = SKEP__OBJECT_FILTER__INIT;
    struct objects services = { 0 }, tasks = { 0 };

    arena_reset(w->context.arena);
    kv_set(w->context.arena, &f.n_labels, &f.labels, STACK_LABEL, w->o->stack);
    /* Tasks come first: a service that was rolled back meanwhile is then seen to be. */
    int rc = compose_tasks(&w->context, w->o->services, &tasks, e);

    if (rc == 0)
        rc = object_list(&w->context, SKEP__KIND__KIND_SERVICE, &f, &services, e);
    if (rc == 0)
        rc = object_list(&w->context, SKEP__KIND__KIND_NODE, NULL, &w->nodes, e);
    for (size_t i = 0; rc == 0 && w->o->kills && i < tasks.count; i++)
        kill_if_late(w, tasks.items[i]->task);
    for (size_t i = 0; rc == 0 && i < w->o->services->count; i++) {
        struct watched *x = &w->all[i];

        x->now = objects_service(&services, x->deployed->id);
        if (x->now != NULL)
            judge_service(w, x, &tasks);
        else if (w->started)
            x->verdict = (struct verdict){ .ended = true };
        else
            return err_set(e, ERR_NOT_FOUND, "service %s was removed", service_name(x->deployed));
    }
    return rc;
}

/* ---- telling ---- */

static const char *reason_of(struct waiter *w, const struct watched *x)
{
    const Skep__Task *t = x->verdict.task;
    const Skep__Node *node = t != NULL ? objects_node(&w->nodes, t->node_id) : NULL;
    const char *text = "it has no task; check that a node is active and fits its placement";

    if (x->now->endpoint != NULL && x->now->endpoint->error[0] != '\0')
        text = x->now->endpoint->error;
    else if (t != NULL && t->status != NULL && t->status->error[0] != '\0')
        text = t->status->error;
    else if (t != NULL && t->status != NULL && t->status->state == SKEP__TASK_STATE__TASK_COMPLETE)
        text = "it exits with 0 and is restarted; use restart: \"no\" if it is meant to end";
    else if (t != NULL && t->status != NULL)
        text =
            t->status->message[0] != '\0' ? t->status->message : text_task_state(t->status->state);
    else if (x->now->update_status != NULL && x->now->update_status->message[0] != '\0')
        text = x->now->update_status->message;
    text = terminal_line(w->context.arena, text);
    if (awaited_is(text)) /* the node would seem to be that of the awaited service */
        return text;
    return node != NULL ? arena_printf(w->context.arena, "%s (on %s)", text, node_name(node))
                        : text;
}

/* Returns what the service waits for if that is the promotion of a dependency, or else NULL. */
static const char *awaited_canaries(const struct watched *x)
{
    const Skep__UpdateStatus *u = x->now->update_status;
    const Skep__Task *t = x->verdict.task;

    if (u != NULL && awaited_promotion(u->message))
        return u->message;
    return t != NULL && t->status != NULL && t->desired_state <= SKEP__TASK_STATE__TASK_READY &&
                   awaited_promotion(t->status->error)
               ? t->status->error
               : NULL;
}

/* Prints a line when the state of a service has changed. */
static void tell(struct waiter *w, struct watched *x, bool settled)
{
    const Skep__Task *t = x->verdict.task;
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
    else if (x->now->spec->schedule != NULL)
        text = "scheduled";
    else if (x->verdict.state == VERDICT_COMPLETED)
        text = t != NULL ? "completed" : "has no replicas";
    else if (x->verdict.state == VERDICT_RUNNING && settled)
        text = "running";
    else if (x->verdict.state == VERDICT_UNHEALTHY)
        text = arena_printf(w->context.arena, "runs, but is %s", reason_of(w, x));
    else if (x->verdict.state == VERDICT_RETRYING)
        text = arena_printf(w->context.arena, "restarting after: %s", reason_of(w, x));
    else if (x->verdict.state == VERDICT_STARTING && t != NULL && t->status != NULL &&
             t->status->unready && t->status->error[0] != '\0')
        text = arena_printf(w->context.arena, "starting, %s", reason_of(w, x));
    else if (x->verdict.state == VERDICT_WAITING && t != NULL && t->status != NULL &&
             t->status->state <= SKEP__TASK_STATE__TASK_RUNNING && t->status->error[0] != '\0')
        text = reason_of(w, x);
    else if (x->verdict.state == VERDICT_WAITING || x->verdict.state == VERDICT_FAILED)
        return;
    (void)snprintf(line, sizeof(line), "%.*s", REASON_BYTES - 1, text);
    if (strcmp(line, x->said) != 0 && w->c->report.json != NULL)
        report_progress(w->c, x->now, line);
    else if (strcmp(line, x->said) != 0)
        (void)fprintf(w->c->out, "%s: %s\n", compose_name(x->now->spec), line);
    memcpy(x->said, line, sizeof(line));
}

/* Returns what the managers have made of the service's update, or else `otherwise`. */
static enum outcome outcome_of(const struct watched *x, enum outcome otherwise)
{
    const Skep__UpdateStatus *u = x->now->update_status;

    if (service_awaits_promotion(x->now))
        return OUTCOME_AWAITS_PROMOTION;
    if (u != NULL && u->state == SKEP__UPDATE_STATUS__STATE__PAUSED)
        return OUTCOME_PAUSED;
    if (u == NULL || u->state < SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED ||
        x->now->meta->spec_version == x->deployed->meta->spec_version)
        return otherwise;
    return OUTCOME_ROLLED_BACK;
}

/* cause is OUTCOME_FAILED or OUTCOME_TIMED_OUT. */
static int fail(struct waiter *w, const struct watched *x, enum outcome cause, struct err *e)
{
    const char *how = cause == OUTCOME_TIMED_OUT ? "has not started within --wait-timeout"
                      : x->must_complete && x->verdict.state == VERDICT_FAILED ? "did not complete"
                                                                               : "cannot start";
    enum outcome result = outcome_of(x, cause);
    const Skep__Task *t = x->verdict.task;
    const char *outcome = "";

    if (t != NULL && t->status != NULL && t->status->state > SKEP__TASK_STATE__TASK_RUNNING &&
        t->status->state != SKEP__TASK_STATE__TASK_REJECTED) {
        const struct project_logs_options last = { .services = w->o->services,
                                                   .task_id = t->id,
                                                   .tail = LAST_LINES,
                                                   .to_stderr = true,
                                                   .wait_ms = WATCH_MS };

        if (project_logs_print_all(w->c, &last, e) < 0)
            (void)fprintf(w->c->err, "Its last lines cannot be read: %s\n", e->message);
    }
    if (t != NULL && t->status != NULL && t->status->unhealthy)
        outcome = "; it keeps running";
    if (result == OUTCOME_PAUSED)
        outcome = "; its update is paused";
    else if (result == OUTCOME_ROLLED_BACK)
        outcome = "; it is rolled back";
    if (result == OUTCOME_PAUSED)
        (void)fprintf(w->c->err, "Deploy a correction, or run 'ctl stack rollback %s'.\n",
                      w->o->stack);
    report_outcome(w->c, x->now, result);
    return err_set(e, ERR_PRECONDITION, "service %s %s: %s%s", compose_name(x->now->spec), how,
                   reason_of(w, x), outcome);
}

/* ---- deciding ---- */

/* A process that exits at once is reported as running first. */
static bool is_settled(const struct waiter *w, struct watched *x, uint64_t now_ms)
{
    const Skep__HealthConfig *h = x->now->spec->task->container->healthcheck;
    const Skep__Task *t = x->verdict.task;

    if (!x->held && (service_awaits_promotion(x->now) || awaited_canaries(x) != NULL))
        return true;
    if (x->verdict.state != VERDICT_RUNNING) {
        x->running_ms = 0;
        return x->verdict.state == VERDICT_COMPLETED || x->verdict.state == VERDICT_UNHEALTHY;
    }
    if (x->running_ms == 0)
        x->running_ms = now_ms;
    return now_ms - x->running_ms >= SETTLE_MS ||
           (h != NULL && h->n_test > 0 && strcmp(h->test[0], "NONE") != 0) ||
           (t->meta->version <= w->o->since && t->cause != SKEP__TASK_CAUSE__CAUSE_RESTARTED);
}

/* A detailed exit code says what the managers make of an update, so their decision is awaited. The
 * progress deadline limits that, except while the update waits for a dependency. */
static bool awaits_decision(const struct waiter *w, const struct watched *x)
{
    const Skep__UpdateStatus *u = x->now->update_status;

    return w->c->report.detailed && u != NULL && u->state == SKEP__UPDATE_STATUS__STATE__UPDATING &&
           !awaited_is(u->message);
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
                          terminal_line(w->context.arena, x->now->update_status->message));
        if (awaited != NULL)
            (void)fprintf(w->c->out, DEPENDENT_ADVICE, service_name(x->now),
                          terminal_line(w->context.arena, awaited));
        report_outcome(w->c, x->now,
                       canary || awaited != NULL ? OUTCOME_AWAITS_PROMOTION : OUTCOME_CONVERGED);
    }
}

/* Sets w->started when all services run. */
static int decide_start(struct waiter *w, struct err *e)
{
    uint64_t now_ms = client_now_ms(w->c->client);
    const struct watched *late = NULL;
    bool starting = false, retrying = false;

    for (struct watched *x = w->all; x < w->all + w->o->services->count; x++) {
        bool settled = is_settled(w, x, now_ms);

        tell(w, x, settled);
        if (x->verdict.state == VERDICT_FAILED && !settled && !awaits_decision(w, x))
            return fail(w, x, OUTCOME_FAILED, e);
        starting |= x->verdict.state == VERDICT_STARTING && x->verdict.task != NULL &&
                    x->verdict.task->cause != SKEP__TASK_CAUSE__CAUSE_RESTARTED;
        retrying |= !settled && (x->verdict.state != VERDICT_WAITING || awaits_decision(w, x));
        if (!settled && late == NULL)
            late = x;
    }
    w->started = late == NULL;
    if (w->started)
        report_started(w);
    w->calm_since = starting ? UINT64_MAX : MIN(w->calm_since, w->version);
    if (starting || retrying)
        w->progress_ms = now_ms;
    if (late != NULL && w->o->timeout_s > 0 && (now_ms - w->began_ms) / 1000 >= w->o->timeout_s)
        return fail(w, late, OUTCOME_TIMED_OUT, e);
    if (late != NULL && now_ms - w->progress_ms >= w->stall_ms)
        return fail(w, late, OUTCOME_FAILED, e);
    return 0;
}

/* Tells whether the services whose end is awaited have ended. */
static bool has_ended(const struct waiter *w, int *ret_exit_code)
{
    bool all = true;

    for (const struct watched *x = w->all; x < w->all + w->o->services->count; x++) {
        const char *name = compose_name(x->deployed->spec);
        bool awaited = w->o->until_this_ends != NULL ? strcmp(name, w->o->until_this_ends) == 0
                                                     : w->o->until_any_ends && !x->must_complete;

        awaited |= w->o->until_any_fails && x->verdict.exit_code != 0;
        if (awaited && x->verdict.ended && x->verdict.state != VERDICT_WAITING) {
            *ret_exit_code = x->verdict.exit_code;
            return true;
        }
        all &= x->verdict.ended || x->now->run_state == SKEP__RUN_STATE__RUN_STOPPED;
    }
    return all && w->started;
}

static bool is_outage(int rc)
{
    return rc == -ERR_UNAVAILABLE || rc == -ERR_NOT_LEADER || rc == -ERR_TIMEOUT ||
           rc == -ERR_STALE;
}

/* Lets time pass until the next look is due. */
static int pause_between_looks(struct waiter *w, struct err *e)
{
    uint64_t until_ms = client_now_ms(w->c->client) + (w->started ? WATCH_MS : WATCH_MS / 4);
    bool done = false;
    int rc = 0;

    if (w->o->logs == NULL)
        return wait_for_change(w->c, &w->version, e);
    while (rc == 0 && client_now_ms(w->c->client) < until_ms) {
        rc = project_logs_print(w->o->logs, &done, e);
        if (rc == 0 && done)
            rc = client_sleep(w->c->client, WATCH_MS / 4, e);
    }
    w->version = 0;
    return rc == 0 ? wait_for_change(w->c, &w->version, e) : rc;
}

static int follow(struct waiter *w, int *ret_exit_code, struct err *e)
{
    uint64_t answered_ms = client_now_ms(w->c->client);
    int rc = wait_for_change(w->c, &w->version, e);

    for (;;) {
        if (rc == 0)
            rc = look(w, e);
        if (rc == 0) {
            answered_ms = client_now_ms(w->c->client);
            if (w->o->logs != NULL && has_ended(w, ret_exit_code))
                return pause_between_looks(w, e); /* prints the last lines */
            rc = w->started ? 0 : decide_start(w, e);
            if (rc < 0 || (w->started && w->o->logs == NULL))
                return rc;
        } else if (is_outage(rc) && client_now_ms(w->c->client) - answered_ms < OUTAGE_MS) {
            rc = client_sleep(w->c->client, WATCH_MS, e);
            w->progress_ms = client_now_ms(w->c->client);
        }
        if (rc < 0)
            return rc;
        rc = pause_between_looks(w, e);
    }
}

static bool is_awaited(const struct wait_options *o, const Skep__Service *s,
                       Skep__Dependency__Condition condition)
{
    for (size_t i = 0; i < o->services->count; i++) {
        const Skep__ServiceSpec *other = o->services->items[i]->service->spec;

        for (size_t k = 0; k < other->n_depends_on; k++) {
            const Skep__Dependency *on = other->depends_on[k];

            if (on->condition == condition && strcmp(on->service, service_name(s)) == 0 &&
                !(on->optional && condition == SKEP__DEPENDENCY__CONDITION__HEALTHY))
                return true;
        }
    }
    return false;
}

static bool must_complete(const struct wait_options *o, const Skep__Service *s)
{
    return is_awaited(o, s, SKEP__DEPENDENCY__CONDITION__COMPLETED) ||
           s->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB ||
           s->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB ||
           strings_has(&o->must_complete, service_name(s));
}

int wait_started(struct ctl *c, const struct wait_options *o, int *ret_exit_code, struct err *e)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    struct waiter w = { .c = c, .o = o, .context = *ctl_context(c), .calm_since = UINT64_MAX };

    w.context.arena = &scratch;
    w.began_ms = w.progress_ms = client_now_ms(c->client);
    w.all = arena_array(&c->arena, o->services->count + 1, sizeof(*w.all));
    for (size_t i = 0; i < o->services->count; i++) {
        const Skep__Service *s = o->services->items[i]->service;
        const Skep__UpdateConfig *u = s->spec->update;

        w.all[i] = (struct watched){ .deployed = s,
                                     .must_complete = must_complete(o, s),
                                     .must_be_healthy =
                                         is_awaited(o, s, SKEP__DEPENDENCY__CONDITION__HEALTHY) ||
                                         strings_has(&o->must_be_healthy, service_name(s)),
                                     .told_of_volume = ties_anonymous_path(s->spec, s) != NULL };
        if (u != NULL && s->update_status != NULL)
            w.stall_ms = MAX(w.stall_ms,
                             (uint64_t)(u->delay / TEXT_NS_PER_MS + u->monitor / TEXT_NS_PER_MS));
    }
    w.stall_ms += STALL_MS;
    *ret_exit_code = 0;
    return follow(&w, ret_exit_code, e);
}

/* ---- stopping ---- */

static void kill_task(struct ctl *c, struct arena *a, const Skep__Task *t)
{
    const Skep__ContainerStatus *k = t->status->container;
    struct err e = { 0 };

    if (k == NULL || k->container_id[0] == '\0')
        return;
    const struct engine_request r = {
        .node = t->node_id,
        .method = "POST",
        .path = arena_printf(a, "/containers/%s/kill", engine_quote(a, k->container_id)),
        .limit_ms = STALL_MS,
    };

    /* Other errors mean that the container has just ended by itself. */
    if (engine_json(c->client, &r, NULL, &e) == -ERR_PERMISSION)
        (void)fprintf(c->err, "--timeout has no effect on task %s: %s\n", t->id, e.message);
}

/* Tells whether somebody has started t's service again since `services` was read. */
static bool is_of_later_start(const struct objects *services, const Skep__Task *t)
{
    for (size_t i = 0; i < services->count; i++) {
        const Skep__Service *s = services->items[i]->service;

        if (strcmp(s->id, t->service_id) == 0)
            return t->start_count > s->start_count;
    }
    return false;
}

int wait_stopped(struct ctl *c, const struct objects *services, uint64_t kill_ms, struct err *e)
{
    const struct stop_limits limits = { .kill_ms = kill_ms, .give_up_ms = UINT64_MAX };

    return wait_stopped_within(c, services, &limits, e);
}

int wait_stopped_within(struct ctl *c, const struct objects *services,
                        const struct stop_limits *limits, struct err *e)
{
    CLEANUP_ARENA struct arena scratch = { 0 };
    struct context context = *ctl_context(c);
    uint64_t version = 0, began_ms = client_now_ms(c->client);
    struct strings killed = { 0 };
    bool left = true;
    int rc = 0;

    context.arena = &scratch;
    while (rc == 0 && left) {
        struct objects tasks = { 0 }, nodes = { 0 };

        arena_reset(&scratch);
        left = false;
        rc = wait_for_change(c, &version, e);
        if (rc == 0)
            rc = compose_tasks(&context, services, &tasks, e);
        if (rc == 0)
            rc = object_list(&context, SKEP__KIND__KIND_NODE, NULL, &nodes, e);
        for (size_t i = 0; rc == 0 && i < tasks.count; i++) {
            const Skep__Task *t = tasks.items[i]->task;

            if (t->status == NULL || t->status->state < SKEP__TASK_STATE__TASK_ASSIGNED ||
                t->status->state > SKEP__TASK_STATE__TASK_RUNNING ||
                is_on_down_node(&nodes, t->node_id) || is_of_later_start(services, t))
                continue;
            left = true;
            uint64_t waited_ms = client_now_ms(c->client) - began_ms;

            if (waited_ms >= limits->give_up_ms)
                return err_set(e, ERR_PRECONDITION,
                               "task %s has not stopped within --wait-timeout; it continues to "
                               "stop in the background",
                               t->id);
            if (waited_ms >= with_linger(limits->kill_ms) && !strings_has(&killed, t->id) &&
                t->desired_state >= SKEP__TASK_STATE__TASK_SHUTDOWN) {
                strings_add(&c->arena, &killed, arena_strdup(&c->arena, t->id));
                kill_task(c, &scratch, t);
            }
        }
    }
    return rc;
}
