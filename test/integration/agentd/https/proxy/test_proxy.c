/* Tests agentd/https/proxy with the real HAProxy. */
#include "test/lib/unit.h"

#include <inttypes.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "agentd/https/proxy/files.h"
#include "common/clock.h"
#include "common/folder.h"
#include "common/thread.h"
#include "test/lib/proxy_rig.h"
#include "test/lib/tmpdir.h"

FILE_NEEDS("root ip nft /usr/sbin/haproxy node");

#define HASH_OF_SECRET "$5$salt$kpa26zwgX83BPSR8d7w93OIXbFt/d3UOTZaAu5vsTM6"
#define THUMBPRINT "0123456789012345678901234567890123456789-_A"
#define GRPC "Content-Type: application/grpc+proto"
#define POST "POST / HTTP/1.1\r\nHost: a.test\r\nContent-Length: 1\r\n\r\nx"
#define UPGRADE                                                                                    \
    "GET / HTTP/1.1\r\nHost: a.test\r\nConnection: upgrade\r\nUpgrade: "                           \
    "websocket\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"

#define REQUEST(...) proxy_rig_request(&rig.arena, &(struct proxy_request){ .url = __VA_ARGS__ })
#define HAS(text, part)                                                                            \
    do {                                                                                           \
        const char *text_ = (text);                                                                \
        ck_assert_msg(strstr(text_, part) != NULL, "\"%s\" is not in: %s", part, text_);           \
    } while (0)
#define SET_LIST(message, field, text)                                                             \
    ((message)->n_##field = proxy_rig_list(&rig, text, &(message)->field))

static struct proxy_rig rig;
static Skep__ProxyService *web;
static atomic_int reloads_until_loss;
static atomic_uint extra_check_ms;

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
    reloads_until_loss = 0;
    extra_check_ms = 0;
    proxy_rig_clear(&rig);
    web = proxy_rig_service(&rig, "a.test:8000,a.test/rpc:9000", 1);
    (void)proxy_rig_certificate(&rig, "a.test");
}

FILE_FIXTURE(start_rig, end_rig);
FIXTURE(setup, NULL);

static const Skep__ProxyHealth *apply(void)
{
    const Skep__ProxyHealth *health = proxy_rig_apply(&rig);

    ck_assert_str_eq(health->error, "");
    return health;
}

static void renew(void)
{
    rig.routes.n_certificates = 0;
    (void)proxy_rig_certificate(&rig, "a.test");
    apply();
}

static void move_first_task(uint8_t task)
{
    rig.backends[0].address.bytes[3] = task;
    apply();
}

static void require_password(Skep__ProxyService *s, const char *name, const char *hash)
{
    Skep__ProxyUser *user = MESSAGE_NEW(&rig.arena, proxy_user);

    user->name = (char *)name;
    user->hash = (char *)hash;
    s->https->basic_auth = (char *)"users";
    s->users = arena_dup(&rig.arena, &user, sizeof(void *));
    s->n_users = name != NULL ? 1 : 0;
}

static CURL *open_websocket(void)
{
    CURL *client = proxy_rig_connect("https://a.test");

    ck_assert(proxy_rig_exchange(client, UPGRADE, " 101 "));
    return client;
}

/* ---- requests ---- */

TEST(challenges_are_answered_before_there_is_a_certificate)
{
    proxy_rig_service(&rig, "own.test:8000", 2)->https->certificate = (char *)"own";
    SET_LIST(web->https, allow, "192.0.2.1");
    rig.routes.n_certificates = 0;
    rig.routes.thumbprint = (char *)THUMBPRINT;
    apply();
    HAS(REQUEST("http://a.test/.well-known/acme-challenge/to-K_1"), "\r\n\r\nto-K_1." THUMBPRINT);
    HAS(REQUEST("http://a.test/.well-known/acme-challenge/<b>"), " 308 ");
    HAS(REQUEST("http://own.test/.well-known/acme-challenge/token"), " 308 ");
    HAS(REQUEST("http://b.test/.well-known/acme-challenge/token"), " 404 ");
    HAS(REQUEST("https://a.test"), "failed: SSL");
}

