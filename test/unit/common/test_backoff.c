/* Tests the pauses before retries. */
#include "common/backoff.h"

#include "test/lib/unit.h"

TEST(pauses_double_up_to_the_limit)
{
    ck_assert_uint_eq(backoff_ms(0, 500, 3000), 500);
    ck_assert_uint_eq(backoff_ms(1, 500, 3000), 1000);
    ck_assert_uint_eq(backoff_ms(2, 500, 3000), 2000);
    for (uint32_t retries = 3; retries < 200; retries++)
        ck_assert_uint_eq(backoff_ms(retries, 500, 3000), 3000);
    ck_assert_uint_eq(backoff_ms(UINT32_MAX, UINT32_MAX, UINT32_MAX), UINT32_MAX);
}

TEST(pauses_grow_with_the_outage)
{
    ck_assert_uint_eq(backoff_elapsed_ms(0, 100, 1000), 100);
    ck_assert_uint_eq(backoff_elapsed_ms(1600, 100, 1000), 100);
    ck_assert_uint_eq(backoff_elapsed_ms(8000, 100, 1000), 500);
    ck_assert_uint_eq(backoff_elapsed_ms(UINT64_C(1) << 40, 100, 1000), 1000);
}

TEST(jitter_spreads_around_the_pause)
{
    ck_assert_uint_eq(backoff_jitter_ms(1000, 0), 500);
    ck_assert_uint_eq(backoff_jitter_ms(1000, 999), 1499);
    ck_assert_uint_eq(backoff_jitter_ms(1000, 1000), 500);
}
