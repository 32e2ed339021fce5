/* Hides the stalls of a busy machine from clock_now_ms(), for unit tests in which a short timeout
 * must not expire. The clock advances only when the test's thread reads it, and by at most 20 ms
 * each time. So a loop that waits for longer than that in one iteration slows the time down. */
#ifndef SKEP_TEST_LIB_STEADY_CLOCK_H
#define SKEP_TEST_LIB_STEADY_CLOCK_H

/* Lasts until the process ends. Further calls change nothing. */
void steady_clock_start(void);

#endif
