#include "common/spawn.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { FDS = SPAWN_STREAMS + 1 };

/* What the child gets. */
struct start {
    const struct spawn *s;
    int fds[FDS]; /* -1 leaves a descriptor as it is */
    int close_from;
    sigset_t reset, none;
    char *const *argv, *const *env;
};

/* Returns a copy of the child's end with a number that no dup2() in the child overwrites, or -1. */
static int open_stream(const struct spawn *s, int number, struct child *c)
{
    int stream = number < SPAWN_STREAMS ? s->streams[number] : *s->extra_fd;
    CLEANUP_CLOSE int opened = -1;
    int ends[2];

    if (stream == SPAWN_NULL) {
        opened = open("/dev/null", O_RDWR | O_CLOEXEC);
        if (opened < 0)
            return -1;
    } else if (stream == SPAWN_PIPE && number < SPAWN_STREAMS) {
        if (pipe2(ends, O_CLOEXEC) < 0)
            return -1;
        opened = ends[number == STDIN_FILENO ? 0 : 1];
        c->pipes[number] = ends[number == STDIN_FILENO ? 1 : 0];
    }
    return fcntl(opened >= 0 ? opened : stream, F_DUPFD_CLOEXEC, FDS);
}

/* Writes before the child starts, so that its early end cannot raise SIGPIPE. */
static int write_input(const char *input, struct child *c)
{
    CLEANUP_CLOSE int fd = TAKE_FD(c->pipes[STDIN_FILENO]);
    ssize_t size = (ssize_t)strlen(input);

    return fcntl(fd, F_SETFL, O_NONBLOCK) == 0 && write(fd, input, (size_t)size) == size ? 0
                                                                                         : E2BIG;
}

static void choose_signals(struct start *t)
{
    static const int of_terminal[] = { SIGHUP, SIGINT, SIGQUIT };

    (void)sigemptyset(&t->none);
    (void)sigfillset(&t->reset);
    /* exec resets these too, unless they are ignored. */
    for (size_t i = 0; i < ARRAY_LEN(of_terminal) && !t->s->own_group; i++)
        (void)sigdelset(&t->reset, of_terminal[i]);
}

/* Returns 0 or an errno value. */
static int start_directly(const struct start *t, pid_t *ret_pid)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    int error = 0;

    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigmask(&attributes, &t->none);
    (void)posix_spawnattr_setsigdefault(&attributes, &t->reset);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
                                                    (t->s->own_group ? POSIX_SPAWN_SETPGROUP : 0));
    (void)posix_spawn_file_actions_init(&files);
    for (int i = 0; i < FDS && error == 0; i++) {
        if (t->fds[i] >= 0)
            error = posix_spawn_file_actions_adddup2(&files, t->fds[i], i);
    }
    if (error == 0 && !t->s->shares_inherited)
        error = posix_spawn_file_actions_addclosefrom_np(&files, t->close_from);
    if (error == 0)
        error = posix_spawnp(ret_pid, t->argv[0], &files, &attributes, t->argv, t->env);
    (void)posix_spawn_file_actions_destroy(&files);
    (void)posix_spawnattr_destroy(&attributes);
    return error;
}

void spawn_require(bool ok, const char *what)
{
    if (ok)
        return;
    const char *parts[] = { "cannot ", what, ": ", strerrordesc_np(errno), "\n" };

    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        if (parts[i] != NULL && write(STDERR_FILENO, parts[i], strlen(parts[i])) < 0)
            break;
    }
    _exit(SPAWN_EXIT_NOT_STARTED);
}

