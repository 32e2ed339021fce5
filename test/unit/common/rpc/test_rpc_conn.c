#include "common/rpc/rpc_conn.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/rpc/rpc.h"
#include "test/lib/pki.h"
#include "test/lib/unit.h"

/* What strangers may do to a listener. */
enum { WAIT_MS = 10000 };

static struct pki cluster;
static struct loop *l;
static struct rpc *rpc;
static struct rpc_server *server;
static struct tls_context *server_tls;
static unsigned request_count;
static uint32_t last_deadline_ms;
static char ipc_url[64];
static struct err e;

static struct rpc_call *held[64];
static unsigned held_count;

static void handler(void *ctx, struct rpc_call *call, const struct rpc_peer *peer,
                    const Skep__Request *req)
{
    (void)ctx, (void)peer;
    request_count++;
    last_deadline_ms = req->deadline_ms;
    if (req->method == SKEP__METHOD__METHOD_WATCH)
        held[held_count++] = call;
    else
        rpc_reply(call, NULL);
}

static void listen_on(const char *at, struct tls_context *tls)
{
    struct rpc_listen_options o = { .url = at, .tls = tls, .handler = handler };

    server = rpc_listen(rpc, &o, &e);
    ck_assert_msg(server != NULL, "%s", e.message);
}

static void stop_server(void)
{
    rpc_server_free(server);
    server = NULL;
}

static void make_cluster(void)
{
    cluster = pki_new(1000);
    (void)snprintf(ipc_url, sizeof(ipc_url), "ipc:///tmp/skep-test-conn-%d.sock", (int)getpid());
}

static void drop_cluster(void)
{
    pki_free(&cluster);
}

static void setup(void)
{
    request_count = 0;
    held_count = 0;
    l = loop_new(&e);
    rpc = rpc_new(l, &e);
    ck_assert_msg(rpc != NULL, "%s", e.message);
    server_tls = pki_context(&cluster, pki_id(100), TLS_ROLE_MANAGER);
    listen_on("tls+tcp://127.0.0.1:0", server_tls);
}

static void teardown(void)
{
    stop_server();
    tls_context_free(server_tls);
    rpc_free(rpc);
    loop_free(l);
}

static void on_done(void *ctx, int rc, const Skep__Response *response, const struct err *why)
{
    (void)response, (void)why;
    *(int *)ctx = rc;
}

/* One call of a proper member; its result. */
static int ask(struct tls_context *tls)
{
    char url[64];
    struct rpc_client_options o = { .url = url, .tls = tls };
    struct rpc_request q = { .method = SKEP__METHOD__METHOD_INFO, .deadline_ms = WAIT_MS };
    int rc = 1;

    (void)snprintf(url, sizeof(url), "tls+tcp://127.0.0.1:%u", rpc_server_port(server));
    struct rpc_client *c = rpc_client_new(rpc, &o, &e);
    ck_assert_int_eq(rpc_call_start(c, &q, on_done, &rc, &e), 0);
    while (rc == 1)
        ck_assert_int_eq(loop_run_once(l, 20, &e), 0);
    rpc_client_free(c);
    return rc;
}

/* One of the thousands of messages that have arrived; the threads that receive have time meanwhile.
 * The last ones take several seconds together, in case such a thread stalls. */
static void on_agent(void *ctx, void *arg)
{
    uint32_t *waiting = ctx;

    (void)arg;
    (void)usleep(*waiting > 30 * INBOX_BATCH_MAX ? 100 : 1000);
    --*waiting;
}

FILE_FIXTURE(make_cluster, drop_cluster);
FIXTURE(setup, teardown);

