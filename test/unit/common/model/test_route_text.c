/* Checks the syntax of routes and redirects, and the port at which a task serves a route. */
#include <string.h>

#include "common/mem.h"
#include "common/model/route.h"
#include "test/lib/unit.h"

static const struct {
    const char *text, *name, *path;
    uint16_t port;
} accepted[] = {
    { "Shop.Example.com:8000", "shop.example.com", "", 8000 },
    { "a.test/Api/v1/:1", "a.test", "/Api/v1", 1 },
    { "a.test:65535/api", "a.test", "/api", 65535 },
    { "a.test/:80", "a.test", "", 80 },
    { "*.xn--bcher-kva.test/.well-known:80", "*.xn--bcher-kva.test", "/.well-known", 80 },
};

TEST_LOOP(routes_are_normalized, 0, ARRAY_LEN(accepted))
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct route r;

    ck_assert_int_eq(route_parse(&a, accepted[_i].text, &r, NULL), 0);
    ck_assert_str_eq(r.name, accepted[_i].name);
    ck_assert_str_eq(r.path, accepted[_i].path);
    ck_assert_uint_eq(r.port, accepted[_i].port);
}

static const struct {
    const char *text, *message;
} refused[] = {
    { "", "add the port" },
    { "a.test", "add the port" },
    { "https://a.test:80", "leave out the scheme" },
    { "a.test:0", "the port is" },
    { "a.test:65536", "the port is" },
    { "a.test/a:80/b", "the port is" },
    { "localhost:80", "full DNS name" },
    { "*.test:80", "full DNS name" },
    { "a.*.test:80", "each part" },
    { "a..test:80", "each part" },
    { "-a.test:80", "each part" },
    { "a\n.test:80", "each part" },
    { "10.0.0.1:80", "instead of an address" },
    { "a.test/a b:80", "a path has" },
    { "a.test/%2e:80", "a path has" },
    { "a.test//:80", "no part of a path" },
    { "a.test/a/..:80", "no part of a path" },
    { "a.test:8000/https", "leave out the protocol" },
    { "a.test:8000/tcp", "leave out the protocol" },
};

TEST_LOOP(bad_routes_are_refused, 0, ARRAY_LEN(refused))
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct route r;
    struct err e = { 0 };

    ck_assert_int_eq(route_parse(&a, refused[_i].text, &r, &e), -ERR_INVALID);
    ck_assert_msg(strstr(e.message, refused[_i].message) != NULL, "%s", e.message);
}

TEST_LOOP(lengths_are_limited, 0, 2)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const char *texts[] = {
        arena_printf(&a, "%0*d.test:80", 63 + _i, 0),
        arena_printf(&a, "%063d.%063d.%063d.%0*d.test:80", 0, 0, 0, 56 + _i, 0),
        arena_printf(&a, "a.test/%0*d:80", ROUTE_PATH_CHARS_MAX - 1 + _i, 0),
    };
    struct route r;

    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        ck_assert_int_eq(route_parse(&a, texts[i], &r, NULL), _i == 0 ? 0 : -ERR_INVALID);
}

TEST(a_redirect_leads_to_another_plain_name)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const char *bad[] = { "a.test", "a.test=", "a.test=A.test", "a.test=*.b.test",
                          "a.test=b.test/x" };
    struct route r;

    ck_assert_int_eq(route_parse_redirect(&a, "WWW.a.test=A.test", &r, NULL), 0);
    ck_assert_str_eq(r.name, "www.a.test");
    ck_assert_str_eq(r.redirect, "a.test");
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        ck_assert_int_eq(route_parse_redirect(&a, bad[i], &r, NULL), -ERR_INVALID);
}

TEST(an_old_task_serves_at_its_own_port)
{
    const struct route own[] = { { "a.test", "", 80, NULL }, { "admin.test", "", 81, NULL } };

    ck_assert_uint_eq(route_port_of_task(&(struct route){ "a.test", "", 90, NULL }, own, 2), 80);
    ck_assert_uint_eq(route_port_of_task(&(struct route){ "b.test", "", 81, NULL }, own, 2), 81);
    ck_assert_uint_eq(route_port_of_task(&(struct route){ "b.test", "", 90, NULL }, own, 2), 0);
}

TEST(no_task_serves_a_redirect)
{
    const struct route own = { "a.test", "", 80, NULL };
    const struct route redirect = { "a.test", "", 0, "b.test" };

    ck_assert_uint_eq(route_port_of_task(&redirect, &own, 1), 0);
}
