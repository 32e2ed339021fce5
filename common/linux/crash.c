/* Nothing in a signal handler here allocates memory, because a hanging thread may hold its lock. */
#include "common/linux/crash.h"

#include <dirent.h>
#include <execinfo.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "common/fd.h"
#include "common/log.h"
#include "common/thread.h"

enum { LOOP_WAIT_MS = 2000, THREAD_WAIT_MS = 200, PAUSE_MS = 5 };

static atomic_int printed_by; /* the last thread that has printed its stack on request */

static void print(const char *text)
{
    (void)!fd_write_all(STDERR_FILENO, text, strlen(text));
}

static void print_stack(void)
{
    void *frames[64];

    backtrace_symbols_fd(frames, backtrace(frames, ARRAY_LEN(frames)), STDERR_FILENO);
}

/* Does not return, because the interrupted code may not expect EINTR. */
static void on_stack_request(int number)
{
    (void)number;
    print_stack();
    printed_by = gettid();
    for (;;)
        (void)pause();
}

/* Prints what the kernel knows of a thread, which needs no help from that thread. */
static void print_state(pid_t thread)
{
    static const char *const files[] = { "comm", "wchan", "syscall" };
    char text[256];

    (void)snprintf(text, sizeof(text), "thread %d%s:", thread,
                   thread == getpid() ? " (event loop)" : "");
    print(text);
    for (size_t i = 0; i < ARRAY_LEN(files); i++) {
        (void)snprintf(text, sizeof(text), "/proc/self/task/%d/%s", thread, files[i]);
        CLEANUP_CLOSE int fd = open(text, O_RDONLY | O_CLOEXEC);
        int size = snprintf(text, sizeof(text), " %s=", files[i]);
        ssize_t got = read(fd, text + size, sizeof(text) - (size_t)size - 1);

        text[size + MAX(got, (ssize_t)0)] = '\0';
        text[strcspn(text, "\n")] = '\0';
        print(text);
    }
    print("\n");
}

static void print_thread(pid_t thread, int wait_ms)
{
    print_state(thread);
    if (thread == gettid()) {
        print_stack();
        return;
    }
    if (tgkill(getpid(), thread, THREAD_STACK_SIGNAL) < 0)
        return;
    for (; printed_by != thread && wait_ms > 0; wait_ms -= PAUSE_MS)
        (void)poll(NULL, 0, PAUSE_MS);
    if (printed_by != thread)
        print("no stack: the thread takes no signal, as when it waits for a file system\n");
}

/* The other threads show who holds what the loop waits for. */
static void print_threads(void)
{
    const struct sigaction request = { .sa_handler = on_stack_request };
    CLEANUP_CLOSE int fd = open("/proc/self/task", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct dirent64 entries[4];

    (void)sigaction(THREAD_STACK_SIGNAL, &request, NULL);
    print_thread(getpid(), LOOP_WAIT_MS);
    for (ssize_t size; (size = getdents64(fd, entries, sizeof(entries))) > 0;) {
        for (const char *at = (char *)entries; at < (char *)entries + size;) {
            const struct dirent64 *entry = (const void *)at;
            pid_t thread = (pid_t)strtol(entry->d_name, NULL, 10);

            if (thread > 0 && thread != getpid())
                print_thread(thread, THREAD_WAIT_MS);
            at += entry->d_reclen;
        }
    }
}

static void on_crash(int number, siginfo_t *info, void *context)
{
    (void)context;
    print("last log lines and stack:\n");
    log_dump_ring(STDERR_FILENO);
    if (number == SIGABRT && info->si_code != SI_TKILL) /* not from abort() */
        print_threads();
    else
        print_stack();
    (void)raise(number); /* once more, for good */
}

/* The kernel offers a signal to the main thread first, even if that sleeps where no signal wakes
 * it. No other thread would then learn of it. Unblocking a pending signal takes it over. */
static void *take_abort(void *ctx)
{
    sigset_t set;

    (void)ctx;
    (void)sigemptyset(&set);
    (void)sigaddset(&set, SIGABRT);
    struct pollfd pending = { .fd = signalfd(-1, &set, SFD_CLOEXEC), .events = POLLIN };

    while (pending.fd >= 0) {
        (void)pthread_sigmask(SIG_BLOCK, &set, NULL);
        (void)poll(&pending, 1, -1);
        (void)pthread_sigmask(SIG_UNBLOCK, &set, NULL);
    }
    return NULL;
}

void crash_report_enable(void)
{
    static const int numbers[] = { SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL };
    const struct sigaction action = { .sa_sigaction = on_crash,
                                      .sa_flags = SA_SIGINFO | SA_RESETHAND | SA_NODEFER };
    struct sigaction old;
    void *frame;

    (void)backtrace(&frame, 1); /* loads what it needs while there is memory */
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        if (sigaction(numbers[i], NULL, &old) == 0 && old.sa_handler == SIG_DFL) /* no sanitizer */
            (void)sigaction(numbers[i], &action, NULL);
    (void)!thread_start(take_abort, NULL, NULL, NULL); /* most hangs are reported without it */
}