/* Or a leader whom all agents tell something at once would miss that the others still follow it. */
TEST(managers_do_not_wait_behind_agents)
{
    struct tls_context *tls = pki_context(&cluster, pki_id(1), TLS_ROLE_MANAGER);
    char url[64];
    struct rpc_client_options o = { .url = url, .tls = tls };
    struct rpc_request q = { .method = SKEP__METHOD__METHOD_INFO, .deadline_ms = 60000 };
    uint32_t waiting = 60 * INBOX_BATCH_MAX;

    (void)snprintf(url, sizeof(url), "tls+tcp://127.0.0.1:%u", rpc_server_port(server));
    struct rpc_client *c = rpc_client_new(rpc, &o, &e);
    for (int i = 0; i < 2; i++) { /* the first call connects */
        int rc = 1;

        for (uint32_t k = i > 0 ? waiting : 0; k > 0; k--)
            inbox_post(rpc->inbox, on_agent, &waiting, NULL);
        ck_assert_int_eq(rpc_call_start(c, &q, on_done, &rc, &e), 0);
        while (rc == 1)
            ck_assert_int_eq(loop_run_once(l, 20, &e), 0);
        ck_assert_int_eq(rc, 0);
    }
    ck_assert_uint_gt(waiting, 0);
    ck_assert_uint_eq(inbox_cancel(rpc->inbox, &waiting), waiting);
    rpc_client_free(c);
    tls_context_free(tls);
}

static atomic_bool stalling;
static atomic_uint stalled_count;

/* A handshake reads the clock when it verifies a certificate. This one keeps it there. */
static int64_t stalling_clock(void)
{
    if (stalling && gettid() != getpid())
        stalled_count++;
    while (stalling && gettid() != getpid())
        (void)usleep(1000);
    return clock_wall_ns();
}

static void start_info(struct rpc_client *c, int *rc)
{
    struct rpc_request q = { .method = SKEP__METHOD__METHOD_INFO, .deadline_ms = WAIT_MS };

    *rc = 1;
    ck_assert_int_eq(rpc_call_start(c, &q, on_done, rc, &e), 0);
}

/* Or a leader would miss its followers' answers while thousands of agents connect. */
TEST(calls_do_not_wait_behind_handshakes)
{
    enum { NEWCOMERS = 32, CALLS = 200 }; /* nng has at most 16 threads */
    CLEANUP_FREE char *pem = pki_node(&cluster, pki_id(100), TLS_ROLE_MANAGER);
    struct tls_context_options slow = { .root_ca_pem = cluster.root_pem,
                                        .node_pem = pem,
                                        .wall_now = stalling_clock };
    struct tls_context *own = tls_context_new(&slow, &e);
    struct tls_context *tls[] = { pki_context(&cluster, pki_id(1), TLS_ROLE_MANAGER),
                                  pki_context(&cluster, pki_id(2), TLS_ROLE_WORKER) };
    struct rpc_listen_options listener = {
        .url = "tls+tcp://127.0.0.1:0", .tls = own, .handler = handler, .handshake_ms_max = 600000
    };
    struct rpc *of_clients = rpc_new(l, &e);
    struct rpc_client *clients[1 + NEWCOMERS];
    int results[1 + NEWCOMERS] = { 0 };
    char url[64];

    stop_server();
    server = rpc_listen(rpc, &listener, &e);
    (void)snprintf(url, sizeof(url), "tls+tcp://127.0.0.1:%u", rpc_server_port(server));
    for (int i = 0; i <= NEWCOMERS; i++)
        clients[i] = rpc_client_new(
            of_clients, &(struct rpc_client_options){ .url = url, .tls = tls[i > 0] }, &e);
    for (int done = 0; done < CALLS && results[0] == 0; done += stalled_count > 0) {
        for (int i = 0; i <= (stalling ? NEWCOMERS : 0); i++) {
            if (results[i] != 1)
                start_info(clients[i], &results[i]);
        }
        while (results[0] == 1)
            ck_assert_int_eq(loop_run_once(l, 20, &e), 0);
        stalling = true; /* the first call has connected */
    }
    stalling = false;
    ck_assert_int_eq(results[0], 0);
    for (int i = 0; i <= NEWCOMERS; i++)
        rpc_client_free(clients[i]);
    rpc_free(of_clients);
    tls_context_free(own);
    tls_context_free(tls[0]);
    tls_context_free(tls[1]);
}

