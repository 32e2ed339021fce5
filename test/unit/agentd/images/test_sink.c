/* The registry that takes files from an engine's push. The requests wait before it starts. */
#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#define ZLIB_CONST
#include <zlib.h>

#include "agentd/images/sharing/internal.h"
#include "common/fd.h"
#include "test/lib/unit.h"

/* sha256sum of "abc", of "a" and of "{}" */
#define ID "44136fa355b3678a1146ad16f7e8649e94fb4fc21fe77e8310c060f61caaff8a"
#define ABC "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"
#define A "ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb"

struct push {
    struct host host;
    struct sink_options o;
    struct export x;
    uint16_t port;
    int engine, clients[8];
    size_t client_count;
    struct err e;
};

/* The layers above the lowest are wanted, and one of them occurs twice. */
static void push_init(struct push *p)
{
    int pair[2];

    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair), 0);
    *p = (struct push){
        .host.state_dir = "/tmp",
        .x = { .fd = -1, .config = BUF_INIT(100), .layer_count = 4, .first_layer = 1 },
        .engine = pair[0]
    };
    p->o = (struct sink_options){
        .host = &p->host,
        .listener = sink_listen(&p->port, NULL),
        .goal = SINK_LAYERS,
        .call = pair[1],
        .id = "sha256:" ID,
        .upload_bytes = 1000,
        .silence_ms = 5000,
        .layers = json_pack("[ssss]", "sha256:low", "sha256:" ABC, "sha256:" A, "sha256:" ABC),
        .bytes_max = 100000,
        .limit_ms = 60000,
    };
    ck_assert_int_ge(p->o.listener, 0);
}

static void push_deinit(struct push *p)
{
    while (p->client_count > 0)
        (void)close(p->clients[--p->client_count]);
    (void)close(p->engine);
    (void)close(p->o.call);
    (void)close(p->o.listener);
    json_decref((json_t *)p->o.layers);
    export_deinit(&p->x);
}

