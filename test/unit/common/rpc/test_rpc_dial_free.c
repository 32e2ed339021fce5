/* A dial can be given up at any moment, also while one of nng's threads is completing it. */
#include "common/rpc/rpc_dial.h"

#include <arpa/inet.h>
#include <dlfcn.h>
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "test/lib/unit.h"

enum { NAP_US = 200, ROUNDS = 300, STEP_US = 40 };

static atomic_bool napping;

/* Sleeps in real time, because the naps only vary the order of the threads. */
static void nap(unsigned us)
{
    (void)clock_nanosleep(CLOCK_MONOTONIC, 0, &(struct timespec){ .tv_nsec = us * 1000L }, NULL);
}

/* Makes the other threads sleep wherever the scheduler could interrupt them between two locks. */
int pthread_mutex_unlock(pthread_mutex_t *mutex)
{
    int (*unlock)(pthread_mutex_t *) = dlsym(RTLD_NEXT, "pthread_mutex_unlock");
    int rc = unlock(mutex);

    if (napping && gettid() != getpid())
        nap(NAP_US);
    return rc;
}

static void on_dialed(void *ctx, nng_stream *stream, const struct err *why)
{
    (void)ctx, (void)stream, (void)why;
    ck_abort_msg("a dial that was freed has called back");
}

TEST(a_dial_can_be_freed_at_any_moment)
{
    struct err e;
    struct loop *l = loop_new(&e);
    struct rpc *rpc = rpc_new(l, &e);
    /* The socket does not listen, so the kernel refuses each attempt at once. */
    CLEANUP_CLOSE int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t size = sizeof(at);

    ck_assert_int_eq(bind(fd, (struct sockaddr *)&at, size), 0);
    ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&at, &size), 0);
    CLEANUP_FREE char *url = xasprintf("tcp://127.0.0.1:%u", ntohs(at.sin_port));

    napping = true;
    for (unsigned i = 0; i < ROUNDS; i++) {
        struct rpc_dial *d = rpc_dial_new(rpc, url, on_dialed, NULL, &e);

        ck_assert_ptr_nonnull(d);
        rpc_dial_start(d);
        nap(i * STEP_US);
        rpc_dial_free(d);
        ck_assert_int_eq(loop_run_once(l, 0, &e), 0);
    }
    napping = false;
    rpc_free(rpc);
    loop_free(l);
}
