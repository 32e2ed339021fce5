#include "common/linux/crash.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/log.h"
#include "common/thread.h"
#include "test/lib/unit.h"

static struct buf report = { .size_max = 1 << 20 };

/* Returns the system call in which a process's main thread sleeps, or -1. */
static long system_call_of(pid_t pid)
{
    CLEANUP_FREE char *path = xasprintf("/proc/%d/syscall", pid);
    CLEANUP_BUF struct buf text = BUF_INIT(1024);
    char *end;

    ck_assert_int_eq(buf_read_file(&text, path, NULL), 0);
    long number = strtol(buf_str(&text), &end, 10);

    return end != buf_str(&text) ? number : -1;
}

/* Runs loop() as the main thread of a daemon, aborts that as systemd does once it hangs in the
 * system call, and returns the report. With -1, the daemon ends by itself. */
static const char *report_of(void (*loop)(void), long system_call)
{
    int ends[2], status;

    ck_assert_int_eq(pipe2(ends, O_CLOEXEC), 0);
    pid_t daemon = fork();

    if (daemon == 0) {
        (void)dup2(ends[1], STDERR_FILENO);
        (void)close(ends[1]);
        crash_report_enable();
        log_debug("step", "number=7");
        loop();
        _exit(0);
    }
    (void)close(ends[1]);
    while (system_call >= 0 && system_call_of(daemon) != system_call)
        (void)sched_yield();
    ck_assert(system_call < 0 || kill(daemon, SIGABRT) == 0);
    buf_deinit(&report);
    ck_assert_int_eq(buf_read_all(&report, ends[0], NULL), 0);
    (void)close(ends[0]);
    ck_assert_int_eq(waitpid(daemon, &status, 0), daemon);
    ck_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    ck_assert_ptr_nonnull(strstr(buf_str(&report), "debug step number=7\n"));
    return buf_str(&report);
}

/* Cuts the report after the loop's part, and returns that. */
static const char *part_of_loop(void)
{
    char *start = strstr((char *)report.data, " (event loop): ");

    ck_assert_msg(start != NULL, "%s", buf_str(&report));
    char *end = strstr(start, "\nthread ");

    ck_assert_msg(end != NULL, "%s", start);
    *end = '\0';
    return start;
}

static void *sleep_for_ever(void *ctx)
{
    (void)prctl(PR_SET_NAME, "sleeper");
    (void)pthread_barrier_wait(ctx);
    for (;;)
        (void)sleep(1000);
    return NULL;
}

static void hang(void)
{
    pthread_barrier_t named;

    (void)pthread_barrier_init(&named, NULL, 2);
    if (thread_start(sleep_for_ever, &named, NULL, NULL) < 0)
        return;
    (void)pthread_barrier_wait(&named);
    (void)syscall(SYS_ppoll, NULL, 0, NULL, NULL, 0);
}

static void hang_with_abort_blocked(void)
{
    sigset_t set;

    (void)sigemptyset(&set);
    (void)sigaddset(&set, SIGABRT);
    (void)pthread_sigmask(SIG_BLOCK, &set, NULL);
    hang();
}

TEST(an_abort_shows_the_loop_and_the_others_whichever_thread_takes_it)
{
    void (*const loops[])(void) = { hang, hang_with_abort_blocked };

    for (size_t i = 0; i < ARRAY_LEN(loops); i++) {
        ck_assert_ptr_nonnull(strstr(report_of(loops[i], SYS_ppoll), "comm=sleeper"));
        const char *loop = part_of_loop();

        ck_assert_msg(strstr(loop, "(syscall+") != NULL, "%s", loop);
        ck_assert_ptr_nonnull(strstr(loop, program_invocation_name));
    }
}

static int outlast_parent(void *ctx)
{
    const int *ends = ctx;
    char byte;

    (void)close(ends[1]);
    return (int)read(ends[0], &byte, 1);
}

/* Waiting for such a child is a sleep that only a fatal signal ends, as on a dead NFS server. */
static void hang_in_the_kernel(void)
{
    static _Alignas(16) char stack[64 << 10];
    int ends[2];

    if (pipe(ends) == 0)
        (void)clone(outlast_parent, stack + sizeof(stack), CLONE_VFORK | SIGCHLD, ends);
}

TEST(an_abort_shows_the_system_call_of_a_loop_that_takes_no_signal)
{
    CLEANUP_FREE char *call = xasprintf(" syscall=%d ", SYS_clone);

    (void)report_of(hang_in_the_kernel, SYS_clone);
    const char *loop = part_of_loop();

    ck_assert_msg(strstr(loop, call) != NULL && strstr(loop, "no stack") != NULL, "%s", loop);
}

static void *call_abort(void *ctx)
{
    (void)ctx;
    abort();
}

static void fail_on_another_thread(void)
{
    pthread_t thread;

    if (thread_start(call_abort, NULL, &thread, NULL) == 0)
        (void)pthread_join(thread, NULL);
}

TEST(a_failed_assertion_shows_only_its_own_thread)
{
    const char *text = report_of(fail_on_another_thread, -1);

    ck_assert_ptr_nonnull(strstr(text, "(abort+"));
    ck_assert_ptr_null(strstr(text, "event loop"));
}
