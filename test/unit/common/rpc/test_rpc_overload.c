/* A client, a server and the server's inbox for agents have separate loops here, so that each can
 * be too busy to run. Time passes only when a test says so. */
#include <unistd.h>

#include "common/rpc/rpc_conn.h"
#include "common/rpc/rpc_keepalive.h"
#include "common/rpc/rpc_unread.h"
#include "test/lib/pki.h"
#include "test/lib/unit.h"

enum { PERIOD_MS = 2, SLOTS = 16, ANSWER_BYTES = 60 << 10 };

static _Atomic uint64_t time_ms = 1000;

uint64_t test_time_ms(void) __asm__("__wrap_clock_now_ms");
uint64_t test_time_ms(void)
{
    return time_ms;
}

static struct pki cluster;
static struct tls_context *tls;
static struct loop *client_loop, *server_loop, *agents_loop;
static struct rpc *client_rpc, *server_rpc;
static struct rpc_client *client;
static struct rpc_server *server;
static struct rpc_call *held[SLOTS];
static unsigned held_count, beat_count, open_count, busy_count;
static struct err e;

static const struct rpc_request beat = { .method = SKEP__METHOD__METHOD_RAFT,
                                         .deadline_ms = 60000 };
static const struct rpc_request watch = { .method = SKEP__METHOD__METHOD_WATCH,
                                          .deadline_ms = 60000 };

static void handler(void *ctx, struct rpc_call *call, const struct rpc_peer *peer,
                    const Skep__Request *req)
{
    (void)ctx, (void)peer;
    if (req->method == watch.method) {
        held[held_count++] = call;
        return;
    }
    beat_count++;
    rpc_reply(call, NULL);
}

static void on_done(void *ctx, int rc, const Skep__Response *response, const struct err *why)
{
    (void)ctx, (void)response;
    ck_assert_msg(rc == 0 || rc == -ERR_BUSY || rc == -ERR_CANCELED, "%s", why->message);
    busy_count += rc == -ERR_BUSY;
    open_count--;
}

static void iterate(struct loop *l)
{
    ck_assert_int_eq(loop_run_once(l, 1, &e), 0);
}

static void pass_periods(uint64_t periods)
{
    time_ms += periods * PERIOD_MS;
}

static struct rpc_server_stats stats(void)
{
    struct rpc_server_stats s;

    rpc_server_stats(server, &s);
    return s;
}

/* Returns when the call has been answered or is held. */
static void call(const struct rpc_request *r)
{
    ck_assert_int_eq(rpc_call_start(client, r, on_done, NULL, &e), 0);
    open_count++;
    while (open_count > held_count) {
        iterate(client_loop);
        iterate(server_loop);
        iterate(agents_loop);
    }
}

static struct rpc_client *new_client(void)
{
    CLEANUP_FREE char *url = xasprintf("tls+tcp://127.0.0.1:%u", rpc_server_port(server));

    return rpc_client_new(client_rpc, &(struct rpc_client_options){ .url = url, .tls = tls }, &e);
}

static void setup(void)
{
    held_count = busy_count = 0;
    cluster = pki_new(1000);
    tls = pki_context(&cluster, pki_id(1), TLS_ROLE_MANAGER);
    client_loop = loop_new(&e);
    server_loop = loop_new(&e);
    client_rpc = rpc_new(client_loop, &e);
    server_rpc = rpc_new(server_loop, &e);
    agents_loop = loop_new(&e);
    inbox_free(server_rpc->inbox);
    server_rpc->inbox = inbox_new(agents_loop, RPC_INBOX_RECORDS_MAX, &e);
    const struct rpc_listen_options o = { .url = "tls+tcp://127.0.0.1:0",
                                          .tls = tls,
                                          .message_bytes_max = RPC_LARGE_BYTES,
                                          .slot_count = SLOTS,
                                          .handler = handler };

    server = rpc_listen(server_rpc, &o, &e);
    client = new_client();
    call(&beat);
    beat_count = 0;
}

static void teardown(void)
{
    rpc_client_free(client);
    rpc_server_free(server);
    rpc_free(client_rpc);
    rpc_free(server_rpc);
    loop_free(client_loop);
    loop_free(server_loop);
    loop_free(agents_loop);
    tls_context_free(tls);
    pki_free(&cluster);
}

