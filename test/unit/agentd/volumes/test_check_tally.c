/* Feeds the tally the logs that an engine writes for a container that is paused now and then. */
#include "agentd/volumes/core/check_tally.h"

#include <stdlib.h>
#include <string.h>

#include "common/text.h"
#include "test/lib/unit.h"

static struct check_tally tally;
static struct health_log checks;
static int64_t now_ns;

static void setup(void)
{
    tally = (struct check_tally){ 0 };
    checks = (struct health_log){ .interval_ns = 10 * TEXT_NS_PER_S, .timeout_ns = TEXT_NS_PER_S };
    now_ns = 1000000 * TEXT_NS_PER_S;
}

static void run_check(bool failed)
{
    if (checks.count == HEALTH_RESULTS_MAX)
        memmove(checks.results, checks.results + 1, --checks.count * sizeof(checks.results[0]));
    now_ns += checks.interval_ns;
    checks.results[checks.count++] = (struct health_result){ now_ns - 1000, now_ns, failed };
    checks.streak = failed ? checks.streak + 1 : 0;
}

/* '+' is a check that passes, and '-' one that fails. A pause is in brackets. */
static uint32_t failures_after(const char *events)
{
    for (const char *c = events; *c != '\0'; c++, now_ns++) {
        if (*c == '[') {
            check_tally_update(&tally, &checks, now_ns);
            tally.resumed_ns = INT64_MAX;
        } else if (*c == ']') {
            tally.resumed_ns = now_ns;
        } else {
            run_check(*c == '-');
        }
    }
    check_tally_update(&tally, &checks, now_ns);
    return tally.failures;
}

static const struct {
    const char *events;
    uint32_t failures;
} cases[] = {
    { "+-------", 7 },  { "+[--------", 0 },   { "+[--------]", 0 }, { "+[--------]--", 2 },
    { "+--[---]-", 3 }, { "-[-]-[-]-[-]", 3 }, { "--[-]+-", 1 },     { "[-]+++++--------", 8 },
};

FIXTURE(setup, NULL);

TEST_LOOP(only_failures_outside_pauses_count, 0, ARRAY_LEN(cases))
{
    ck_assert_uint_eq(failures_after(cases[_i].events), cases[_i].failures);
    ck_assert_uint_eq(failures_after(""), cases[_i].failures);
}

TEST(a_pause_waits_only_for_a_check_that_is_due_and_follows_a_spoiled_one)
{
    (void)failures_after("+[-]");
    ck_assert(check_tally_awaits_check(&tally, &checks, now_ns + checks.interval_ns));
    ck_assert(!check_tally_awaits_check(&tally, &checks, now_ns + checks.interval_ns / 2));
    (void)failures_after("-");
    ck_assert(!check_tally_awaits_check(&tally, &checks, now_ns + checks.interval_ns));
}

TEST(failures_count_after_the_clock_was_set_back)
{
    (void)failures_after("+[-]");
    now_ns -= 3600 * TEXT_NS_PER_S;
    ck_assert_uint_eq(failures_after(""), 0);
    ck_assert_uint_eq(failures_after("--"), 2);
}

TEST(a_failure_stays_excused_while_the_engine_makes_no_checks)
{
    (void)failures_after("+[-]");
    now_ns += 3600 * TEXT_NS_PER_S;
    ck_assert_uint_eq(failures_after(""), 0);
}
