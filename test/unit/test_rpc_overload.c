/* A client and a server have separate loops here, so that either can be too busy to run. */
#include <unistd.h>

#include "common/clock.h"
#include "common/rpc/rpc_keepalive.h"
#include "test/lib/pki.h"
#include "test/lib/unit.h"

enum { PERIOD_MS = 40, SLOTS = 600, ANSWER_BYTES = 60 << 10 };

static struct pki cluster;
static struct tls_context *tls;
static struct loop *client_loop, *server_loop;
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

static void run_for(struct loop *l, uint64_t periods)
{
    for (uint64_t end_ms = clock_now_ms() + periods * PERIOD_MS; loop_now_ms(l) <= end_ms;)
        iterate(l);
}

/* Returns when the call has been answered or is held. */
static void call(const struct rpc_request *r)
{
    ck_assert_int_eq(rpc_call_start(client, r, on_done, NULL, &e), 0);
    open_count++;
    while (open_count > held_count) {
        iterate(client_loop);
        iterate(server_loop);
    }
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
    const struct rpc_listen_options o = {
        .url = "tls+tcp://127.0.0.1:0", .tls = tls, .slot_count = SLOTS, .handler = handler
    };

    server = rpc_listen(server_rpc, &o, &e);
    CLEANUP_FREE char *url = xasprintf("tls+tcp://127.0.0.1:%u", rpc_server_port(server));

    client = rpc_client_new(client_rpc, &(struct rpc_client_options){ .url = url, .tls = tls }, &e);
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
    tls_context_free(tls);
    pki_free(&cluster);
}

FIXTURE(setup, teardown);

TEST(heartbeats_continue_for_a_while_when_the_loop_stalls)
{
    rpc_client_keep_alive(client, &beat, PERIOD_MS);
    run_for(server_loop, RPC_KEEPALIVE_PERIODS_MAX + 4 * RPC_KEEPALIVE_REPEAT_PERIODS);
    ck_assert_uint_ge(beat_count, 2);
    ck_assert_uint_le(beat_count, RPC_KEEPALIVE_PERIODS_MAX / RPC_KEEPALIVE_REPEAT_PERIODS);
    call(&beat);
}

TEST(heartbeats_end_when_a_running_loop_sends_no_more)
{
    rpc_client_keep_alive(client, &beat, PERIOD_MS);
    run_for(client_loop, RPC_KEEPALIVE_CANCEL_PERIODS);
    call(&beat); /* any earlier copy has then arrived */
    beat_count = 0;
    run_for(server_loop, 2 * (uint64_t)RPC_KEEPALIVE_REPEAT_PERIODS);
    ck_assert_uint_eq(beat_count, 0);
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
