#include "agentd/volumes/step_reports.h"

#include "proto/volume_moves.pb-c.h"

enum { REPORT_CALL_MS = 10 * 1000, REPORT_RETRY_MS = 500 };

struct step_reports {
    struct loop *loop;
    struct link *link;
    Skep__Method method;
    step_reports_fn *build;
    const void *source;
    struct loop_timer timer;
    bool due, in_flight;
};

static void send_report(void *ctx, uint64_t now_ms);

static void send_after(struct step_reports *r, uint64_t ms)
{
    r->due = true;
    if (!r->in_flight)
        loop_timer_set(r->loop, &r->timer, loop_now_ms(r->loop) + ms, send_report, r);
}

static void on_answer(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct step_reports *r = ctx;

    (void)response, (void)e; /* the link logs what is wrong with the session */
    r->in_flight = false;
    if (rc < 0 || r->due)
        send_after(r, rc < 0 ? REPORT_RETRY_MS : 0);
}

static void send_report(void *ctx, uint64_t now_ms)
{
    struct step_reports *r = ctx;
    CLEANUP_ARENA struct arena a = { 0 };
    const struct rpc_request request = { .method = r->method,
                                         .body = r->build(r->source, link_session_id(r->link), &a),
                                         .deadline_ms = REPORT_CALL_MS };
    struct err e = { 0 };

    (void)now_ms;
    r->due = false;
    if (request.body == NULL)
        return;
    r->in_flight = link_call(r->link, &request, on_answer, r, &e) == 0;
    if (!r->in_flight)
        send_after(r, REPORT_RETRY_MS);
}

void step_reports_due(struct step_reports *r)
{
    send_after(r, 0);
}

struct step_reports *step_reports_new(struct loop *loop, struct link *link, Skep__Method method,
                                      step_reports_fn *build, const void *source)
{
    struct step_reports *r = xcalloc(1, sizeof(*r));

    r->loop = loop;
    r->link = link;
    r->method = method;
    r->build = build;
    r->source = source;
    return r;
}

void step_reports_free(struct step_reports *r)
{
    if (r == NULL)
        return;
    loop_timer_cancel(r->loop, &r->timer);
    free(r);
}

const ProtobufCMessage *step_reports_of_volumes(const void *volumes, char *session_id,
                                                struct arena *a)
{
    Skep__VolumeStepReport *report = MESSAGE_NEW(a, volume_step_report);

    report->session_id = session_id;
    report->statuses = arena_array(a, VOLUMES_STEPS_MAX, sizeof(Skep__VolumeStepStatus *));
    for (size_t i = 0; i < VOLUMES_STEPS_MAX && volumes_status(volumes, i) != NULL; i++)
        report->statuses[report->n_statuses++] =
            (Skep__VolumeStepStatus *)volumes_status(volumes, i);
    return report->n_statuses > 0 ? &report->base : NULL;
}
