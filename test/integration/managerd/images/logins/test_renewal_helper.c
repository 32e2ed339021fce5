/* Runs real credential helpers through managerd/images/logins/helper.c. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base64.h"
#include "common/buf.h"
#include "common/clock.h"
#include "managerd/images/logins/helper.h"
#include "test/lib/unit.h"

#define PRINTS(user, secret) "printf '{\"Username\":\"" user "\",\"Secret\":\"%s\"}' " secret

static char directory[32];
static const char *path;
static struct arena arena;
static struct err e;

static void setup(void)
{
    (void)snprintf(directory, sizeof(directory), "/tmp/skep-renewal-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(directory));
    path = arena_printf(&arena, "%s/docker-credential-test", directory);
}

static void teardown(void)
{
    (void)unlink(path);
    (void)rmdir(directory);
    arena_deinit(&arena);
}

static void install(const char *script)
{
    const char *text = arena_printf(&arena, "#!/bin/sh\n%s\n", script);

    ck_assert_int_eq(buf_replace_file(directory, "docker-credential-test", text, &e), 0);
    ck_assert_int_eq(chmod(path, 0700), 0);
}

/* Returns the decoded credentials or the error. */
static const char *run(const char *name, uint64_t deadline_ms)
{
    const struct helper_command command = { directory, name, "docker.io", deadline_ms, NULL };
    struct helper_credentials got = { 0 };
    int rc = helper_run(&command, &arena, &got, &e);

    if (rc < 0)
        return e.message;
    ck_assert_ptr_null(strpbrk(got.auth, "+/"));
    return base64_decode(&arena, got.auth, NULL);
}

#define HUB "\"serveraddress\":\"https://index.docker.io/v1/\"}"
static const struct {
    const char *script, *result;
} runs[] = {
    { PRINTS("me", "\"$1 $(cat) $TOKEN.\""),
      "{\"username\":\"me\",\"password\":\"get https://index.docker.io/v1/ .\"," HUB },
    { PRINTS("<token>", "'>>>>>?????.'"), "{\"identitytoken\":\">>>>>?????.\"," HUB },
    { "sleep 600 & " PRINTS("me", "a"), "{\"username\":\"me\",\"password\":\"a\"," HUB },
    { "echo password", "the helper did not print JSON with a Username and a Secret" },
    { PRINTS("me", "''"), "the helper did not print JSON with a Username and a Secret" },
    { "echo password; printf 'first\\nno \\033network\\n' >&2; exit 3",
      "the helper exited with status 3: no ?network" },
    { "echo password; exit 1", "the helper exited with status 1" },
    { "echo credentials not found in native keychain; exit 1",
      "the helper exited with status 1: credentials not found in native keychain" },
    { "echo Bearer abc; exit 1", "the helper exited with status 1" },
    { "echo the token is abcdefghijklmnopqrstuvwxyz012345; exit 1",
      "the helper exited with status 1" },
    { "echo '{\"Secret\": \"a\"}'; exit 1", "the helper exited with status 1" },
    { "kill $$", "the helper was ended by signal 15" },
    { "exec yes", "the helper printed more than 32768 bytes" },
    { "exec yes >&2", "the helper printed more than 32768 bytes" },
};

FIXTURE(setup, teardown);

TEST_LOOP(a_helper_gives_credentials_or_an_error_without_its_output, 0, ARRAY_LEN(runs))
{
    ck_assert_int_eq(setenv("TOKEN", "of managerd", 1), 0);
    install(runs[_i].script);
    ck_assert_str_eq(run("test", 0), runs[_i].result);
}

TEST(a_helper_that_hangs_is_killed)
{
    install("trap '' TERM; sleep 600");
    ck_assert_str_eq(run("test", clock_now_ms() + 100), "the helper did not finish within 30 s");
}

TEST(only_protected_programs_in_the_directory_run)
{
    ck_assert_ptr_nonnull(strstr(run("test", 0), "install it on every manager"));
    install(PRINTS("me", "a"));
    ck_assert_ptr_nonnull(strstr(run("x/../docker-credential-test", 0), "cannot contain a slash"));
    ck_assert_int_eq(chmod(path, 0600), 0);
    ck_assert_ptr_nonnull(strstr(run("test", 0), "cannot run"));
    ck_assert_int_eq(chmod(path, 0720), 0);
    ck_assert_ptr_nonnull(strstr(run("test", 0), "nobody else may write"));
    ck_assert_int_eq(chmod(path, 0755), 0);
    ck_assert_int_eq(chmod(directory, 0707), 0);
    ck_assert_ptr_nonnull(strstr(run("test", 0), "nobody else may write"));
}
