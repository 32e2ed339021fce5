#include "common/state_file/unlock_key.h"

#include <stdlib.h>
#include <string.h>

#include "test/lib/unit.h"

#define ZEROS "SWMKEY-1-AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"

TEST(survives_a_person)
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

static const struct {
    const char *why, *text, *want;
} refused[] = {
    { "nothing", "", "does not begin with" },
    { "a join token", "SWMTKN-1-AAAA", "does not begin with" },
    { "cut short", "SWMKEY-1-AAAA", "must have 52 characters" },
    { "too long", ZEROS "A", "must have 52 characters" },
    { "not base64", "SWMKEY-1-AAAAAAAAAAAAAAAAAAAA*AAAAAAAAAAAAAAAAAAAAAA", "is not base64" },
};

TEST_LOOP(refuses, 0, ARRAY_LEN(refused))
{
    uint8_t key[UNLOCK_KEY_BYTES];
    struct err e = { 0 };

    ck_assert_int_eq(unlock_key_parse(refused[_i].text, key, &e), -ERR_INVALID);
    ck_assert_msg(strstr(e.message, refused[_i].want) != NULL, "%s: %s", refused[_i].why,
                  e.message);
}
