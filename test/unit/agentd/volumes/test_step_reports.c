/* Tests when reports of steps are sent again. The test replaces the link and the loop's timer. */
#include "agentd/volumes/step_reports.h"

#include "proto/volume_moves.pb-c.h"
#include "test/lib/unit.h"

static struct step_reports *reports;
static loop_timer_fn *planned;
static rpc_done_fn *pending;
static uint64_t pause_ms, epoch;

uint64_t loop_now_ms(const struct loop *l)
{
    (void)l;
    return 0;
}

void loop_timer_set(struct loop *l, struct loop_timer *t, uint64_t at_ms, loop_timer_fn *fn,
                    void *ctx)
{
    (void)l, (void)t, (void)ctx;
    pause_ms = at_ms;
    planned = fn;
}

void loop_timer_cancel(struct loop *l, struct loop_timer *t)
{
    (void)l, (void)t;
    planned = NULL;
}

bool loop_timer_armed(const struct loop_timer *t)
{
    (void)t;
    return planned != NULL;
}

int link_call(struct link *l, const struct rpc_request *r, rpc_done_fn *done, void *ctx,
              struct err *e)
{
    (void)l, (void)r, (void)ctx, (void)e;
    pending = done;
    return 0;
}

char *link_session_id(struct link *l)
{
    (void)l;
    return NULL;
}

uint64_t link_epoch(const struct link *l)
{
    (void)l;
    return epoch;
}

static const ProtobufCMessage *build_report(const void *source, char *session_id, struct arena *a)
{
    Skep__VolumeStepReport *report = MESSAGE_NEW(a, volume_step_report);

    (void)source;
    report->session_id = session_id;
    return &report->base;
}

/* Answers the planned report with rc, changes a status, and returns the pause before the next. */
static uint64_t pause_after(int rc)
{
    TAKE_PTR(planned)(reports, 0);
    pending(reports, rc, NULL, NULL);
    step_reports_due(reports);
    return pause_ms;
}

TEST(refused_reports_back_off_until_a_success_or_another_leader)
{
    reports = step_reports_new(NULL, NULL, 0, build_report, NULL);
    step_reports_due(reports);
    ck_assert_uint_eq(pause_after(-ERR_BUSY), 500);
    ck_assert_uint_eq(pause_after(-ERR_TIMEOUT), 1000);
    ck_assert_uint_eq(pause_after(0), 0);
    ck_assert_uint_eq(pause_after(-ERR_BUSY), 500);
    epoch++;
    step_reports_due(reports);
    ck_assert_uint_eq(pause_ms, 0);
    step_reports_free(reports);
}

TEST(an_older_leader_is_not_asked_again)
{
    reports = step_reports_new(NULL, NULL, 0, build_report, NULL);
    step_reports_due(reports);
    TAKE_PTR(planned)(reports, 0);
    pending(reports, -ERR_UNSUPPORTED, NULL, NULL);
    ck_assert(planned == NULL);
    step_reports_free(reports);
}