TEST(names_and_paths_choose_the_task)
{
    proxy_rig_service(&rig, "a.test/api:8001,x.w.test/only:8000", 2);
    proxy_rig_service(&rig, "a.test/api/v2:8000,*.w.test:8000", 3);
    SET_LIST(web->https, redirects, "www.a.test=a.test");
    proxy_rig_certificate(&rig, "*.w.test,x.w.test,www.a.test");
    apply();
    HAS(REQUEST("https://a.test/apiary"), "task=127.0.1.1:8000 from=127.0.2.1");
    HAS(REQUEST("https://a.test/api?q"), "task=127.0.1.2:8001");
    HAS(REQUEST("https://a.test/api/v2/x"), "task=127.0.1.3:8000");
    HAS(REQUEST("https://a.test/api//%2f?q"), "url=/api//%2f?q ");
    HAS(REQUEST("https://a.test", .headers = { "Host: A.Test.:443" }), "task=127.0.1.1");
    HAS(REQUEST("https://y.w.test/only"), "task=127.0.1.3");
    HAS(REQUEST("https://x.w.test/only"), "task=127.0.1.2");
    HAS(REQUEST("https://x.w.test/other"), " 404 ");
    HAS(REQUEST("http://z.y.w.test"), " 404 ");
    HAS(REQUEST("http://y.w.test/p?q"), "location: https://y.w.test/p?q\r");
    HAS(REQUEST("https://www.a.test/p?q"), "location: https://a.test/p?q\r");
}

TEST(http2_grpc_streams_and_large_uploads_work)
{
    enum { UPLOAD_BYTES = 20 * 1000 * 1000 };
    char *upload = memset(arena_alloc(&rig.arena, UPLOAD_BYTES + 1), 'x', UPLOAD_BYTES);

    apply();
    HAS(REQUEST("https://a.test"), "HTTP/2 200");
    HAS(REQUEST("https://a.test", .body = upload), "size=20000000\n");
    HAS(REQUEST("https://a.test/rpc", .body = "x", .headers = { GRPC }), "grpc-status: 0");
    HAS(REQUEST("https://a.test", .headers = { "Content-Type: application/grpc-web" }), ":8000");
    CURL *client = proxy_rig_connect("https://a.test");

    ck_assert(
        proxy_rig_exchange(client, "GET /stream HTTP/1.1\r\nHost: a.test\r\n\r\n", "first event"));
    curl_easy_cleanup(client);
}

TEST(a_client_cannot_state_its_address_or_scheme)
{
    apply();
    const char *response =
        REQUEST("https://a.test", .from = "127.0.0.7",
                .headers = { "X-Forwarded-For: forged", "X-Forwarded-Proto: forged",
                             "X-Forwarded-Port: forged", "Forwarded: forged", "X-Real-IP: forged",
                             "X_Real_IP: forged", "X_Forwarded_For: forged" });

    ck_assert_ptr_null(strstr(response, "forged"));
    HAS(response, "x-forwarded-for=127.0.0.7\n");
    HAS(response, "x-real-ip=127.0.0.7\n");
    HAS(response, "x-forwarded-proto=https\n");
    /* In a tunnel of HTTP/2, the client's headers would reach the task unchanged. */
    HAS(REQUEST("https://a.test", .http1 = true,
                .headers = { "Connection: upgrade", "Upgrade: h2c" }),
        " 200 ");
    if (haproxy_host_has_ipv6())
        HAS(REQUEST("https://a.test", .from = "::1"), "x-forwarded-for=::1\n");
}

TEST(no_client_ip_header_reaches_the_task)
{
    apply();
    const char *response =
        REQUEST("https://a.test",
                .headers = { "True-Client-IP: forged", "X-Client-IP: forged", "Client-IP: forged",
                             "X-Client_IP: forged", "Client-ID: kept" });

    ck_assert_ptr_null(strstr(response, "forged"));
    HAS(response, "client-id=kept\n");
}

TEST(only_trusted_proxies_state_the_client)
{
    const char *chain = "X-Forwarded-For: 192.0.2.66, 192.0.2.1, 10.1.1.1";
    const char *secure = "X-Forwarded-Proto: https";

    SET_LIST(rig.routes.settings, trusted_proxies, "127.0.0.7,10.0.0.0/8");
    SET_LIST(web->https, allow, "192.0.2.1");
    apply();
    HAS(REQUEST("https://a.test", .from = "127.0.0.7", .headers = { chain }), "for=192.0.2.1\n");
    HAS(REQUEST("https://a.test", .headers = { chain }), " 403 ");
    HAS(REQUEST("https://a.test", .from = "127.0.0.7",
                .headers = { "X-Forwarded-For: 192.0.2.1, unknown" }),
        " 400 ");
    HAS(REQUEST("http://a.test", .from = "127.0.0.7", .headers = { chain, secure }), " 200 ");
    HAS(REQUEST("http://a.test", .headers = { chain, secure }), " 308 ");

    rig.routes.settings->proxy_protocol = true;
    web->https->n_allow = 0;
    apply();
    HAS(REQUEST("https://a.test", .from = "127.0.0.7", .proxy_protocol = true,
                .headers = { chain }),
        "for=127.0.0.7\n");
    HAS(REQUEST("https://a.test", .proxy_protocol = true), "failed");
    HAS(REQUEST("https://a.test"), "for=127.0.0.1\n");
}

