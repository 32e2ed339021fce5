#include "common/linux/crash.h"

#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/log.h"
#include "common/thread.h"
#include "test/lib/unit.h"

#define MAIN_THREAD "(__libc_start_main+"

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

static void hang(void)
{
    (void)syscall(SYS_ppoll, NULL, 0, NULL, NULL, 0);
}

static void *take_abort_from_outside(void *ctx)
{
    siginfo_t info = { .si_signo = SIGABRT, .si_code = SI_USER };

    while (system_call_of(getpid()) != SYS_ppoll)
        (void)sched_yield();
    (void)syscall(SYS_rt_tgsigqueueinfo, getpid(), gettid(), SIGABRT, &info);
    return ctx;
}

static void hang_while_another_thread_is_aborted(void)
{
    if (thread_start(take_abort_from_outside, NULL, NULL, NULL) == 0)
        hang();
}

TEST(an_abort_shows_the_loop_whichever_thread_takes_it)
{
    ck_assert_ptr_nonnull(strstr(report_of(hang, SYS_ppoll), MAIN_THREAD));
    ck_assert_ptr_nonnull(strstr(report_of(hang_while_another_thread_is_aborted, -1), MAIN_THREAD));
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
    const char *text = report_of(hang_in_the_kernel, SYS_clone);

    ck_assert_msg(strstr(text, call) != NULL && strstr(text, "takes no signal") != NULL, "%s",
                  text);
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
    ck_assert_ptr_null(strstr(text, MAIN_THREAD));
}
