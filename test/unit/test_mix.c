/* Runs a few seeds of the simulation of all features (test/sim/mix), for the sanitizers' sake. */
#include "test/lib/unit.h"
#include "test/sim/mix/mix.h"

TEST_LOOP(the_rules_hold, 1, 21)
{
    const struct mix_result result = mix_run((uint64_t)_i, NULL);

    ck_assert_str_eq(result.broken, "");
}

TEST(a_seed_takes_the_same_course_again)
{
    ck_assert_uint_eq(mix_run(2, NULL).store_hash, mix_run(2, NULL).store_hash);
}
