#include "ctl/stack/release_wait.h"

#include <inttypes.h>

#include "common/message.h"
#include "common/model/proxy_reason.h"
#include "common/model/release.h"
#include "common/model/service.h"
#include "common/rpc/rpc.h"
#include "common/text_match.h"
#include "ctl/client/log_reader.h"
#include "ctl/ops/protection.h"
#include "ctl/show/last_lines.h"
#include "ctl/show/terminal.h"
#include "ctl/watch/watch.h"

enum {
    LOOK_MS = 500,
    AFTER_FAILURE_MS = 60 * 1000,
    RETURN_MS = 120 * 1000,
    SUSPENDED_MS = 30 * 1000, /* an orderly shutdown suspends the watch for less */
    READ_MS = 5000,
    REQUESTS_READ = 1000,
    REQUESTS_SHOWN = 5,
};

struct waiter {
    const struct deployment *d;
    struct ctl *c;
    const Skep__Release *release; /* NULL: the deployment is part of none */
    uint64_t number;              /* of its revision when it was last seen; 0: not yet */
    bool told, start_failed;
    uint64_t deadline_ms; /* the caller's */
    uint64_t watched_ms;  /* when the watch was last not suspended */
    uint64_t return_ms;   /* the deadline for the rollback; 0: none has been seen yet */
    const char *stuck;    /* a service whose rollback has failed */
};

/* Tells whether any service of the deployment is in a state, and names it. */
static int find_service(const struct waiter *w, struct context *c,
                        bool (*is)(const Skep__Service *), const char **ret_name, struct err *e)
{
    for (size_t i = 0; i < w->d->made_count; i++) {
        Skep__Service *s = NULL;
        int rc = service_get(c, w->d->made[i]->id, &s, e);

        if (rc < 0 && rc != -ERR_NOT_FOUND)
            return rc;
        if (rc == 0 && is(s))
            *ret_name = service_name(w->d->made[i]);
    }
    return 0;
}

/* A command that is repeated after a lost connection changes nothing, but waits all the same. */
static const Skep__Release *release_of(const struct deployment *d,
                                       const Skep__ProjectGetResponse *answer)
{
    const Skep__Release *r = answer->project != NULL ? answer->project->release : NULL;

    return r != NULL && (r->state == RELEASE(WATCHED) || r->ended_at != d->verdict_at) ? r : NULL;
}

const Skep__Release *release_peek(const struct deployment *d, struct arena *a)
{
    struct context c = *ctl_context(d->plan.stack.ctl);
    const Skep__ProjectGetResponse *answer = NULL;
    struct err e = { 0 };

    c.arena = a;
    if (!d->protects || d->scales || protection_get(&c, d->plan.stack.name, &answer, &e) < 0)
        return NULL;
    return release_of(d, answer);
}

uint64_t release_trials_ms(const struct deployment *d)
{
    const Skep__Release *r = release_peek(d, &d->plan.stack.ctl->arena);

    return r != NULL ? r->n_cleared * RELEASE_TRIAL_MS : 0;
}

static bool awaits_former_version(const Skep__Release *r)
{
    return r->state == RELEASE(TAKEN_BACK) && r->rollback == ROLLBACK(RETURNING);
}

static bool is_suspended(const Skep__Release *r)
{
    return r->state == RELEASE(UNJUDGED) && release_is_open(r);
}

