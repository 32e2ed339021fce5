/* Tests what the real HAProxy does for outer balancers, large headers and a task's crash. */
#include "test/lib/unit.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agentd/https/core/config.h"
#include "agentd/https/proxy/files.h"
#include "agentd/https/proxy/haproxy.h"
#include "common/buf.h"
#include "common/clock.h"
#include "common/tls/acme_keys.h"
#include "test/lib/proxy_rig.h"

FILE_NEEDS("root ip openssl /usr/sbin/haproxy node");

#define BALANCER "127.0.0.7"
#define XFF "X-Forwarded-For: "
#define THUMBPRINT "0123456789012345678901234567890123456789-_A"
#define CHALLENGE "/.well-known/acme-challenge/token"

#define TEXT(...) arena_printf(&rig.arena, __VA_ARGS__)
#define REQUEST(...) proxy_rig_request(&rig.arena, &(struct proxy_request){ .url = __VA_ARGS__ })
#define FORWARDED(url, ...) REQUEST(url, .from = BALANCER, .headers = { __VA_ARGS__ })
#define HAS(text, part)                                                                            \
    do {                                                                                           \
        const char *text_ = (text);                                                                \
        ck_assert_msg(strstr(text_, part) != NULL, "\"%s\" is not in: %.600s", part, text_);       \
    } while (0)
#define SET_LIST(message, field, text)                                                             \
    ((message)->n_##field = proxy_rig_list(&rig, text, &(message)->field))

static struct proxy_rig rig;

static void start_rig(void)
{
    EXPECT(proxy_rig_init(&rig), "the proxy cannot run here");
}

static void end_rig(void)
{
    proxy_rig_deinit(&rig);
}

/* The list of inner.test includes the balancers' own addresses. */
static void setup(void)
{
    proxy_rig_clear(&rig);
    (void)proxy_rig_service(&rig, "a.test:8000,*.w.test:8000", 1);
    Skep__ProxyService *inner = proxy_rig_service(&rig, "inner.test:8000", 2);

    SET_LIST(inner->https, allow, "127.0.0.0/8,10.0.0.0/8");
    (void)proxy_rig_certificate(&rig, "a.test,*.w.test,inner.test");
    rig.routes.thumbprint = (char *)THUMBPRINT;
}

FILE_FIXTURE(start_rig, end_rig);
FIXTURE(setup, NULL);

static void apply(void)
{
    ck_assert_str_eq(proxy_rig_apply(&rig)->error, "");
}

static void trust_balancers(bool proxy_protocol)
{
    SET_LIST(rig.routes.settings, trusted_proxies, BALANCER ",10.0.0.0/8");
    rig.routes.settings->proxy_protocol = proxy_protocol;
    apply();
}

/* Sends a text from the balancer to port 80, and returns all that comes back. */
static const char *exchange(const char *text)
{
    enum { ANSWER_BYTES_MAX = 4096 };
    struct sockaddr_in from = { .sin_family = AF_INET };
    struct sockaddr_in to = { .sin_family = AF_INET, .sin_port = htons(80) };
    CLEANUP_CLOSE int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    char *answer = arena_alloc(&rig.arena, ANSWER_BYTES_MAX + 1);

    ck_assert_int_eq(inet_pton(AF_INET, BALANCER, &from.sin_addr), 1);
    ck_assert_int_eq(inet_pton(AF_INET, "127.0.0.1", &to.sin_addr), 1);
    ck_assert_int_eq(bind(fd, (const struct sockaddr *)&from, sizeof(from)), 0);
    ck_assert_int_eq(connect(fd, (const struct sockaddr *)&to, sizeof(to)), 0);
    ck_assert_int_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    ck_assert_int_gt(recv(fd, answer, ANSWER_BYTES_MAX, MSG_WAITALL), 0);
    return answer;
}

/* The source is an IPv4 address, or NULL if the balancer names none. */
static const char *proxied(const char *source, int port, const char *name, const char *headers)
{
    return exchange(
        TEXT("PROXY %s\r\nGET / HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n%s\r\n",
             source != NULL ? TEXT("TCP4 %s 192.0.2.200 4000 %d", source, port) : "UNKNOWN", name,
             headers));
}

/* ---- the client's address ---- */

TEST(a_stated_address_may_have_brackets_and_a_port)
{
    static const char *const cases[][2] = {
        { "[2001:DB8::7]:5123", "2001:db8::7" },
        { "[2001:db8::7]", "2001:db8::7" },
        { "2001:db8::7", "2001:db8::7" },
        { "192.0.2.1:5123", "192.0.2.1" },
        { "unknown, 192.0.2.1, 10.0.0.1:80", "192.0.2.1" },
        { "192.0.2.9, 192.0.2.1, 10.0.0.3, 10.0.0.2, 10.0.0.1", "192.0.2.1" },
    };

    trust_balancers(false);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *header = TEXT(XFF "%s", cases[i][0]);

        HAS(FORWARDED("https://a.test", header), TEXT("x-forwarded-for=%s\n", cases[i][1]));
        HAS(FORWARDED("https://inner.test", header), " 403 ");
    }
    HAS(FORWARDED("https://a.test", XFF "10.0.0.9", XFF "192.0.2.1", XFF "10.0.0.1"),
        "for=192.0.2.1\n");
    HAS(FORWARDED("https://inner.test", XFF "10.0.0.9, 10.0.0.1"), "for=10.0.0.9\n");
}

