/* Tests what the real HAProxy serves while it cannot load stricter rules, or a new certificate. */
#include "test/lib/unit.h"

#include <inttypes.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "test/lib/proxy_rig.h"

FILE_NEEDS("root ip /usr/sbin/haproxy node");

#define HASH_OF_SECRET "$5$salt$kpa26zwgX83BPSR8d7w93OIXbFt/d3UOTZaAu5vsTM6"
#define OTHER_HASH "$5$other$kpa26zwgX83BPSR8d7w93OIXbFt/d3UOTZaAu5vsTM6"
#define GET "GET / HTTP/1.1\r\nHost: a.test\r\n\r\n"
#define SERVED "task=127.0.1."
#define CLOSED " 503 "

#define HAS(text, part)                                                                            \
    do {                                                                                           \
        const char *text_ = (text);                                                                \
        ck_assert_msg(strstr(text_, part) != NULL, "\"%s\" is not in: %s", part, text_);           \
    } while (0)
#define SET_LIST(message, field, text)                                                             \
    ((message)->n_##field = proxy_rig_list(&rig, text, &(message)->field))

static struct proxy_rig rig;
static Skep__ProxyService *web, *other;

static void start_rig(void)
{
    EXPECT(proxy_rig_init(&rig), "the proxy cannot run here");
}

static void end_rig(void)
{
    proxy_rig_deinit(&rig);
}

/* A folder in the place of a temporary file makes the write fail, as a full disk does. */
static void block_writes(bool blocked)
{
    static const char *const names[] = { "check.cfg", "haproxy.cfg" };

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        const char *path =
            arena_printf(&rig.arena, "%s/proxy/%s.%d.new", rig.dir, names[i], (int)getpid());

        (void)(blocked ? mkdir(path, 0700) : rmdir(path));
    }
}

static void add_user(Skep__ProxyService *s, const char *name, const char *hash)
{
    Skep__ProxyUser *user = MESSAGE_NEW(&rig.arena, proxy_user);

    user->name = (char *)name;
    user->hash = (char *)hash;
    s->https->basic_auth = (char *)"users";
    if (s->n_users == 0)
        s->users = arena_array(&rig.arena, 4, sizeof(void *));
    s->users[s->n_users++] = user;
}

static void setup(void)
{
    block_writes(false);
    proxy_rig_clear(&rig);
    web = proxy_rig_service(&rig, "a.test:8000,a.test/old:8000,*.w.test:8000", 1);
    other = proxy_rig_service(&rig, "b.test:8000", 2);
    add_user(other, "user", HASH_OF_SECRET);
    (void)proxy_rig_certificate(&rig, "*.w.test,b.test,a.test");
}

FILE_FIXTURE(start_rig, end_rig);
FIXTURE(setup, NULL);

static const char *get(const char *url)
{
    return proxy_rig_request(&rig.arena,
                             &(struct proxy_request){ .url = url, .user = "user:secret" });
}

static const Skep__ProxyHealth *health(void)
{
    return proxy_health(rig.proxy, &rig.arena);
}

static void serve(void)
{
    (void)proxy_rig_apply(&rig);
    while (health()->digest != rig.routes.digest || health()->error[0] != '\0')
        proxy_rig_turn(&rig);
}

static void fail_to_load(void)
{
    (void)proxy_rig_apply(&rig);
    while (health()->failed_digest != rig.routes.digest)
        proxy_rig_turn(&rig);
}

static void restart_agent(void)
{
    proxy_free(rig.proxy);
    rig.proxy = proxy_new(&rig.options, NULL);
}

static void restart_haproxy(void)
{
    int worker = proxy_rig_processes(&rig).worker;

    ck_assert_int_gt(worker, 0);
    ck_assert_int_eq(kill(worker, SIGKILL), 0);
    (void)spawn_wait(&rig.haproxy);
    proxy_rig_await_worker(&rig, worker);
}

enum change {
    NEW_PASSWORD,
    NEW_ADDRESSES,
    GUARDED_PATH,
    GUARDED_NAME,
    REMOVED_ROUTE,
    REMOVED_USER,
    CHANGED_HASH,
    FEWER_ADDRESSES,
    OTHER_PROXIES,
    CHANGES
};

