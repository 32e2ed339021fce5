/* Implements `service run`: starts a run of a scheduled service now, and waits for its result. */
#include <inttypes.h>
#include <string.h>

#include "common/id.h"
#include "common/random.h"
#include "ctl/client/objects.h"
#include "ctl/cmd/cmd.h"
#include "ctl/show/last_lines.h"
#include "ctl/show/schedule.h"
#include "ctl/watch/watch.h"

enum { EXIT_CODE_MAX = 255, EXIT_INTERRUPTED = 130 };

struct started {
    const Skep__Service *service;
    struct id trigger_id;
    struct ctl *c;
    int status;
};

static int trigger(struct ctl *c, struct started *s, struct err *e)
{
    Skep__ServiceTriggerRequest body = SKEP__SERVICE_TRIGGER_REQUEST__INIT;

    body.ref = s->service->id;
    body.trigger_id = s->trigger_id.s;
    return context_send(ctl_context(c), METHOD(SERVICE_TRIGGER), &body.base, NULL, e);
}

static int read_run(struct context *c, const struct started *s, const Skep__ScheduleRun **ret,
                    struct err *e)
{
    Skep__Service *now = NULL;
    int rc = service_get(c, s->service->id, &now, e);

    if (rc < 0)
        return rc;
    for (size_t i = 0; now->schedule_status != NULL && i < now->schedule_status->n_runs; i++) {
        if (strcmp(now->schedule_status->runs[i]->trigger_id, s->trigger_id.s) == 0) {
            *ret = now->schedule_status->runs[i];
            return 0;
        }
    }
    return err_set(e, ERR_NOT_FOUND, "the run is no longer on record; raise --schedule-history");
}

static int report(struct ctl *c, const struct started *s, const Skep__ScheduleRun *run)
{
    bool succeeded = run->state == SKEP__SCHEDULE_RUN__STATE__SUCCEEDED;

    report_outcome(c, s->service, succeeded ? OUTCOME_CONVERGED : OUTCOME_FAILED);
    if (succeeded) {
        (void)fprintf(c->out, "Run %" PRIu64 " of %s succeeded\n", run->number,
                      service_name(s->service));
        return 0;
    }
    (void)ctl_fail(c, "run %" PRIu64 " of %s ended: %s", run->number, service_name(s->service),
                   schedule_result(c, run));
    if (run->exit_code <= 0 || run->exit_code > EXIT_CODE_MAX)
        return CMD_EXIT_FAILED;
    last_lines_print(c, run->task_id);
    return c->report.detailed ? CMD_EXIT_FAILED : run->exit_code;
}

static int look(struct watch *w, struct context *scratch, struct err *e)
{
    struct started *s = w->ctx;
    const Skep__ScheduleRun *run = NULL;
    int rc = watch_for_change(w, scratch, e);

    if (rc == 0)
        rc = read_run(scratch, s, &run, e);
    w->done = run != NULL && run->state > SKEP__SCHEDULE_RUN__STATE__RUNNING;
    if (w->done)
        s->status = report(s->c, s, run);
    return rc;
}

static int wait_for_result(struct ctl *c, struct started *s)
{
    struct watch w = {
        .look = look, .ctx = s, .deadline_ms = ctl_wait_deadline(c), .catch_interrupt = true
    };
    const char *name = service_name(s->service);
    struct err e = { 0 };
    int rc = watch_run(ctl_context(c), &w, &e, "the run of %s to end", name);

    if (rc == -ERR_CANCELED) {
        (void)ctl_fail(c, "the run continues; 'ctl service ps %s' shows it", name);
        report_outcome(c, s->service, OUTCOME_INTERRUPTED);
        return EXIT_INTERRUPTED;
    }
    if (rc != WATCH_TIMED_OUT)
        return rc < 0 ? ctl_error(c, rc, &e) : s->status;
    report_outcome(c, s->service, OUTCOME_TIMED_OUT);
    return ctl_fail(c, "the run has not ended within --wait-timeout; 'ctl service ps %s' shows it",
                    name);
}

static int run_now(struct ctl *c, struct started *s)
{
    const Skep__ScheduleRun *run = NULL;
    Skep__Service *service = NULL;
    struct err e = { 0 };
    int rc = service_get(ctl_context(c), flags_arg(c->flags, 0), &service, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    /* The manager checks this too, but an older one would only say that it lacks the method. */
    if (service->spec == NULL || service->spec->schedule == NULL)
        return ctl_fail(c,
                        "service %s has no schedule; 'ctl service update --force' runs a job again "
                        "or restarts a service",
                        service_name(service));
    s->service = service;
    rc = trigger(c, s, &e);
    if (rc == 0)
        rc = read_run(ctl_context(c), s, &run, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "%s.%" PRIu64 "\n", service_name(service), run->number);
    return flags_bool(c->flags, "detach") ? 0 : wait_for_result(c, s);
}

static int service_run(struct ctl *c)
{
    struct prng prng;

    prng_init(&prng, random_u64());
    struct started s = { .c = c, .trigger_id = id_from_prng(&prng) };

    return ctl_client(c) != NULL ? run_now(c, &s) : CMD_EXIT_FAILED;
}

/* clang-format off */
const struct cmd command_service_run = {
    .name = "service run", .run = service_run, ARGS(1, 1, "SERVICE"), .complete = "service",
    .summary = "Run a scheduled service now",
    .details = "The command prints the name of the run's task and waits until the run has ended. It exits with the "
               "container's exit code, or with 1 when the run was stopped or could not start. Ctrl-C leaves the run "
               "going.",
    OPTIONS(BOOL("detach", 'd', "Exit immediately instead of waiting for the run to end"),
            FLAG_EXIT_CODE, FLAG_PROGRESS,
            { .name = "wait-timeout", .kind = FLAG_DURATION, .help = "Exit with 1 if the run has not ended after this time" }),
};
/* clang-format on */
