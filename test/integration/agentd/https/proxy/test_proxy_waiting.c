/* Tests with the real HAProxy how requests wait for a service's next task. */
#include "test/lib/unit.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "agentd/https/core/config.h"
#include "agentd/https/proxy/driver.h"
#include "common/clock.h"
#include "common/fd.h"
#include "common/message.h"
#include "common/model/proxy_reason.h"
#include "test/lib/proxy_rig.h"

FILE_NEEDS("root ip /usr/sbin/haproxy node");

#define GET "GET / HTTP/1.1\r\nHost: a.test\r\n\r\n"
#define POST "POST / HTTP/1.1\r\nHost: a.test\r\nContent-Length: 5\r\n\r\nhello"
#define UPGRADE                                                                                    \
    "GET / HTTP/1.1\r\nHost: a.test\r\nConnection: upgrade\r\nUpgrade: "                           \
    "websocket\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
#define REQUEST(...) proxy_rig_request(&rig.arena, &(struct proxy_request){ .url = __VA_ARGS__ })
#define HAS(text, part)                                                                            \
    do {                                                                                           \
        const char *text_ = (text);                                                                \
        ck_assert_msg(strstr(text_, part) != NULL, "\"%s\" is not in: %s", part, text_);           \
    } while (0)

enum { NO_TASK = 0, SILENT_TASK = 9 }; /* nothing listens at 127.0.1.9 */

static struct proxy_rig rig;
static Skep__ProxyService *web;
static struct request_reader *reader;

static void start_rig(void)
{
    struct rlimit files;

    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &files), 0);
    files.rlim_cur = files.rlim_max;
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &files), 0);
    EXPECT(proxy_rig_init(&rig), "the proxy cannot run here");
}

static void end_rig(void)
{
    proxy_rig_deinit(&rig);
}

/* Gives `web` this task, and says whether its successor is on its way. */
static void set_web(uint8_t task, bool awaited)
{
    rig.backend_count = 1;
    if (task != NO_TASK)
        (void)proxy_rig_task(&rig, web, task);
    if (awaited)
        rig.backends[rig.backend_count++] =
            (struct proxy_backend){ .service_id = web->id, .awaited = true };
    ck_assert_str_eq(proxy_rig_apply(&rig)->error, "");
}

static void setup(void)
{
    proxy_rig_clear(&rig);
    (void)proxy_rig_service(&rig, "b.test:8000", 3);
    web = proxy_rig_service(&rig, "a.test:8000,a.test/rpc:9000", 1);
    web->https->sticky = true;
    (void)proxy_rig_certificate(&rig, "a.test,b.test");
    set_web(1, false);
    Skep__LogSubscription *m = MESSAGE_NEW(&rig.arena, log_subscription);

    m->requests = MESSAGE_NEW(&rig.arena, request_selector);
    m->follow = true;
    reader = request_reader_new(rig.options.requests, m, 0);
}

static void teardown(void)
{
    request_reader_free(reader);
}

FILE_FIXTURE(start_rig, end_rig);
FIXTURE(setup, teardown);

static const char *ask(const char *command)
{
    struct haproxy h = { .folder = arena_printf(&rig.arena, "%s/proxy", rig.dir) };

    return haproxy_ask(&h, &rig.arena, PROXY_ADMIN_SOCKET, command);
}

/* Only a waiting request stays without a backend. */
static void await_waiting(size_t count)
{
    for (size_t found = 0; found < count; proxy_rig_turn(&rig)) {
        found = 0;
        for (const char *at = ask("show sess"); (at = strstr(at, "fe=web be=<NONE>")) != NULL; at++)
            found++;
    }
}

static CURL *send_request(const char *text)
{
    CURL *client = proxy_rig_connect("https://a.test");

    ck_assert(proxy_rig_exchange(client, text, ""));
    return client;
}

static void expect(CURL *client, const char *text)
{
    ck_assert_msg(proxy_rig_exchange(client, "", text), "no \"%s\"", text);
    curl_easy_cleanup(client);
}

/* Returns "STATUS REASON" of the next request for the path in the log. */
static const char *logged(const char *path)
{
    ProtobufCAllocator allocator = message_arena_allocator(&rig.arena);

    for (;; proxy_rig_turn(&rig)) {
        const Skep__LogPublishEntry *entry = request_reader_next(reader, &rig.arena);
        const Skep__LoggedRequest *r =
            entry != NULL && !entry->is_stderr
                ? skep__logged_request__unpack(&allocator, entry->data.len, entry->data.data)
                : NULL;

        if (r != NULL && strcmp(r->path, path) == 0)
            return arena_printf(&rig.arena, "%s %u %s", r->route, r->status,
                                proxy_reason_code(r->reason));
    }
}

struct call {
    struct proxy_request request;
    struct arena arena;
    const char *answer;
    pthread_t thread;
};

