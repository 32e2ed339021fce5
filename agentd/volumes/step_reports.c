#include "agentd/volumes/step_reports.h"

#include "common/backoff.h"

enum { REPORT_CALL_MS = 10 * 1000, REPORT_RETRY_MS = 500, REPORT_RETRY_MS_MAX = 8000 };

struct step_reports {
    struct loop *loop;
    struct link *link;
    Skep__Method method;
    step_reports_fn *build;
    const void *source;
    struct loop_timer timer;
    uint64_t epoch; /* of the session that got the last report */
    uint32_t retries;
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
    if (rc == -ERR_UNSUPPORTED) /* the leader is older, and the next session gets a report anyway */
        rc = 0;
    if (rc == 0 || r->epoch != link_epoch(r->link))
        r->retries = 0;
    if (rc < 0)
        send_after(r, backoff_ms(r->retries++, REPORT_RETRY_MS, REPORT_RETRY_MS_MAX));
    else if (r->due)
        send_after(r, 0);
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
    if (r->in_flight)
        r->epoch = link_epoch(r->link);
    else
        send_after(r, REPORT_RETRY_MS); /* nothing was sent */
}

void step_reports_due(struct step_reports *r)
{
    if (r->epoch != link_epoch(r->link))
        r->retries = 0;
    if (r->retries == 0 || !loop_timer_armed(&r->timer)) /* a planned retry will carry the news */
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
