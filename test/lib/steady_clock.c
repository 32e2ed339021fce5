#include "test/lib/steady_clock.h"

#include <stdbool.h>

#include "common/clock.h"

enum { STEP_MS_MAX = 20, NS_PER_MS = 1000000 };

static _Atomic uint64_t steady_ms; /* 0 until the start */
static uint64_t last_read_ms;
static _Thread_local bool is_test_thread;

static uint64_t real_ms(void)
{
    return clock_now_ns() / NS_PER_MS;
}

void steady_clock_start(void)
{
    if (is_test_thread)
        return;
    is_test_thread = true;
    last_read_ms = real_ms();
    steady_ms = last_read_ms;
}

/* test/unit/module.mk links this function in the place of clock_now_ms(). */
uint64_t steady_clock_now_ms(void) __asm__("__wrap_clock_now_ms");
uint64_t steady_clock_now_ms(void)
{
    uint64_t now_ms = real_ms();

    if (is_test_thread) {
        uint64_t step_ms = now_ms - last_read_ms;

        steady_ms += step_ms < STEP_MS_MAX ? step_ms : STEP_MS_MAX;
        last_read_ms = now_ms;
    }
    return steady_ms != 0 ? steady_ms : now_ms;
}