static int raw_connect(const char *source, int flags)
{
    struct sockaddr_in from = { .sin_family = AF_INET }, to = { .sin_family = AF_INET };
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | flags, 0);

    ck_assert_int_eq(inet_pton(AF_INET, source, &from.sin_addr), 1);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&from, sizeof(from)), 0);
    ck_assert_int_eq(inet_pton(AF_INET, "127.0.0.1", &to.sin_addr), 1);
    to.sin_port = htons(rpc_server_port(server));
    ck_assert(connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0 || errno == EINPROGRESS);
    return fd;
}

static void wait_closed(int fd, const char *why)
{
    uint64_t end_ms = clock_now_ms() + WAIT_MS;
    char waste[4096];
    ssize_t got = -1;

    while (clock_now_ms() < end_ms) {
        ck_assert_int_eq(loop_run_once(l, 10, &e), 0);
        got = recv(fd, waste, sizeof(waste), MSG_DONTWAIT);
        if (got == 0 || (got < 0 && errno != EAGAIN))
            break;
    }
    ck_assert_msg(got == 0 || (got < 0 && errno == ECONNRESET), "%s: still open", why);
    (void)close(fd);
}

/* Silence and foreign protocols before the handshake. */
TEST(handshake_has_a_deadline)
{
    struct rpc_listen_options o = { .url = "tls+tcp://127.0.0.1:0",
                                    .tls = server_tls,
                                    .handshake_ms_max = 100,
                                    .handler = handler };

    stop_server();
    server = rpc_listen(rpc, &o, &e);
    wait_closed(raw_connect("127.0.0.1", 0), "silence");
    int fd = raw_connect("127.0.0.1", 0);
    ck_assert_int_eq(write(fd, "\x16\x03\x01", 3), 3);
    wait_closed(fd, "a third of a record header");
    fd = raw_connect("127.0.0.1", 0);
    static const char http[] = "GET / HTTP/1.1\r\nHost: x\r\n\r\n";
    ck_assert_int_eq(write(fd, http, sizeof(http) - 1), (ssize_t)sizeof(http) - 1);
    wait_closed(fd, "HTTP");
}

/* One source opens more connections than there is room for; others still get through. */
TEST(half_open_flood_keeps_nobody_out)
{
    enum { FLOOD = RPC_HANDSHAKES_MAX + 100 };
    struct tls_context *tls = pki_context(&cluster, pki_id(5), TLS_ROLE_WORKER);
    struct rpc_listen_options o = { .url = "tls+tcp://127.0.0.1:0",
                                    .tls = server_tls,
                                    .handshake_ms_max = 60000, /* longer than all this takes */
                                    .handler = handler };
    struct rpc_server_stats stats;
    int fds[FLOOD];

    stop_server();
    server = rpc_listen(rpc, &o, &e);
    ck_assert_msg(server != NULL, "%s", e.message);
    for (int i = 0; i < FLOOD; i++) {
        fds[i] = raw_connect("127.0.0.2", SOCK_NONBLOCK);
        ck_assert_int_eq(loop_run_once(l, 1, &e), 0);
    }
    do {
        ck_assert_int_eq(loop_run_once(l, 10, &e), 0);
        rpc_server_stats(server, &stats);
    } while (stats.accepted < FLOOD);
    ck_assert_uint_eq(stats.handshake_count, RPC_HANDSHAKES_MAX);
    ck_assert_int_eq(ask(tls), 0);
    for (int i = 0; i < FLOOD; i++)
        (void)close(fds[i]);
    tls_context_free(tls);
}

#define PREFACE "SKEP\0\0\0\1"

