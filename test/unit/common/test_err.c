#include "common/err.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "test/lib/unit.h"

TEST(sets_code_and_sentence)
{
    struct err e = { 0 };

    ck_assert_int_eq(err_set(&e, ERR_BUSY, "port %d", 80), -ERR_BUSY);
    ck_assert_int_eq(e.code, ERR_BUSY);
    ck_assert_str_eq(e.message, "port 80");
    ck_assert_int_eq(err_wrap(&e, -ERR_BUSY, "service %s", "web"), -ERR_BUSY);
    ck_assert_str_eq(e.message, "service web: port 80");
    ck_assert_int_eq(err_errno(&e, ENOENT, "open %s", "x"), -ERR_NOT_FOUND);
    ck_assert_str_eq(e.message, "open x: No such file or directory");
    ck_assert_int_eq(err_set(NULL, ERR_BUSY, "nobody reads this"), -ERR_BUSY);
    ck_assert_int_eq(err_wrap(NULL, -ERR_IO, "nobody reads this"), -ERR_IO);
    ck_assert_int_eq(err_errno(NULL, EACCES, "nobody reads this"), -ERR_PERMISSION);
}

/* Long texts are cut, never overrun. */
TEST(cuts_long_messages)
{
    struct err e = { 0 };
    char text[2 * ERR_MESSAGE_BYTES_MAX];

    memset(text, 'x', sizeof(text) - 1);
    text[sizeof(text) - 1] = '\0';
    (void)err_set(&e, ERR_IO, "%s", text);
    ck_assert_uint_eq(strlen(e.message), ERR_MESSAGE_BYTES_MAX - 1);
    (void)err_wrap(&e, -ERR_IO, "prefix");
    ck_assert_uint_eq(strlen(e.message), ERR_MESSAGE_BYTES_MAX - 1);
    ck_assert_int_eq(strncmp(e.message, "prefix: x", 9), 0);
    (void)err_wrap(&e, -ERR_IO, "%s", text);
    (void)err_errno(&e, EIO, "%s", text);
    ck_assert_uint_eq(strlen(e.message), ERR_MESSAGE_BYTES_MAX - 1);
}

TEST(the_longest_message_of_a_daemon_is_relayed_whole)
{
    struct err sent = { 0 }, e = { 0 };

    (void)err_set(&sent, ERR_IO, "%*s", ERR_MESSAGE_BYTES_MAX - 1, "end");
    (void)err_relay(&e, ERR_IO, REASON(NONE), sent.message);
    ck_assert_str_eq(err_bare_message(&e, -ERR_IO), sent.message);
}

TEST(a_client_can_put_its_own_words_before_the_longest_message)
{
    struct err sent = { 0 }, e = { 0 };

    (void)err_set(&sent, ERR_IO, "%*s", ERR_MESSAGE_BYTES_MAX - 1, "end");
    err_allow_long_messages();
    (void)err_set(&e, ERR_IO, "service %063d does not start: %s", 0, sent.message);
    (void)err_wrap(&e, -ERR_IO, "stack %063d", 0);
    ck_assert_ptr_nonnull(strstr(e.message, sent.message));
}

TEST(wrapping_nothing_names_the_code)
{
    struct err e = { 0 };

    (void)err_wrap(&e, -ERR_TIMEOUT, "join");
    ck_assert_str_eq(e.message, "join: timed out");
    ck_assert_int_eq(e.code, ERR_TIMEOUT);
}

TEST(every_code_has_a_text)
{
    struct err e = { 0 };

    for (int code = ERR_OK; code <= ERR_INTERNAL; code++) {
        ck_assert_str_ne(err_str(code), "unknown error");
        ck_assert_str_eq(err_str(code), err_str(-code));
    }
    ck_assert_str_eq(err_str(ERR_INTERNAL + 1), "unknown error");
    ck_assert_str_eq(err_message(&e, -ERR_STALE), err_str(ERR_STALE));
    ck_assert_str_eq(err_message(NULL, -ERR_STALE), err_str(ERR_STALE));
}

static const struct errno_case {
    int errno_value, want;
} errno_cases[] = {
    { 0, 0 },
    { ENOENT, -ERR_NOT_FOUND },
    { EEXIST, -ERR_EXISTS },
    { EPERM, -ERR_PERMISSION },
    { ENOSPC, -ERR_NO_SPACE },
    { EDQUOT, -ERR_NO_SPACE },
    { EAGAIN, -ERR_BUSY },
    { ECONNREFUSED, -ERR_UNAVAILABLE },
    { EFBIG, -ERR_TOO_BIG },
    { EIO, -ERR_IO },
    { 9999, -ERR_IO },
};

TEST_LOOP(errno_becomes_a_code, 0, ARRAY_LEN(errno_cases))
{
    ck_assert_int_eq(err_from_errno(errno_cases[_i].errno_value), errno_cases[_i].want);
}
