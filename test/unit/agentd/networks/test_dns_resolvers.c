/* agentd/networks/dns/resolvers: resolv.conf. What is done with the servers is in
 * test_dns_server.c. */
#include <stdlib.h>

#include "agentd/networks/dns/internal.h"
#include "test/lib/unit.h"

TEST(resolv_conf_is_read_as_libc_does)
{
    static const struct {
        const char *text;
        size_t count;
        const char *first;
    } files[] = {
        { "", 1, "127.0.0.1" },
        { "nameserver 192.0.2.1\n", 1, "192.0.2.1" },
        { "search a b\noptions ndots:1\nnameserver  192.0.2.1", 1, "192.0.2.1" },
        { "nameserver\t192.0.2.1 ; local\nnameserver fd00::1\r\nnameserver 192.0.2.3\n"
          "nameserver 192.0.2.4\n",
          3, "192.0.2.1" },
        { "#nameserver 192.0.2.1\n nameserver 192.0.2.2\nnameservers 192.0.2.3\n", 1, "127.0.0.1" },
        { "nameserver x\nnameserver\nnameserver 224.0.0.1\nnameserver 192.0.2.9\n", 1,
          "192.0.2.9" },
        { "nameserver 0.0.0.0\n", 1, "127.0.0.1" },
        { "nameserver ::\n", 1, "::1" },
        { "nameserver fe80::1%lo\n", 1, "fe80::1" },
    };
    union address list[DNS_SERVERS_MAX];
    char text[IP_CHARS + 1];

    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        ck_assert_uint_eq(resolvers_parse(files[i].text, list), files[i].count);
        struct ip ip = files[i].count > 0 ? ip_of_address(&list[0]) : (struct ip){ 0 };
        ck_assert_str_eq(ip_format(&ip, text), files[i].first);
    }
    ck_assert_uint_eq(list[0].v6.sin6_scope_id, 1); /* lo is the first interface */
}

TEST(options_are_kept)
{
    static const char text[] = "nameserver 192.0.2.1\noptions ndots:2  timeout:1\t# slow line\n"
                               "option rotate\n#options debug\noptions attempts:1\r\noptions";
    struct resolver_options o;

    resolvers_parse_options(text, &o);
    ck_assert_uint_eq(o.count, 3);
    ck_assert_str_eq(o.list[0], "ndots:2");
    ck_assert_str_eq(o.list[1], "timeout:1");
    ck_assert_str_eq(o.list[2], "attempts:1");
    resolvers_parse_options("options a b c d e f g h i j k l m n o p q r s", &o);
    ck_assert_uint_eq(o.count, DNS_OPTIONS_MAX);
}

TEST(the_engines_settings_take_precedence)
{
    static const struct {
        const char *json;
        bool valid;
        const char *server, *option;
    } cases[] = {
        { "{\"dns\": [7, \"x\", \"192.0.2.9\"]}", true, "192.0.2.9", "rotate" },
        { "{\"dns\": [], \"dns-opts\": [null, \"ndots:3\"]}", true, "192.0.2.1", "ndots:3" },
        { "{\"dns\": \"192.0.2.9\"}", true, "192.0.2.1", "rotate" },
        { "{\"dns\": [", false, "192.0.2.1", "rotate" },
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct resolvers r = { 0 };
        char text[IP_CHARS + 1];

        r.count = resolvers_parse("nameserver 192.0.2.1", r.list);
        resolvers_parse_options("options rotate", &r.options);
        ck_assert(resolvers_parse_engine(cases[i].json, &r) == cases[i].valid);
        struct ip first = ip_of_address(&r.list[0]);

        ck_assert_uint_eq(r.count, 1);
        ck_assert_str_eq(ip_format(&first, text), cases[i].server);
        ck_assert_uint_eq(r.options.count, 1);
        ck_assert_str_eq(r.options.list[0], cases[i].option);
    }
}

TEST(resolvers_outlast_a_restart)
{
    static const char *const cases[][2] = {
        { "options rotate", "rotate" },
        { "options timeout:2", "attempts:5" },
        { "options timeout:-1 attempts:1", "attempts:5" },
        { "options timeout:99999999999999999999 attempts:1", "attempts:2" },
        { "options attempts:4", "attempts:4" },
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct resolver_options o;

        resolvers_parse_options(cases[i][0], &o);
        resolvers_raise_attempts(&o);
        ck_assert_str_eq(o.list[o.count - 1], cases[i][1]);
    }
}
