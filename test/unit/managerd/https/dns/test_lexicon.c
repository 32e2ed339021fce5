/* What managerd repeats of lexicon's errors. */
#include "managerd/https/dns/lexicon.h"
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
    ck_assert_str_eq(lexicon_quote(&(struct lexicon){ &a, &settings, NULL }, quotes[_i][0]),
                     quotes[_i][1]);
}