TEST(a_quote_does_not_hide_the_client_behind_a_trusted_proxy)
{
    SET_LIST(rig.routes.settings, trusted_proxies, "127.0.0.7");
    SET_LIST(web->https, allow, "127.0.0.0/8");
    apply();
    HAS(REQUEST("https://a.test", .from = "127.0.0.7",
                .headers = { "X-Forwarded-For: \", 192.0.2.1" }),
        " 400 ");
}

TEST(a_quote_does_not_hide_an_upgrade_to_http2)
{
    apply();
    HAS(REQUEST("https://a.test", .http1 = true,
                .headers = { "Connection: upgrade", "Upgrade: \"x, h2c" }),
        " 200 ");
}

TEST(only_a_port_may_follow_the_name)
{
    apply();
    HAS(REQUEST("https://a.test", .http1 = true, .headers = { "Host: a.test:8443" }), " 200 ");
    HAS(REQUEST("https://a.test", .http1 = true, .headers = { "Host: a.test:1@b.test" }), " 400 ");
    HAS(REQUEST("https://a.test", .http1 = true, .headers = { "Host: a.test::@b.test" }), " 400 ");
}

TEST(no_spelling_avoids_a_guard)
{
    static const char *const spellings[] = { "//admin",         "/%61dmin",     "/x/../admin",
                                             "/./admin",        "/ADMIN",       "/admin;x",
                                             "/admin%2fx",      "/x/..;/admin", "/x/%2e%2e/admin",
                                             "/\\admin",        "/admin%00",    "/%61dmin/%zz",
                                             "/x;%2f..%2fadmin" };
    Skep__ProxyService *admin = proxy_rig_service(&rig, "a.test/admin:8000", 2);

    require_password(admin, "user", HASH_OF_SECRET);
    SET_LIST(admin->https, allow, "127.0.0.0/30,fd00::/8");
    require_password(proxy_rig_service(&rig, "a.test/closed:8000", 3), NULL, NULL);
    apply();
    HAS(REQUEST("https://a.test/admin/a%20b", .user = "user:secret"), "task=127.0.1.2");
    HAS(REQUEST("https://a.test/admin", .user = "user:wrong"), " 401 ");
    HAS(REQUEST("https://a.test/admin", .headers = { GRPC }), " 401 ");
    HAS(REQUEST("https://a.test/admin", .user = "user:secret", .from = "127.0.0.7"), " 403 ");
    HAS(REQUEST("https://a.test/closed", .user = "user:secret"), " 401 ");
    HAS(REQUEST("https://a.test/Open//a%2fb;c"), "url=/Open//a%2fb;c ");
    for (size_t i = 0; i < ARRAY_LEN(spellings); i++)
        HAS(REQUEST(arena_printf(&rig.arena, "https://a.test%s", spellings[i])), " 400 ");
}

TEST(a_bad_route_or_certificate_breaks_no_other)
{
    Skep__ProxyService *fenced = proxy_rig_service(&rig, "a.test/fenced:8000", 2);

    SET_LIST(fenced->https, allow, "127.0.0.1\nword");
    require_password(proxy_rig_service(&rig, "a.test/hash:8000", 2), "user", "x'\nword");
    require_password(proxy_rig_service(&rig, "a.test/user:8000", 2), "a\nword", HASH_OF_SECRET);
    proxy_rig_service(&rig, "b.test\nword:8000", 2);
    proxy_rig_service(&rig, "a.test:8000", 2);
    proxy_rig_service(&rig, "id.test:8000", 2)->id = (char *)"a\nword";
    proxy_rig_service(&rig, "cut.test:8000", 2);
    proxy_rig_certificate(&rig, "cut.test")->pem.len = 300;
    proxy_rig_certificate(&rig, "a.test\nword");
    SET_LIST(rig.routes.settings, trusted_proxies, "word");
    rig.routes.thumbprint = (char *)"a\nword";
    const Skep__ProxyHealth *health = apply();

    ck_assert_uint_eq(health->n_refused, 6);
    HAS(health->refused[5]->error, "certificate of cut.test");
    HAS(REQUEST("https://a.test"), "task=127.0.1.1");
    HAS(REQUEST("https://a.test/fenced"), " 503 ");
    HAS(REQUEST("https://a.test/hash"), " 503 ");
}