/* Does the same as start_directly(), with a call of prepare() in the middle. */
static int start_prepared(const struct start *t, pid_t *ret_pid)
{
    *ret_pid = fork();
    if (*ret_pid != 0)
        return *ret_pid < 0 ? errno : 0;
    spawn_require(!t->s->own_group || setpgid(0, 0) == 0, "start a process group");
    for (int i = 0; i < FDS; i++)
        spawn_require(t->fds[i] < 0 || dup2(t->fds[i], i) == i, "pass a descriptor");
    if (!t->s->shares_inherited)
        closefrom(t->close_from);
    t->s->prepare(t->s->ctx);
    for (int number = 1; number < NSIG; number++) {
        if (sigismember(&t->reset, number) == 1)
            (void)signal(number, SIG_DFL);
    }
    (void)sigprocmask(SIG_SETMASK, &t->none, NULL);
    (void)execve(t->argv[0], t->argv, t->env);
    spawn_require(false, "run the program");
    return 0;
}

static void close_all(const int *fds, size_t count)
{
    for (size_t i = 0; i < count; i++)
        mem_cleanup_close(&fds[i]);
}

int spawn_start(const struct spawn *s, struct child *ret, struct err *e)
{
    struct start t = { .s = s,
                       .fds = { -1, -1, -1, -1 },
                       .close_from = s->extra_fd != NULL ? FDS : SPAWN_STREAMS,
                       .argv = (char *const *)s->argv,
                       .env = s->env != NULL ? (char *const *)s->env : environ };
    struct child c = { .pipes = { -1, -1, -1 } };
    int error = 0;

    choose_signals(&t);
    for (int i = 0; i < t.close_from && error == 0; i++) {
        if (i < SPAWN_STREAMS && s->streams[i] == SPAWN_SAME)
            continue;
        t.fds[i] = open_stream(s, i, &c);
        error = t.fds[i] < 0 ? errno : 0;
    }
    if (error == 0 && s->input != NULL)
        error = write_input(s->input, &c);
    if (error == 0)
        error = s->prepare != NULL ? start_prepared(&t, &c.pid) : start_directly(&t, &c.pid);
    close_all(t.fds, FDS);
    if (error != 0) {
        close_all(c.pipes, SPAWN_STREAMS);
        return err_errno(e, error, "cannot run %.150s", s->argv[0]);
    }
    *ret = c;
    return 0;
}

bool spawn_has_ended(const struct child *c, bool wait)
{
    siginfo_t info = { 0 };

    if (c->pid == 0)
        return true;
    if (waitid(P_PID, (id_t)c->pid, &info, WEXITED | WNOWAIT | (wait ? 0 : WNOHANG)) < 0)
        return errno != EINTR;
    return info.si_pid != 0;
}

void spawn_kill(const struct child *c, int number)
{
    if (c->pid == 0)
        return;
    (void)kill(c->pid, number); /* it may not have its group yet, or have left it */
    (void)kill(-c->pid, number);
}

int spawn_wait(struct child *c)
{
    int status = W_EXITCODE(SPAWN_EXIT_NOT_STARTED, 0); /* if its end cannot be learnt */

    if (c->pid == 0)
        return c->status;
    close_all(c->pipes, SPAWN_STREAMS);
    while (waitpid(c->pid, &status, 0) < 0 && errno == EINTR)
        continue;
    c->pid = 0;
    c->signal = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
    c->status = c->signal != 0 ? 128 + c->signal : WEXITSTATUS(status);
    return c->status;
}

char *spawn_find(const char *name, struct err *e)
{
    static const char *const places[] = { ".", "../libexec/skep" };
    char self[PATH_MAX] = "";

    if (readlink("/proc/self/exe", self, sizeof(self) - 1) < 0) {
        (void)err_errno(e, errno, "read /proc/self/exe");
        return NULL;
    }
    *strrchr(self, '/') = '\0';
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        CLEANUP_FREE char *path = xasprintf("%s/%s/%s", self, places[i], name);
        char *real = access(path, X_OK) == 0 ? realpath(path, NULL) : NULL;

        if (real != NULL)
            return real;
    }
    (void)err_set(e, ERR_NOT_FOUND,
                  "the program %s is neither in %.70s nor in %.70s/../libexec/skep; reinstall Skep",
                  name, self, self);
    return NULL;
}
