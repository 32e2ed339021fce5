/* ctl ui: which requests its HTTP server answers, over a real socket, and where it listens. */
#include "ctl/ui/web.h"

#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/text.h"
#include "ctl/api/http/idle_tracker.h"
#include "ctl/api/http/listeners.h"
#include "ctl/ui/listen.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/unit.h"

#define TOKEN "0123456789abcdef0123456789abcdef0123456789abcdef"
#define HOST "Host: localhost:9000\r\n"
#define AUTH "Authorization: Bearer " TOKEN "\r\n"

static struct arena arena;
static struct fake k;
static struct ui_guard guard;
static struct ui_socket at;
static struct ui_web *web;
static _Atomic int handled, streams;

static int echo(struct api_request *r, struct api_answer *a, struct err *e)
{
    handled++;
    if (strcmp(r->names.items[0], "bad") == 0)
        return err_relay(e, ERR_INVALID, REASON(NONE), "that is bad");
    return api_answer_json(a, 200, json_pack("{ss}", "name", r->names.items[0]));
}

static const struct ui_route routes[] = { { "GET", "/api/things/*", false, echo },
                                          { "POST", "/api/things/*/change", true, echo },
                                          { 0 } };

static struct client *take_client(void *ctx, struct err *e)
{
    (void)e;
    return fake_client(ctx);
}

static void give_client(void *ctx, struct client *c, bool broken)
{
    (void)ctx;
    (void)broken;
    client_close(c);
}

static ssize_t read_endless(struct api_stream *s, void *data, size_t size)
{
    (void)s;
    memset(data, 'x', size);
    return (ssize_t)size;
}

static void free_endless(struct api_stream *s)
{
    (void)s;
    streams--;
}

static struct api_stream *open_state(void *ctx)
{
    static struct api_stream endless = { .read = read_endless, .free = free_endless };

    (void)ctx;
    streams++;
    return &endless;
}

static void start(bool write)
{
    struct err e = { 0 };

    guard = (struct ui_guard){ .token = TOKEN, .write = write };
    handled = 0;
    ck_assert_int_eq(ui_listen(&arena, "127.0.0.1:0", false, &at, &e), 0);
    const struct ui_web_options o = { .fd = at.fd,
                                      .guard = &guard,
                                      .routes = routes,
                                      .take_client = take_client,
                                      .give_client = give_client,
                                      .open_state = open_state,
                                      .ctx = &k };

    web = ui_web_start(&o, &e);
    ck_assert_ptr_nonnull(web);
}

static void teardown(void)
{
    if (web != NULL)
        ui_web_stop(TAKE_PTR(web));
    fake_deinit(&k);
    arena_deinit(&arena);
}