typeof(haproxy_ask) real_ask __asm__("__real_haproxy_ask");
typeof(haproxy_ask) lossy_ask __asm__("__wrap_haproxy_ask");
const char *lossy_ask(struct haproxy *h, struct arena *a, const char *socket_name, const char *line)
{
    if (strcmp(line, "reload") == 0 && --reloads_until_loss == 0)
        return "";
    return real_ask(h, a, socket_name, line);
}

static _Thread_local uint64_t skipped_ms; /* only the proxy's thread runs checks */

typeof(clock_now_ms) real_now_ms __asm__("__real_clock_now_ms");
typeof(clock_now_ms) skipping_now_ms __asm__("__wrap_clock_now_ms");
uint64_t skipping_now_ms(void)
{
    return real_now_ms() + skipped_ms;
}

typeof(haproxy_check) real_check __asm__("__real_haproxy_check");
typeof(haproxy_check) slow_check __asm__("__wrap_haproxy_check");
int slow_check(struct haproxy *h, const char *config, const char *certificates, struct err *e)
{
    skipped_ms += extra_check_ms;
    return real_check(h, config, certificates, e);
}

TEST(a_bad_certificate_among_many_stops_neither_a_reload_nor_a_start)
{
    apply();
    reloads_until_loss = 2;     /* the master misses the one that follows the failed one */
    extra_check_ms = 60 * 1000; /* longer than the agent waits for HAProxy */
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 40; i++) {
            const char *name = arena_printf(&rig.arena, "n%d.r%d.test", i, round);

            proxy_rig_service(&rig, arena_printf(&rig.arena, "%s:8000", name), 2);
            proxy_rig_certificate(&rig, name);
        }
        rig.routes.certificates[rig.routes.n_certificates - 1]->pem.len = 300;
        if (round == 1) {
            ck_assert(proxy_set_routes(rig.proxy, NULL));
            while (proxy_rig_processes(&rig).master != 0)
                proxy_rig_turn(&rig);
        }
        ck_assert_uint_eq(apply()->n_refused, (size_t)round + 1);
        HAS(REQUEST(arena_printf(&rig.arena, "https://n0.r%d.test", round)), "task=127.0.1.2");
    }
}

/* ---- changes ---- */

TEST(tasks_change_without_a_reload)
{
    CURL *client = curl_easy_init();

    apply();
    int worker = proxy_rig_processes(&rig).worker;

    HAS(REQUEST("https://a.test", .client = client), "task=127.0.1.1");
    move_first_task(2);
    HAS(REQUEST("https://a.test", .client = client), "task=127.0.1.2");
    for (int i = 0; strstr(REQUEST("https://a.test", .client = client), "reused=true") == NULL; i++)
        ck_assert_msg(i < 100, "no connection to the new task is reused");
    HAS(REQUEST("https://a.test/rpc", .body = "x", .headers = { GRPC }), "task=127.0.1.2");
    rig.backends[0].draining = true;
    apply();
    HAS(REQUEST("https://a.test", .client = client), "task=127.0.1.2");
    proxy_rig_task(&rig, web, 1);
    proxy_rig_task(&rig, web, 9); /* nothing listens there */
    apply();
    for (int i = 0; i < 6; i++)
        HAS(REQUEST("https://a.test", .client = client, .body = "x"), "task=127.0.1.1");
    rig.backend_count = 0;
    apply();
    HAS(REQUEST("https://a.test", .client = client), " 503 ");
    ck_assert_int_eq(proxy_rig_processes(&rig).worker, worker);
    ck_assert(proxy_settled(rig.proxy));
    proxy_set_backends(rig.proxy, NULL, rig.backends, 1);
    ck_assert(!proxy_settled(rig.proxy));
    curl_easy_cleanup(client);
}

