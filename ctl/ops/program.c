#include "ctl/ops/program.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "common/spawn.h"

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
    const struct spawn s = { .argv = (const char *const *)p->argv,
                             .env = (const char *const *)p->env,
                             .streams = { SPAWN_NULL, SPAWN_PIPE, SPAWN_PIPE },
                             .shares_inherited = true };
    struct child child = { 0 };
    int rc = spawn_start(&s, &child, e);

    if (rc == 0)
        rc = pass_on(p, &child.pipes[STDOUT_FILENO], e);
    if (rc < 0)
        spawn_kill(&child, SIGTERM);
    int status = spawn_wait(&child);

    return rc < 0 ? rc : status;
}
