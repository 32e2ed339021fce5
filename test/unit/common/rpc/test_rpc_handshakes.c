#include "common/rpc/rpc_handshakes.h"

#include <semaphore.h>
#include <stdatomic.h>
#include <time.h>

#include "common/clock.h"
#include "test/lib/unit.h"

enum { COUNT = 200, THREADS_MAX = 16, WAIT_S = 10 };

static struct rpc_handshake handshakes[COUNT];
static atomic_bool has_begun[COUNT];
static sem_t begun, may_end;

static void run(void *ctx)
{
    *(atomic_bool *)ctx = true;
    (void)sem_post(&begun);
    (void)sem_wait(&may_end);
}

/* The clients at the old end of a long queue are about to give up. */
TEST(the_latest_handshake_begins_first)
{
    struct rpc_handshakes *all = rpc_handshakes_new();

    ck_assert(sem_init(&begun, 0, 0) == 0 && sem_init(&may_end, 0, 0) == 0);
    for (size_t i = 0; i < COUNT; i++) {
        handshakes[i] = (struct rpc_handshake){ .run = run, .ctx = &has_begun[i] };
        rpc_handshakes_submit(all, &handshakes[i]);
    }
    /* Each thread may have taken another one while the queue was being filled. */
    for (size_t i = 0; i < THREADS_MAX; i++) {
        (void)sem_wait(&begun);
        (void)sem_post(&may_end);
    }
    const struct timespec until = { .tv_sec = clock_wall_ns() / 1000000000 + WAIT_S };

    while (!has_begun[COUNT - 1])
        ck_assert_msg(sem_timedwait(&begun, &until) == 0, "older handshakes went first");
    for (size_t i = 0; i < COUNT; i++)
        (void)sem_post(&may_end);
    for (size_t i = 0; i < COUNT; i++)
        rpc_handshakes_cancel(all, &handshakes[i]);
    rpc_handshakes_free(all);
}
