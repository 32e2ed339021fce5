/* Tests the way of a request from the real HAProxy to the host's log. */
#include "test/lib/unit.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agentd/https/core/config.h"
#include "agentd/https/proxy/haproxy.h"
#include "common/message.h"
#include "common/model/proxy_reason.h"
#include "test/lib/proxy_rig.h"

FILE_NEEDS("root ip /usr/sbin/haproxy node");

#define HASH_OF_SECRET "$5$salt$kpa26zwgX83BPSR8d7w93OIXbFt/d3UOTZaAu5vsTM6"
#define TASK_ID "ttttttttttttttttttttttttt"
#define GET(path) "GET " path " HTTP/1.1\r\nHost: a.test\r\n\r\n"
#define UPGRADE                                                                                    \
    "GET /socket HTTP/1.1\r\nHost: a.test\r\nConnection: upgrade\r\nUpgrade: "                     \
    "websocket\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
#define REQUEST(...) proxy_rig_request(&rig.arena, &(struct proxy_request){ .url = __VA_ARGS__ })

static struct proxy_rig rig;
static Skep__ProxyService *web;
static struct request_reader *reader;

static void start_rig(void)
{
    EXPECT(proxy_rig_init(&rig), "the proxy cannot run here");
}

static void end_rig(void)
{
    proxy_rig_deinit(&rig);
}

static void apply(void)
{
    ck_assert_str_eq(proxy_rig_apply(&rig)->error, "");
}

static void open_reader(int64_t tail)
{
    Skep__LogSubscription *m = MESSAGE_NEW(&rig.arena, log_subscription);

    m->requests = MESSAGE_NEW(&rig.arena, request_selector);
    m->follow = true;
    m->tail = tail;
    reader = request_reader_new(rig.options.requests, m, 0);
}

/* Waits for the next line, and describes it. */
static const char *next(void)
{
    ProtobufCAllocator allocator = message_arena_allocator(&rig.arena);
    const Skep__LogPublishEntry *entry;

    while ((entry = request_reader_next(reader, &rig.arena)) == NULL)
        proxy_rig_turn(&rig);
    if (entry->is_stderr)
        return "lost";
    const Skep__LoggedRequest *r =
        skep__logged_request__unpack(&allocator, entry->data.len, entry->data.data);

    return arena_printf(&rig.arena, "%s %s %s%s %u [%s] [%s%s] %s", r->client, r->method, r->name,
                        r->path, r->status, r->route, r->task_address,
                        strcmp(r->task_id, TASK_ID) == 0 ? " known" : "",
                        proxy_reason_code(r->reason));
}

static void skip_to(const char *part)
{
    while (strstr(next(), part) == NULL)
        ;
}

static void setup(void)
{
    proxy_rig_clear(&rig);
    web = proxy_rig_service(&rig, "a.test:8000,a.test/odd:8100,a.test/closed:8200", 1);
    rig.backends[0].task_id = TASK_ID;
    (void)proxy_rig_certificate(&rig, "a.test");
    apply();
    open_reader(0);
    (void)REQUEST("https://a.test/first");
    skip_to("/first");
}

static void teardown(void)
{
    request_reader_free(TAKE_PTR(reader));
}

FILE_FIXTURE(start_rig, end_rig);
FIXTURE(setup, teardown);

/* next() would wait for ever if it were evaluated twice. */
#define NEXT_IS(expected)                                                                          \
    do {                                                                                           \
        const char *line_ = next();                                                                \
        ck_assert_str_eq(line_, expected);                                                         \
    } while (0)

TEST(a_line_has_no_secrets)
{
    for (int http1 = 0; http1 < 2; http1++) {
        (void)REQUEST("https://A.test/x;jsessionid=secret/y?token=secret", .user = "me:secret",
                      .headers = { "Cookie: secret" }, .from = "127.0.0.7", .http1 = http1);
        NEXT_IS("127.0.0.7 GET a.test/x;/y 200 [a.test] [127.0.1.1 known] ");
    }
}

