/* Tests the measure of how long handshakes wait for a thread, and that thread's priority. */
#include <pthread.h>
#include <semaphore.h>
#include <sys/resource.h>

#include "common/clock.h"
#include "common/rpc/rpc_handshakes.h"
#include "test/lib/unit.h"

enum { STEPS = 32, LATER_MS = 5000 }; /* there are fewer threads than steps */

static void pass_gate(void *gate)
{
    (void)pthread_mutex_lock(gate);
    (void)pthread_mutex_unlock(gate);
}

TEST(the_wait_is_the_age_of_a_queued_step)
{
    static pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER;
    struct rpc_handshakes *all = rpc_handshakes_new();
    struct rpc_handshake steps[STEPS];
    uint64_t begin_ms = clock_now_ms();

    (void)pthread_mutex_lock(&gate);
    for (size_t i = 0; i < STEPS; i++) {
        steps[i] = (struct rpc_handshake){ .run = pass_gate, .ctx = &gate };
        rpc_handshakes_submit(all, &steps[i]);
    }
    uint64_t later_ms = clock_now_ms() + LATER_MS;

    ck_assert_uint_ge(rpc_handshakes_wait_ms(all, later_ms), LATER_MS);
    ck_assert_uint_le(rpc_handshakes_wait_ms(all, later_ms), later_ms - begin_ms);
    (void)pthread_mutex_unlock(&gate);
    for (size_t i = 0; i < STEPS; i++)
        rpc_handshakes_cancel(all, &steps[i]);
    ck_assert_uint_eq(rpc_handshakes_wait_ms(all, later_ms), 0);
    rpc_handshakes_free(all);
}

static int step_nice;

static void note_nice(void *done)
{
    step_nice = getpriority(PRIO_PROCESS, 0);
    (void)sem_post(done);
}

TEST_LOOP(steps_lose_only_a_raised_priority, 0, 2)
{
    int own_nice = _i == 0 ? -10 : 5;
    int before = getpriority(PRIO_PROCESS, 0);
    sem_t done;
    struct rpc_handshake step = { .run = note_nice, .ctx = &done };

    SKIP_UNLESS(setpriority(PRIO_PROCESS, 0, own_nice) == 0, "the priority cannot be raised");
    struct rpc_handshakes *all = rpc_handshakes_new();

    ck_assert_int_eq(sem_init(&done, 0, 0), 0);
    rpc_handshakes_submit(all, &step);
    ck_assert_int_eq(sem_wait(&done), 0);
    rpc_handshakes_cancel(all, &step);
    rpc_handshakes_free(all);
    ck_assert_int_eq(step_nice, _i == 0 ? 0 : own_nice);
    ck_assert_int_eq(getpriority(PRIO_PROCESS, 0), own_nice);
    (void)setpriority(PRIO_PROCESS, 0, before); /* only root can return */
}