FIXTURE(setup, teardown);

static void expect_copies(unsigned count)
{
    while (beat_count < count) {
        pass_periods(RPC_KEEPALIVE_REPEAT_PERIODS);
        for (unsigned before = beat_count; beat_count == before;)
            iterate(server_loop);
    }
}

static void expect_no_copy(void)
{
    beat_count = 0;
    (void)usleep(100 * 1000); /* gives the thread a chance to send one */
    call(&beat);
    ck_assert_uint_eq(beat_count, 1);
}

TEST(heartbeats_continue_for_a_while_when_the_loop_stalls)
{
    rpc_client_keep_alive(client, &beat, PERIOD_MS);
    expect_copies(2);
    pass_periods(RPC_KEEPALIVE_PERIODS_MAX);
    expect_no_copy();
}

TEST(a_heartbeat_at_the_end_of_a_long_iteration_is_repeated)
{
    pass_periods(RPC_KEEPALIVE_PERIODS_MAX);
    rpc_client_keep_alive(client, &beat, PERIOD_MS);
    expect_copies(1);
}

TEST(heartbeats_end_when_a_running_loop_sends_no_more)
{
    rpc_client_keep_alive(client, &beat, PERIOD_MS);
    pass_periods(RPC_KEEPALIVE_CANCEL_PERIODS);
    iterate(client_loop);
    pass_periods(RPC_KEEPALIVE_REPEAT_PERIODS);
    expect_no_copy();
}

TEST(a_late_server_closes_silent_connections_only_when_it_has_caught_up)
{
    struct rpc_client *second = new_client();

    ck_assert_int_eq(rpc_unread_start(server_rpc, &e), 0);
    ck_assert_int_eq(rpc_call_start(second, &beat, on_done, NULL, &e), 0);
    open_count++;
    for (uint64_t accepted = stats().accepted; stats().accepted == accepted;) {
        iterate(client_loop);
        iterate(agents_loop);
    }
    const struct rpc_server_stats before = stats();

    for (int sweep = 0; sweep < 20; sweep++) {
        time_ms += RPC_IDLE_MS_MAX;
        iterate(server_loop);
    }
    ck_assert_uint_eq(stats().handshake_count, before.handshake_count);
    ck_assert_uint_eq(stats().connection_count, before.connection_count);
    while (stats().connection_count + stats().handshake_count > 0) {
        time_ms += RPC_IDLE_MS_MAX;
        iterate(server_loop);
        iterate(agents_loop);
    }
    rpc_client_free(second);
}

TEST(a_new_local_connection_does_not_wait_behind_agents)
{
    CLEANUP_FREE char *url = xasprintf("ipc:///tmp/skep-test-overload-%d.sock", (int)getpid());
    const struct rpc_listen_options o = { .url = url, .handler = handler };

    rpc_client_free(client);
    rpc_server_free(server);
    server = rpc_listen(server_rpc, &o, &e);
    client = rpc_client_new(client_rpc, &(struct rpc_client_options){ .url = url }, &e);
    ck_assert_int_eq(rpc_call_start(client, &beat, on_done, NULL, &e), 0);
    open_count++;
    while (open_count > 0) {
        iterate(client_loop);
        iterate(server_loop);
    }
    ck_assert_uint_eq(beat_count, 1);
}

TEST(a_full_server_still_takes_heartbeats)
{
    for (int i = 0; i <= SLOTS; i++)
        call(&watch);
    ck_assert_uint_eq(busy_count, 1);
    call(&beat);
    ck_assert_uint_eq(beat_count, 1);
}

TEST(answers_beyond_the_buffer_are_busy_and_the_connection_stays)
{
    static uint8_t body[ANSWER_BYTES];
    Skep__Response answer = SKEP__RESPONSE__INIT;

    answer.body = (ProtobufCBinaryData){ .data = body, .len = sizeof(body) };
    for (int i = 0; i < SLOTS; i++)
        call(&watch);
    while (held_count > 0)
        rpc_reply_raw(held[--held_count], &answer);
    call(&beat);
    ck_assert_uint_gt(busy_count, 0);
    ck_assert_uint_lt(busy_count, SLOTS);
}