/* Returns the URL that the change concerns. */
static const char *tighten(enum change change)
{
    if (change == NEW_PASSWORD)
        add_user(web, "user", HASH_OF_SECRET);
    if (change == NEW_ADDRESSES || change == FEWER_ADDRESSES)
        SET_LIST(web->https, allow, "127.0.0.0/24");
    if (change == GUARDED_PATH || change == GUARDED_NAME)
        add_user(
            proxy_rig_service(&rig, change == GUARDED_PATH ? "a.test/x:8000" : "x.w.test:8000", 3),
            "user", HASH_OF_SECRET);
    if (change == REMOVED_ROUTE)
        SET_LIST(web->https, routes, "a.test:8000,*.w.test:8000");
    if (change == REMOVED_USER)
        web->n_users = 1;
    if (change == CHANGED_HASH)
        web->users[1]->hash = (char *)HASH_OF_SECRET;
    if (change == OTHER_PROXIES)
        SET_LIST(rig.routes.settings, trusted_proxies, "192.0.2.1");
    if (change == GUARDED_NAME)
        return "https://x.w.test";
    return change == REMOVED_ROUTE ? "https://a.test/old" : "https://a.test/x";
}

TEST_LOOP(a_rule_that_is_not_loaded_closes_its_route_until_the_repair, 0, CHANGES)
{
    if (_i >= REMOVED_USER) {
        add_user(web, "user", HASH_OF_SECRET);
        add_user(web, "second", OTHER_HASH);
        SET_LIST(web->https, allow, "127.0.0.0/8");
    }
    serve();
    block_writes(true);
    const char *url = tighten((enum change)_i);

    fail_to_load();
    HAS(get(url), CLOSED);
    HAS(get("https://b.test"), SERVED);
    ck_assert_uint_eq(health()->n_unguarded, 1);
    ck_assert_str_eq(health()->unguarded[0],
                     rig.routes.n_services > 2 ? rig.routes.services[2]->id : web->id);
    block_writes(false);
    serve();
    HAS(get(url), SERVED);
}

TEST(a_closed_route_answers_alike_in_every_protocol)
{
    static const char *const headers[] = { "Upgrade: websocket", "Content-Type: application/grpc" };

    serve();
    block_writes(true);
    (void)tighten(NEW_PASSWORD);
    fail_to_load();
    for (size_t i = 0; i < ARRAY_LEN(headers); i++) {
        const struct proxy_request request = {
            .url = "https://a.test",
            .http1 = true,
            .headers = { "Connection: upgrade", headers[i],
                         "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==" }
        };

        HAS(proxy_rig_request(&rig.arena, &request), CLOSED);
    }
}

TEST(a_first_guard_of_a_path_closes_the_route_that_takes_its_other_spellings)
{
    Skep__ProxyService *admin = proxy_rig_service(&rig, "a.test/admin:8000", 3);

    serve();
    block_writes(true);
    add_user(admin, "user", HASH_OF_SECRET);
    fail_to_load();
    HAS(get("https://a.test//admin"), CLOSED);
    block_writes(false);
    serve();
    /* The worker refuses those spellings by now. */
    block_writes(true);
    admin->users[0]->hash = (char *)OTHER_HASH;
    fail_to_load();
    HAS(get("https://a.test/admin"), CLOSED);
    HAS(get("https://a.test"), SERVED);
}

TEST(a_first_guard_closes_every_route_above_its_path)
{
    (void)proxy_rig_service(&rig, "a.test/a:8000", 2);
    Skep__ProxyService *admin = proxy_rig_service(&rig, "a.test/a/b:8000", 3);

    serve();
    block_writes(true);
    add_user(admin, "user", HASH_OF_SECRET);
    fail_to_load();
    HAS(get("https://a.test//a/b"), CLOSED);
    HAS(get("https://a.test/a//b"), CLOSED);
}

