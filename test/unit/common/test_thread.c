#include "common/thread.h"

#include <signal.h>

#include "test/lib/unit.h"

static void *read_mask(void *ret)
{
    (void)pthread_sigmask(SIG_SETMASK, NULL, ret);
    return NULL;
}

TEST(a_thread_takes_only_the_signals_of_its_own_faults)
{
    sigset_t its, ours;
    pthread_t thread;

    ck_assert_int_eq(thread_start(read_mask, &its, &thread, NULL), 0);
    ck_assert_int_eq(pthread_join(thread, NULL), 0);
    (void)read_mask(&ours);
    ck_assert_int_eq(sigismember(&its, SIGTERM), 1);
    ck_assert_int_eq(sigismember(&its, SIGSEGV), 0);
    ck_assert_int_eq(sigismember(&its, SIGABRT), 0);
    ck_assert_int_eq(sigismember(&ours, SIGTERM), 0);
}

TEST(a_thread_without_memory_is_an_error)
{
    pthread_attr_t usual, impossible;
    sigset_t mask;

    ck_assert_int_eq(pthread_getattr_default_np(&usual), 0);
    ck_assert_int_eq(pthread_attr_init(&impossible), 0);
    ck_assert_int_eq(pthread_attr_setstacksize(&impossible, (size_t)1 << 60), 0);
    ck_assert_int_eq(pthread_setattr_default_np(&impossible), 0);
    int rc = thread_start(read_mask, &mask, NULL, NULL);

    (void)pthread_setattr_default_np(&usual);
    (void)pthread_attr_destroy(&usual);
    (void)pthread_attr_destroy(&impossible);
    ck_assert_int_eq(rc, -ERR_BUSY);
}
