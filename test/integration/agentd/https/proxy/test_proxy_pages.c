/* Tests paused names and a team's own pages, with the real HAProxy. */
#include "test/lib/unit.h"

#include <string.h>

#include "agentd/https/core/config.h"
#include "agentd/https/proxy/files.h"
#include "common/model/route_page.h"
#include "test/lib/proxy_rig.h"

FILE_NEEDS("root ip /usr/sbin/haproxy node");

#define HASH_OF_SECRET "$5$salt$kpa26zwgX83BPSR8d7w93OIXbFt/d3UOTZaAu5vsTM6"
#define TEAM "127.0.0.7"
#define BALANCER "127.0.0.9"
#define PAGE "Down for maintenance"
#define AWKWARD "<p>Grüße '\" %[src] %% ${HOME} # \\ \\65 ]] \r\n\r\nbackend x\n\t1</p>"

#define REQUEST(...) proxy_rig_request(&rig.arena, &(struct proxy_request){ .url = __VA_ARGS__ })
#define HAS(text, part)                                                                            \
    do {                                                                                           \
        const char *text_ = (text);                                                                \
        ck_assert_msg(strstr(text_, part) != NULL, "missing \"%.99s\": %.900s", part, text_);      \
    } while (0)
#define SET_LIST(message, field, text)                                                             \
    ((message)->n_##field = proxy_rig_list(&rig, text, &(message)->field))

static struct proxy_rig rig;
static Skep__ProxyService *web;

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
    (void)proxy_rig_certificate(&rig, "a.test,b.test,c.test,*.w.test");
    web = proxy_rig_service(&rig, "a.test:8000,b.test:8000,b.test/closed:8200,*.w.test:8000", 1);
}

FILE_FIXTURE(start_rig, end_rig);
FIXTURE(setup, NULL);

static void apply(void)
{
    ck_assert_str_eq(proxy_rig_apply(&rig)->error, "");
}

static void pause_name(const char *name, const char *allowed)
{
    Skep__RoutePause *p = MESSAGE_NEW(&rig.arena, route_pause);

    p->name = (char *)name;
    if (allowed != NULL)
        SET_LIST(p, allow, allowed);
    LIST_ADD(&rig.arena, rig.routes.n_pauses, rig.routes.pauses, p);
}

static ProtobufCBinaryData bytes(const char *text)
{
    return (ProtobufCBinaryData){ strlen(text), (uint8_t *)text };
}

TEST(visitors_get_the_page_and_the_team_gets_the_application)
{
    (void)proxy_rig_service(&rig, "a.test/api:8000", 2);
    SET_LIST(web->https, headers, "Cache-Control: max-age=600,X-Own: 1");
    rig.routes.thumbprint = (char *)"ttttttttttttttttttttttttttttttttttttttttttt";
    pause_name("a.test", "10.0.0.0/8," TEAM);
    pause_name("*.w.test", NULL);
    pause_name("gone.test\nnonsense", "nonsense");
    apply();
    for (int i = 0; i < 100; i++) {
        const char *page = REQUEST("https://A.test/x", .body = "order", .http1 = i == 0);

        HAS(page, " 503");
        HAS(page, PAGE);
        HAS(page, "retry-after: 60");
        HAS(page, "cache-control: no-store");
        HAS(page, "x-own: 1");
        ck_assert_ptr_null(strstr(page, "max-age"));
    }
    HAS(REQUEST("https://a.test/api"), PAGE);
    HAS(REQUEST("https://a.test", .headers = { "Content-Type: application/grpc" }),
        "retry-after: 60");
    HAS(REQUEST("https://a.test", .http1 = true,
                .headers = { "Connection: upgrade", "Upgrade: websocket",
                             "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==" }),
        "retry-after: 60");
    HAS(REQUEST("https://x.w.test", .from = TEAM), PAGE);
    HAS(REQUEST("https://a.test", .from = TEAM), "max-age=600");
    HAS(REQUEST("https://a.test/api", .from = TEAM), "task=127.0.1.2");
    HAS(REQUEST("https://b.test"), "task=127.0.1.1");
    HAS(REQUEST("https://a.test" PROXY_HEALTH_PATH), " 200");
    HAS(REQUEST("http://a.test/.well-known/acme-challenge/token"), "token.ttt");
    rig.routes.n_pauses = 0;
    apply();
    HAS(REQUEST("https://a.test"), "task=127.0.1.1");
}

