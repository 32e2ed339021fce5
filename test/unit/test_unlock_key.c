#include "common/recovery/unlock_key.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#define ZEROS "SWMKEY-1-AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"

START_TEST(survives_a_person)
{
    uint8_t key[UNLOCK_KEY_BYTES], back[UNLOCK_KEY_BYTES];
    char text[UNLOCK_KEY_CHARS + 1];
    struct err e = { 0 };

    for (int seed = 0; seed < 256; seed++) {
        for (int i = 0; i < UNLOCK_KEY_BYTES; i++)
            key[i] = (uint8_t)(seed * 31 + i * 7);
        unlock_key_format(key, text);
        ck_assert_uint_eq(strlen(text), UNLOCK_KEY_CHARS);
        ck_assert_int_eq(unlock_key_parse(text, back, &e), 0);
        ck_assert_mem_eq(back, key, sizeof(key));
    }
    memset(key, 0, sizeof(key));
    unlock_key_format(key, text);
    ck_assert_str_eq(text, ZEROS);
}
END_TEST

static const struct {
    const char *why, *text, *want;
} refused[] = {
    { "nothing", "", "does not begin with" },
    { "a join token", "SWMTKN-1-AAAA", "does not begin with" },
    { "cut short", "SWMKEY-1-AAAA", "must have 52 characters" },
    { "too long", ZEROS "A", "must have 52 characters" },
    { "not base64", "SWMKEY-1-AAAAAAAAAAAAAAAAAAAA*AAAAAAAAAAAAAAAAAAAAAA", "is not base64" },
};

START_TEST(refuses)
{
    uint8_t key[UNLOCK_KEY_BYTES];
    struct err e = { 0 };

    ck_assert_int_eq(unlock_key_parse(refused[_i].text, key, &e), -ERR_INVALID);
    ck_assert_msg(strstr(e.message, refused[_i].want) != NULL, "%s: %s", refused[_i].why,
                  e.message);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("unlock_key");
    TCase *tc = tcase_create("unlock_key");
    SRunner *r = srunner_create(s);

    tcase_add_test(tc, survives_a_person);
    tcase_add_loop_test(tc, refuses, 0, (int)ARRAY_LEN(refused));
    suite_add_tcase(s, tc);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
