/* Streams between two workers, over real TLS on the loopback interface. */
#include "agentd/transfer/transfer.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/hash.h"
#include "test/lib/transfer_rig.h"
#include "test/lib/unit.h"

enum { SOURCE = 1, TARGET = 2, OTHER = 3, CHUNK = 64 << 10, PATIENT_MS = 60 * 1000 };

static struct pki pki;
static struct transfer_options options;
static struct transfer *source, *target;
static struct rig_grant grant;
static struct transfer_offer *offer;
static struct transfer_stream *served, *opened;
static int port_fd;
static struct err e;

static void setup(void)
{
    pki = pki_new(1);
    options = (struct transfer_options){ .loop = loop_new(&e),
                                         .connect_ms = PATIENT_MS,
                                         .silence_ms = PATIENT_MS };
    port_fd = transfer_rig_port(&options.port);
    transfer_rig_grant(&grant, "g1", SOURCE, TARGET);
    source = target = NULL;
    served = opened = NULL;
    offer = NULL;
}

static void teardown(void)
{
    transfer_close(served);
    transfer_close(opened);
    transfer_withdraw(offer);
    transfer_free(source);
    transfer_free(target);
    loop_free(options.loop);
    pki_free(&pki);
    (void)close(port_fd);
}

static void turn(void)
{
    ck_assert_int_eq(loop_run_once(options.loop, 5, &e), 0);
}

static void on_accept(void *ctx, struct transfer_stream *s)
{
    (void)ctx;
    transfer_close(served);
    served = s;
}

static void start_source(void)
{
    source = transfer_rig_node(&pki, SOURCE, &options);
    offer = transfer_offer(source, &grant.grant, on_accept, NULL, &e);
    ck_assert_msg(offer != NULL, "%s", e.message);
}

static void start_target(const struct pki *p, uint64_t node, const struct rig_grant *g)
{
    target = transfer_rig_node(p, node, &options);
    opened = transfer_open(target, &g->grant, &e);
    ck_assert_msg(opened != NULL, "%s", e.message);
}

static void connect_both(void)
{
    start_source();
    start_target(&pki, TARGET, &grant);
    while (served == NULL)
        turn();
}

/* Returns the number of bytes before the end of the stream. */
static size_t read_to_end(struct transfer_stream *s)
{
    static char chunk[CHUNK];

    for (size_t total = 0;;) {
        ssize_t n = recv(transfer_fd(s), chunk, sizeof(chunk), MSG_DONTWAIT);

        if (n == 0)
            return total;
        if (n > 0)
            total += (size_t)n;
        else
            turn();
    }
}

static void expect_break(struct transfer_stream *s, const char *text)
{
    (void)read_to_end(s);
    ck_assert_int_lt(transfer_error(s, &e), 0);
    ck_assert_msg(strstr(e.message, text) != NULL, "%s", e.message);
}

static uint8_t byte_at(size_t offset)
{
    return (uint8_t)(hash_u64(offset / 1000, 0) + offset);
}

static void send_and_compare(struct transfer_stream *from, struct transfer_stream *to, size_t total)
{
    static uint8_t chunk[CHUNK];
    size_t sent = 0, received = 0, wrong = 0;

    for (ssize_t n = -1; n != 0;) {
        size_t size = MIN(total - sent, 1 + sent * 7 % CHUNK);

        for (size_t i = 0; i < size; i++)
            chunk[i] = byte_at(sent + i);
        n = send(transfer_fd(from), chunk, size, MSG_DONTWAIT | MSG_NOSIGNAL);
        sent += n > 0 ? (size_t)n : 0;
        if (sent == total)
            (void)shutdown(transfer_fd(from), SHUT_WR);
        bool stuck = n <= 0;
        n = recv(transfer_fd(to), chunk, sizeof(chunk), MSG_DONTWAIT);
        for (ssize_t i = 0; i < n; i++)
            wrong += chunk[i] != byte_at(received++);
        if (stuck && n < 0)
            turn();
    }
    ck_assert_uint_eq(wrong, 0);
    ck_assert_uint_eq(received, total);
    ck_assert_int_eq(transfer_error(to, &e), 0);
}

/* Writes until nothing has been taken for a while. Returns the number of bytes. */
static size_t fill(struct transfer_stream *s, size_t limit)
{
    static const char chunk[CHUNK];
    size_t total = 0;

    for (int refused = 0; refused < 40 && total < limit;) {
        ssize_t n = send(transfer_fd(s), chunk, sizeof(chunk), MSG_DONTWAIT | MSG_NOSIGNAL);

        refused = n > 0 ? 0 : refused + 1;
        total += n > 0 ? (size_t)n : 0;
        if (n <= 0)
            turn();
    }
    return total;
}

FIXTURE(setup, teardown);

TEST(each_direction_carries_its_bytes_and_ends_on_its_own)
{
    connect_both();
    send_and_compare(opened, served, 300 * 1000);
    send_and_compare(served, opened, 3 * 1000 * 1000);
}

TEST(a_slow_reader_stops_the_writer_and_a_close_loses_nothing)
{
    enum { LIMIT = 128 << 20 };

    connect_both();
    size_t written = fill(served, LIMIT);
    ck_assert_uint_lt(written, LIMIT);
    transfer_close(TAKE_PTR(served));
    ck_assert_uint_eq(read_to_end(opened), written);
    ck_assert_int_eq(transfer_error(opened, &e), 0);
}