TEST(old_tasks_keep_their_ports_during_an_update)
{
    Skep__ProxyService *s = proxy_rig_service(&rig, "a.test/x:8000,a.test/y:8001", 2);

    SET_LIST(s->https, routes, "a.test/x:7000,a.test/y:7000");
    apply();
    HAS(REQUEST("https://a.test/x"), "task=127.0.1.2:8000");
    HAS(REQUEST("https://a.test/y"), "task=127.0.1.2:8001");
}

TEST(an_old_worker_uses_the_current_tasks)
{
    apply();
    CURL *first = proxy_rig_connect("https://a.test");
    CURL *second = proxy_rig_connect("https://a.test");

    ck_assert(proxy_rig_exchange(first, POST, "proto=https\n"));
    ck_assert(proxy_rig_exchange(second, POST, "proto=https\n"));
    renew();
    move_first_task(2);
    ck_assert(proxy_rig_exchange(first, POST, "task=127.0.1.2"));
    ck_assert(proxy_rig_exchange(second, POST, "x-forwarded-for=127.0.0.1\n"));
    curl_easy_cleanup(first);
    curl_easy_cleanup(second);
}

static void run_shell(const char *script)
{
    const char *argv[] = { "/bin/sh", "-ec", script, NULL };
    const char *env[] = { "PATH=/usr/sbin:/usr/bin:/sbin:/bin", NULL };
    const struct spawn shell = { .argv = argv,
                                 .env = env,
                                 .streams = { SPAWN_NULL, SPAWN_NULL, SPAWN_SAME } };
    struct child child;

    ck_assert_int_eq(spawn_start(&shell, &child, NULL), 0);
    ck_assert_int_eq(spawn_wait(&child), 0);
}

TEST(only_connections_to_a_dead_host_are_ended)
{
    char byte;
    size_t size;

    /* The route makes the retransmissions quick. */
    run_shell("ip route add local 127.0.1.3 dev lo rto_min 5ms");
    apply();
    CURL *to_unready_task = open_websocket();

    move_first_task(3);
    CURL *client = proxy_rig_connect("https://a.test");

    ck_assert(proxy_rig_exchange(client, POST, "proto=https\n"));
    run_shell("nft 'table ip off { chain in { type filter hook input priority 0;"
              " ip daddr 127.0.1.3 drop; }; }'");
    ck_assert(proxy_rig_exchange(client, POST, ""));
    while (curl_easy_recv(client, &byte, 1, &size) == CURLE_AGAIN)
        proxy_rig_turn(&rig);
    run_shell("nft delete table ip off; ip route del local 127.0.1.3 dev lo");
    ck_assert(proxy_rig_exchange(to_unready_task, "still open", "still open"));
    curl_easy_cleanup(to_unready_task);
    curl_easy_cleanup(client);
}

static struct poster {
    pthread_t thread;
    struct proxy_request request;
    atomic_bool done;
    int count;
    char *failure;
} posters[4];

static void *post_constantly(void *ctx)
{
    struct poster *p = ctx;

    for (; !atomic_load(&p->done) && p->failure == NULL; p->count++) {
        CLEANUP_ARENA struct arena a = { 0 };
        const char *response = proxy_rig_request(&a, &p->request);

        if (strstr(response, "task=") == NULL)
            p->failure = xstrdup(response);
        (void)poll(NULL, 0, 2);
    }
    curl_easy_cleanup(p->request.client);
    return NULL;
}

TEST(no_post_or_websocket_fails_through_changes)
{
    apply();
    CURL *websocket = open_websocket();

    for (size_t i = 0; i < ARRAY_LEN(posters); i++) {
        posters[i].request = (struct proxy_request){ .url = "https://a.test",
                                                     .body = "x",
                                                     .http1 = i % 2 == 0,
                                                     .client = i < 2 ? curl_easy_init() : NULL };
        ck_assert_int_eq(thread_start(post_constantly, &posters[i], &posters[i].thread, NULL), 0);
    }
    for (int round = 0; round < 6; round++) {
        renew();
        move_first_task(2 + round % 2);
    }
    for (size_t i = 0; i < ARRAY_LEN(posters); i++) {
        atomic_store(&posters[i].done, true);
        (void)pthread_join(posters[i].thread, NULL);
    }
    for (size_t i = 0; i < ARRAY_LEN(posters); i++) {
        ck_assert_msg(posters[i].failure == NULL, "client %zu: %s", i, posters[i].failure);
        ck_assert_int_gt(posters[i].count, 0);
    }
    ck_assert(proxy_rig_exchange(websocket, "still open", "still open"));
    curl_easy_cleanup(websocket);
}