static int look_at_verdict(struct watch *watch, struct context *scratch, struct err *e)
{
    struct waiter *w = watch->ctx;
    const Skep__ProjectGetResponse *answer = NULL;
    const uint64_t now_ms = client_now_ms(w->c->client);
    const char *canary = NULL;
    int rc = protection_get(scratch, w->d->plan.stack.name, &answer, e);

    if (rc < 0 || answer->unseen)
        return rc;
    const Skep__Release *r = release_of(w->d, answer), *seen = w->release;
    const bool returned = seen != NULL && awaits_former_version(seen);

    /* Another deployment has begun during the rollback, and its verdict is not this one's. */
    watch->done = returned && (r == NULL || r->base_number != seen->base_number);
    if (watch->done)
        return 0;
    if (r != NULL && w->number != 0 && r->number > w->number && r->rollback != ROLLBACK(UNDONE))
        (void)fprintf(w->c->err,
                      "Warning: another command has changed %s meanwhile. The verdict will be on "
                      "its revision %" PRIu64 ".\n",
                      w->d->plan.stack.name, r->number);
    w->number = r != NULL ? r->number : w->number;
    if (r == NULL)
        w->release = NULL;
    else if (!message_equal((const ProtobufCMessage *)seen, &r->base))
        w->release = (const Skep__Release *)message_clone_arena(&w->c->arena, &r->base);
    watch->done = r == NULL ||
                  (r->state != RELEASE(WATCHED) && !awaits_former_version(r) && !is_suspended(r));
    if (watch->done)
        return 0;
    if (awaits_former_version(r) && !returned) {
        (void)fprintf(w->c->err, "Returning to revision %" PRIu64 "\n", r->base_number);
        watch->deadline_ms = w->return_ms = now_ms + RETURN_MS;
    }
    if (returned && r->state == RELEASE(WATCHED)) { /* the rollback has been undone */
        watch->deadline_ms = w->deadline_ms;
        w->return_ms = 0;
    }
    if (r->failed_node[0] == '\0')
        w->watched_ms = now_ms;
    else if (is_suspended(r) && (seen == NULL || !is_suspended(seen)) && w->c->err_terminal != NULL)
        (void)fprintf(w->c->err, "Waiting to go on with the watch, because %s.\n",
                      terminal_line(scratch->arena, r->reason));
    rc = find_service(w, scratch, service_awaits_promotion, &canary, e);
    watch->done = canary != NULL || now_ms >= w->watched_ms + SUSPENDED_MS;
    if (!w->told && !w->start_failed && !watch->done && r->state == RELEASE(WATCHED))
        (void)fprintf(w->c->err,
                      "Watching revision %" PRIu64 " until %d s after its last step. The cluster "
                      "takes it back or pauses it if it fails, also after Ctrl-C.\n",
                      r->number, RELEASE_WATCH_MS / 1000);
    w->told = true;
    if (awaits_former_version(r))
        watch->awaited = arena_printf(scratch->arena, "the former version of %s to serve",
                                      w->d->plan.stack.name);
    else if (r->state == RELEASE(WATCHED) && !w->start_failed)
        watch->awaited = NULL;
    return rc;
}

static bool is_returning(const Skep__Service *s)
{
    return service_update_state(s) == SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED &&
           s->run_state == SKEP__RUN_STATE__RUN_ACTIVE;
}

static bool has_not_returned(const Skep__Service *s)
{
    return is_returning(s) ||
           service_update_state(s) == SKEP__UPDATE_STATUS__STATE__ROLLBACK_PAUSED;
}

static int look_at_return(struct watch *watch, struct context *scratch, struct err *e)
{
    struct waiter *w = watch->ctx;
    const char *returning = NULL;
    int rc = find_service(w, scratch, is_returning, &returning, e);

    if (rc == 0 && (returning == NULL || watch->overdue))
        rc = find_service(w, scratch, has_not_returned, &w->stuck, e);
    watch->done = rc == 0 && returning == NULL;
    return rc;
}

