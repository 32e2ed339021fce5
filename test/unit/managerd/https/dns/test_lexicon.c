/* What managerd repeats of lexicon's errors, and which listed challenges it takes for its own. */
#include <string.h>

#include "managerd/https/dns/lexicon.h"
#include "managerd/https/dns/text_record.h"
#include "test/lib/spec_text.h"
#include "test/lib/unit.h"

static const char *const quotes[][2] = {
    { "Traceback\nValueError: hmac:me:c2Vj/cmV0+x=\n", "ValueError: *" },
    { "bad key c2Vj%2FcmV0%2Bx", "bad key *%2F*%2Bx" },
    { "bad password anna1984secret", "bad password *" },
    { "403 for url: https://dns.test/v1?signature=abc&x=y (denied)",
      "403 for url: https://dns.test/v1?* (denied)" },
};

TEST_LOOP(an_error_shows_no_credentials, 0, (int)ARRAY_LEN(quotes))
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__DnsSettings settings = SKEP__DNS_SETTINGS__INIT;

    spec_set(&settings.base, &a, "env[0].value=hmac:me:c2Vj/cmV0+x=");
    spec_set_all(&settings.base, &a, "env[1].value=anna env[2].value=anna1984secret");
    ck_assert_str_eq(provider_quote(&(struct provider){ &a, &settings, NULL }, quotes[_i][0]),
                     quotes[_i][1]);
}

static const char *const causes[][2] = {
    { "ValueError: not enough values to unpack (expected 3, got 1)", "ALGORITHM:NAME:SECRET" },
    { "KeyError: <DNS name md4.>", "ALGORITHM:NAME:SECRET" },
    { "AuthenticationError: No DDNS server provided, use --ddns-server", "DDNS_SERVER must be" },
    { "ConnectionRefusedError: [Errno 111] Connection refused", "TCP port 53" },
    { "FileNotFoundError: [Errno 2] No such file or directory: "
      "'/usr/lib/python3/dist-packages/tldextract/.tld_set_snapshot'",
      "apt install publicsuffix" },
    { "OSError: something new", "something new" },
};

TEST_LOOP(errors_of_ddns_say_what_to_do, 0, (int)ARRAY_LEN(causes))
{
    CLEANUP_ARENA struct arena a = { 0 };
    Skep__DnsSettings settings = SKEP__DNS_SETTINGS__INIT;
    const struct provider p = { &a, &settings, NULL };

    spec_set(&settings.base, &a, "provider=ddns");
    ck_assert_ptr_nonnull(strstr(lexicon_explain(&p, 1, causes[_i][0]), causes[_i][1]));
}

TEST(only_own_marked_challenges_are_leftovers)
{
    CLEANUP_ARENA struct arena a = { 0 };
    char *mark = text_record_mark(&a, "me", "old"), *lone = text_record_mark(&a, "me", "gone");
    char *values[] = { arena_printf(&a, "\"%s\"", mark),     (char *)"\"old\"", (char *)"by hand",
                       text_record_mark(&a, "you", "yours"), (char *)"yours",   lone };
    struct provider_answer listed = { 0 };
    char **found;

    for (size_t i = 0; i < ARRAY_LEN(values); i++)
        (void)provider_add_value(&a, values[i], &listed);
    ck_assert_uint_eq(text_record_leftovers(&a, "me", &listed, &found), 3);
    ck_assert_str_eq(found[0], "old");
    ck_assert_str_eq(found[1], mark);
    ck_assert_str_eq(found[2], lone);
}
