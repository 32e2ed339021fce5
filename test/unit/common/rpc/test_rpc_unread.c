/* rpc_unread_ms() covers each queue in which input can wait. */
#include "common/rpc/rpc_unread.h"

#include <netinet/in.h>
#include <stdatomic.h>
#include <unistd.h>

#include "common/rpc/rpc_conn.h"
#include "test/lib/pki.h"
#include "test/lib/unit.h"

static struct loop *l;
static struct loop *inbox_loop; /* input stays in the inbox while only l runs */
static struct rpc *rpc;
static struct err e;

static void iterate(void)
{
    ck_assert_int_eq(loop_run_once(l, 10, &e), 0);
    ck_assert_int_eq(loop_run_once(inbox_loop, 0, &e), 0);
}

static uint64_t handled_ms(void)
{
    for (;;) { /* both readings must be of the same millisecond */
        uint64_t now_ms = loop_now_ms(l);
        uint64_t unread_ms = rpc_unread_ms(rpc);

        if (loop_now_ms(l) == now_ms)
            return now_ms - unread_ms;
    }
}

static void catch_up(void)
{
    for (uint64_t now_ms = loop_now_ms(l); handled_ms() <= now_ms;)
        iterate();
}

static void setup(void)
{
    l = loop_new(&e);
    rpc = rpc_new(l, &e);
    inbox_loop = loop_new(&e);
    inbox_free(rpc->inbox);
    rpc->inbox = inbox_new(inbox_loop, RPC_INBOX_RECORDS_MAX, &e);
    ck_assert_msg(rpc_unread_start(rpc, &e) == 0, "%s", e.message);
    catch_up();
    while (rpc_unread_ms(rpc) < RPC_PROBE_MS / 2) /* begins between two probes */
        iterate();
}

static void teardown(void)
{
    rpc_free(rpc);
    loop_free(inbox_loop);
    loop_free(l);
}

FIXTURE(setup, teardown);

TEST(input_in_the_inbox_is_unread)
{
    uint64_t began_ms = loop_now_ms(l);

    while (loop_now_ms(l) < began_ms + 3 * (uint64_t)RPC_PROBE_MS)
        ck_assert_int_eq(loop_run_once(l, 10, &e), 0);
    ck_assert_uint_le(handled_ms(), began_ms);
    catch_up();
}

static atomic_bool starving;

static void occupy_thread(void *arg)
{
    (void)arg;
    while (starving)
        (void)usleep(50000);
}

TEST(input_is_unread_while_the_reading_threads_are_starved)
{
    nng_aio *jobs[256]; /* more than nng has threads */
    uint64_t began_ms = loop_now_ms(l);

    starving = true;
    for (size_t i = 0; i < ARRAY_LEN(jobs); i++) {
        ck_assert_int_eq(nng_aio_alloc(&jobs[i], occupy_thread, NULL), 0);
        ck_assert(nng_aio_begin(jobs[i]));
        nng_aio_finish(jobs[i], 0);
    }
    while (loop_now_ms(l) < began_ms + 3 * (uint64_t)RPC_PROBE_MS)
        iterate();
    starving = false;
    ck_assert_uint_le(handled_ms(), began_ms);
    catch_up();
    for (size_t i = 0; i < ARRAY_LEN(jobs); i++)
        nng_aio_free(jobs[i]);
}

/* Sends nothing, so that no handshake has a step to wait with. */
static void connect_and_close(uint16_t port)
{
    CLEANUP_CLOSE int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    const struct sockaddr_in to = { .sin_family = AF_INET,
                                    .sin_port = htons(port),
                                    .sin_addr = { htonl(INADDR_LOOPBACK) } };

    ck_assert_int_ge(fd, 0);
    (void)connect(fd, (const struct sockaddr *)&to,
                  sizeof(to)); /* the kernel's queue may be full */
}

TEST(connections_wait_until_the_listener_has_caught_up)
{
    struct pki pki = pki_new(1);
    const struct rpc_listen_options o = { .url = "tls+tcp://127.0.0.1:0",
                                          .tls = pki_context(&pki, pki_id(1), TLS_ROLE_MANAGER) };
    struct rpc_server *server = rpc_listen(rpc, &o, &e);

    ck_assert_ptr_nonnull(server);
    ck_assert_uint_eq(rpc_handshake_wait_ms(rpc), 0);
    for (int i = 0; i < 2000 && rpc_handshake_wait_ms(rpc) == 0; i++) {
        connect_and_close(rpc_server_port(server));
        iterate();
    }
    ck_assert_uint_gt(rpc_handshake_wait_ms(rpc), 0);
    while (rpc_handshake_wait_ms(rpc) > 0)
        iterate();
    rpc_server_free(server);
    tls_context_free(o.tls);
    pki_free(&pki);
}
