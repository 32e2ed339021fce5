/* Tests the order in which the agent's parts are created, called and freed. */
#include "agentd/parts.h"

#include "common/buf.h"
#include "test/lib/unit.h"

static struct buf calls = BUF_INIT(1024);
static int start_result;

#define NOTING(name)                                                                               \
    static void name(struct agent *ag)                                                             \
    {                                                                                              \
        (void)ag;                                                                                  \
        ck_assert_int_ge(buf_printf(&calls, #name " "), 0);                                        \
    }
NOTING(init_a)
NOTING(init_c)
NOTING(event_a)
NOTING(event_b)
NOTING(event_c)
NOTING(stop_a)
NOTING(stop_b)
NOTING(deinit_a)
NOTING(deinit_c)

static void send_event(struct agent *ag)
{
    PARTS_EACH(ag, on_volumes_changed);
}

static int start_b(struct agent *ag, struct err *e)
{
    (void)e;
    send_event(ag);
    return start_result;
}

static const struct agent_part a = {
    .init = init_a, .stop = stop_a, .deinit = deinit_a, .on_volumes_changed = event_a
};
static const struct agent_part b = {
    .start = start_b, .stop = stop_b, .deinit = send_event, .on_volumes_changed = event_b
};
static const struct agent_part c = { .init = init_c,
                                     .deinit = deinit_c,
                                     .on_volumes_changed = event_c };
static const struct agent_part without_hooks = { 0 };
static const struct agent_part *const parts[] = { &a, &without_hooks, &b, &c, NULL };

static void expect_calls(const char *want)
{
    ck_assert_str_eq(buf_str(&calls), want);
    buf_deinit(&calls);
    buf_init(&calls, 1024);
}

TEST(events_reach_only_the_parts_that_exist)
{
    struct agent ag = { .parts = parts };

    start_result = 0;
    ck_assert_int_eq(parts_create(&ag, NULL), 0);
    expect_calls("init_a event_a init_c ");
    send_event(&ag);
    expect_calls("event_a event_b event_c ");
    parts_free(&ag);
    expect_calls("stop_b stop_a deinit_c event_a deinit_a ");
}

TEST(a_failed_start_frees_that_part_and_those_before_it)
{
    struct agent ag = { .parts = parts };

    start_result = -ERR_IO;
    ck_assert_int_eq(parts_create(&ag, NULL), -ERR_IO);
    expect_calls("init_a event_a ");
    parts_free(&ag);
    expect_calls("stop_b stop_a event_a deinit_a ");
}