TEST(the_team_is_known_behind_a_trusted_proxy_and_keeps_the_rules_of_access)
{
    Skep__ProxyUser *user = MESSAGE_NEW(&rig.arena, proxy_user);

    user->name = (char *)"ann";
    user->hash = (char *)HASH_OF_SECRET;
    web->https->basic_auth = (char *)"users";
    LIST_ADD(&rig.arena, web->n_users, web->users, user);
    SET_LIST(web->https, allow, "127.0.0.0/8,192.0.2.0/24");
    SET_LIST(rig.routes.settings, trusted_proxies, BALANCER);
    pause_name("a.test", "192.0.2.1,198.51.100.1," TEAM);
    apply();
#define VIA(sender, client)                                                                        \
    REQUEST("https://a.test", .user = "ann:secret", .from = (sender),                              \
            .headers = { "X-Forwarded-For: " client })
    HAS(VIA(BALANCER, "192.0.2.1"), "task=");
    HAS(VIA(BALANCER, "192.0.2.2"), PAGE);
    HAS(VIA("127.0.0.8", "192.0.2.1"), PAGE);
    HAS(VIA(BALANCER, "198.51.100.1"), " 403");
    HAS(REQUEST("https://a.test", .from = TEAM), " 401");
}

TEST(own_pages_stay_text)
{
    char *largest = arena_alloc(&rig.arena, ROUTE_PAGE_BYTES_MAX + 1);

    memset(largest, 'x', ROUTE_PAGE_BYTES_MAX);
    memcpy(largest, AWKWARD, sizeof(AWKWARD) - 1);
    web->maintenance_page = bytes(largest);
    web->error_page = bytes(largest + 1);
    (void)proxy_rig_service(&rig, "c.test:8000,c.test/closed:8200", 2);
    pause_name("a.test", NULL);
    apply();
    HAS(REQUEST("https://a.test"), largest);
    static const char *const failing[][2] = { { "https://b.test/closed", " 503" },
                                              { "https://b.test/crash", " 502" },
                                              { "https://b.test/junk", " 502" } };

    for (size_t i = 0; i < ARRAY_LEN(failing); i++) {
        const char *page = REQUEST(failing[i][0]);

        HAS(page, failing[i][1]);
        HAS(page, "text/html; charset=utf-8");
        ck_assert_str_eq(strstr(page, "\r\n\r\n") + 4, largest + 1);
    }
    HAS(REQUEST("https://c.test/closed"), "No server is available to handle this request.");
    HAS(REQUEST("https://c.test/crash"), "The server gave no valid response.");
}

TEST(many_services_have_their_own_pages)
{
    for (int i = 0; i < 40; i++)
        proxy_rig_service(&rig, arena_printf(&rig.arena, "c.test/%d:8200", i), 1)->error_page =
            bytes(arena_printf(&rig.arena, "page %d.", i));
    apply();
    HAS(REQUEST("https://c.test/39"), "page 39.");
}

TEST(a_page_belongs_to_one_service_and_one_backend_of_each_port)
{
    web->maintenance_page = web->error_page = bytes("sorry");
    pause_name("a.test", NULL);
    apply();
    const char *config = proxy_files_read(&rig.arena, rig.options.run_dir, "proxy/haproxy.cfg");
    const char *file = arena_printf(&rig.arena, " file %s-", web->id);
    int loads = 0;

    for (const char *at = config; (at = strstr(at + 1, file)) != NULL;)
        loads++;
    ck_assert_int_eq(loads, 2 * 4); /* two ports; the pause, 502, 503 and 504 */
}

TEST(a_pause_holds_when_a_wildcard_serves_its_name)
{
    pause_name("x.w.test", TEAM);
    pause_name("x\nnonsense.w.test", NULL);
    apply();
    HAS(REQUEST("https://X.w.test"), PAGE);
    HAS(REQUEST("https://x.w.test", .from = TEAM), "task=");
    HAS(REQUEST("https://y.w.test"), "task=");
}

TEST(an_unfinished_upload_gets_the_page)
{
    pause_name("a.test", NULL);
    apply();
    CURL *client = proxy_rig_connect("https://a.test");

    ck_assert(proxy_rig_exchange(
        client, "POST / HTTP/1.1\r\nHost: a.test\r\nContent-Length: 99\r\n\r\nslow", PAGE));
    curl_easy_cleanup(client);
}