TEST(an_unreadable_address_is_refused)
{
    static const char *const headers[] = {
        XFF "unknown",
        XFF "10.0.0.1x",
        XFF "10.0.0",
        XFF "10.0.0.256",
        XFF "10.0.0.1:port",
        XFF "[10.0.0.1]",
        XFF "[2001:db8::7",
        XFF "1:2:3",
        XFF "10.0.0.1 192.0.2.1",
        XFF "10.0.0.1,",
        XFF "10.0.0.2, unknown, 10.0.0.1",
        XFF "192.0.2.1, 10.0.0.4, 10.0.0.3, 10.0.0.2, 10.0.0.1",
        "X-Forwarded-For;", /* curl sends this as an empty header */
    };

    trust_balancers(false);
    for (size_t i = 0; i < ARRAY_LEN(headers); i++) {
        ck_assert_msg(strstr(FORWARDED("https://inner.test", headers[i]), " 400 ") != NULL,
                      "%s is not refused", headers[i]);
        HAS(REQUEST("https://inner.test", .headers = { headers[i] }), "for=127.0.0.1\n");
    }
}

TEST(a_direct_client_in_a_trusted_subnet_is_judged_by_its_own_address)
{
    trust_balancers(false);
    HAS(FORWARDED("https://inner.test", NULL), "for=" BALANCER "\n");
    HAS(FORWARDED("http://inner.test" CHALLENGE, NULL), THUMBPRINT);
}

TEST(no_list_admits_a_proxy_protocol_that_names_no_client)
{
    trust_balancers(true);
    HAS(proxied(NULL, 0, "inner.test", "X-Forwarded-Proto: https\r\n" XFF "10.0.0.1\r\n"), " 403 ");
    HAS(proxied(NULL, 0, "a.test", "X-Forwarded-Proto: https\r\n" XFF "10.0.0.1\r\n"),
        "for=" BALANCER "\n");
    HAS(exchange("PROXY UNKNOWN\r\nGET " CHALLENGE " HTTP/1.0\r\nHost: inner.test\r\n\r\n"),
        THUMBPRINT);
}