static const struct bytes_case {
    const char *why;
    const char *bytes;
    size_t size, repeat;
} bytes_cases[] = {
    { "another protocol", "GET / HT", 8, 1 },
    { "another version", "SKEP\0\0\0\2", 8, 1 },
    { "an empty request", PREFACE "\0\0\0\0\0\0\0\1\1\0\0\0", 20, 1 },
    { "the greatest length", PREFACE "\377\377\377\377\0\0\0\1\1\0\0\0", 20, 1 },
    { "a length beyond the limit", PREFACE "\0\100\0\1\0\0\0\1\1\0\0\0", 20, 1 },
    { "an unknown kind", PREFACE "\0\0\0\0\0\0\0\1\11\0\0\0", 20, 1 },
    { "reserved bytes", PREFACE "\0\0\0\0\0\0\0\1\4\0\0\1", 20, 1 },
    { "a ping with a body", PREFACE "\0\0\0\1\0\0\0\1\4\0\0\0x", 21, 1 },
    { "an answer nobody asked for", PREFACE "\0\0\0\1\0\0\0\1\2\0\0\0x", 21, 1 },
    { "a request of noise", PREFACE "\0\0\0\4\0\0\0\1\1\0\0\0\377\377\377\377", 24, 1 },
};

/* To the local socket, where bytes reach the framing without TLS. */
static int connect_plain(void)
{
    struct sockaddr_un to = { .sun_family = AF_UNIX };
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

    stop_server();
    listen_on(ipc_url, NULL);
    (void)snprintf(to.sun_path, sizeof(to.sun_path), "%s", ipc_url + strlen("ipc://"));
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&to, sizeof(to)), 0);
    return fd;
}

TEST_LOOP(malformed_frames_close_the_connection, 0, ARRAY_LEN(bytes_cases))
{
    const struct bytes_case *c = &bytes_cases[_i];
    int fd = connect_plain();

    ck_assert_int_eq(write(fd, c->bytes, c->size), (ssize_t)c->size);
    wait_closed(fd, c->why);
    ck_assert_uint_eq(request_count, 0);
}

TEST(ping_flood_closes_the_connection)
{
    static const char ping[12] = { 0, 0, 0, 0, 0, 0, 0, 0, RPC_FRAME_PING };
    int fd = connect_plain();

    ck_assert_int_eq(write(fd, PREFACE, 8), 8);
    for (int i = 0; i < 100; i++)
        ck_assert_int_eq(write(fd, ping, sizeof(ping)), (ssize_t)sizeof(ping));
    wait_closed(fd, "pings");
}

/* Whoever passes a call on takes over its deadline, which must be one. */
TEST(no_call_waits_for_ever)
{
    static const char call[] = PREFACE "\0\0\0\10\0\0\0\1\1\0\0\0\x08\x04\x10\377\377\377\377\17";
    int fd = connect_plain();

    ck_assert_int_eq(write(fd, call, sizeof(call) - 1), (ssize_t)sizeof(call) - 1);
    while (request_count == 0)
        ck_assert_int_eq(loop_run_once(l, 20, &e), 0);
    ck_assert_uint_eq(last_deadline_ms, RPC_DEADLINE_MS_MAX);
    (void)close(fd);
}

/* However many calls come at once: timers and others have their turn in between. */
TEST(a_flood_of_calls_takes_turns)
{
    static const char call[] = "\0\0\0\4\0\0\0\1\1\0\0\0\x08\x04\x10\x64"; /* INFO, 100 ms */
    enum { CALLS = 1000, CALL_BYTES = sizeof(call) - 1 };
    char flood[8 + CALLS * CALL_BYTES] = PREFACE;

    for (size_t i = 0; i < CALLS; i++)
        memcpy(flood + 8 + i * CALL_BYTES, call, CALL_BYTES);
    int fd = connect_plain();
    ck_assert_int_eq(write(fd, flood, sizeof(flood)), (ssize_t)sizeof(flood));
    for (unsigned before = 0; request_count < CALLS; before = request_count) {
        ck_assert_int_eq(loop_run_once(l, 20, &e), 0);
        ck_assert_uint_le(request_count - before, 4 * RPC_FRAMES_PER_TURN);
    }
    (void)close(fd);
}

