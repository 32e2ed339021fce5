/* Runs a few seeds of the simulation of all features (test/sim/mix), for the sanitizers' sake. */
#include "test/lib/unit.h"
#include "test/sim/mix/mix.h"

TEST_LOOP(the_rules_hold, 1, 21)
{
    ck_assert_str_eq(mix_run((uint64_t)_i, NULL).broken, "");
}

TEST_LOOP(the_rules_hold_in_each_mode, 200001, 200004)
{
    ck_assert_str_eq(mix_run_mirrors((uint64_t)_i, NULL).broken, "");
    ck_assert_str_eq(mix_run_unfit((uint64_t)_i, NULL).broken, "");
    ck_assert_str_eq(mix_run_releases((uint64_t)_i, NULL).broken, "");
    ck_assert_str_eq(mix_run_months((uint64_t)_i, NULL).broken, "");
}
