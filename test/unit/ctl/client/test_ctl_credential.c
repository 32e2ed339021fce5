/* Tests the line that SKEP_CREDENTIAL holds. */
#include <string.h>

#include "ctl/client/credential.h"
#include "test/lib/unit.h"

static const struct credential sample = { "10.0.0.1:2377,[fd00::1]:2377", "root\n",
                                          "chain\nkey\n" };

TEST(a_pasted_line_gives_the_credential_back)
{
    CLEANUP_ARENA struct arena a = { 0 };
    const char *pasted = arena_printf(&a, " %s\r\n", credential_format(&a, &sample));
    struct credential c;

    ck_assert_int_eq(credential_parse(&a, pasted, &c, NULL), 0);
    ck_assert_str_eq(c.managers, sample.managers);
    ck_assert_str_eq(c.roots, sample.roots);
    ck_assert_str_eq(c.chain_and_key, sample.chain_and_key);
}

TEST(a_line_that_was_cut_short_is_refused)
{
    CLEANUP_ARENA struct arena a = { 0 };
    char *line = credential_format(&a, &sample);
    struct credential c;

    for (size_t size = strcspn(line, "="); size > 0; size--) {
        line[size - 1] = '\0';
        ck_assert_int_eq(credential_parse(&a, line, &c, NULL), -ERR_INVALID);
    }
}

TEST(a_credential_cannot_name_a_socket)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct credential c = sample;

    c.managers = "unix:///no/such.sock";
    ck_assert_int_eq(credential_parse(&a, credential_format(&a, &c), &c, NULL), -ERR_INVALID);
}