/* Without a certificate (the enrolment port), one address gets only so many connections. */
TEST(strangers_are_limited)
{
    char *pem = pki_node(&cluster, pki_id(100), TLS_ROLE_MANAGER);
    struct tls_context_options so = { .check = TLS_CHECK_SERVER,
                                      .root_ca_pem = cluster.root_pem,
                                      .node_pem = pem };
    struct tls_context_options co = { .check = TLS_CHECK_NONE };
    struct tls_context *door = tls_context_new(&so, &e), *none = tls_context_new(&co, &e);
    enum { MANY = RPC_STRANGERS_PER_SOURCE + 2 };
    struct rpc_client *c[MANY];
    int rc[MANY], refused = 0;
    char url[64];
    struct rpc_client_options o = { .url = url, .tls = none };
    struct rpc_request q = { .method = SKEP__METHOD__METHOD_INFO, .deadline_ms = WAIT_MS };

    stop_server();
    listen_on("tls+tcp://127.0.0.1:0", door);
    (void)snprintf(url, sizeof(url), "tls+tcp://127.0.0.1:%u", rpc_server_port(server));
    for (int i = 0; i < MANY; i++) {
        c[i] = rpc_client_new(rpc, &o, &e);
        rc[i] = 1;
        ck_assert_int_eq(rpc_call_start(c[i], &q, on_done, &rc[i], &e), 0);
        while (rc[i] == 1)
            ck_assert_int_eq(loop_run_once(l, 20, &e), 0);
        refused += rc[i] == -ERR_UNAVAILABLE;
    }
    ck_assert_int_eq(refused, MANY - RPC_STRANGERS_PER_SOURCE);
    for (int i = 0; i < MANY; i++)
        rpc_client_free(c[i]);
    stop_server();
    tls_context_free(door);
    tls_context_free(none);
    free(pem);
}

/* With all places taken, whoever has most of them gives way, not whoever comes. */
TEST(one_member_keeps_nobody_out)
{
    enum { PLACES = 20 };
    struct rpc_listen_options o = { .url = "tls+tcp://127.0.0.1:0",
                                    .tls = server_tls,
                                    .connection_count = PLACES,
                                    .handler = handler };
    struct tls_context *greedy = pki_context(&cluster, pki_id(5), TLS_ROLE_WORKER);
    struct tls_context *other = pki_context(&cluster, pki_id(6), TLS_ROLE_MANAGER);
    struct rpc_request q = { .method = SKEP__METHOD__METHOD_INFO, .deadline_ms = WAIT_MS };
    struct rpc_client *c[PLACES + 1];
    struct rpc_server_stats stats;
    char url[64];
    struct rpc_client_options co = { .url = url, .tls = greedy };

    stop_server();
    server = rpc_listen(rpc, &o, &e);
    (void)snprintf(url, sizeof(url), "tls+tcp://127.0.0.1:%u", rpc_server_port(server));
    for (int i = 0; i <= PLACES; i++) {
        int rc = 1;

        c[i] = rpc_client_new(rpc, &co, &e);
        ck_assert_int_eq(rpc_call_start(c[i], &q, on_done, &rc, &e), 0);
        while (rc == 1)
            ck_assert_int_eq(loop_run_once(l, 20, &e), 0);
        ck_assert_int_eq(rc, i < PLACES ? 0 : -ERR_UNAVAILABLE);
    }
    ck_assert_int_eq(ask(other), 0);
    rpc_server_stats(server, &stats);
    ck_assert_uint_le(stats.connection_count, PLACES);
    for (int i = 0; i <= PLACES; i++)
        rpc_client_free(c[i]);
    tls_context_free(greedy);
    tls_context_free(other);
}

