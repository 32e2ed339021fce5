#include "common/spawn.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "test/lib/unit.h"

static struct buf output;
static struct child child;

static void teardown(void)
{
    buf_deinit(&output);
}

FIXTURE(NULL, teardown);

static void do_nothing(const void *ctx)
{
    (void)ctx;
}

/* The tests with a loop run once for each of the two ways to start a child. */
static struct spawn spawn_of(int way, const char *const *argv)
{
    return (struct spawn){ .argv = argv,
                           .streams = { SPAWN_NULL, SPAWN_PIPE, SPAWN_NULL },
                           .prepare = way == 1 ? do_nothing : NULL };
}

#define SHELL(script) ((const char *const[]){ "/bin/sh", "-c", (script), NULL })

static const char *output_of(const struct spawn *s)
{
    buf_deinit(&output);
    buf_init(&output, 1 << 16);
    ck_assert_int_eq(spawn_start(s, &child, NULL), 0);
    ck_assert_int_eq(buf_read_all(&output, child.pipes[STDOUT_FILENO], NULL), 0);
    (void)spawn_wait(&child);
    return buf_str(&output);
}

static int lowest_free_fds(void)
{
    int fds[8], sum = 0;

    for (size_t i = 0; i < ARRAY_LEN(fds); i++)
        sum += fds[i] = dup(STDERR_FILENO);
    for (size_t i = 0; i < ARRAY_LEN(fds); i++)
        (void)close(fds[i]);
    return sum;
}

TEST_LOOP(input_environment_and_status_arrive, 0, 2)
{
    struct spawn s = spawn_of(_i, SHELL("read -r word; echo $word$X$HOME; exit 130"));
    int before = lowest_free_fds();

    s.streams[STDIN_FILENO] = SPAWN_PIPE;
    s.input = "ab";
    s.env = (const char *const[]){ "X=c", NULL };
    ck_assert_str_eq(output_of(&s), "abc\n");
    ck_assert_int_eq(child.status, 130);
    ck_assert_int_eq(child.signal, 0);
    ck_assert_int_eq(lowest_free_fds(), before);
}

TEST_LOOP(only_the_named_descriptors_arrive, 0, 2)
{
    CLEANUP_CLOSE int extra = open("/dev/zero", O_RDONLY | O_CLOEXEC);
    CLEANUP_CLOSE int inherited = fcntl(extra, F_DUPFD, 77);
    struct spawn s = spawn_of(_i, SHELL("ls /proc/$$/fd; readlink /proc/$$/fd/3"));

    ck_assert_str_eq(output_of(&s), "0\n1\n2\n");
    s.extra_fd = &extra;
    ck_assert_str_eq(output_of(&s), "0\n1\n2\n3\n/dev/zero\n");
    s.shares_inherited = true;
    ck_assert_ptr_nonnull(strstr(output_of(&s), "77\n"));
}

static unsigned long long signal_set(const char *status, const char *name)
{
    return strtoull(strstr(status, name) + strlen(name), NULL, 16) & 0x7fffffff;
}

TEST_LOOP(signals_are_reset_but_nohup_holds, 0, 2)
{
    struct spawn s = spawn_of(_i, (const char *const[]){ "/bin/cat", "/proc/self/status", NULL });
    const int ignored[] = { SIGPIPE, SIGTERM, SIGHUP, SIGINT, SIGQUIT };
    sighandler_t former[ARRAY_LEN(ignored)];
    sigset_t all, before;

    for (size_t i = 0; i < ARRAY_LEN(ignored); i++)
        former[i] = signal(ignored[i], SIG_IGN);
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, &before);
    CLEANUP_FREE char *in_ours = xstrdup(output_of(&s));

    s.own_group = true;
    const char *in_own = output_of(&s);

    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    for (size_t i = 0; i < ARRAY_LEN(ignored); i++)
        (void)signal(ignored[i], former[i]);
    ck_assert_uint_eq(signal_set(in_ours, "SigBlk:"), 0);
    ck_assert_uint_eq(signal_set(in_ours, "SigIgn:"), 7); /* signals 1 to 3 */
    ck_assert_uint_eq(signal_set(in_own, "SigIgn:"), 0);
}

TEST_LOOP(a_kill_reaches_the_whole_group, 0, 2)
{
    struct spawn s = spawn_of(_i, SHELL("sleep 1000 & echo; wait"));
    char byte;

    s.own_group = true;
    ck_assert_int_eq(spawn_start(&s, &child, NULL), 0);
    ck_assert_int_eq(read(child.pipes[STDOUT_FILENO], &byte, 1), 1);
    ck_assert(!spawn_has_ended(&child, false));
    spawn_kill(&child, SIGKILL);
    ck_assert_int_eq(read(child.pipes[STDOUT_FILENO], &byte, 1), 0); /* sleep had it open */
    ck_assert(spawn_has_ended(&child, true));
    ck_assert_int_eq(spawn_wait(&child), 128 + SIGKILL);
    ck_assert_int_eq(child.signal, SIGKILL);
    ck_assert_int_eq(spawn_wait(&child), 128 + SIGKILL);
}

static void refuse(const void *ctx)
{
    errno = EPERM;
    (void)dup2(STDOUT_FILENO, STDERR_FILENO);
    spawn_require(false, ctx);
}

TEST(a_failed_preparation_runs_nothing)
{
    struct spawn s = spawn_of(0, SHELL("echo ran"));

    s.prepare = refuse;
    s.ctx = "confine it";
    ck_assert_str_eq(output_of(&s), "cannot confine it: Operation not permitted\n");
    ck_assert_int_eq(child.status, SPAWN_EXIT_NOT_STARTED);
}

TEST(a_failed_start_leaves_nothing_open)
{
    CLEANUP_FREE char *huge = xasprintf("%*s", 2 << 20, "");
    struct spawn s = spawn_of(0, (const char *const[]){ "skep-no-such-program", NULL });
    int before = lowest_free_fds();
    struct err e = { 0 };

    ck_assert_int_eq(spawn_start(&s, &child, &e), -ERR_NOT_FOUND);
    ck_assert_str_eq(e.message, "cannot run skep-no-such-program: No such file or directory");
    s = spawn_of(0, SHELL(":"));
    s.streams[STDIN_FILENO] = SPAWN_PIPE;
    s.input = huge;
    ck_assert_int_eq(spawn_start(&s, &child, &e), -ERR_TOO_BIG);
    s.streams[STDERR_FILENO] = 999;
    ck_assert_int_eq(spawn_start(&s, &child, &e), -ERR_IO);
    ck_assert_int_eq(lowest_free_fds(), before);
}

TEST(programs_are_found_beside_this_one)
{
    CLEANUP_FREE char *self = realpath("/proc/self/exe", NULL);
    CLEANUP_FREE char *found = spawn_find(strrchr(self, '/') + 1, NULL);
    struct err e = { 0 };

    ck_assert_str_eq(found, self);
    ck_assert_ptr_null(spawn_find("sh", &e));
    ck_assert_int_eq(e.code, ERR_NOT_FOUND);
}