TEST(the_proxy_protocol_gives_the_scheme_and_the_nearest_hop)
{
    trust_balancers(true);
    HAS(proxied("192.0.2.1", 80, "a.test", ""), " 308 ");
    HAS(proxied("192.0.2.1", 80, "a.test", "X-Forwarded-Proto: https\r\n"), "for=192.0.2.1\n");
    HAS(proxied("192.0.2.1", 443, "a.test", XFF "10.0.0.1\r\n"), "for=192.0.2.1\n");
    HAS(proxied("10.0.0.1", 443, "a.test", XFF "192.0.2.1\r\n"), "for=192.0.2.1\n");
    HAS(proxied("10.0.0.1", 443, "inner.test", XFF "192.0.2.1\r\n"), " 403 ");
    HAS(proxied("10.0.0.1", 443, "inner.test", XFF "unknown\r\n"), " 400 ");
    HAS(REQUEST("http://a.test", .headers = { "X-Forwarded-Proto: https" }), " 308 ");
}

/* A cloud's balancers change their addresses, so the trusted subnet often has clients in it. */
TEST(the_proxy_protocol_may_name_a_client_in_the_trusted_subnet)
{
    trust_balancers(true);
    HAS(proxied("10.0.0.1", 443, "inner.test", ""), "for=10.0.0.1\n");
}

/* ---- names ---- */

TEST(the_task_learns_the_port)
{
    apply();
    for (int http1 = 0; http1 < 2; http1++) {
        const char *usual = REQUEST("https://a.test", .http1 = http1);
        const char *other = REQUEST("https://a.test", .http1 = http1,
                                    .headers = { "Host: A.test.:8443", "X-Forwarded-Port: 1" });

        HAS(usual, "x-forwarded-host=a.test\n");
        HAS(usual, "x-forwarded-port=443\n");
        HAS(other, "x-forwarded-host=a.test:8443\n");
        HAS(other, "x-forwarded-port=8443\n");
        HAS(REQUEST("https://x.w.test", .http1 = http1), "x-forwarded-host=x.w.test\n");
    }
}

/* curl drops the dot from the handshake. */
static bool shakes_hands(const char *name)
{
    const char *argv[] = { "/usr/bin/openssl", "s_client", "-connect", "127.0.0.1:443",
                           "-servername",      name,       NULL };
    const struct spawn s = { .argv = argv, .streams = { SPAWN_NULL, SPAWN_NULL, SPAWN_NULL } };
    struct child child;

    ck_assert_int_eq(spawn_start(&s, &child, NULL), 0);
    return spawn_wait(&child) == 0;
}

TEST(a_name_may_end_with_a_dot_in_the_handshake)
{
    apply();
    ck_assert(shakes_hands("a.test.") && shakes_hands("x.w.test."));
    ck_assert(!shakes_hands("b.test.") && !shakes_hands("b.test"));
}

TEST(the_temporary_certificate_lets_a_challenge_through)
{
    CLEANUP_FREE char *pem = acme_key_temporary_site(clock_wall_ns(), NULL);

    (void)proxy_rig_service(&rig, "new.test:8000", 3);
    proxy_rig_certificate(&rig, "new.test")->pem =
        (ProtobufCBinaryData){ strlen(pem), (uint8_t *)pem };
    apply();
    HAS(REQUEST("https://new.test" CHALLENGE), THUMBPRINT);
}

/* ---- health ---- */

static void await_health(const char *status)
{
    while (strstr(REQUEST("http://a.test" PROXY_HEALTH_PATH), status) == NULL)
        proxy_rig_turn(&rig);
}

TEST(the_health_address_answers_for_any_name_until_the_host_shuts_down)
{
    trust_balancers(false);
    HAS(exchange("HEAD " PROXY_HEALTH_PATH " HTTP/1.0\r\n\r\n"), " 200 ");
    HAS(FORWARDED("http://192.0.2.200" PROXY_HEALTH_PATH, XFF "unknown"), " 200 ");
    HAS(FORWARDED("https://inner.test" PROXY_HEALTH_PATH, NULL), "HTTP/2 200");
    HAS(REQUEST("https://a.test" PROXY_HEALTH_PATH "y"), "task=");
    proxy_announce_shutdown(rig.proxy);
    await_health(" 503 ");
    HAS(REQUEST("https://a.test"), "task=");

    proxy_free(rig.proxy); /* the shutdown does not come, and the agent starts again */
    rig.proxy = proxy_new(&rig.options, NULL);
    (void)proxy_rig_apply(&rig);
    await_health(" 200 ");

    trust_balancers(true);
    HAS(exchange("PROXY UNKNOWN\r\nGET " PROXY_HEALTH_PATH " HTTP/1.0\r\n\r\n"), " 200 ");
}