static int send_request(const char *line, const char *headers, const char *body)
{
    const struct sockaddr_in to = { .sin_family = AF_INET,
                                    .sin_port = htons((uint16_t)at.port),
                                    .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    const char *text =
        arena_printf(&arena, "%s HTTP/1.1\r\n%sConnection: close\r\nContent-Length: %zu\r\n\r\n%s",
                     line, headers, strlen(body), body);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(connect(fd, (const struct sockaddr *)&to, sizeof(to)), 0);
    ck_assert_int_eq(send(fd, text, strlen(text), MSG_NOSIGNAL), (ssize_t)strlen(text));
    return fd;
}

static const char *ask(const char *line, const char *headers, const char *body)
{
    CLEANUP_CLOSE int fd = send_request(line, headers, body);
    struct buf answer;
    struct err e = { 0 };

    buf_init(&answer, 1 << 20);
    ck_assert_int_ge(buf_read_all(&answer, fd, &e), 0);
    const char *text = arena_strdup(&arena, buf_str(&answer));

    buf_deinit(&answer);
    return text;
}

static const struct {
    const char *line, *headers;
    bool write;
    const char *status, *text;
} requests[] = {
    { "GET /?token=x", HOST "Sec-Fetch-Site: cross-site\r\n", false, "200", "text/html" },
    { "GET /token.js", "Host: [::1]:1\r\n", false, "200", "text/javascript" },
    { "GET /../ui.h", HOST, false, "404", "not found" },
    { "POST /", HOST, false, "404", "not found" },
    { "GET /", "Host: other.example\r\n", false, "403", "host name" },
    { "GET /", "Host: localhost.other.example:80\r\n", false, "403", "host name" },
    { "GET /", "Host: 127.0.0.1.other.example\r\n", false, "403", "host name" },
    { "GET /", "Host: localhost:1@other.example\r\n", false, "403", "host name" },
    { "GET /", "Host: [::1\r\n", false, "403", "host name" },
    { "GET /api/things/a%20b", HOST AUTH, false, "200", "{\"name\":\"a b\"}" },
    { "GET /api/things/bad", HOST AUTH, false, "400", "{\"message\":\"that is bad\"}" },
    { "GET /api/things/a", HOST, false, "401", "token" },
    { "GET /api/state", HOST, false, "401", "token" },
    { "GET /api/things/a?token=" TOKEN, HOST, false, "401", "token" },
    { "GET /v1.41/api/things/a", HOST, false, "404", "not found" },
    { "GET /api/things/a", HOST "Authorization: Bearer " TOKEN "0\r\n", false, "401", "token" },
    { "GET /api/things/a",
      HOST "Authorization: Bearer 0123456789abcdef0123456789abcdef0123456789abcdee\r\n", false,
      "401", "token" },
    { "GET /api/things/a", HOST AUTH "Origin: http://localhost:9000\r\n", false, "200", "name" },
    { "GET /api/things/a", HOST AUTH "Origin: http://localhost:9001\r\n", false, "403", "origins" },
    { "GET /api/things/a", HOST AUTH "Origin: null\r\n", false, "403", "origins" },
    { "GET /api/things/a", HOST AUTH "Sec-Fetch-Site: same-site\r\n", false, "403", "origins" },
    { "GET /api/things", HOST AUTH, false, "404", "not found" },
    { "POST /api/things/a/change", HOST AUTH, false, "403", "--write" },
    { "POST /api/things/a/change", HOST, true, "401", "token" },
    { "GET /api/things/a/change", HOST AUTH, true, "405", "Allow: POST" },
    { "POST /api/things/a/change", HOST AUTH, true, "200", "name" },
};

FIXTURE(NULL, teardown);

TEST_LOOP(requests_are_guarded, 0, ARRAY_LEN(requests))
{
    start(requests[_i].write);
    const char *answer = ask(requests[_i].line, requests[_i].headers, "");

    ck_assert_msg(strncmp(answer + strlen("HTTP/1.1 "), requests[_i].status, 3) == 0, "%.200s",
                  answer);
    ck_assert_ptr_nonnull(strstr(answer, requests[_i].text));
    ck_assert_ptr_nonnull(strstr(answer, "Content-Security-Policy: default-src 'none';"));
    ck_assert_ptr_null(strstr(answer, "Set-Cookie"));
    if (strcmp(requests[_i].status, "400") > 0)
        ck_assert_int_eq(handled, 0);
}

TEST(a_large_body_is_refused)
{
    char *body = arena_alloc(&arena, UI_BODY_BYTES_MAX + 2);

    start(true);
    memset(body, ' ', UI_BODY_BYTES_MAX + 1);
    ck_assert_ptr_nonnull(strstr(ask("POST /api/things/a/change", HOST AUTH, body), " 413 "));
    ck_assert_int_eq(handled, 0);
}

TEST(a_page_that_does_not_read_is_dropped)
{
    char first;

    start(false);
    CLEANUP_CLOSE int fd = send_request("GET /api/state", HOST AUTH, "");

    ck_assert_int_eq(recv(fd, &first, 1, 0), 1);
    (void)usleep(100000);
    while (streams > 0) {
        (void)idle_tracker_end_late(clock_wall_ns() + (IDLE_REQUEST_S_MAX + 1) * TEXT_NS_PER_S);
        (void)usleep(10000);
    }
}

TEST(with_tls_only_addresses_and_given_names_are_accepted)
{
    struct ui_guard g = { .tls = true };
    struct ui_headers h = { .host = "UI.example:8377", .origin = "" };
    struct err e = { 0 };

    ck_assert_int_eq(ui_guard_origin(&g, &h, &e), -ERR_PERMISSION);
    strings_add(&arena, &g.names, "ui.example");
    ck_assert_int_eq(ui_guard_origin(&g, &h, &e), 0);
    h.origin = "http://ui.example:8377";
    ck_assert_int_eq(ui_guard_origin(&g, &h, &e), -ERR_PERMISSION);
    h = (struct ui_headers){ .host = "192.0.2.1", .origin = "https://192.0.2.1" };
    ck_assert_int_eq(ui_guard_origin(&g, &h, &e), 0);
}

TEST(other_addresses_need_tls)
{
    static const char *const refused[] = { "0.0.0.0:0", ":0",   "[::]:0",
                                           "[::1",      "::1:", "127.0.0.1:65536" };
    struct err e = { 0 };

    for (size_t i = 0; i < ARRAY_LEN(refused); i++)
        ck_assert_int_eq(ui_listen(&arena, refused[i], false, &at, &e), -ERR_INVALID);
}

/* Passes a listening socket as systemd does, and lets the page take it. */
static int take_from_systemd(const char *name, bool tls)
{
    struct listener given;
    int saved = dup(SD_LISTEN_FDS_START);

    ck_assert_int_eq(listener_open(&given, name, false, NULL), 0);
    ck_assert_int_eq(dup2(given.fd, SD_LISTEN_FDS_START), SD_LISTEN_FDS_START);
    ck_assert_int_eq(setenv("LISTEN_PID", arena_printf(&arena, "%d", getpid()), 1), 0);
    ck_assert_int_eq(setenv("LISTEN_FDS", "1", 1), 0);
    int rc = ui_listen(&arena, "", tls, &at, NULL);

    (void)close(SD_LISTEN_FDS_START);
    if (given.fd != SD_LISTEN_FDS_START)
        (void)close(given.fd);
    (void)dup2(saved, SD_LISTEN_FDS_START); /* fails if it was not open */
    mem_cleanup_close(&saved);
    listeners_close(&given, 1);
    return rc;
}

TEST(a_socket_from_systemd_is_checked_like_an_address)
{
    ck_assert_int_eq(take_from_systemd("tcp://127.0.0.2:0", false), 0);
    ck_assert_int_eq(at.fd, SD_LISTEN_FDS_START);
    ck_assert_str_eq(at.host, "127.0.0.2");
    ck_assert_uint_ne(at.port, 0);
    ck_assert_int_eq(take_from_systemd("tcp://0.0.0.0:0", false), -ERR_INVALID);
    ck_assert_int_eq(take_from_systemd("tcp://0.0.0.0:0", true), 0);
    ck_assert_str_eq(at.host, "");
    const char *path = arena_printf(&arena, "unix:///tmp/skep-ui-%d.sock", getpid());

    ck_assert_int_eq(take_from_systemd(path, true), -ERR_INVALID);
}

TEST(only_the_default_port_gives_way)
{
    struct ui_socket first, second;

    ck_assert_int_eq(ui_listen(&arena, "", false, &first, NULL), 0);
    ck_assert_int_eq(ui_listen(&arena, "", false, &second, NULL), 0);
    ck_assert_uint_gt(second.port, first.port);
    ck_assert_int_eq(ui_listen(&arena, arena_printf(&arena, "%u", first.port), false, &at, NULL),
                     -ERR_BUSY);
    (void)close(first.fd);
    (void)close(second.fd);
}

TEST(only_post_routes_write)
{
    for (const struct ui_route *r = ui_routes; r->method != NULL; r++) {
        ck_assert_msg(strncmp(r->path, "/api/", 5) == 0, "%s", r->path);
        ck_assert_msg(!r->writes || strcmp(r->method, "POST") == 0, "%s", r->path);
    }
}