static void take_request(struct arena *a, const Skep__LogMessage *m, struct strings *lines)
{
    ProtobufCMessage *data = NULL;

    if (m->is_stderr || lines->count == REQUESTS_SHOWN ||
        rpc_decode(&m->data, &skep__logged_request__descriptor, &data, NULL) < 0)
        return;
    const Skep__LoggedRequest *r = (const Skep__LoggedRequest *)data;
    const char *why = proxy_reason_text(r->reason);
    const char *line = arena_printf(a, "%s %s%s%s%s%s", r->method, r->name, r->path,
                                    r->status >= 500 ? arena_printf(a, " %" PRIu32, r->status) : "",
                                    why[0] != '\0' ? ": " : "", why);

    if ((r->status >= 500 ||
         (r->reason == PROXY_REASON(CLIENT_GAVE_UP) && r->duration_ms > 1000)) &&
        !strings_has(lines, line))
        strings_add(a, lines, line);
    message_free(data);
}

/* They are only examples, so a host that does not answer is no error. */
static void print_requests(struct ctl *c, const Skep__Release *r)
{
    Skep__LogsOpenRequest open = SKEP__LOGS_OPEN_REQUEST__INIT;
    Skep__RequestSelector selector = SKEP__REQUEST_SELECTOR__INIT;
    const struct log_reader_options o = {
        .client = c->client, .request = &open, .now_ns = c->now_ns, .wait_ms = LOOK_MS
    };
    const uint64_t until_ms = client_now_ms(c->client) + READ_MS;
    const Skep__LogsReadResponse *answer = NULL;
    struct log_reader *reader = NULL;
    struct strings lines = { 0 };
    struct err e = { 0 };

    selector.path = text_find(r->failed_routes[0], '/');
    selector.name = arena_printf(&c->arena, "%.*s", (int)(selector.path - r->failed_routes[0]),
                                 r->failed_routes[0]);
    open.requests = &selector;
    open.since = r->started_at;
    open.tail = REQUESTS_READ;
    int rc = log_reader_open(&o, &reader, &e);

    while (rc == 0 && (answer == NULL || !answer->done) && client_now_ms(c->client) < until_ms) {
        rc = log_reader_next(reader, &answer, &e);
        for (size_t i = 0; rc == 0 && i < answer->n_messages; i++)
            take_request(&c->arena, answer->messages[i], &lines);
    }
    log_reader_free(reader);
    if (lines.count > 0)
        (void)fprintf(c->err, "Requests that have failed:\n");
    for (size_t i = 0; i < lines.count; i++)
        (void)fprintf(c->err, "  | %s\n", terminal_line(&c->arena, lines.items[i]));
}

static int fail(struct waiter *w, struct err *e)
{
    const Skep__Release *r = w->release;
    struct ctl *c = w->c;
    struct watch watch = { .look = look_at_return,
                           .ctx = w,
                           .pause_ms = LOOK_MS,
                           .deadline_ms = w->return_ms != 0
                                              ? w->return_ms
                                              : client_now_ms(c->client) + RETURN_MS };
    const bool back = r->state == RELEASE(TAKEN_BACK);

    if (back && w->return_ms == 0)
        (void)fprintf(c->err, "Returning to revision %" PRIu64 "\n", r->base_number);
    const int rc =
        watch_run(ctl_context(c), &watch, e, "the former version of %s", w->d->plan.stack.name);

    if (w->stuck != NULL && r->rollback != ROLLBACK(UNPROVEN))
        (void)fprintf(c->err, "The former version of %s does not run yet.\n", w->stuck);
    /* The verdict replaces what the wait for the single services has found. */
    c->report.outcome = back && rc == 0 && w->stuck == NULL ? OUTCOME_ROLLED_BACK : OUTCOME_PAUSED;
    const bool serves =
        r->rollback == ROLLBACK(HELPED) || (r->rollback == ROLLBACK(UNWATCHED) && w->stuck == NULL);

    return err_set(e, ERR_PRECONDITION, "revision %" PRIu64 " of %s %s, because %s", r->number,
                   w->d->plan.stack.name, back && serves ? "was taken back" : "has failed",
                   terminal_line(&c->arena, r->reason));
}

/* After a rollback that has helped, only the services whose logs are shown are left to look into.
 * The problem of the service in front merely outlasts its failed requests. */