TEST(certificates_arrive_in_parts_and_only_once)
{
    uint64_t *digests;
    uint64_t former = proxy_routes_digest(rig.proxy);
    Skep__ProxyCertificate *second = proxy_rig_certificate(&rig, "b.test");
    size_t size = second->pem.len;

    proxy_rig_service(&rig, "b.test:8000", 2);
    second->pem.len = 0;
    ck_assert(!proxy_set_routes(rig.proxy, &rig.routes));
    ck_assert_uint_eq(proxy_routes_digest(rig.proxy), former);
    ck_assert_uint_eq(proxy_certificates(rig.proxy, &rig.arena, &digests), 1);
    ck_assert_uint_eq(digests[0], rig.routes.certificates[0]->digest);
    rig.routes.certificates[0]->pem.len = 0;
    second->pem.len = size;
    apply();
    HAS(REQUEST("https://a.test"), "task=127.0.1.1");
    HAS(REQUEST("https://b.test"), "task=127.0.1.2");
}

/* ---- processes ---- */

TEST(either_program_restarts_without_the_other)
{
    apply();
    int worker = proxy_rig_processes(&rig).worker;

    proxy_free(rig.proxy);
    rig.proxy = proxy_new(&rig.options, NULL);
    ck_assert_str_eq(proxy_blocker(rig.proxy), "");
    ck_assert(proxy_set_routes(rig.proxy, &rig.routes));
    while (!proxy_settled(rig.proxy))
        proxy_rig_turn(&rig);
    HAS(REQUEST("https://a.test"), "task=127.0.1.1");
    move_first_task(2);
    ck_assert_int_gt(worker, 0);
    ck_assert_int_eq(proxy_rig_processes(&rig).worker, worker);

    proxy_free(rig.proxy);
    rig.proxy = proxy_new(&rig.options, NULL);
    ck_assert_int_eq(kill(worker, SIGKILL), 0);
    (void)spawn_wait(&rig.haproxy);
    proxy_rig_await_worker(&rig, worker);
    HAS(REQUEST("https://a.test"), "task=127.0.1.2");
}

TEST(the_proxy_ends_with_its_routes_and_waits_for_its_ports)
{
    const struct sockaddr_in address = { .sin_family = AF_INET, .sin_port = htons(443) };
    int on = 1;

    apply();
    CURL *websocket = open_websocket();

    ck_assert(proxy_set_routes(rig.proxy, NULL));
    ck_assert_ptr_null(proxy_health(rig.proxy, &rig.arena));
    while (rig.haproxy.pid != 0)
        proxy_rig_turn(&rig);
    curl_easy_cleanup(websocket);
    CLEANUP_DIR DIR *dir = opendir(arena_printf(&rig.arena, "%s/proxy", rig.dir));

    for (const struct dirent *entry; (entry = folder_next(dir)) != NULL;)
        ck_assert_msg(entry->d_type != DT_REG, "%s is left", entry->d_name);
    int other = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    ck_assert_int_eq(setsockopt(other, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), 0);
    ck_assert_int_eq(bind(other, (const struct sockaddr *)&address, sizeof(address)), 0);
    /* The agent reserves a published port in this way, which must not rule out a route. */
    ck_assert_int_eq(setsockopt(other, SOL_SOCKET, SO_REUSEADDR, &(int){ 0 }, sizeof(int)), 0);
    HAS(proxy_rig_apply(&rig)->error, "still reserved");
    ck_assert_str_eq(proxy_blocker(rig.proxy), "");
    ck_assert_int_eq(setsockopt(other, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), 0);
    ck_assert_int_eq(listen(other, 1), 0);
    while (proxy_blocker(rig.proxy)[0] == '\0')
        proxy_rig_turn(&rig);
    HAS(proxy_rig_apply(&rig)->error, "port 443 is in use");
    (void)close(other);
    while (proxy_health(rig.proxy, &rig.arena)->error[0] != '\0')
        proxy_rig_turn(&rig);
    HAS(REQUEST("https://a.test"), "task=127.0.1.1");
}