static void *make_call(void *ctx)
{
    struct call *c = ctx;

    c->answer = proxy_rig_request(&c->arena, &c->request);
    return NULL;
}

static void start_call(struct call *c)
{
    ck_assert_int_eq(pthread_create(&c->thread, NULL, make_call, c), 0);
}

static void end_call(struct call *c, const char *text)
{
    ck_assert_int_eq(pthread_join(c->thread, NULL), 0);
    HAS(c->answer, text);
    arena_deinit(&c->arena);
}

TEST(all_kinds_of_requests_wait_for_the_next_task_without_a_reload)
{
    const uint64_t reloads = proxy_rig_processes(&rig).reload_count;
    char *body = arena_alloc(&rig.arena, 3000001);
    struct call grpc = { .request = { .url = "https://a.test/rpc",
                                      .body = "x",
                                      .headers = { "Content-Type: application/grpc" } } };
    struct call upload = { .request = { .url = "https://a.test", .body = body } };

    memset(body, 'x', 3000000);
    body[3000000] = '\0';
    set_web(NO_TASK, true);
    CURL *get = send_request(GET), *post = send_request(POST), *socket = send_request(UPGRADE);

    start_call(&grpc);
    start_call(&upload);
    await_waiting(5);
    HAS(REQUEST("https://b.test"), "task=127.0.1.3");
    HAS(REQUEST("https://a.test", .headers = { "Host: c.test" }), " 404 ");
    set_web(2, false);
    expect(get, "task=127.0.1.2");
    expect(post, "size=5");
    expect(socket, "task=127.0.1.2 from=127.0.2.2");
    end_call(&grpc, "task=127.0.1.2");
    end_call(&upload, "size=3000000");
    ck_assert_uint_eq(proxy_rig_processes(&rig).reload_count, reloads);
}

TEST(requests_wait_until_a_starting_task_listens)
{
    set_web(SILENT_TASK, true);
    CURL *client = send_request(GET);

    await_waiting(1);
    set_web(2, true); /* it has yet to pass its health check */
    expect(client, "task=127.0.1.2");
}

TEST(a_failed_replacement_ends_the_wait)
{
    set_web(NO_TASK, true);
    CURL *client = send_request("GET /failed HTTP/1.1\r\nHost: a.test\r\n\r\n");

    await_waiting(1);
    set_web(NO_TASK, false);
    expect(client, " 503 ");
    ck_assert_str_eq(logged("/failed"), "a.test 503 no-task");
    HAS(ask("get var " WAITING_VARIABLE), "<0>");
}

TEST_LOOP(a_client_that_gives_up_has_had_no_task, 0, 2)
{
    set_web(_i == 0 ? NO_TASK : SILENT_TASK, true);
    CURL *client = send_request("GET /left HTTP/1.1\r\nHost: a.test\r\n\r\n");

    await_waiting(1);
    curl_easy_cleanup(client);
    ck_assert_str_eq(logged("/left"), "a.test 503 no-task");
}

/* The task counts the requests for /crash. It is in the pool while the request still waits. */
TEST_LOOP(an_abandoned_request_never_reaches_the_task, 0, 2)
{
    const char *part = arena_printf(&rig.arena, "%*s", _i == 0 ? 5 : 10000, "");

    (void)ask(arena_printf(&rig.arena,
                           "experimental-mode on; set var " WAITING_VARIABLE
                           " str(9999999999.%s_8000_9999999999)",
                           web->id));
    CURL *client = send_request(arena_printf(
        &rig.arena, "POST /crash HTTP/1.1\r\nHost: a.test\r\nContent-Length: %zu\r\n\r\n%s",
        2 * strlen(part), part));

    ck_assert(proxy_rig_exchange(client, part, ""));
    await_waiting(1);
    curl_easy_cleanup(client);
    const char *line = logged("/crash");

    (void)ask("experimental-mode on; set var " WAITING_VARIABLE " str(0)");
    HAS(REQUEST("https://a.test/crashes"), "crashes=0");
    ck_assert_str_eq(line, "a.test 503 no-task");
    const char *events = ask("show events requests");

    ck_assert_msg(strstr(events, "Lua") == NULL, "%s", events);
}

TEST(an_old_worker_hands_its_waiting_requests_over)
{
    set_web(NO_TASK, true);
    CURL *post = send_request(POST), *socket = send_request(UPGRADE);

    await_waiting(2);
    web->https->sticky = false;
    set_web(NO_TASK, true);
    await_waiting(2);
    set_web(2, false);
    expect(post, "x-forwarded-for=127.0.0.1\n");
    expect(socket, " 101 ");
}

/* The rig does not turn, so the agent does nothing. */
TEST(the_wait_ends_without_the_agent)
{
    set_web(NO_TASK, true);
    CURL *client = send_request(GET);

    await_waiting(1);
    const long long end_s = clock_wall_ns() / 1000000000 + 1;

    (void)ask(arena_printf(&rig.arena,
                           "experimental-mode on; set var " WAITING_VARIABLE
                           " str(9999999999.%s_8000_%lld)",
                           web->id, end_s));
    expect(client, " 503 ");
}

