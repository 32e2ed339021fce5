/* Tests sticky sessions, stripped prefixes, response headers and TLS to tasks, with the real
 * HAProxy. */
#include "test/lib/unit.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "test/lib/proxy_rig.h"

FILE_NEEDS("root ip /usr/sbin/haproxy node");

#define HASH_OF_SECRET "$5$salt$kpa26zwgX83BPSR8d7w93OIXbFt/d3UOTZaAu5vsTM6"
#define GRPC "Content-Type: application/grpc"
#define HSTS "strict-transport-security: max-age=63072000; includeSubDomains"
#define AWKWARD                                                                                    \
    "content-security-policy: 'self'  \"a\", b;% %% %[src] %ci ${HOME} $x # \\ \\n \\x41 \\' if "  \
    "{ } '' \\"

#define REQUEST(...) proxy_rig_request(&rig.arena, &(struct proxy_request){ .url = __VA_ARGS__ })
#define CHECK_PART(text, part, wanted)                                                             \
    do {                                                                                           \
        const char *text_ = (text), *part_ = (part);                                               \
        ck_assert_msg((strstr(text_, part_) != NULL) == (wanted), "%s \"%.200s\": %.900s",         \
                      (wanted) ? "missing" : "unwanted", part_, text_);                            \
    } while (0)
#define HAS(text, part) CHECK_PART(text, part, true)
#define LACKS(text, part) CHECK_PART(text, part, false)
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

static void setup(void)
{
    proxy_rig_clear(&rig);
    (void)proxy_rig_certificate(&rig, "a.test,b.test,www.a.test,www.b.test");
}

FILE_FIXTURE(start_rig, end_rig);
FIXTURE(setup, NULL);

static void apply(void)
{
    ck_assert_str_eq(proxy_rig_apply(&rig)->error, "");
}

static void apply_without_reload(void)
{
    int worker = proxy_rig_processes(&rig).worker;

    apply();
    ck_assert_int_eq(proxy_rig_processes(&rig).worker, worker);
}

static void require_password(Skep__ProxyService *s)
{
    Skep__ProxyUser *user = MESSAGE_NEW(&rig.arena, proxy_user);

    user->name = (char *)"ann";
    user->hash = (char *)HASH_OF_SECRET;
    s->https->basic_auth = (char *)"users";
    s->users = arena_dup(&rig.arena, &user, sizeof(void *));
    s->n_users = 1;
}

/* Asks for a WebSocket that the task ends at once, and tells whether the answer has the text. */
static bool upgrade_gets(const char *name, const char *path, const char *header, const char *text)
{
    CURL *client = proxy_rig_connect("https://a.test");
    const char *request = arena_printf(
        &rig.arena,
        "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: upgrade, close\r\nUpgrade: websocket\r\n"
        "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nX-Close: 1\r\n%s\r\n\r\n",
        path, name, header);
    bool came = proxy_rig_exchange(client, request, text);

    curl_easy_cleanup(client);
    return came;
}

/* ---- sticky sessions ---- */

/* Returns the header with which a client sends the response's cookie back. */
static const char *cookie_of(const char *response)
{
    HAS(response, "set-cookie: skep-");
    const char *cookie = strstr(response, "set-cookie: ") + strlen("set-");

    return arena_printf(&rig.arena, "%.*s", (int)strcspn(cookie, ";"), cookie);
}

static const char *session_with(const char *task)
{
    const char *response = "";

    for (int i = 0; i < 10 && strstr(response, task) == NULL; i++)
        response = REQUEST("https://a.test");
    HAS(response, task);
    return cookie_of(response);
}

static void stays_with(const char *cookie, const char *task)
{
    for (int i = 0; i < 4; i++) {
        const char *response = REQUEST("https://a.test", .headers = { cookie });

        HAS(response, task);
        LACKS(response, "skep-");
    }
}

