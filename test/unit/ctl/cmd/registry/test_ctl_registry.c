/* Tests which password `ctl registry login` stores when it cannot try it. */
#include <stdio.h>
#include <string.h>

#include "common/base64.h"
#include "common/buf.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

static const struct {
    const char *input, *stored;
    bool warns;
} cases[] = {
    { "abc\n", "abc", false },
    { "\xef\xbb\xbf"
      "abc\r\n",
      "abc", false },
    { " abc \n", " abc ", true },
    { "{ \r\n}\n", "{ \\r\\n}", true },
};

TEST_LOOP(a_password_keeps_its_spaces, 0, ARRAY_LEN(cases))
{
    char *dir = tmpdir_new();
    struct fake k = { 0 };

    ck_assert_int_eq(buf_replace_file(dir, "password", cases[_i].input, NULL), 0);
    ck_assert_ptr_nonnull(freopen(arena_printf(&k.arena, "%s/password", dir), "r", stdin));
    struct result r = fake_run(
        &k, (const char *const[]){ "registry", "login", "-u", "ci", "--password-stdin", NULL });

    ck_assert_msg(r.status == 0, "%s", r.err);
    const char *auth = base64_decode(&k.arena, k.login_auth, NULL);

    ck_assert_msg(strstr(auth, arena_printf(&k.arena, "\"%s\"", cases[_i].stored)), "%s", auth);
    ck_assert_int_eq(strstr(r.err, "white space") != NULL, cases[_i].warns);
    result_free(&r);
    fake_deinit(&k);
    tmpdir_remove(dir);
}
