/* Where `ctl swarm join` has its token from. */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "test/lib/ctl_fake.h"
#include "test/lib/tmpdir.h"
#include "test/lib/unit.h"

static const struct join_case {
    const char *why;
    const char *args[2]; /* FILE is the file with the text, which standard input is as well */
    const char *text, *want, *err;
} join_cases[] = {
    { "an argument", { "--token=abc" }, "", "abc", "" },
    { "a file", { "--token-file=FILE" }, "abc\n", "abc", "" },
    { "standard input", { "--token-file=-" }, "abc\nnot this\n", "abc", "" },
    { "a saved file", { "--token-file=FILE" }, "\xef\xbb\xbf abc \r\n", "abc", "" },
    { "saved input", { "--token-file=-" }, "\xef\xbb\xbf\r\nabc \r\n", "abc", "" },
    { "nothing", { NULL }, "", NULL, "--token is missing" },
    { "an empty file", { "--token-file=FILE" }, "\n", NULL, "there is no token in " },
    { "empty input", { "--token-file=-" }, "", NULL, "there is no token in standard input" },
    { "no file", { "--token-file=/nonexistent" }, "", NULL, "open /nonexistent: No such file" },
    { "both", { "--token=abc", "--token-file=FILE" }, "abc", NULL, "not both" },
};

TEST_LOOP(the_token_need_not_be_an_argument, 0, ARRAY_LEN(join_cases))
{
    const struct join_case *c = &join_cases[_i];
    char *dir = tmpdir_new();
    CLEANUP_FREE char *path = xasprintf("%s/token", dir);
    CLEANUP_FREE char *file_flag = xasprintf("--token-file=%s", path);
    const char *args[6] = { "swarm", "join", "10.0.0.1" };
    struct fake k = { 0 };
    int before = dup(STDIN_FILENO);

    for (size_t i = 0; i < ARRAY_LEN(c->args) && c->args[i] != NULL; i++)
        args[3 + i] = strcmp(c->args[i], "--token-file=FILE") == 0 ? file_flag : c->args[i];
    ck_assert_int_eq(buf_replace_file(dir, "token", c->text, NULL), 0);
    CLEANUP_CLOSE int in = open(path, O_RDONLY | O_CLOEXEC);
    ck_assert_int_eq(dup2(in, STDIN_FILENO), STDIN_FILENO);
    clearerr(stdin);
    struct result r = fake_run(&k, args);
    (void)fflush(stdin); /* forgets what was read ahead */
    ck_assert_int_eq(dup2(before, STDIN_FILENO), STDIN_FILENO);
    (void)close(before);

    ck_assert_msg((r.status == 0) == (c->want != NULL), "%s: %s", c->why, r.err);
    ck_assert_msg(strstr(r.err, c->err) != NULL, "%s: %s", c->why, r.err);
    if (c->want != NULL)
        ck_assert_str_eq(k.joined_with, c->want);
    result_free(&r);
    fake_deinit(&k);
    tmpdir_remove(dir);
}