TEST(a_session_stays_with_its_task_until_that_leaves)
{
    Skep__ProxyService *web = proxy_rig_service(&rig, "a.test:8000", 1);

    web->https->sticky = true;
    apply();
    HAS(REQUEST("https://a.test"), "; path=/; HttpOnly; Secure\r\n");
    const char *first = session_with("task=127.0.1.1");

    (void)proxy_rig_task(&rig, web, 2);
    apply_without_reload();
    const char *second = session_with("task=127.0.1.2");

    stays_with(first, "task=127.0.1.1");
    stays_with(second, "task=127.0.1.2");
    /* A new worker knows only the file, like the proxy of another host. */
    (void)proxy_rig_service(&rig, "b.test:8000", 3);
    apply();
    stays_with(first, "task=127.0.1.1");
    stays_with(second, "task=127.0.1.2");

    rig.backends[0].address.bytes[3] = 3;
    apply_without_reload();
    for (int i = 0; i < 4; i++) {
        const char *response = REQUEST("https://a.test", .headers = { first });

        LACKS(response, "task=127.0.1.1");
        ck_assert_str_ne(cookie_of(response), first);
    }
    stays_with(second, "task=127.0.1.2");
}

/* Socket.IO polls first, and only the same task knows the session when its WebSocket comes. */
TEST(a_websocket_follows_the_session_of_its_requests)
{
    Skep__ProxyService *web = proxy_rig_service(&rig, "a.test:8000", 1);

    web->https->sticky = true;
    apply();
    (void)proxy_rig_task(&rig, web, 2);
    apply_without_reload();
    for (int i = 0; i < 4; i++) {
        const char *task = i < 2 ? "task=127.0.1.1" : "task=127.0.1.2";

        ck_assert(upgrade_gets("a.test", "/", session_with(task),
                               arena_printf(&rig.arena, "%s from=127.0.2.2", task)));
    }
}

TEST(a_session_leaves_a_task_that_refuses_connections)
{
    Skep__ProxyService *web = proxy_rig_service(&rig, "a.test:8000", 9);
    struct child task;
    const struct spawn s = {
        .argv = (const char *[]){ "node", "-e",
                                  "require('http').createServer((q, r) => r.end('task=dying'))"
                                  ".listen(8000, '127.0.1.9', () => console.log('ready'))",
                                  NULL },
        .streams = { SPAWN_NULL, SPAWN_PIPE, SPAWN_SAME },
    };
    char ready;

    web->https->sticky = true;
    apply();
    ck_assert_int_eq(spawn_start(&s, &task, NULL), 0);
    ck_assert_int_eq(read(task.pipes[STDOUT_FILENO], &ready, 1), 1);
    const char *response = REQUEST("https://a.test");

    spawn_kill(&task, SIGKILL);
    (void)spawn_wait(&task);
    (void)proxy_rig_task(&rig, web, 1);
    apply();
    response = REQUEST("https://a.test", .headers = { cookie_of(response) });
    HAS(response, "task=127.0.1.1");
    stays_with(cookie_of(response), "task=127.0.1.1");
}

TEST(services_and_ports_have_their_own_cookies)
{
    proxy_rig_service(&rig, "a.test:8000,a.test/b:8001", 1)->https->sticky = true;
    proxy_rig_service(&rig, "a.test/c:8000", 1)->https->sticky = true;
    (void)proxy_rig_service(&rig, "a.test/d:8000", 1);
    apply();
    const char *cookies[] = { cookie_of(REQUEST("https://a.test")),
                              cookie_of(REQUEST("https://a.test/b")),
                              cookie_of(REQUEST("https://a.test/c")) };

    for (size_t i = 0; i < 3; i++) {
        const char *next = cookies[(i + 1) % 3];

        ck_assert_int_ne(strncmp(cookies[i], next, strcspn(next, "=")), 0);
        ck_assert_str_ne(strchr(cookies[i], '='), strchr(next, '='));
    }
    LACKS(REQUEST("https://a.test/d"), "set-cookie");
}

/* ---- prefixes ---- */

TEST(a_prefix_is_stripped_and_named)
{
    static const struct {
        const char *url, *path, *prefix;
    } cases[] = {
        { "a.test/api", "/", "/api" },
        { "a.test/api/", "/", "/api" },
        { "a.test/api?x=/api", "/?x=/api", "/api" },
        { "a.test/api/api/a%2Fb//c?d", "/api/a%2Fb//c?d", "/api" },
        { "a.test/api//\\/other.test", "/other.test", "/api" },
        { "a.test/api/v2/x", "/x", "/api/v2" },
        { "a.test/api/v22", "/v22", "/api" },
        { "a.test/apis", "/apis", NULL },
        { "b.test/api/x", "/api/x", NULL },
        { "a.test/kept/x", "/kept/x", NULL },
    };

    proxy_rig_service(&rig, "a.test:8000,a.test/api:8000,a.test/api/v2:8000,b.test:8000", 1)
        ->https->strip_prefix = true;
    (void)proxy_rig_service(&rig, "a.test/kept:8000", 2);
    apply();
    for (size_t i = 0; i < 2 * ARRAY_LEN(cases); i++) {
        const char *response = REQUEST(arena_printf(&rig.arena, "https://%s", cases[i / 2].url),
                                       .http1 = i % 2, .headers = { "X-Forwarded-Prefix: /false" });

        HAS(response, arena_printf(&rig.arena, " url=%s ", cases[i / 2].path));
        if (cases[i / 2].prefix != NULL)
            HAS(response, arena_printf(&rig.arena, "x-forwarded-prefix=%s\n", cases[i / 2].prefix));
        else
            LACKS(response, "x-forwarded-prefix");
    }
    HAS(REQUEST("http://a.test/api/x"), "location: https://a.test/api/x\r");
}

