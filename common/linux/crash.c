/* Nothing in a signal handler here allocates memory, because a hanging thread may hold its lock. */
#include "common/linux/crash.h"

#include <execinfo.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "common/fd.h"
#include "common/log.h"
#include "common/thread.h"

enum { LOOP_WAIT_S = 2 };

static void print(const char *text)
{
    (void)!fd_write_all(STDERR_FILENO, text, strlen(text));
}

static void print_file(const char *path)
{
    CLEANUP_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
    char text[256] = "";

    (void)!read(fd, text, sizeof(text) - 1);
    print(text);
}

/* Returns only if the loop does not end the process with its own report. What the kernel knows of
 * the loop needs no help from it. */
static void pass_abort_to_loop(void)
{
    (void)tgkill(getpid(), getpid(), SIGABRT);
    (void)sleep(LOOP_WAIT_S);
    print("the event loop takes no signal, as when it waits for a file system: wchan=");
    print_file("/proc/self/wchan");
    print(" syscall=");
    print_file("/proc/self/syscall");
}

static void on_crash(int number, siginfo_t *info, void *context)
{
    /* SI_TKILL comes from abort(), whose own thread is the one of interest. */
    const bool for_loop = number == SIGABRT && info->si_code != SI_TKILL && gettid() != getpid();
    void *frames[64];

    (void)context;
    if (for_loop)
        pass_abort_to_loop();
    (void)signal(number, SIG_DFL);
    print("last log lines and stack:\n");
    log_dump_ring(STDERR_FILENO);
    if (!for_loop)
        backtrace_symbols_fd(frames, backtrace(frames, ARRAY_LEN(frames)), STDERR_FILENO);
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
                                      .sa_flags = SA_SIGINFO | SA_NODEFER };
    struct sigaction old;
    void *frame;

    (void)backtrace(&frame, 1); /* loads what it needs while there is memory */
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        if (sigaction(numbers[i], NULL, &old) == 0 && old.sa_handler == SIG_DFL) /* no sanitizer */
            (void)sigaction(numbers[i], &action, NULL);
    (void)!thread_start(take_abort, NULL, NULL, NULL); /* most hangs are reported without it */
}