static int request(struct push *p, const char *text)
{
    const struct sockaddr_in at = { .sin_family = AF_INET,
                                    .sin_port = htons(p->port),
                                    .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    ck_assert_int_eq(connect(fd, (const struct sockaddr *)&at, sizeof(at)), 0);
    ck_assert(fd_send_all(fd, text, strlen(text)));
    p->clients[p->client_count++] = fd;
    return fd;
}

static int upload(struct push *p, const char *layer, size_t size)
{
    uint8_t packed[2048];
    z_stream z = { .next_in = (const Bytef *)layer,
                   .avail_in = (uInt)size,
                   .next_out = packed,
                   .avail_out = sizeof(packed) };

    ck_assert_int_eq(deflateInit2(&z, 6, Z_DEFLATED, MAX_WBITS + 16, 8, Z_DEFAULT_STRATEGY), Z_OK);
    ck_assert_int_eq(deflate(&z, Z_FINISH), Z_STREAM_END);
    int fd =
        request(p, "PATCH /v2/x/blobs/uploads/1 HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n");

    ck_assert_int_gt(dprintf(fd, "%lx\r\n", z.total_out), 0);
    ck_assert(fd_send_all(fd, packed, z.total_out));
    ck_assert_int_gt(dprintf(fd, "\r\n0\r\n\r\n"), 0);
    (void)deflateEnd(&z);
    return fd;
}

static void assert_status(int fd, const char *want)
{
    char text[sizeof("HTTP/1.1 200")] = "";

    ck_assert_int_gt(fd_read(fd, text, sizeof(text) - 1), 0);
    ck_assert_str_eq(text + strlen("HTTP/1.1 "), want);
}

TEST(the_wanted_layers_are_found_by_their_content)
{
    static const char *const want[] = { "", "abc", "a", "abc" };
    struct push p;

    push_init(&p);
    int tls = request(&p, "\x16\x03\x01");
    int unknown = request(&p, "HEAD /v2/x/blobs/sha256:" A " HTTP/1.1\r\nHost: x\r\n\r\n");
    int put = request(&p, "PUT /v2/x/1?digest=sha256%3A" A " HTTP/1.1\r\nHost: x\r\n\r\n");
    int known = request(&p, "HEAD /v2/x/blobs/sha256:" A " HTTP/1.1\r\nHost: x\r\n\r\n");

    (void)request(&p, "PATCH / HTTP/1.1\r\nContent-Length: 999\r\n\r\nno gzip, and no end");
    int wanted = upload(&p, "a", 1), lower = upload(&p, "abd", 3);

    upload(&p, "abc", 3);
    ck_assert_msg(sink_serve(&p.o, &p.x, &p.e) == 0, "%s", p.e.message);
    for (size_t i = 0; i < ARRAY_LEN(want); i++) {
        char text[4] = "";

        ck_assert_uint_eq(p.x.layers[i].size, strlen(want[i]));
        ck_assert_int_eq(export_read(&p.x, p.x.layers[i].offset, text, strlen(want[i]), NULL), 0);
        ck_assert_str_eq(text, want[i]);
    }
    assert_status(tls, "400");
    assert_status(unknown, "404");
    assert_status(put, "201");
    assert_status(known, "200");
    assert_status(wanted, "202");
    ck_assert_int_eq(fd_read(lower, &p.port, 1), 0);
    ck_assert_int_eq(fd_read(p.engine, &p.port, 1), 0); /* the push was ended */
    push_deinit(&p);
}

TEST(the_configuration_is_the_upload_with_the_id_of_the_image)
{
    struct push p;

    push_init(&p);
    p.o.goal = SINK_CONFIG;
    int layer = request(&p, "HEAD /v2/x/blobs/sha256:" A " HTTP/1.1\r\nHost: x\r\n\r\n");
    int config = request(&p, "HEAD /v2/x/blobs/sha256:" ID " HTTP/1.1\r\nHost: x\r\n\r\n");
    int manifest = request(&p, "PUT /v2/x/manifests/latest HTTP/1.1\r\nHost: x\r\n\r\n");
    int lower = upload(&p, "abd", 3);

    upload(&p, "a", 1);
    (void)request(&p, "PATCH / HTTP/1.1\r\nContent-Length: 3\r\n\r\n{ }");
    (void)request(&p, "PATCH / HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}");
    ck_assert_msg(sink_serve(&p.o, &p.x, &p.e) == 0, "%s", p.e.message);
    ck_assert_str_eq(buf_str(&p.x.config), "{}");
    ck_assert_uint_eq(p.x.layers[1].size, 0);
    ck_assert_uint_eq(p.x.layers[2].size, 1);
    assert_status(layer, "200");
    assert_status(config, "404");
    assert_status(manifest, "400");
    assert_status(lower, "202");
    push_deinit(&p);
}

static const struct {
    const char *second;
    enum sink_goal goal;
    int want;
} large_uploads[] = {
    { "low", SINK_CONFIG, -ERR_BUSY },
    { "ba7816bf8f01", SINK_CONFIG, -ERR_UNSUPPORTED },
    { "ca978112ca1b", SINK_CONFIG, -ERR_IO }, /* the same layer counts once */
    { "low", SINK_LAYERS, -ERR_IO },          /* that upload is not waited for */
};

TEST_LOOP(a_push_ends_when_the_engine_begins_to_compress_too_much, 0, ARRAY_LEN(large_uploads))
{
    const char *const ids[] = { "ca978112ca1b", large_uploads[_i].second };
    struct push p;

    push_init(&p);
    p.o.goal = large_uploads[_i].goal;
    for (size_t i = 0; i < ARRAY_LEN(ids); i++)
        ck_assert_int_gt(
            dprintf(p.engine, "{\"progressDetail\":{\"total\":600},\"id\":\"%s\"}\r\n", ids[i]), 0);
    ck_assert_int_eq(shutdown(p.engine, SHUT_WR), 0);
    ck_assert_int_eq(sink_serve(&p.o, &p.x, &p.e), large_uploads[_i].want);
    push_deinit(&p);
}

TEST(a_port_is_used_again_unless_it_is_taken)
{
    uint16_t first = 0;
    int fd = sink_listen(&first, NULL);
    uint16_t second = first, third = first;
    CLEANUP_CLOSE int other = sink_listen(&second, NULL);

    ck_assert_int_ge(other, 0);
    ck_assert_uint_ne(second, first);
    ck_assert_int_eq(close(fd), 0);
    CLEANUP_CLOSE int again = sink_listen(&third, NULL);

    ck_assert_int_ge(again, 0);
    ck_assert_uint_eq(third, first);
}

TEST(an_upload_cannot_fill_the_disk)
{
    static const char zeros[1 << 20];
    struct push p;

    push_init(&p);
    upload(&p, zeros, sizeof(zeros));
    ck_assert_int_eq(sink_serve(&p.o, &p.x, &p.e), -ERR_TOO_BIG);
    ck_assert_int_le(lseek(p.x.fd, 0, SEEK_END), p.o.bytes_max);
    push_deinit(&p);
}

TEST(a_push_has_a_time_limit)
{
    struct push p;

    push_init(&p);
    p.o.limit_ms = 10;
    upload(&p, "a", 1);
    ck_assert_int_eq(sink_serve(&p.o, &p.x, &p.e), -ERR_TIMEOUT);
    ck_assert_str_eq(p.e.message, "the engine's push is too slow");
    push_deinit(&p);
}

TEST(tags_are_remembered_until_the_engine_has_removed_them)
{
    const struct host h = { .engine_socket = "/dev/null/none" };
    struct pushes pushes = { .lock = PTHREAD_MUTEX_INITIALIZER, .has_tags = true };

    export_tidy(&h, &pushes);
    ck_assert(pushes.has_tags);
    ck_assert(export_owns_name("127.0.0.1:40000/skep-export:latest"));
    ck_assert(export_owns_name("127.0.0.1:40000/skep-export@sha256:" A));
    ck_assert(!export_owns_name("127.0.0.1:5000/shop:latest"));
    ck_assert(!export_owns_name("example.org:5000/skep-export:latest"));
}

TEST(a_failed_push_gives_its_reason)
{
    struct push p;

    push_init(&p);
    ck_assert_int_gt(dprintf(p.engine, "{\"errorDetail\":{\"message\":\"refused\"}}\r\n"), 0);
    ck_assert_int_eq(sink_serve(&p.o, &p.x, &p.e), -ERR_IO);
    ck_assert_str_eq(p.e.message, "the engine's push has failed: refused");
    push_deinit(&p);
}
