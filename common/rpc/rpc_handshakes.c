#include "common/rpc/rpc_handshakes.h"

#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>
#include <utlist.h>

#include "common/assert.h"
#include "common/clock.h"
#include "common/mem.h"
#include "common/thread.h"

enum { THREADS_MAX = 16 };

struct rpc_handshakes {
    pthread_mutex_t lock;
    pthread_cond_t submitted, step_done;
    /* Under the lock. */
    struct rpc_handshake *begun, *new;
    unsigned unfinished; /* steps that wait or run */
    pthread_t threads[THREADS_MAX];
    unsigned thread_count, thread_count_max;
    bool stopping;
};

struct rpc_handshakes *rpc_handshakes_new(void)
{
    struct rpc_handshakes *all = xcalloc(1, sizeof(*all));
    long processors = sysconf(_SC_NPROCESSORS_ONLN);

    ASSERT(pthread_mutex_init(&all->lock, NULL) == 0);
    ASSERT(pthread_cond_init(&all->submitted, NULL) == 0);
    ASSERT(pthread_cond_init(&all->step_done, NULL) == 0);
    all->thread_count_max = processors < 1 ? 1 : (unsigned)MIN(processors, (long)THREADS_MAX);
    return all;
}

void rpc_handshakes_free(struct rpc_handshakes *all)
{
    (void)pthread_mutex_lock(&all->lock);
    ASSERT(all->unfinished == 0);
    all->stopping = true;
    (void)pthread_cond_broadcast(&all->submitted);
    (void)pthread_mutex_unlock(&all->lock);
    for (unsigned i = 0; i < all->thread_count; i++)
        (void)pthread_join(all->threads[i], NULL);
    (void)pthread_cond_destroy(&all->submitted);
    (void)pthread_cond_destroy(&all->step_done);
    (void)pthread_mutex_destroy(&all->lock);
    free(all);
}

static void dequeue(struct rpc_handshake *h)
{
    DL_DELETE(*h->queue, h);
    h->queue = NULL;
}

static void *run_steps(void *ctx)
{
    struct rpc_handshakes *all = ctx;

    thread_drop_priority();
    (void)pthread_mutex_lock(&all->lock);
    while (!all->stopping) {
        struct rpc_handshake *h = all->begun != NULL ? all->begun : all->new;

        if (h == NULL) {
            (void)pthread_cond_wait(&all->submitted, &all->lock);
            continue;
        }
        dequeue(h);
        h->begun = true;
        h->running++;
        (void)pthread_mutex_unlock(&all->lock);
        h->run(h->ctx);
        (void)pthread_mutex_lock(&all->lock);
        h->running--;
        all->unfinished--;
        (void)pthread_cond_broadcast(&all->step_done);
    }
    (void)pthread_mutex_unlock(&all->lock);
    return NULL;
}

void rpc_handshakes_submit(struct rpc_handshakes *all, struct rpc_handshake *h)
{
    (void)pthread_mutex_lock(&all->lock);
    ASSERT(h->queue == NULL);
    h->queue = h->begun ? &all->begun : &all->new;
    h->submitted_ms = clock_now_ms();
    DL_PREPEND(*h->queue, h);
    all->unfinished++;
    /* If no thread can be created, the handshake times out, and the next one tries again. */
    if (all->thread_count < MIN(all->unfinished, all->thread_count_max) &&
        thread_start(run_steps, all, &all->threads[all->thread_count], NULL) == 0)
        all->thread_count++;
    (void)pthread_cond_signal(&all->submitted);
    (void)pthread_mutex_unlock(&all->lock);
}

void rpc_handshakes_cancel(struct rpc_handshakes *all, struct rpc_handshake *h)
{
    (void)pthread_mutex_lock(&all->lock);
    if (h->queue != NULL) {
        dequeue(h);
        all->unfinished--;
    }
    while (h->running > 0)
        (void)pthread_cond_wait(&all->step_done, &all->lock);
    (void)pthread_mutex_unlock(&all->lock);
}

uint64_t rpc_handshakes_wait_ms(struct rpc_handshakes *all, uint64_t now_ms)
{
    uint64_t oldest_ms = now_ms;

    (void)pthread_mutex_lock(&all->lock);
    if (all->begun != NULL)
        oldest_ms = MIN(oldest_ms, all->begun->prev->submitted_ms); /* the tail */
    if (all->new != NULL)
        oldest_ms = MIN(oldest_ms, all->new->prev->submitted_ms);
    (void)pthread_mutex_unlock(&all->lock);
    return now_ms - oldest_ms;
}
