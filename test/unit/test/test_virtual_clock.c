/* Tests the clock of the unit tests (test/unit/virtual_clock.h). Each stall here is longer in real
 * time than the timeout that it must not end. */
#include <errno.h>
#include <nng/nng.h>
#include <poll.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/clock.h"
#include "test/lib/unit.h"

enum { TIMEOUT_MS = 100, STALL_MS = 300, NS_PER_MS = 1000000 };

static int ends[2];
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t cond = PTHREAD_COND_INITIALIZER;

static int64_t real_ms(void)
{
    struct timespec t;

    (void)syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &t);
    return t.tv_sec * 1000 + t.tv_nsec / NS_PER_MS;
}

/* A thread that spins is runnable, like one that is starved. */
static void stall(void)
{
    for (int64_t until_ms = real_ms() + STALL_MS; real_ms() < until_ms;)
        continue;
}

static void *answer_late(void *unused)
{
    stall();
    EXPECT(write(ends[1], "", 1) == 1, "%s", "cannot answer");
    (void)pthread_mutex_lock(&lock);
    (void)pthread_cond_signal(&cond);
    (void)pthread_mutex_unlock(&lock);
    return unused;
}

/* Each of these holds the lock, and returns whether the answer came before the timeout. */
static bool by_poll(void)
{
    return poll(&(struct pollfd){ .fd = ends[0], .events = POLLIN }, 1, TIMEOUT_MS) == 1;
}

static bool by_epoll(void)
{
    struct epoll_event event = { .events = EPOLLIN };
    int fd = epoll_create1(EPOLL_CLOEXEC);

    ck_assert_int_eq(epoll_ctl(fd, EPOLL_CTL_ADD, ends[0], &event), 0);
    int count = epoll_wait(fd, &event, 1, TIMEOUT_MS);

    (void)close(fd);
    return count == 1;
}

static bool by_condition(void)
{
    const struct timespec until = clock_after(TIMEOUT_MS);

    return pthread_cond_clockwait(&cond, &lock, CLOCK_MONOTONIC, &until) != ETIMEDOUT;
}

static bool by_sleep(void)
{
    (void)usleep(TIMEOUT_MS * 1000);
    return poll(&(struct pollfd){ .fd = ends[0], .events = POLLIN }, 1, 0) == 1;
}

static bool (*const waits[])(void) = { by_poll, by_epoll, by_condition, by_sleep };
enum { WAIT_COUNT = sizeof(waits) / sizeof(waits[0]) };

static void setup(void)
{
    ck_assert_int_eq(pipe(ends), 0);
    (void)pthread_mutex_trylock(&lock); /* a test that failed still holds it */
}

static void teardown(void)
{
    (void)close(ends[0]);
    (void)close(ends[1]);
}

FIXTURE(setup, teardown);

TEST_LOOP(a_wait_for_nothing_takes_its_timeout, 0, WAIT_COUNT)
{
    uint64_t began_ms = clock_now_ms();

    ck_assert(!waits[_i]());
    ck_assert_uint_le(clock_now_ms() - began_ms - TIMEOUT_MS, 1);
}

TEST_LOOP(a_stalled_thread_is_in_time, 0, WAIT_COUNT)
{
    pthread_t thread;

    ck_assert_int_eq(pthread_create(&thread, NULL, answer_late, NULL), 0);
    bool in_time = waits[_i]();

    (void)pthread_mutex_unlock(&lock);
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    ck_assert(in_time);
}

TEST(a_stalled_child_is_in_time)
{
    pid_t child = fork();

    if (child == 0) {
        stall();
        _exit(write(ends[1], "", 1) != 1);
    }
    ck_assert(by_poll());
    ck_assert_int_eq(waitpid(child, NULL, 0), child);
}

TEST(a_stall_of_the_test_moves_no_clock)
{
    uint64_t began_ms = clock_now_ms();
    int64_t began_ns = clock_wall_ns();

    stall();
    ck_assert_uint_le(clock_now_ms() - began_ms, 1);
    ck_assert_int_le(clock_wall_ns() - began_ns, NS_PER_MS);
}

TEST(a_loop_that_only_watches_the_clock_ends)
{
    uint64_t began_ms = clock_now_ms();

    for (int i = 0; i < 1000; i++)
        (void)clock_now_ms();
    ck_assert_uint_gt(clock_now_ms(), began_ms);
}

TEST(timers_of_nng_follow_the_clock)
{
    nng_aio *aio;

    ck_assert_int_eq(nng_aio_alloc(&aio, NULL, NULL), 0);
    uint64_t began_ms = clock_now_ms();

    nng_sleep_aio(TIMEOUT_MS, aio);
    stall();
    nng_aio_wait(aio);
    ck_assert_uint_ge(clock_now_ms() - began_ms, TIMEOUT_MS);
    nng_aio_free(aio);
}