TEST(stripping_opens_no_way_around_a_guard)
{
    static const char *const paths[] = { "/v1//admin",      "/v1/x/../admin", "/v1/%2e/admin",
                                         "/v1/\\admin",     "/v2/admin",      "/v2//%61dmin/x",
                                         "/v2/../v1/admin", "/admin" };

    proxy_rig_service(&rig, "a.test:8000,a.test/v1:8000,a.test/v2:8000,a.test/v3:8001", 1)
        ->https->strip_prefix = true;
    require_password(proxy_rig_service(&rig, "a.test/v1/admin:8000", 2));
    apply();
    for (size_t i = 0; i < ARRAY_LEN(paths); i++)
        HAS(REQUEST(arena_printf(&rig.arena, "https://a.test%s", paths[i])), " 400 ");
    HAS(REQUEST("https://a.test/v1/admin"), " 401 ");
    HAS(REQUEST("https://a.test/v2/admins"), " url=/admins ");
    HAS(REQUEST("https://a.test/v3/admin"), " url=/admin ");
    /* Applications read the user's name from this header. */
    HAS(REQUEST("https://a.test/v1/admin", .user = "ann:secret"), "authorization=Basic YW5u");
}

TEST(a_websocket_meets_the_rules_of_requests)
{
    static const char login[] = "Authorization: Basic YW5uOnNlY3JldA==";
    Skep__ProxyService *web = proxy_rig_service(&rig, "a.test/api:8000", 1);
    Skep__ProxyService *inner = proxy_rig_service(&rig, "b.test:8000", 2);

    require_password(web);
    web->https->strip_prefix = true;
    SET_LIST(web->https, headers, HSTS);
    SET_LIST(inner->https, allow, "192.0.2.1");
    apply();
    ck_assert(upgrade_gets("a.test", "/api/x", "Accept: */*", " 401 "));
    ck_assert(upgrade_gets("a.test", "/api/x", login, " from=127.0.2.2 url=/x\r"));
    ck_assert(upgrade_gets("a.test", "/api/x", login, HSTS));
    ck_assert(upgrade_gets("a.test", "/x", login, " 404 "));
    ck_assert(upgrade_gets("b.test", "/", login, " 403 "));
}

/* ---- headers ---- */

TEST(a_hidden_password_is_checked_and_reaches_no_task)
{
    Skep__ProxyService *locked = proxy_rig_service(&rig, "a.test:8000", 1);

    require_password(locked);
    locked->https->hide_password = true;
    proxy_rig_service(&rig, "b.test:8000", 2)->https->hide_password = true;
    apply();
    HAS(REQUEST("https://a.test"), " 401 ");
    HAS(REQUEST("https://a.test", .user = "ann:wrong"), " 401 ");
    const char *answer = REQUEST("https://a.test", .user = "ann:secret");

    HAS(answer, " 200 ");
    LACKS(answer, "authorization=");
    /* Without a password of the route, the header belongs to the application. */
    HAS(REQUEST("https://b.test", .user = "ann:secret"), "authorization=Basic YW5u");
}