TEST(a_host_without_ipv6_gets_a_valid_configuration)
{
    struct haproxy haproxy = { .folder = arena_printf(&rig.arena, "%s/other", rig.dir) };
    enum proxy_verdict verdict = PROXY_UNCHECKED;
    const struct proxy_input input = { .routes = &rig.routes, .verdicts = &verdict };
    const struct proxy_host host = { .folder = haproxy.folder, .ipv6 = false };
    struct proxy_files files = { .routes = &rig.routes,
                                 .table = proxy_table_make(&rig.arena, &input) };

    files.config = proxy_config_make(&rig.arena, &files.table, &host);
    ck_assert_ptr_null(strstr(files.config.text, "::"));
    ck_assert_int_eq(proxy_files_check(&haproxy, &files, &verdict, NULL), 0);
    ck_assert_int_eq(verdict, PROXY_ACCEPTED);
    tmpdir_remove(xstrdup(haproxy.folder));
}

/* Debian 12's headers lack these operations of prctl(). */
enum { SET_MDWE = 65, GET_MDWE = 66 };

static void deny_write_execute(const void *ctx)
{
    (void)ctx;
    spawn_require(prctl(SET_MDWE, 1L, 0L, 0L, 0L) == 0, "deny executable memory");
}

TEST(the_check_needs_no_executable_memory)
{
    SKIP_UNLESS(prctl(GET_MDWE, 0L, 0L, 0L, 0L) >= 0, "needs Linux 6.3");
    const char *config = arena_printf(&rig.arena, "%s/proxy/haproxy.cfg", rig.dir);
    const char *argv[] = { "/usr/sbin/haproxy", "-q", "-c", "-f", config, NULL };
    const char *env[] = { PROXY_CERTIFICATES_VARIABLE "=/dev/null", NULL };
    const struct spawn check = { .argv = argv,
                                 .env = env,
                                 .streams = { SPAWN_NULL, SPAWN_NULL, SPAWN_SAME },
                                 .prepare = deny_write_execute };
    struct child child;

    require_password(proxy_rig_service(&rig, "a.test/admin:8000", 2), "user", HASH_OF_SECRET);
    rig.routes.thumbprint = (char *)THUMBPRINT;
    apply();
    ck_assert_int_eq(spawn_start(&check, &child, NULL), 0);
    ck_assert_int_eq(spawn_wait(&child), 0);
}

TEST(a_failed_reload_is_reported_while_the_former_routes_serve)
{
    apply();
    const char *pem = arena_printf(&rig.arena, "%s/proxy/%016" PRIx64 ".pem", rig.dir,
                                   rig.routes.certificates[0]->digest);

    ck_assert_int_eq(truncate(pem, 10), 0);
    proxy_rig_service(&rig, "a.test/new:8000", 3);
    rig.backends[0].address.bytes[3] = 2;
    HAS(proxy_rig_apply(&rig)->error, "cannot reload");
    HAS(REQUEST("https://a.test/new"), "task=127.0.1.2");
    rig.routes.n_certificates = 0;
    proxy_rig_certificate(&rig, "a.test");
    (void)proxy_rig_apply(&rig);
    while (proxy_health(rig.proxy, &rig.arena)->error[0] != '\0')
        proxy_rig_turn(&rig);
    HAS(REQUEST("https://a.test/new"), "task=127.0.1.3");
}

TEST(a_thousand_routes_load_and_change)
{
    for (int i = 0; i < 1000; i++)
        proxy_rig_service(&rig, arena_printf(&rig.arena, "a.test/%d:8000", i), 2);
    apply();
    int worker = proxy_rig_processes(&rig).worker;

    HAS(REQUEST("https://a.test/999"), "task=127.0.1.2");
    for (size_t i = 900; i < rig.backend_count; i++)
        rig.backends[i].address.bytes[3] = 3;
    apply();
    HAS(REQUEST("https://a.test/999"), "task=127.0.1.3");
    ck_assert_int_eq(proxy_rig_processes(&rig).worker, worker);
}

TEST(the_number_of_old_workers_is_limited)
{
    CURL *websockets[33];

    apply();
    for (size_t i = 0; i < ARRAY_LEN(websockets); i++) {
        websockets[i] = open_websocket();
        renew();
    }
    while (proxy_rig_exchange(websockets[0], "ping", "ping"))
        proxy_rig_turn(&rig);
    ck_assert(proxy_rig_exchange(websockets[1], "ping", "ping"));
    for (size_t i = 0; i < ARRAY_LEN(websockets); i++)
        curl_easy_cleanup(websockets[i]);
}
