/* common/identity/join_flags: a token may be put away once its host has joined. */
#include "common/identity/join_flags.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"
#include "test/lib/unit.h"

static const struct flag table[] = {
    { "state-dir", 0, FLAG_STRING, NULL, NULL, "", NULL, false },
    { "join", 0, FLAG_LIST, NULL, NULL, "", NULL, false },
    { "token", 0, FLAG_STRING, NULL, NULL, "", NULL, false },
    { "token-file", 0, FLAG_STRING, NULL, NULL, "", NULL, false },
    { 0 },
};

static int take(struct join_flags *j, const char *state_dir, const char *token_file)
{
    const char *args[] = {
        "--state-dir", state_dir, "--join", "a,b:1", "--token-file", token_file
    };
    struct flags *f = flags_new(table, NULL);
    struct err e = { 0 };

    ck_assert_int_eq(
        flags_parse(f, ARRAY_LEN(args), (char *const *)(uintptr_t)args, FLAGS_MIXED, &e), 0);
    int rc = join_flags_take(j, f, &e);
    flags_free(f);
    return rc;
}

TEST(token_file_is_needed_until_the_host_has_joined)
{
    char dir[] = "/tmp/test_join_flags.XXXXXX";
    struct join_flags j;

    ck_assert_ptr_nonnull(mkdtemp(dir));
    CLEANUP_FREE char *token = xasprintf("%s/token", dir);
    CLEANUP_FREE char *identity = xasprintf("%s/identity", dir);
    CLEANUP_FREE char *certificate = xasprintf("%s/node.pem", identity);

    ck_assert_int_eq(take(&j, dir, token), -ERR_NOT_FOUND);
    join_flags_deinit(&j);
    ck_assert_int_eq(buf_replace_file(dir, "token", "\xef\xbb\xbfSWMTKN \r\n", NULL), 0);
    ck_assert_int_eq(take(&j, dir, token), 0);
    ck_assert_str_eq(j.token, "SWMTKN");
    ck_assert_uint_eq(j.count, 2);
    join_flags_deinit(&j);

    ck_assert_int_eq(mkdir(identity, 0700), 0);
    ck_assert_int_eq(buf_replace_file(identity, "node.pem", "x", NULL), 0);
    ck_assert_int_eq(unlink(token), 0);
    ck_assert_int_eq(take(&j, dir, token), 0);
    ck_assert_uint_eq(j.count, 2); /* the agent looks for managers there */
    join_flags_deinit(&j);
    ck_assert_int_eq(unlink(certificate) | rmdir(identity) | rmdir(dir), 0);
}
