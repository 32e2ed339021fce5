/* An attempt can time out while nng's polling thread is just reporting its failure. */
#include "common/rpc/rpc_dial.h"

#include <arpa/inet.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "test/lib/unit.h"

enum { SETTLE_MS = 200, LONGER_THAN_RETIREMENT_MS = 31 * 1000 };

static atomic_bool holds_next;
static sem_t released;
static unsigned failures;

/* nng calls this after it has taken a refused attempt off its list, and before it reports that. */
int shutdown(int fd, int how)
{
    if (atomic_exchange(&holds_next, false))
        (void)sem_wait(&released);
    return (int)syscall(SYS_shutdown, fd, how);
}

static void on_dialed(void *ctx, nng_stream *stream, const struct err *why)
{
    (void)ctx, (void)why;
    ck_assert_ptr_null(stream);
    failures++;
}

static void run_for(struct loop *l, uint32_t ms)
{
    for (uint64_t end_ms = loop_now_ms(l) + ms; loop_now_ms(l) < end_ms;)
        ck_assert_int_eq(loop_run_once(l, SETTLE_MS, NULL), 0);
}

static void run_until_failures(struct loop *l, unsigned count)
{
    while (failures < count)
        ck_assert_int_eq(loop_run_once(l, SETTLE_MS, NULL), 0);
}

TEST(an_attempt_after_a_timeout_does_not_hang_the_loop_later)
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
    struct rpc_dial *d = rpc_dial_new(rpc, url, on_dialed, NULL, &e);

    ck_assert_int_eq(sem_init(&released, 0, 0), 0);
    holds_next = true;
    rpc_dial_start(d);
    run_until_failures(l, 1);
    ck_assert(!holds_next);
    rpc_dial_start(d);
    run_for(l, SETTLE_MS);
    ck_assert_int_eq(sem_post(&released), 0);
    run_until_failures(l, 2);
    rpc_dial_free(d);

    /* Giving up another dial frees the dialers that were retired long ago. */
    run_for(l, LONGER_THAN_RETIREMENT_MS);
    d = rpc_dial_new(rpc, url, on_dialed, NULL, &e);
    rpc_dial_start(d);
    rpc_dial_free(d);
    rpc_free(rpc);
    loop_free(l);
}
