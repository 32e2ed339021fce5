#include "ctl/client/http.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/mem.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/unit.h"

/* Port 4781 is open to whoever reaches it: nothing that a stranger sends, or leaves out, costs more
 * than one short-lived process. */

static int ends[2]; /* ours, the one that is read */

static void connect_both(void)
{
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
}

static void say(const void *text, size_t size)
{
    ck_assert_int_eq(write(ends[0], text, size), (ssize_t)size);
}

static void hang_up(void)
{
    (void)close(ends[0]);
    (void)close(ends[1]);
}

static const struct {
    const char *why, *request;
    int status;
} requests[] = {
    { "Prometheus", "GET /metrics HTTP/1.1\r\nHost: m1:4781\r\nAccept: */*\r\n\r\n", 200 },
    { "a browser", "GET / HTTP/1.1\r\n\r\n", 200 },
    { "parameters", "GET /metrics?name[]=skep_tasks HTTP/1.0\r\n\r\n", 200 },
    { "bare newlines", "GET /metrics HTTP/1.0\n\n", 200 },
    { "a longer path", "GET /metrics/x HTTP/1.1\r\n\r\n", 404 },
    { "a shorter path", "GET /metric HTTP/1.1\r\n\r\n", 404 },
    { "another file", "GET /../etc/passwd HTTP/1.1\r\n\r\n", 404 },
    { "a write", "POST /metrics HTTP/1.1\r\nContent-Length: 4\r\n\r\nabcd", 405 },
    { "methods have a case", "get /metrics HTTP/1.1\r\n\r\n", 405 },
    { "a proxy's form", "GET http://x/metrics HTTP/1.1\r\n\r\n", 400 },
    { "no version", "GET /metrics\r\n\r\n", 400 },
    { "another protocol", "SSH-2.0-OpenSSH_9.2\r\n\r\n", 400 },
    { "HTTP/2", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 400 },
    { "the version is on another line", "GET /metrics\r\n HTTP/1.1\r\n\r\n", 400 },
    { "two blanks", "GET  /metrics HTTP/1.1\r\n\r\n", 400 },
    { "nothing at all", "\r\n\r\n", 400 },
    { "it hangs up early", "GET /metrics HTTP/1.1\r\nHost:", 400 },
    { "it says nothing", "", 400 },
};
TEST_LOOP(only_a_get_of_the_path_is_answered, 0, ARRAY_LEN(requests))
{
    connect_both();
    say(requests[_i].request, strlen(requests[_i].request));
    ck_assert_int_eq(shutdown(ends[0], SHUT_WR), 0);
    ck_assert_msg((int)http_receive(ends[1], 60000, "/metrics") == requests[_i].status, "%s",
                  requests[_i].why);
    hang_up();
}

TEST(a_head_without_end_is_cut_off)
{
    static char junk[2 * HTTP_HEAD_BYTES_MAX];

    memset(junk, 'a', sizeof(junk));
    connect_both();
    say("GET / HTTP/1.1\r\n", 16);
    say(junk, sizeof(junk));
    ck_assert_int_eq(http_receive(ends[1], 60000, "/metrics"), HTTP_HEAD_TOO_LARGE);
    hang_up();

    memset(junk, 0, sizeof(junk)); /* where text functions stop */
    connect_both();
    say(junk, sizeof(junk));
    ck_assert_int_eq(http_receive(ends[1], 60000, "/metrics"), HTTP_HEAD_TOO_LARGE);
    hang_up();
}

TEST(a_slow_head_runs_out_of_time)
{
    connect_both();
    say("GET /metrics HTTP/1.1\r\n", 23);
    ck_assert_int_eq(http_receive(ends[1], 20, "/metrics"), HTTP_TIMEOUT);
    hang_up();
}

/* ---- the command ---- */

/* What `ctl metrics --http` answers to a request on standard input. */
static struct result scrape(struct fake *k, const char *request)
{
    int input = dup(STDIN_FILENO);

    connect_both();
    say(request, strlen(request));
    ck_assert_int_eq(dup2(ends[1], STDIN_FILENO), STDIN_FILENO);
    struct result r = fake_run(k, (const char *const[]){ "metrics", "--http", NULL });
    ck_assert_int_eq(dup2(input, STDIN_FILENO), STDIN_FILENO);
    (void)close(input);
    hang_up();
    return r;
}

TEST(prometheus_gets_the_managers_figures)
{
    struct fake k = { 0 };
    struct result r = scrape(&k, "GET /metrics HTTP/1.1\r\n\r\n");

    ck_assert_int_eq(r.status, 0);
    ck_assert_str_eq(r.out, "HTTP/1.1 200 OK\r\n"
                            "Content-Type: text/plain; version=0.0.4; charset=utf-8\r\n"
                            "Allow: GET\r\n"
                            "Connection: close\r\n"
                            "\r\n" FAKE_METRICS);
    result_free(&r);
    r = fake_run(&k, (const char *const[]){ "metrics", NULL });
    ck_assert_str_eq(r.out, FAKE_METRICS);
    result_free(&r);
    fake_deinit(&k);
}

TEST(a_manager_that_is_gone_is_unavailable)
{
    struct result r = scrape(NULL, "GET /metrics HTTP/1.1\r\n\r\n");

    ck_assert_int_eq(r.status, 1);
    ck_assert_int_eq(strncmp(r.out, "HTTP/1.1 503 Service Unavailable\r\n", 34), 0);
    ck_assert_str_ne(r.err, "");
    result_free(&r);
}

TEST(other_requests_do_not_reach_the_manager)
{
    struct fake k = { .silent = true };
    struct result r = scrape(&k, "DELETE /metrics HTTP/1.1\r\n\r\n");

    ck_assert_int_eq(r.status, 0);
    ck_assert_int_eq(strncmp(r.out, "HTTP/1.1 405 Method Not Allowed\r\n", 33), 0);
    ck_assert_uint_eq(k.held_count, 0);
    result_free(&r);
    fake_deinit(&k);
}
