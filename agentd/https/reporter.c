#include "agentd/https/reporter.h"

#include "common/clock.h"
#include "common/message.h"
#include "common/random.h"

enum {
    CALL_MS = 30 * 1000,
    GATHER_MS = 500, /* after the first request of a quiet host */
    RETRY_MS = 5000,
    PAUSE_MS_MAX = 60 * 1000,
};

static void send_report(void *ctx, uint64_t now_ms);

static void plan(struct reporter *r)
{
    if (!r->calling && !loop_timer_armed(&r->timer) &&
        (r->report != NULL || r->tally.oldest != NULL))
        loop_timer_set(r->loop, &r->timer, MAX(r->not_before_ms, loop_now_ms(r->loop) + GATHER_MS),
                       send_report, r);
}

/* A failure is not logged: the session's other calls have the same cause. */
static void on_answer(void *ctx, int rc, const Skep__Response *response, const struct err *e)
{
    struct reporter *r = ctx;
    ProtobufCMessage *m = NULL;
    uint64_t pause_ms = rc == -ERR_UNSUPPORTED ? PAUSE_MS_MAX : RETRY_MS + random_u64() % RETRY_MS;

    (void)e;
    if (rc == 0 &&
        rpc_decode(&response->body, &skep__traffic_report_response__descriptor, &m, NULL) == 0)
        pause_ms = MIN(((const Skep__TrafficReportResponse *)m)->pause_ms, (uint32_t)PAUSE_MS_MAX);
    message_free(m);
    if (rc == 0 || rc == -ERR_UNSUPPORTED) { /* an older leader counts nothing */
        r->report = NULL;
        arena_reset(&r->arena);
    }
    r->calling = false;
    r->not_before_ms = loop_now_ms(r->loop) + pause_ms;
    plan(r);
}

static void add_age(uint32_t *age_ms, uint64_t passed_ms)
{
    *age_ms = (uint32_t)MIN(*age_ms + passed_ms, (uint64_t)INT32_MAX);
}

static void send_report(void *ctx, uint64_t now_ms)
{
    struct reporter *r = ctx;

    if (r->report == NULL) {
        r->report = tally_take(&r->tally, &r->arena, clock_wall_ns());
        r->report->id = random_u64();
        r->aged_ms = now_ms;
    }
    for (size_t i = 0; i < r->report->n_routes; i++) {
        add_age(&r->report->routes[i]->age_ms, now_ms - r->aged_ms);
        add_age(&r->report->routes[i]->failure_age_ms, now_ms - r->aged_ms);
    }
    r->aged_ms = now_ms;
    const struct rpc_request request = { .method = SKEP__METHOD__METHOD_TRAFFIC_REPORT,
                                         .body = &r->report->base,
                                         .deadline_ms = CALL_MS };
    int rc = link_call(r->link, &request, on_answer, r, NULL);

    r->calling = rc == 0;
    if (rc < 0)
        on_answer(r, rc, NULL, NULL);
}

void reporter_count(struct reporter *r, const struct proxy_request *request)
{
    tally_count(&r->tally, request);
    plan(r);
}

void reporter_deinit(struct reporter *r)
{
    loop_timer_cancel(r->loop, &r->timer);
    tally_deinit(&r->tally);
    arena_deinit(&r->arena);
}