TEST_LOOP(a_first_guard_of_a_path_closes_the_other_prefixes_that_are_stripped, 0, 2)
{
    const char *route = "c.test/v1/admin:8000";
    Skep__ProxyService *admin = _i == 0 ? proxy_rig_service(&rig, route, 3) : NULL;

    SET_LIST(web->https, routes, "a.test:8000,c.test/v1:8000,c.test/v2:8000");
    web->https->strip_prefix = true;
    (void)proxy_rig_certificate(&rig, "c.test");
    serve();
    HAS(get("https://c.test/v2/admin"), SERVED);
    block_writes(true);
    add_user(admin != NULL ? admin : proxy_rig_service(&rig, route, 3), "user", HASH_OF_SECRET);
    fail_to_load();
    HAS(get("https://c.test/v2/admin"), CLOSED);
    HAS(get("https://a.test"), SERVED);
    block_writes(false);
    serve();
    HAS(get("https://c.test/v2"), SERVED);
}

TEST(a_challenge_reaches_no_task_before_the_host_knows_the_account)
{
    rig.routes.thumbprint = (char *)"";
    serve();
    HAS(get("http://a.test/.well-known/acme-challenge/token"), " 404 ");
    HAS(get("https://a.test/.well-known/acme-challenge/token"), " 404 ");
}

TEST(wider_rules_close_nothing)
{
    SET_LIST(web->https, allow, "127.0.0.0/24");
    serve();
    block_writes(true);
    SET_LIST(web->https, allow, "10.0.0.0/8,127.0.0.0/8");
    add_user(other, "second", OTHER_HASH);
    proxy_rig_service(&rig, "b.test/open:8000", 3);
    fail_to_load();
    ck_assert_uint_eq(health()->n_unguarded, 0);
    HAS(get("https://a.test"), SERVED);
    HAS(get("https://b.test"), SERVED);
}

TEST(a_route_stays_closed_in_old_workers_and_through_restarts)
{
    serve();
    CURL *old = proxy_rig_connect("https://a.test");

    ck_assert(proxy_rig_exchange(old, GET, "proto=https\n"));
    proxy_rig_service(&rig, "c.test:8000", 3);
    serve();
    block_writes(true);
    SET_LIST(web->https, allow, "127.0.0.1");
    restart_agent();
    fail_to_load();
    ck_assert(proxy_rig_exchange(old, GET, CLOSED));
    curl_easy_cleanup(old);
    restart_agent(); /* without routes, it leaves HAProxy alone */
    restart_haproxy();
    HAS(get("https://a.test"), CLOSED);
    HAS(get("https://b.test"), SERVED);
    fail_to_load();
    ck_assert_uint_eq(health()->n_unguarded, 1);
    /* The change is taken back, so that HAProxy needs no reload. */
    restart_agent();
    web->https->n_allow = 0;
    block_writes(false);
    serve();
    HAS(get("https://a.test"), SERVED);
    restart_haproxy();
    HAS(get("https://a.test"), SERVED);
}

TEST(a_failed_reload_closes_too)
{
    serve();
    const char *pem = arena_printf(&rig.arena, "%s/proxy/%016" PRIx64 ".pem", rig.dir,
                                   rig.routes.certificates[0]->digest);

    ck_assert_int_eq(truncate(pem, 10), 0);
    add_user(web, "user", HASH_OF_SECRET);
    fail_to_load();
    HAS(health()->error, "cannot reload");
    HAS(get("https://a.test"), CLOSED);
    HAS(get("https://b.test"), SERVED);
}

TEST(the_former_certificate_stands_in_for_a_rejected_one)
{
    serve();
    for (int round = 0; round < 3; round++) {
        if (round < 2) {
            rig.routes.n_certificates = 2;
            proxy_rig_certificate(&rig, "a.test")->pem.len = 300;
        } else {
            restart_agent();
        }
        serve();
        ck_assert_uint_eq(health()->n_refused, 1);
        HAS(health()->refused[0]->error, "a.test, and serves the former one");
        HAS(get("https://a.test"), SERVED);
        /* The shared certificate is replaced, so that only a.test needs its file. */
        rig.routes.n_certificates = 0;
        (void)proxy_rig_certificate(&rig, "*.w.test,b.test");
        rig.routes.n_certificates = 3;
    }
    restart_haproxy();
    HAS(get("https://a.test"), SERVED);
    rig.routes.n_certificates = 2;
    (void)proxy_rig_certificate(&rig, "a.test");
    serve();
    ck_assert_uint_eq(health()->n_refused, 0);
}