TEST(headers_arrive_unchanged_and_replace_those_of_the_task)
{
    Skep__HttpsSpec *https = proxy_rig_service(&rig, "a.test:8000", 1)->https;
    const char *large = arena_printf(&rig.arena, "x-large: %06800d", 1);
    const char *headers[] = { (AWKWARD), "X-Frame-Options: DENY", "X-Powered-By:", "if: if",
                              large };

    https->headers = (char **)headers;
    https->n_headers = ARRAY_LEN(headers);
    (void)proxy_rig_service(&rig, "b.test:8000", 2);
    apply();
    for (int http1 = 0; http1 < 2; http1++) {
        const char *response = REQUEST("https://a.test/large", .http1 = http1);

        HAS(response, " 200 ");
        HAS(response, "\n" AWKWARD "\r\n");
        HAS(response, "\nx-frame-options: DENY\r\n");
        HAS(response, "\nif: if\r\n");
        HAS(response, large);
        LACKS(response, "x-frame-options: own");
        LACKS(response, "x-powered-by");
    }
    HAS(REQUEST("https://a.test/crash", .body = "x"), "\nx-frame-options: DENY\r\n");
    HAS(REQUEST("https://b.test/large"), "x-powered-by: node");
}

TEST(the_proxys_own_answers_have_the_headers)
{
    Skep__ProxyService *web = proxy_rig_service(&rig, "a.test:8000", 1);

    rig.backend_count = 0;
    require_password(web);
    SET_LIST(web->https, headers, HSTS);
    SET_LIST(web->https, allow, "127.0.0.1");
    SET_LIST(web->https, redirects, "www.a.test=a.test");
    Skep__ProxyService *other = proxy_rig_service(&rig, "b.test:8000", 2);

    SET_LIST(other->https, redirects, "www.b.test=b.test");
    apply();
    const char *answers[][2] = {
        { REQUEST("https://a.test"), " 401 " },
        { REQUEST("https://a.test", .from = "127.0.0.7"), " 403 " },
        { REQUEST("https://a.test", .user = "ann:secret"), " 503 " },
        { REQUEST("https://www.a.test"), " 308 " },
    };

    for (size_t i = 0; i < ARRAY_LEN(answers); i++) {
        HAS(answers[i][0], answers[i][1]);
        HAS(answers[i][0], HSTS "\r\n");
    }
    LACKS(REQUEST("https://www.b.test"), HSTS);
    LACKS(REQUEST("http://a.test"), HSTS);
}

TEST(an_invalid_header_closes_only_its_service)
{
    Skep__ProxyService *web = proxy_rig_service(&rig, "a.test:8000", 1);

    SET_LIST(web->https, headers, "a: b\n  bind :81");
    (void)proxy_rig_service(&rig, "b.test:8000", 2);
    const Skep__ProxyHealth *health = proxy_rig_apply(&rig);

    ck_assert_uint_eq(health->n_refused, 1);
    HAS(health->refused[0]->error, "--https-header");
    HAS(REQUEST("https://a.test"), " 503 ");
    HAS(REQUEST("https://b.test"), " 200 ");
}

/* ---- TLS ---- */

static void speaks_tls(const char *task)
{
    HAS(REQUEST("https://a.test"), task);
    HAS(REQUEST("https://a.test", .headers = { "Host: A.test:443" }), "x-tls: a.test http/1.1\r");
    HAS(REQUEST("https://b.test"), "x-tls: b.test http/1.1\r");
    HAS(REQUEST("https://a.test/rpc", .body = "x", .headers = { GRPC }), "grpc-status: 0");
    CURL *client = proxy_rig_connect("https://a.test");

    ck_assert(proxy_rig_exchange(client,
                                 "GET / HTTP/1.1\r\nHost: a.test\r\nConnection: upgrade\r\n"
                                 "Upgrade: websocket\r\n"
                                 "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n",
                                 " 101 "));
    ck_assert(proxy_rig_exchange(client, "echo", "echo"));
    curl_easy_cleanup(client);
}

TEST(tls_follows_each_task)
{
    Skep__ProxyService *web = proxy_rig_service(&rig, "a.test:8443,b.test:8443,a.test/rpc:9443", 1);
    Skep__HttpsSpec *own = (Skep__HttpsSpec *)rig.backends[0].https;

    own->task_tls = true;
    apply();
    speaks_tls("task=127.0.1.1:8443 from=127.0.2.1");

    /* A plain task's server stays behind, disabled, when a task with TLS gets its address. */
    rig.backends[0].address.bytes[3] = 2;
    own->task_tls = false;
    web->https->task_tls = true;
    apply_without_reload();
    LACKS(REQUEST("https://a.test"), " 200 ");
    own->task_tls = true;
    apply_without_reload();
    speaks_tls("task=127.0.1.2:8443 from=127.0.2.1");
}