TEST(the_target_waits_for_a_late_offer)
{
    start_target(&pki, TARGET, &grant);
    for (int i = 0; i < 20; i++)
        turn();
    start_source();
    while (served == NULL)
        turn();
    send_and_compare(served, opened, 10);
}

TEST_LOOP(only_the_granted_pair_of_nodes_connects, 0, 4)
{
    static const struct {
        const char *id;
        uint64_t source, target;
        bool other_cluster;
        const char *error;
    } cases[] = {
        { "g2", SOURCE, TARGET, false, "does not offer this transfer" },
        { "g1", SOURCE, OTHER, false, "does not offer this transfer" },
        { "g1", OTHER, TARGET, false, ", not node " },
        { "g1", SOURCE, TARGET, true, "not signed by our root CA" },
    };
    struct pki other = pki_new(2);
    struct rig_grant wrong;

    start_source();
    options.connect_ms = 1;
    transfer_rig_grant(&wrong, cases[_i].id, cases[_i].source, cases[_i].target);
    start_target(cases[_i].other_cluster ? &other : &pki, cases[_i].target, &wrong);
    expect_break(opened, cases[_i].error);
    ck_assert_ptr_null(served);
    pki_free(&other);
}

TEST(withdrawing_breaks_the_streams_and_closes_the_port)
{
    connect_both();
    transfer_withdraw(TAKE_PTR(offer));
    expect_break(served, "no longer allowed");
    expect_break(opened, "127.0.0.1");
    ck_assert_int_eq(listen(port_fd, 1), 0);
}

TEST(an_aborted_stream_does_not_look_complete)
{
    connect_both();
    send_and_compare(opened, served, 1);
    transfer_abort(served);
    transfer_close(TAKE_PTR(served));
    expect_break(opened, "was lost");
}

TEST(a_port_in_use_fails_only_the_offer)
{
    ck_assert_int_eq(listen(port_fd, 1), 0);
    source = transfer_rig_node(&pki, SOURCE, &options);
    ck_assert_ptr_null(transfer_offer(source, &grant.grant, on_accept, NULL, &e));
    ck_assert_ptr_nonnull(strstr(e.message, "--transfer-port"));
    ck_assert_int_eq(shutdown(port_fd, SHUT_RDWR), 0);
    offer = transfer_offer(source, &grant.grant, on_accept, NULL, &e);
    ck_assert_ptr_nonnull(offer);
}

TEST_LOOP(a_peer_that_dies_or_stalls_breaks_the_stream, 0, 2)
{
    options.silence_ms = _i == 0 ? PATIENT_MS : 5000;
    pid_t pid = fork();

    if (pid == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        options.loop = loop_new(&e);
        options.silence_ms = PATIENT_MS;
        start_source();
        while (served == NULL)
            turn();
        (void)send(transfer_fd(served), "x", 1, 0);
        for (;;)
            turn();
    }
    start_target(&pki, TARGET, &grant);
    while (recv(transfer_fd(opened), &(char){ 0 }, 1, MSG_PEEK | MSG_DONTWAIT) <= 0 &&
           transfer_error(opened, NULL) == 0)
        turn();
    ck_assert_int_eq(kill(pid, _i == 0 ? SIGKILL : SIGSTOP), 0);
    expect_break(opened, _i == 0 ? "was lost" : "has not answered for 5s");
    (void)kill(pid, SIGKILL);
    (void)waitpid(pid, NULL, 0);
}

TEST(a_quiet_peer_is_alive_until_the_idle_limit)
{
    start_source();
    options.silence_ms = 4000;
    options.idle_ms = 5000;
    start_target(&pki, TARGET, &grant);
    expect_break(opened, "no progress for 5s");
}

TEST(grants_and_the_number_of_streams_are_checked)
{
    static const char *const bad[] = { "", "host", "127.0.0.1:0", "127.0.0.1:70000", "[", "[]:1" };
    struct transfer_stream *streams[TRANSFER_STREAMS_MAX];
    char address[32];

    target = transfer_rig_node(&pki, TARGET, &options);
    ck_assert_ptr_null(transfer_open(target, NULL, &e));
    ck_assert_ptr_null(transfer_offer(target, &grant.grant, on_accept, NULL, &e));
    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        grant.grant.source_address = (char *)bad[i];
        ck_assert_ptr_null(transfer_open(target, &grant.grant, &e));
        ck_assert_int_eq(e.code, ERR_INVALID);
    }
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", options.port);
    grant.grant.source_address = address;
    for (size_t i = 0; i < ARRAY_LEN(streams); i++) {
        streams[i] = transfer_open(target, &grant.grant, &e);
        ck_assert_ptr_nonnull(streams[i]);
    }
    ck_assert_ptr_null(transfer_open(target, &grant.grant, &e));
    ck_assert_int_eq(e.code, ERR_BUSY);
    transfer_set_tls(target, NULL);
    for (size_t i = 0; i < ARRAY_LEN(streams); i++) {
        expect_break(streams[i], "left the cluster");
        transfer_close(streams[i]);
    }
}
