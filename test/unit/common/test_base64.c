#include "common/base64.h"

#include <string.h>

#include "test/lib/unit.h"

/* RFC 4648 §10. */
static const char *const vectors[] = { "",         "Zg==",     "Zm8=",    "Zm9v",
                                       "Zm9vYg==", "Zm9vYmE=", "Zm9vYmFy" };

TEST_LOOP(the_vectors_of_the_rfc_hold, 0, ARRAY_LEN(vectors))
{
    CLEANUP_ARENA struct arena a = { 0 };
    size_t size = 99;

    ck_assert_str_eq(base64_encode(&a, "foobar", (size_t)_i, BASE64_STANDARD), vectors[_i]);
    ck_assert_str_eq(base64_decode(&a, vectors[_i], &size), arena_printf(&a, "%.*s", _i, "foobar"));
    ck_assert_uint_eq(size, (size_t)_i);
}

TEST(both_alphabets_are_read)
{
    CLEANUP_ARENA struct arena a = { 0 };

    ck_assert_str_eq(base64_encode(&a, "\xfb\xff", 2, BASE64_STANDARD), "+/8=");
    ck_assert_str_eq(base64_encode(&a, "\xfb\xff", 2, BASE64_URL), "-_8=");
    ck_assert_str_eq(base64_decode(&a, "+/8=", NULL), "\xfb\xff");
    ck_assert_str_eq(base64_decode(&a, "-_8", NULL), "\xfb\xff");
    ck_assert(base64_has_only_digits("aZ09+/-_="));
}

TEST(other_characters_are_refused)
{
    static const char *const bad[] = { "Zm9v\r\nX: y", "Zm 9v", "Zm9\xc3\xa9", "*" };
    CLEANUP_ARENA struct arena a = { 0 };

    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        ck_assert_ptr_null(base64_decode(&a, bad[i], NULL));
        ck_assert(!base64_has_only_digits(bad[i]));
    }
}