static void print_tasks(struct ctl *c, const Skep__Release *r, struct strings *suspects)
{
    for (size_t i = 0; i < r->n_task_ids; i++) {
        const char *service_id = last_lines_print(c, r->task_ids[i]);

        if (service_id != NULL && r->state == RELEASE(TAKEN_BACK) &&
            r->rollback == ROLLBACK(HELPED))
            strings_add(&c->arena, suspects, service_id);
    }
}

static int await_verdict(const struct release_wait *o, struct strings *suspects, struct err *e)
{
    struct ctl *c = o->deployment->plan.stack.ctl;
    struct waiter w = { .d = o->deployment,
                        .c = c,
                        .start_failed = o->start_failed,
                        .deadline_ms = o->deadline_ms,
                        .watched_ms = client_now_ms(c->client) };
    struct watch watch = {
        .look = look_at_verdict, .ctx = &w, .pause_ms = LOOK_MS, .deadline_ms = o->deadline_ms
    };

    if (!w.d->protects || w.d->scales || client_is_dry(c->client))
        return 0;
    if (o->deadline_ms != 0)
        watch.deadline_ms = w.deadline_ms += release_trials_ms(w.d);
    if (o->start_failed)
        watch.deadline_ms = MIN(w.deadline_ms != 0 ? w.deadline_ms : UINT64_MAX,
                                client_now_ms(c->client) + AFTER_FAILURE_MS);
    const int rc = watch_run(ctl_context(c), &watch, e, "the verdict on the release of %s",
                             w.d->plan.stack.name);
    const Skep__Release *r = w.release;

    /* A watch that a host has prolonged fails no command, since 0.6.0 ended it with success. */
    const bool is_plain = r == NULL || (r->state == RELEASE(WATCHED) && r->resumed_at == 0);

    if (rc == WATCH_TIMED_OUT && !o->start_failed && is_plain) {
        report_outcome(c, NULL, OUTCOME_TIMED_OUT);
        return err_set(e, ERR_PRECONDITION,
                       "the release has no verdict within --wait-timeout; the cluster goes on "
                       "watching it");
    }
    if (rc < 0 || r == NULL)
        return MIN(rc, 0);
    if (r->n_failed_routes > 0)
        print_requests(c, r);
    print_tasks(c, r, suspects);
    for (size_t i = 0; i < r->n_notes; i++)
        (void)fprintf(c->err, "%s\n", terminal_line(&c->arena, r->notes[i]));
    if (r->state >= RELEASE(TAKEN_BACK))
        return fail(&w, e);
    (void)fprintf(c->err, "Revision %" PRIu64 " %s%s.\n", r->number,
                  r->state == RELEASE(WATCHED)  ? "is still watched"
                  : is_suspended(r)             ? "is not judged for now, because "
                  : r->state == RELEASE(PASSED) ? "has passed: "
                                                : "stays, but traffic did not judge it: ",
                  terminal_line(&c->arena, r->reason));
    if (r->rollback != ROLLBACK(UNDONE))
        return 0;
    if (r->state != RELEASE(PASSED))
        return err_set(e, ERR_PRECONDITION,
                       "revision %" PRIu64 " of %s has failed once, and has not passed since",
                       r->number, w.d->plan.stack.name);
    c->report.outcome = OUTCOME_CONVERGED;
    return RELEASE_CAME_AGAIN;
}

int release_wait(const struct release_wait *o, struct err *e)
{
    struct ctl *c = o->deployment->plan.stack.ctl;
    struct strings ids = { 0 };
    const int rc = await_verdict(o, &ids, e);
    const bool has_suspects = ids.count > 0;

    for (size_t i = 0; !has_suspects && i < o->deployment->made_count; i++)
        strings_add(&c->arena, &ids, o->deployment->made[i]->id);
    if (rc == -ERR_PRECONDITION)
        last_lines_advise(c, &ids);
    return rc;
}
