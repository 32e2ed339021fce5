/* Tests the waiting loop on a simulated clock: its deadline, outages of the managers and Ctrl-C. */
#include "ctl/watch/watch.h"

#include "test/lib/unit.h"

enum { START_MS = 1000, PAUSE_MS = 200, LOOKS_MAX = 10000 };

/* What happens when; a time of 0 means never. */
struct scene {
    uint64_t now_ms;
    uint64_t done_ms, interrupt_ms;
    uint64_t fails_from_ms, fails_until_ms;
    int failure;
    bool failure_is_final;
    bool recurs; /* the failures repeat every fails_until_ms */
    bool catches;
    int looks, overdue_looks, recoveries;
};

static int pass_time(void *ctx, uint32_t wait_ms, struct err *e)
{
    struct scene *s = ctx;

    s->now_ms += wait_ms;
    if (s->interrupt_ms != 0 && s->now_ms >= s->interrupt_ms)
        return err_set(e, ERR_CANCELED, "interrupted");
    return 0;
}

static void catch_interrupt(void *ctx, bool all)
{
    ((struct scene *)ctx)->catches = !all;
}

static uint64_t now_ms(void *ctx)
{
    return ((struct scene *)ctx)->now_ms;
}

static int look(struct watch *w, struct context *scratch, struct err *e)
{
    struct scene *s = w->ctx;
    uint64_t at_ms = s->recurs ? s->now_ms % s->fails_until_ms : s->now_ms;

    ck_assert_int_lt(s->looks++, LOOKS_MAX);
    ck_assert_ptr_nonnull(arena_strdup(scratch->arena, "freed by the loop"));
    s->overdue_looks += w->overdue;
    if (at_ms >= s->fails_from_ms && at_ms < s->fails_until_ms) {
        w->done = s->failure_is_final;
        return err_set(e, (enum err_code)s->failure, "no answer");
    }
    s->recoveries += w->outage != 0;
    w->done = s->done_ms != 0 && s->now_ms >= s->done_ms;
    return 0;
}

static int play(struct scene *s, struct watch *w, struct err *e)
{
    const struct client_transport t = {
        .wait = pass_time, .catch_interrupt = catch_interrupt, .now_ms = now_ms, .ctx = s
    };
    const struct context c = { .client = client_new(&t, 1000) };

    s->now_ms = START_MS;
    w->look = look;
    w->ctx = s;
    w->pause_ms = PAUSE_MS;
    int rc = watch_run(&c, w, e, "service %s", "web");

    client_close(c.client);
    return rc;
}

TEST(the_wait_ends_when_a_look_is_done)
{
    struct scene s = { .done_ms = START_MS + 5 * PAUSE_MS };
    struct watch w = { .deadline_ms = watch_deadline(START_MS, 0) };
    struct err e;

    ck_assert_int_eq(play(&s, &w, &e), 0);
    ck_assert_int_eq(s.looks, 6);
    ck_assert(!s.catches);
}

TEST(the_last_look_is_at_the_deadline)
{
    struct scene s = { 0 };
    struct watch w = { .deadline_ms = watch_deadline(START_MS, INT64_C(1050000000)) };
    struct err e;

    ck_assert_int_eq(play(&s, &w, &e), WATCH_TIMED_OUT);
    ck_assert_uint_eq(s.now_ms, START_MS + 1050);
    ck_assert_int_eq(s.overdue_looks, 1);
}

TEST(the_last_look_can_still_succeed)
{
    struct scene s = { .done_ms = START_MS };
    struct watch w = { .deadline_ms = 1 };
    struct err e;

    ck_assert_int_eq(play(&s, &w, &e), 0);
}

TEST_LOOP(an_outage_that_ends_is_waited_for, 0, 4)
{
    static const int failures[] = { ERR_UNAVAILABLE, ERR_NOT_LEADER, ERR_TIMEOUT, ERR_STALE };
    struct scene s = { .failure = failures[_i], .fails_until_ms = CLIENT_OUTAGE_MS, .done_ms = 1 };
    struct watch w = { .version = 7 };
    struct err e;

    ck_assert_int_eq(play(&s, &w, &e), 0);
    ck_assert_int_eq(s.recoveries, 1);
    ck_assert_int_eq(e.code, 0);
    ck_assert_uint_eq(w.version, 0);
}

TEST(outages_do_not_add_up)
{
    struct scene s = { .failure = ERR_UNAVAILABLE,
                       .fails_from_ms = 2000,
                       .fails_until_ms = CLIENT_OUTAGE_MS,
                       .recurs = true,
                       .done_ms = UINT64_C(3) * CLIENT_OUTAGE_MS };
    struct watch w = { 0 };
    struct err e;

    ck_assert_int_eq(play(&s, &w, &e), 0);
    ck_assert_int_eq(s.recoveries, 3);
}

TEST(an_outage_that_lasts_is_an_error)
{
    struct scene s = { .failure = ERR_UNAVAILABLE,
                       .fails_from_ms = 5000,
                       .fails_until_ms = UINT64_MAX };
    struct watch w = { 0 };
    struct err e;

    ck_assert_int_eq(play(&s, &w, &e), -ERR_UNAVAILABLE);
    ck_assert_str_eq(e.message, "no answer");
    ck_assert_uint_eq(s.now_ms, 5000 + CLIENT_OUTAGE_MS);
}

TEST(looks_get_rarer_during_an_outage)
{
    struct scene brief = { .failure = ERR_BUSY, .fails_until_ms = START_MS + 3000, .done_ms = 1 };
    struct scene lasting = { .failure = ERR_BUSY, .fails_until_ms = UINT64_MAX };
    struct err e;

    ck_assert_int_eq(play(&brief, &(struct watch){ 0 }, &e), 0);
    ck_assert_int_eq(brief.looks, 7);
    ck_assert_int_eq(play(&lasting, &(struct watch){ 0 }, &e), -ERR_BUSY);
    ck_assert_int_lt(lasting.looks, 60);
}

TEST(the_deadline_holds_during_an_outage)
{
    struct scene s = { .failure = ERR_UNAVAILABLE, .fails_until_ms = UINT64_MAX };
    struct watch w = { .deadline_ms = 3100 };
    struct err e;

    ck_assert_int_eq(play(&s, &w, &e), WATCH_TIMED_OUT);
    ck_assert_uint_eq(s.now_ms, 3100);
    ck_assert_int_eq(w.outage, -ERR_UNAVAILABLE);
}

TEST_LOOP(other_errors_end_the_wait_at_once, 0, 2)
{
    struct scene s = { .failure = _i == 0 ? ERR_NOT_FOUND : ERR_TIMEOUT,
                       .failure_is_final = _i == 1,
                       .fails_until_ms = UINT64_MAX };
    struct watch w = { 0 };
    struct err e;

    ck_assert_int_eq(play(&s, &w, &e), -s.failure);
    ck_assert_int_eq(s.looks, 1);
}

TEST_LOOP(ctrl_c_ends_the_wait_also_during_an_outage, 0, 2)
{
    struct scene s = { .interrupt_ms = 2000,
                       .failure = ERR_UNAVAILABLE,
                       .fails_until_ms = _i == 0 ? 0 : UINT64_MAX };
    struct watch w = { .catch_interrupt = true };
    struct err e;

    ck_assert_int_eq(play(&s, &w, &e), -ERR_CANCELED);
    ck_assert_uint_eq(s.now_ms, 2000);
    ck_assert(s.catches);
}
