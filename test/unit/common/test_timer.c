#include "common/timer.h"

#include <stdlib.h>

#include "common/mem.h"
#include "common/prng.h"
#include "test/lib/unit.h"

enum { TIMER_COUNT = 200 };

/* Pops come in order of time, then of arming, whatever was armed, re-armed or cancelled before. */
TEST_LOOP(pops_in_order_after_random_edits, 0, 20)
{
    struct timer_heap h = { 0 };
    struct timer t[TIMER_COUNT] = { 0 };
    bool armed[TIMER_COUNT] = { false };
    struct prng p;

    prng_init(&p, (uint64_t)_i);
    for (int i = 0; i < 2000; i++) {
        uint64_t k = prng_below(&p, TIMER_COUNT);

        armed[k] = !prng_chance_ppm(&p, 300000);
        if (armed[k])
            timer_set(&h, &t[k], prng_below(&p, 50));
        else
            timer_cancel(&h, &t[k]);
    }
    uint64_t last_at = 0, last_sequence = 0;
    uint32_t expected = 0, popped = 0;
    for (int i = 0; i < TIMER_COUNT; i++)
        expected += armed[i];
    for (struct timer *x; (x = timer_pop_due(&h, 100)) != NULL; popped++) {
        ck_assert(armed[x - t]);
        ck_assert_uint_eq(x->heap_index, 0);
        ck_assert(x->at_ms > last_at || (x->at_ms == last_at && x->sequence > last_sequence));
        last_at = x->at_ms;
        last_sequence = x->sequence;
    }
    ck_assert_uint_eq(popped, expected);
    timer_heap_deinit(&h);
}

TEST(due_is_inclusive_and_nothing_earlier)
{
    struct timer_heap h = { 0 };
    struct timer t = { 0 };

    ck_assert_ptr_null(timer_first(&h));
    timer_set(&h, &t, 10);
    ck_assert_ptr_eq(timer_first(&h), &t);
    ck_assert_ptr_null(timer_pop_due(&h, 9));
    ck_assert_ptr_eq(timer_pop_due(&h, 10), &t);
    ck_assert_ptr_null(timer_pop_due(&h, 10));
    timer_cancel(&h, &t); /* not armed: nothing happens */
    timer_set(&h, &t, 1);
    timer_heap_deinit(&h);
    ck_assert_uint_eq(t.heap_index, 0); /* the owner may arm it again elsewhere */
}