TEST(the_client_is_the_one_that_a_trusted_proxy_names)
{
    rig.routes.settings->n_trusted_proxies =
        proxy_rig_list(&rig, "127.0.0.7", &rig.routes.settings->trusted_proxies);
    apply();
    (void)REQUEST("https://a.test/", .headers = { "X-Forwarded-For: 192.0.2.1" },
                  .from = "127.0.0.7");
    NEXT_IS("192.0.2.1 GET a.test/ 200 [a.test] [127.0.1.1 known] ");
}

TEST(the_proxy_s_own_answers_have_reasons)
{
    Skep__ProxyService *locked = proxy_rig_service(&rig, "a.test/locked:8000", 2);
    Skep__ProxyService *inner = proxy_rig_service(&rig, "a.test/inner:8000", 2);
    Skep__ProxyUser user = SKEP__PROXY_USER__INIT, *users = &user;

    (void)proxy_rig_service(&rig, "a.test/empty:8000", 2);
    rig.backend_count--;
    user.name = (char *)"me";
    user.hash = (char *)HASH_OF_SECRET;
    locked->https->basic_auth = (char *)"users";
    locked->users = &users;
    locked->n_users = 1;
    inner->https->n_allow = proxy_rig_list(&rig, "192.0.2.1", &inner->https->allow);
    apply();
    (void)REQUEST("https://a.test/locked", .user = "me:wrong");
    NEXT_IS("127.0.0.1 GET a.test/locked 401 [a.test/locked] [] password");
    (void)REQUEST("https://a.test/inner");
    NEXT_IS("127.0.0.1 GET a.test/inner 403 [a.test/inner] [] address");
    (void)REQUEST("https://a.test/empty");
    NEXT_IS("127.0.0.1 GET a.test/empty 503 [a.test/empty] [] no-task");
    (void)REQUEST("http://a.test/inner");
    NEXT_IS("127.0.0.1 GET a.test/inner 308 [a.test/inner] [] ");
    (void)REQUEST("http://b.test/");
    NEXT_IS("127.0.0.1 GET b.test/ 404 [] [] no-route");
    (void)REQUEST("https://b.test/");
    NEXT_IS("127.0.0.1  b.test 0 [] [] client-tls");
}

/* Returns a socket that takes the place of the task behind /odd. */
static int listen_as_task(void)
{
    const struct sockaddr_in address = { .sin_family = AF_INET,
                                         .sin_port = htons(8100),
                                         .sin_addr = { inet_addr("127.0.1.1") } };
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int)), 0);
    ck_assert_int_eq(bind(fd, (const struct sockaddr *)&address, sizeof(address)), 0);
    ck_assert_int_eq(listen(fd, 1), 0);
    return fd;
}

/* Checks the request's line. With NULL, the client leaves before the task answers. */
static void answer_with(int listener, const char *method, const char *answer, int status,
                        const char *reason)
{
    CURL *client = proxy_rig_connect("https://a.test");
    const char *sent = arena_printf(
        &rig.arena, "%s /odd HTTP/1.1\r\nHost: a.test\r\nContent-Length: 0\r\n\r\n", method);
    const char *expected =
        arena_printf(&rig.arena, "127.0.0.1 %s a.test/odd %d [a.test/odd] [127.0.1.1 known] %s",
                     method, status, reason);
    char request[4096];

    ck_assert(proxy_rig_exchange(client, sent, ""));
    int task = accept4(listener, NULL, NULL, SOCK_CLOEXEC);

    ck_assert_int_gt(read(task, request, sizeof(request)), 0);
    if (answer != NULL) {
        ck_assert_int_eq(write(task, answer, strlen(answer)), (ssize_t)strlen(answer));
        (void)shutdown(task, SHUT_WR);
    } else {
        curl_easy_cleanup(TAKE_PTR(client));
    }
    NEXT_IS(expected);
    curl_easy_cleanup(client);
    (void)close(task);
}