/* ---- sizes ---- */

TEST(headers_of_30_kb_pass_in_both_directions)
{
    enum { COOKIES = 310 };
    const char *cookies = "Cookie: first=1";

    for (int i = 0; i < COOKIES; i++)
        cookies = TEXT("%s; c%03d=%093d", cookies, i, i);
    apply();
    for (int http1 = 0; http1 < 2; http1++) {
        HAS(REQUEST("https://a.test", .http1 = http1, .headers = { cookies }), "; c309=0");
        HAS(REQUEST("https://a.test/login", .http1 = http1), "set-cookie: c7=x");
    }
}

TEST(hundreds_of_headers_pass)
{
    enum { HEADERS = 300 };
    const char *headers = "X-Forwarded-Proto: https\r\n";

    for (int i = 0; i < HEADERS; i++)
        headers = TEXT("%sh%03d: %096d\r\n", headers, i, i);
    trust_balancers(false);
    HAS(exchange(TEXT("HEAD / HTTP/1.0\r\nHost: a.test\r\n%s\r\n", headers)), " 200 ");
}

/* ---- crashes ---- */

static void send_once(const char *url, const char *body, bool http1)
{
    CURL *client = curl_easy_init();

    (void)REQUEST("https://a.test/crashes");
    for (int i = 0; i < 2; i++) /* both connections are then reused */
        HAS(REQUEST("https://a.test", .http1 = http1, .client = client), "task=");
    const char *response = REQUEST(url, .http1 = http1, .client = client, .body = body);

    curl_easy_cleanup(client);
    HAS(REQUEST("https://a.test/crashes"), "crashes=1\n");
    HAS(response, " 502 ");
}

TEST(a_crash_does_not_make_the_client_repeat_its_request)
{
    apply();
    for (int http1 = 0; http1 < 2; http1++) {
        send_once("https://a.test/crash", "x", http1);
        send_once("https://a.test/crash", NULL, http1);
        send_once("https://a.test/junk", "x", http1);
    }
}

/* Both parts have the same length. */
static void replace_all(char *text, const char *part, const char *other)
{
    ck_assert_ptr_nonnull(strstr(text, part));
    while ((text = strstr(text, part)) != NULL)
        text = mempcpy(text, other, strlen(part));
}

/* The digest stays the same, so the agent leaves that worker alone until the routes change. */
static void shorten_the_hour_of_silence(void)
{
    struct haproxy h = { .folder = TEXT("%s/proxy", rig.dir) };
    char *config = TEXT("%s", proxy_files_read(&rig.arena, h.folder, "haproxy.cfg"));
    int worker = proxy_rig_processes(&rig).worker;

    replace_all(config, "timeout server 1h", "timeout server 2s");
    replace_all(config, "inspect-delay 59m", "inspect-delay 01s");
    ck_assert_int_eq(buf_replace_file(h.folder, "haproxy.cfg", config, NULL), 0);
    (void)haproxy_ask(&h, &rig.arena, HAPROXY_MASTER_SOCKET, "reload");
    proxy_rig_await_worker(&rig, worker);
}

TEST(a_silent_task_is_not_taken_for_a_crashed_one)
{
    (void)proxy_rig_service(&rig, "only-here.test:8000", 3);
    apply();
    shorten_the_hour_of_silence();
    for (int i = 0; i < 4; i++) {
        CURL *client = curl_easy_init();

        HAS(REQUEST("https://a.test", .http1 = i % 2, .client = client), "task=");
        HAS(REQUEST("https://a.test/silent", .http1 = i % 2, .client = client,
                    .body = i < 2 ? "x" : NULL),
            " 504 ");
        curl_easy_cleanup(client);
    }
}
