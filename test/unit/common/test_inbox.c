#include "common/inbox.h"

#include <pthread.h>
#include <stdlib.h>

#include "test/lib/unit.h"

static struct loop *l;
static struct inbox *in;
static struct err e;

static void setup(void)
{
    l = loop_new(&e);
    in = inbox_new(l, 4096, &e);
    ck_assert_ptr_nonnull(in);
}

static void teardown(void)
{
    inbox_free(in);
    loop_free(l);
}

static void run(void)
{
    ck_assert_int_eq(loop_run_once(l, 0, &e), 0);
}

static void on_next(void *ctx, void *arg)
{
    size_t *next = ctx;

    ck_assert_uint_eq((size_t)arg, *next);
    ++*next;
}

FIXTURE(setup, teardown);

/* Posting order is kept through growth of the ring; a batch is bounded so that fds get their turn.
 */
TEST(keeps_order_in_bounded_batches)
{
    size_t next = 0, posted = 0;

    for (; posted < 100; posted++)
        inbox_post(in, on_next, &next, (void *)posted);
    run();
    ck_assert_uint_eq(next, 100);
    for (; posted < 100 + 2 * INBOX_BATCH_MAX + 1; posted++)
        inbox_post(in, on_next, &next, (void *)posted);
    run();
    ck_assert_uint_eq(next, 100 + INBOX_BATCH_MAX);
    run();
    run();
    ck_assert_uint_eq(next, posted);
    run(); /* the descriptor is quiet again */
    ck_assert_uint_eq(next, posted);
}

TEST(cancel_drops_one_context_only)
{
    size_t a = 0, b = 0;

    inbox_post(in, on_next, &a, (void *)0);
    inbox_post(in, on_next, &b, (void *)0);
    inbox_post(in, on_next, &a, (void *)1);
    inbox_cancel(in, &a);
    run();
    ck_assert_uint_eq(a, 0);
    ck_assert_uint_eq(b, 1);
}

static void on_free(void *ctx, void *arg)
{
    (void)ctx, (void)arg;
    inbox_free(in);
    in = NULL;
}

TEST(record_may_free_the_inbox)
{
    size_t next = 0;

    inbox_post(in, on_free, NULL, NULL);
    inbox_post(in, on_next, &next, (void *)0);
    run();
    run();
    ck_assert_uint_eq(next, 0);
}

enum { THREADS = 4, POSTS = 1000 };

static void *post_many(void *arg)
{
    for (size_t i = 0; i < POSTS; i++)
        inbox_post(in, on_next, arg, (void *)i);
    return NULL;
}

/* Each thread's records arrive in its order and none is lost. */
TEST(threads_post_concurrently)
{
    pthread_t threads[THREADS];
    size_t next[THREADS] = { 0 };
    size_t sum = 0;

    for (int i = 0; i < THREADS; i++)
        ck_assert_int_eq(pthread_create(&threads[i], NULL, post_many, &next[i]), 0);
    while (sum < (size_t)THREADS * POSTS) {
        ck_assert_int_eq(loop_run_once(l, 1000, &e), 0);
        sum = 0;
        for (int i = 0; i < THREADS; i++)
            sum += next[i];
    }
    for (int i = 0; i < THREADS; i++)
        ck_assert_int_eq(pthread_join(threads[i], NULL), 0);
}