TEST(a_task_s_faults_have_reasons)
{
    static const char refusal[] =
        "HTTP/1.1 403 No\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
    int listener = listen_as_task();

    /* HAProxy 3.2 closes the connection at a malformed answer. Both reasons get the same advice. */
    const char *info =
        haproxy_ask(&(struct haproxy){ .folder = arena_printf(&rig.arena, "%s/proxy", rig.dir) },
                    &rig.arena, PROXY_ADMIN_SOCKET, "show info");
    const char *malformed =
        strverscmp(strstr(info, "Version: "), "Version: 3.2") < 0 ? "not-http" : "task-closed";

    for (int post = 0; post < 2; post++) {
        const char *method = post ? "POST" : "GET";

        answer_with(listener, method, "", 502, "task-closed");
        answer_with(listener, method, refusal, 403, "");
        answer_with(listener, method, NULL, 0, "client-gave-up");
        answer_with(listener, method, "SSH-2.0\r\n\r\n", 502, malformed);
    }
    (void)close(listener);
    (void)REQUEST("https://a.test/closed");
    NEXT_IS("127.0.0.1 GET a.test/closed 503 [a.test/closed] [127.0.1.1 known] connection-refused");
}

TEST(a_crash_is_logged)
{
    (void)REQUEST("https://a.test/crash");
    (void)REQUEST("https://a.test/last");
    NEXT_IS("127.0.0.1 GET a.test/crash 502 [a.test] [127.0.1.1 known] task-closed");
}

TEST(health_checks_are_not_logged)
{
    ck_assert_ptr_nonnull(strstr(REQUEST("http://a.test" PROXY_HEALTH_PATH), " 200 "));
    ck_assert_ptr_nonnull(strstr(REQUEST("https://a.test" PROXY_HEALTH_PATH), " 200 "));
    (void)REQUEST("https://a.test/last");
    NEXT_IS("127.0.0.1 GET a.test/last 200 [a.test] [127.0.1.1 known] ");
}

TEST(an_old_worker_logs_its_own_requests_and_then_ends)
{
    CURL *idle = proxy_rig_connect("https://a.test");
    CURL *upgraded = proxy_rig_connect("https://a.test");

    ck_assert(proxy_rig_exchange(upgraded, UPGRADE, "101"));
    (void)proxy_rig_service(&rig, "b.test:8000", 2);
    apply();
    apply(); /* a pass sees that the old worker has clients */
    ck_assert(proxy_rig_exchange(idle, GET("/handed"), "url=/handed"));
    NEXT_IS("127.0.0.1 GET a.test/handed 200 [a.test] [127.0.1.1 known] ");
    curl_easy_cleanup(upgraded);
    NEXT_IS("127.0.0.1 GET a.test/socket 101 [a.test] [127.0.1.1 known] ");
    curl_easy_cleanup(idle);
    while (proxy_rig_processes(&rig).old_worker_count > 0)
        proxy_rig_turn(&rig);
    (void)REQUEST("https://a.test/last");
    NEXT_IS("127.0.0.1 GET a.test/last 200 [a.test] [127.0.1.1 known] ");
}

TEST(a_new_agent_has_the_requests_from_before_its_start)
{
    teardown();
    proxy_free(rig.proxy);
    request_log_free(rig.options.requests);
    ck_assert_ptr_nonnull(strstr(REQUEST("https://a.test/away"), "url=/away"));
    rig.options.requests = request_log_new(REQUEST_LOG_BYTES_MAX);
    rig.proxy = proxy_new(&rig.options, NULL);
    apply();
    open_reader(-1);
    NEXT_IS("127.0.0.1 GET a.test/first 200 [a.test] [127.0.1.1] ");
    NEXT_IS("127.0.0.1 GET a.test/away 200 [a.test] [127.0.1.1] ");
}

TEST(a_stalled_agent_delays_no_request_and_learns_of_the_loss)
{
    const char *url = arena_printf(&rig.arena, "http://a.test/%01000d", 0);
    CURL *client = curl_easy_init();

    for (int i = 0; i < 4000; i++)
        ck_assert_ptr_nonnull(strstr(REQUEST(url, .client = client), " 308 "));
    while (strcmp(next(), "lost") != 0)
        (void)REQUEST("http://a.test/", .client = client); /* HAProxy tells it with a later line */
    curl_easy_cleanup(client);
}

TEST(the_maintenance_page_has_its_own_reason)
{
    Skep__RoutePause *p = MESSAGE_NEW(&rig.arena, route_pause);

    p->name = (char *)"a.test";
    LIST_ADD(&rig.arena, rig.routes.n_pauses, rig.routes.pauses, p);
    apply();
    (void)REQUEST("https://a.test/x");
    NEXT_IS("127.0.0.1 GET a.test/x 503 [a.test] [] paused");
}