/* Calls that wait hold memory: big ones only a few at a time. */
TEST(held_requests_are_limited)
{
    enum { CALLS = 6, SIZE = RPC_MESSAGE_BYTES_MAX - 4096 };
    struct tls_context *tls = pki_context(&cluster, pki_id(5), TLS_ROLE_WORKER);
    uint8_t *big = xcalloc(1, SIZE);
    ProtobufCBinaryData raw = { .len = SIZE, .data = big };
    struct rpc_request q = { .method = SKEP__METHOD__METHOD_WATCH,
                             .raw_body = &raw,
                             .deadline_ms = 10 * WAIT_MS };
    char url[64];
    struct rpc_client_options o = { .url = url, .tls = tls };
    int rc[CALLS];

    (void)snprintf(url, sizeof(url), "tls+tcp://127.0.0.1:%u", rpc_server_port(server));
    struct rpc_client *c = rpc_client_new(rpc, &o, &e);
    for (unsigned i = 0; i < CALLS; i++) {
        rc[i] = 1;
        ck_assert_int_eq(rpc_call_start(c, &q, on_done, &rc[i], &e), 0);
        while (rc[i] == 1 && held_count == i)
            ck_assert_int_eq(loop_run_once(l, 20, &e), 0);
        ck_assert_int_eq(rc[i], i < RPC_UNSENT_MESSAGES_MAX ? 1 : -ERR_BUSY);
        if (rc[i] == -ERR_BUSY)
            break;
    }
    rpc_reply(held[0], NULL);
    while (rc[0] == 1)
        ck_assert_int_eq(loop_run_once(l, 20, &e), 0);
    ck_assert_int_eq(rc[0], 0);
    rpc_client_free(c);
    tls_context_free(tls);
    free(big);
}

/* More connections give a worker no more memory: what is too much is refused before it is taken in,
 * and the connection goes on. A manager speaks for many. */
TEST_LOOP(connections_share_what_a_node_may_hold, 0, 2)
{
    enum { CONNECTIONS = RPC_MESSAGES_PER_NODE + 1, SIZE = RPC_MESSAGE_BYTES_MAX - 4096 };
    static const enum tls_role roles[] = { TLS_ROLE_WORKER, TLS_ROLE_MANAGER };
    struct tls_context *tls = pki_context(&cluster, pki_id(5), roles[_i]);
    uint8_t *big = xcalloc(1, SIZE);
    ProtobufCBinaryData raw = { .len = SIZE, .data = big };
    struct rpc_request q = { .method = SKEP__METHOD__METHOD_WATCH,
                             .raw_body = &raw,
                             .deadline_ms = 10 * WAIT_MS };
    struct rpc_client *c[CONNECTIONS];
    struct rpc_server_stats stats;
    char url[64];
    struct rpc_client_options o = { .url = url, .tls = tls };
    int rc[CONNECTIONS + 1];

    (void)snprintf(url, sizeof(url), "tls+tcp://127.0.0.1:%u", rpc_server_port(server));
    for (unsigned i = 0; i < CONNECTIONS; i++) {
        c[i] = rpc_client_new(rpc, &o, &e);
        rc[i] = 1;
        ck_assert_int_eq(rpc_call_start(c[i], &q, on_done, &rc[i], &e), 0);
        while (rc[i] == 1 && held_count == i)
            ck_assert_int_eq(loop_run_once(l, 20, &e), 0);
    }
    ck_assert_int_eq(rc[0], 1);
    ck_assert_int_eq(rc[CONNECTIONS - 1], roles[_i] == TLS_ROLE_WORKER ? -ERR_BUSY : 1);
    rpc_server_stats(server, &stats);
    ck_assert_uint_eq(stats.over_share, roles[_i] == TLS_ROLE_WORKER);
    q = (struct rpc_request){ .method = SKEP__METHOD__METHOD_INFO, .deadline_ms = 10 * WAIT_MS };
    rc[CONNECTIONS] = 1;
    ck_assert_int_eq(rpc_call_start(c[CONNECTIONS - 1], &q, on_done, &rc[CONNECTIONS], &e), 0);
    while (rc[CONNECTIONS] == 1)
        ck_assert_int_eq(loop_run_once(l, 20, &e), 0);
    ck_assert_int_eq(rc[CONNECTIONS], 0);
    for (unsigned i = 0; i < CONNECTIONS; i++)
        rpc_client_free(c[i]);
    tls_context_free(tls);
    free(big);
}
