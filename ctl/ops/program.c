#include "ctl/ops/program.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

enum { POLL_MS = 200, READ_BYTES = 64 << 10 };

static const int held[] = { SIGINT, SIGTERM, SIGHUP };
static struct sigaction former[ARRAY_LEN(held)];
static volatile sig_atomic_t caught;

static void on_signal(int number)
{
    caught = number;
}

void program_hold_signals(void)
{
    const struct sigaction note = { .sa_handler = on_signal, .sa_flags = SA_RESTART };

    for (size_t i = 0; i < ARRAY_LEN(held); i++) {
        if (sigaction(held[i], NULL, &former[i]) == 0 && former[i].sa_handler != SIG_IGN)
            (void)sigaction(held[i], &note, NULL);
    }
}

void program_release_signals(void)
{
    int number = caught;

    for (size_t i = 0; i < ARRAY_LEN(held); i++)
        (void)sigaction(held[i], &former[i], NULL);
    caught = 0;
    if (number != 0)
        (void)raise(number);
}

/* outputs: the descriptors for standard output and standard error, or NULL. */
static int spawn(const struct program *p, const int *outputs, pid_t *ret, struct err *e)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t signals;

    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    for (int i = 0; outputs != NULL && i < 2; i++)
        (void)posix_spawn_file_actions_adddup2(&files, outputs[i], STDOUT_FILENO + i);
    (void)posix_spawnattr_init(&attributes);
    (void)sigemptyset(&signals);
    (void)posix_spawnattr_setsigmask(&attributes, &signals);
    (void)sigaddset(&signals, SIGPIPE);
    (void)sigaddset(&signals, SIGTERM);
    (void)posix_spawnattr_setsigdefault(&attributes, &signals);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    int error = posix_spawnp(ret, p->argv[0], &files, &attributes, p->argv,
                             p->env != NULL ? p->env : environ);

    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&files);
    return error != 0 ? err_errno(e, error, "cannot run %.150s", p->argv[0]) : 0;
}

static int wait_for(pid_t pid)
{
    int status = 0;

    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int program_start(char *const *argv, pid_t *ret, struct err *e)
{
    return spawn(&(struct program){ .argv = argv }, NULL, ret, e);
}

void program_stop(pid_t pid)
{
    (void)kill(pid, SIGTERM);
    (void)wait_for(pid);
}

static int pass_on(const struct program *p, const int fds[2], struct err *e)
{
    struct pollfd streams[] = { { .fd = fds[0], .events = POLLIN },
                                { .fd = fds[1], .events = POLLIN } };
    char data[READ_BYTES];
    int rc = 0;

    while (rc == 0 && (streams[0].fd >= 0 || streams[1].fd >= 0)) {
        int ready = poll(streams, 2, POLL_MS); /* another thread may get the signal */

        if (caught != 0)
            return err_set(e, ERR_CANCELED, "interrupted");
        for (size_t i = 0; ready > 0 && rc == 0 && i < 2; i++) {
            if (streams[i].revents == 0)
                continue;
            ssize_t n = read(streams[i].fd, data, sizeof(data));

            if (n > 0)
                rc = (i == 0 ? p->on_output : p->on_errors)(p->ctx, data, (size_t)n, e);
            else if (n == 0 || errno != EINTR)
                streams[i].fd = -1;
        }
    }
    return rc;
}

int program_run(const struct program *p, struct err *e)
{
    int ours[] = { -1, -1 }, theirs[] = { -1, -1 }, rc = 0;
    pid_t pid = 0;

    for (size_t i = 0; rc == 0 && i < 2; i++) {
        int ends[] = { -1, -1 };

        rc = pipe2(ends, O_CLOEXEC) < 0 ? err_errno(e, errno, "pipe") : 0;
        ours[i] = ends[0];
        theirs[i] = ends[1];
    }
    if (rc == 0)
        rc = spawn(p, theirs, &pid, e);
    bool started = rc == 0;

    mem_cleanup_close(&theirs[0]);
    mem_cleanup_close(&theirs[1]);
    if (started)
        rc = pass_on(p, ours, e);
    mem_cleanup_close(&ours[0]);
    mem_cleanup_close(&ours[1]);
    if (started && rc < 0)
        program_stop(pid);
    return rc < 0 ? rc : wait_for(pid);
}