TEST(a_service_is_awaited_for_a_limited_time)
{
    struct proxy_backend former = { .service_id = "a", .awaited = true, .awaited_until_s = 100 };
    struct proxy_backend next[] = { { .service_id = "a", .awaited = true },
                                    { .service_id = "b", .awaited = true } };
    struct proxy_driver d = { .backends = { .list = &former, .count = 1 } };

    proxy_driver_take_backends(&d, &(struct proxy_backends){ .list = next, .count = 2 });
    ck_assert_int_eq(next[0].awaited_until_s, 100);
    ck_assert_int_gt(next[1].awaited_until_s, 100);
}

/* The workers' own socket spares the handshakes. */
TEST(the_waiting_requests_of_a_service_and_of_the_host_are_bounded)
{
    enum { SHARE = WAITING_REQUESTS_MAX / 2 + 1 };
    static struct pollfd clients[2 * SHARE + 1];
    const char *path = arena_printf(&rig.arena, "%s/proxy/" PROXY_JAIL "/successor.sock", rig.dir);

    const char *ids[] = { web->id, proxy_rig_service(&rig, "c.test:8000", 4)->id,
                          proxy_rig_service(&rig, "d.test:8000", 5)->id };

    rig.backend_count = 1;
    for (size_t i = 0; i < ARRAY_LEN(ids); i++)
        rig.backends[rig.backend_count++] =
            (struct proxy_backend){ .service_id = ids[i], .awaited = true };
    ck_assert_str_eq(proxy_rig_apply(&rig)->error, "");
    for (size_t i = 0; i < ARRAY_LEN(clients); i++) {
        const char *request = arena_printf(
            &rig.arena,
            "PROXY TCP4 127.0.0.1 127.0.0.1 1 443\r\nGET / HTTP/1.1\r\nHost: %c.test\r\n\r\n",
            "acd"[i / SHARE]);

        clients[i] = (struct pollfd){ .fd = fd_connect_unix(path, false), .events = POLLIN };
        ck_assert(fd_send_all(clients[i].fd, request, strlen(request)));
        if (i % SHARE == SHARE - 1 || i == 2 * SHARE)
            ck_assert_int_eq(poll(clients + i / SHARE * SHARE, i % SHARE + 1, -1), 1);
    }
    ck_assert_int_eq(poll(clients, ARRAY_LEN(clients), 0), 3);
    HAS(REQUEST("https://b.test"), "task=127.0.1.3");
    for (size_t i = 0; i < ARRAY_LEN(clients); i++)
        (void)close(clients[i].fd);
}

static atomic_bool visits_end;
static atomic_uint visits, failed_visits;

static void *visit(void *ctx)
{
    const struct proxy_request r = { .url = "https://a.test", .client = curl_easy_init() };

    for (; !visits_end; visits++) {
        CLEANUP_ARENA struct arena a = { 0 };

        failed_visits += strstr(proxy_rig_request(&a, &r), "task=") == NULL;
    }
    curl_easy_cleanup(r.client);
    return ctx;
}

TEST(no_request_falls_between_the_task_and_the_wait)
{
    pthread_t threads[3];

    for (size_t i = 0; i < ARRAY_LEN(threads); i++)
        ck_assert_int_eq(pthread_create(&threads[i], NULL, visit, NULL), 0);
    for (unsigned round = 0; round < 10; round++) {
        for (unsigned until = visits + 10; visits < until;)
            proxy_rig_turn(&rig);
        set_web(NO_TASK, true);
        set_web((uint8_t)(1 + round % 2), false);
    }
    visits_end = true;
    for (size_t i = 0; i < ARRAY_LEN(threads); i++)
        ck_assert_int_eq(pthread_join(threads[i], NULL), 0);
    ck_assert_uint_eq(failed_visits, 0);
}

/* Had the visitor waited too, the team's wait would have ended before the task came. */
TEST(the_maintenance_page_does_not_wait)
{
    Skep__RoutePause *p = MESSAGE_NEW(&rig.arena, route_pause);

    p->name = (char *)"a.test";
    p->n_allow = proxy_rig_list(&rig, "127.0.0.1", &p->allow);
    LIST_ADD(&rig.arena, rig.routes.n_pauses, rig.routes.pauses, p);
    set_web(NO_TASK, true);
    CURL *team = send_request("GET / HTTP/1.1\r\nHost: a.test\r\nConnection: close\r\n\r\n");

    await_waiting(1);
    HAS(REQUEST("https://a.test", .from = "127.0.0.7"), "maintenance");
    set_web(2, false);
    ck_assert(proxy_rig_exchange(team, "", "task=127.0.1.2"));
    curl_easy_cleanup(team);
}
