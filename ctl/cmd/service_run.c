/* Implements `service run`: starts a run of a scheduled service now, and waits for its result. */
#include <inttypes.h>
#include <string.h>

#include "common/id.h"
#include "common/random.h"
#include "common/text.h"
#include "ctl/client/objects.h"
#include "ctl/cmd/cmd.h"
#include "ctl/compose/wait.h"
#include "ctl/ops/service.h"
#include "ctl/show/last_lines.h"
#include "ctl/show/schedule.h"

enum { OUTAGE_MS = 60 * 1000, RETRY_MS = 500, EXIT_CODE_MAX = 255, EXIT_INTERRUPTED = 130 };

struct started {
    const Skep__Service *service;
    struct id trigger_id;
    struct arena scratch; /* holds `run` */
    const Skep__ScheduleRun *run;
};

static int trigger(struct ctl *c, struct started *s, struct err *e)
{
    Skep__ServiceTriggerRequest body = SKEP__SERVICE_TRIGGER_REQUEST__INIT;
    const struct client_request r = { .method = SKEP__METHOD__METHOD_SERVICE_TRIGGER,
                                      .body = &body.base,
                                      .mutation = true };

    body.ref = s->service->id;
    body.trigger_id = s->trigger_id.s;
    return context_change(ctl_context(c), &r, NULL, e);
}

static int read_run(struct ctl *c, struct started *s, struct err *e)
{
    struct context context = *ctl_context(c);
    Skep__Service *now = NULL;

    s->run = NULL;
    arena_reset(&s->scratch);
    context.arena = &s->scratch;
    int rc = service_get(&context, s->service->id, &now, e);

    if (rc < 0)
        return rc;
    for (size_t i = 0; now->schedule_status != NULL && i < now->schedule_status->n_runs; i++) {
        if (strcmp(now->schedule_status->runs[i]->trigger_id, s->trigger_id.s) == 0) {
            s->run = now->schedule_status->runs[i];
            return 0;
        }
    }
    return err_set(e, ERR_NOT_FOUND, "the run is no longer on record; raise --schedule-history");
}

static bool is_outage(int rc)
{
    return rc == -ERR_UNAVAILABLE || rc == -ERR_NOT_LEADER || rc == -ERR_TIMEOUT ||
           rc == -ERR_STALE;
}

static int report(struct ctl *c, const struct started *s)
{
    const Skep__ScheduleRun *run = s->run;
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

static int wait_for_result(struct ctl *c, struct started *s)
{
    uint64_t limit_ms = (uint64_t)(flags_duration(c->flags, "wait-timeout") / TEXT_NS_PER_MS);
    uint64_t began_ms = client_now_ms(c->client), answered_ms = began_ms, version = 0;
    const char *name = service_name(s->service);
    struct err e = { 0 };

    client_catch_interrupt(c->client, false);
    while (limit_ms == 0 || client_now_ms(c->client) - began_ms < limit_ms) {
        int rc = wait_for_change(c, &version, &e);

        if (rc == 0)
            rc = read_run(c, s, &e);
        if (rc == 0 && s->run->state > SKEP__SCHEDULE_RUN__STATE__RUNNING)
            return report(c, s);
        if (rc == 0)
            answered_ms = client_now_ms(c->client);
        if (is_outage(rc) && client_now_ms(c->client) - answered_ms < OUTAGE_MS) {
            version = 0;
            rc = client_sleep(c->client, RETRY_MS, &e);
        }
        if (rc == -ERR_CANCELED) {
            (void)ctl_fail(c, "the run continues; 'ctl service ps %s' shows it", name);
            report_outcome(c, s->service, OUTCOME_INTERRUPTED);
            return EXIT_INTERRUPTED;
        }
        if (rc < 0)
            return ctl_error(c, rc, &e);
    }
    report_outcome(c, s->service, OUTCOME_TIMED_OUT);
    return ctl_fail(c, "the run has not ended within --wait-timeout; 'ctl service ps %s' shows it",
                    name);
}

static int run_now(struct ctl *c, struct started *s)
{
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
        rc = read_run(c, s, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "%s.%" PRIu64 "\n", service_name(service), s->run->number);
    (void)fflush(c->out);
    return flags_bool(c->flags, "detach") ? 0 : wait_for_result(c, s);
}

static int service_run(struct ctl *c)
{
    struct prng prng;

    prng_init(&prng, random_u64());
    struct started s = { .trigger_id = id_from_prng(&prng) };
    int status = ctl_client(c) != NULL ? run_now(c, &s) : CMD_EXIT_FAILED;

    arena_deinit(&s.scratch);
    return status;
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
