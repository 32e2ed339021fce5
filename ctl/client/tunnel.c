#include "ctl/client/tunnel.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/backoff.h"
#include "common/fd.h"
#include "ctl/client/client.h"
#include "ctl/client/hosts.h"
#include "ctl/client/relay.h"
#include "ctl/client/workstation.h"

enum {
    LIFELINE = 3, /* its number in the keeper */
    LOGIN_TEXT_BYTES_MAX = 64 << 10,
    RETRY_MS_MIN = 1000,
    RETRY_MS_MAX = 30 * 1000,
    EXIT_NO_COMMAND = 127,
    EXIT_OF_SSH = 255,
};

/* Where a tunnel may lead. */
struct destination {
    const struct strings *hosts;
    struct id cluster;
};

/* What the keeper tells its parent after the first attempt. */
struct outcome {
    int rc;
    struct err e;
    size_t chosen;
    struct id cluster;
    struct sockaddr_un address;
};

/* ---- sessions ---- */

/* Returns false if the parent has ended. fd and wait_ms may be -1. */
static bool wait_readable(int fd, int wait_ms)
{
    struct pollfd fds[] = { { LIFELINE, POLLIN, 0 }, { fd, POLLIN, 0 } };

    while (poll(fds, ARRAY_LEN(fds), wait_ms) < 0 && errno == EINTR)
        continue;
    return fds[0].revents == 0;
}

static int start_ssh(const char *host, bool has_others, struct child *ret, struct err *e)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct strings options = { 0 };
    struct ssh_address address;
    int rc = hosts_parse_ssh(&a, host, &address, e);

    if (rc < 0)
        return rc;
    if (has_others)
        strings_add(&a, &options, "-oConnectTimeout=5");
    const char *command = arena_printf(&a, "ctl dial-stdio %s%s", address.socket,
                                       has_others ? " --while-manager" : "");
    const struct spawn s = { .argv = hosts_ssh_argv(&a, &address, &options, command),
                             .streams = { SPAWN_PIPE, SPAWN_PIPE, SPAWN_SAME } };

    rc = spawn_start(&s, ret, e);
    if (rc == -ERR_NOT_FOUND)
        return err_set(e, ERR_NOT_FOUND, "ssh is not installed; %s", workstation_advice(TOOL_SSH));
    return rc;
}

static void end_ssh(struct child *ssh)
{
    spawn_kill(ssh, SIGTERM);
    spawn_kill(ssh, SIGCONT); /* it may have been stopped at a question in the background */
    (void)spawn_wait(ssh);
}

static int explain_exit(const char *host, bool has_others, int status, struct err *e)
{
    const char *why = "'ctl dial-stdio' failed there. It needs Skep 0.4.0 or later, a running "
                      "managerd, and root, the group skep or sudo without a password";

    if (status == EXIT_OF_SSH)
        why = "ssh failed; check that you can log in there with ssh";
    else if (status == EXIT_NO_COMMAND)
        why = "ctl is not in the PATH there; install Skep on that host";
    /* Its shell has just complained, which makes no sense if another manager then answers. */
    if (status == EXIT_NO_COMMAND && has_others)
        (void)dprintf(STDERR_FILENO, "%.80s has no ctl, as after its removal, and is skipped.\n",
                      host);
    return err_set(e, ERR_UNAVAILABLE, "Cannot connect to %.80s: %s", host, why);
}

/* Returns the manager's fitness, or -ERR_*. There is no deadline, because the user may be typing a
 * password. */
static int read_greeting(const char *host, bool has_others, struct child *ssh, struct err *e)
{
    static const char greeting[] = TUNNEL_GREETING;
    size_t matched = 0;
    char byte;

    for (size_t i = 0; i < LOGIN_TEXT_BYTES_MAX; i++) {
        if (!wait_readable(ssh->pipes[STDOUT_FILENO], -1))
            return err_set(e, ERR_CANCELED, "interrupted");
        if (fd_read(ssh->pipes[STDOUT_FILENO], &byte, 1) != 1)
            return explain_exit(host, has_others, spawn_wait(ssh), e);
        if (greeting[matched] == '\0')
            return MAX(byte - '0', 0);
        if (byte != greeting[matched])
            matched = 0;
        if (byte == greeting[matched])
            matched++;
    }
    return err_set(e, ERR_PROTO, "Cannot connect to %.80s: its login prints text without end",
                   host);
}

/* Reads the rest of the greeting. A host keeps its SSH key when it moves to another cluster. */
static int check_cluster(const char *host, int fd, struct id *cluster, struct err *e)
{
    struct id its = { 0 };
    char byte;

    for (size_t i = 0;; i++) {
        if (i > ID_CHARS || !wait_readable(fd, -1) || fd_read(fd, &byte, 1) != 1)
            return err_set(e, ERR_PROTO, "Cannot connect to %.80s: it names no cluster", host);
        if (byte == '\n')
            break;
        its.s[i] = byte;
    }
    if (cluster->s[0] == '\0')
        *cluster = its;
    if (its.s[0] == '\0' || id_equal(cluster, &its))
        return 0;
    return err_set(e, ERR_PRECONDITION,
                   "%.80s is a manager of another cluster; name the right hosts with 'ctl context "
                   "create --force'",
                   host);
}

/* Tries the hosts from *chosen on, and keeps the session with the fittest in *best. */
static int choose(struct destination *to, size_t *chosen, struct child *best, struct err *e)
{
    const struct strings *hosts = to->hosts;
    struct err why = { 0 };
    size_t first = *chosen;
    int best_fitness = -1, rc = 0;

    for (size_t i = 0; i < hosts->count && rc < CLIENT_FIT && rc != -ERR_CANCELED; i++) {
        size_t index = (first + i) % hosts->count;
        struct child ssh = { 0 };

        rc = start_ssh(hosts->items[index], hosts->count > 1, &ssh, e);
        if (rc == 0)
            rc = read_greeting(hosts->items[index], hosts->count > 1, &ssh, e);
        if (rc >= 0 &&
            check_cluster(hosts->items[index], ssh.pipes[STDOUT_FILENO], &to->cluster, &why) < 0)
            rc = -why.code;
        if (rc <= best_fitness) {
            end_ssh(&ssh);
            continue;
        }
        end_ssh(best);
        *best = ssh;
        *chosen = index;
        best_fitness = rc;
    }
    if (why.code != 0 && best_fitness < CLIENT_NO_QUORUM) {
        end_ssh(best);
        return err_set(e, why.code, "%s", why.message);
    }
    return best_fitness >= 0 ? 0 : rc;
}

/* ---- the keeper ---- */

static void serve(struct destination *to, size_t chosen, struct child *ssh, int listener)
{
    for (;;) {
        const struct relay_options o = { .from_link = ssh->pipes[STDOUT_FILENO],
                                         .to_link = ssh->pipes[STDIN_FILENO],
                                         .listener = listener,
                                         .stop = LIFELINE };

        relay_run(&o);
        end_ssh(ssh);
        chosen = (chosen + 1) % to->hosts->count;
        /* The pauses grow, because a host may ban a client whose logins fail quickly. */
        for (uint32_t retries = 0;; retries++) {
            if (!wait_readable(listener, -1))
                return;
            if (choose(to, &chosen, ssh, NULL) == 0)
                break;
            (void)wait_readable(-1, (int)backoff_ms(retries, RETRY_MS_MIN, RETRY_MS_MAX));
        }
    }
}

/* Makes the keeper and ssh outlast Ctrl-C, because the parent may need them to clean up. They stay
 * in its process group, where ssh can read from the terminal. */
static void ignore_signals(void)
{
    sigset_t blocked;

    (void)signal(SIGINT, SIG_IGN);
    (void)signal(SIGQUIT, SIG_IGN);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)sigemptyset(&blocked);
    (void)sigaddset(&blocked, SIGTERM);
    (void)sigaddset(&blocked, SIGHUP);
    (void)sigprocmask(SIG_BLOCK, &blocked, NULL);
}

static int listen_in(const char *folder, int fd, struct sockaddr_un *address, struct err *e)
{
    if (fd < 0)
        return err_errno(e, errno, "make a socket in %s", folder);
    address->sun_family = AF_UNIX;
    (void)snprintf(address->sun_path, sizeof(address->sun_path), "%.90s/control.sock", folder);
    if (bind(fd, (const struct sockaddr *)address, sizeof(*address)) < 0 ||
        listen(fd, SOMAXCONN) < 0)
        return err_errno(e, errno, "listen at %s", address->sun_path);
    return 0;
}

static void keep(struct destination to)
{
    CLEANUP_ARENA struct arena a = { 0 };
    struct outcome outcome = { 0 };
    struct child ssh = { 0 };
    const char *folder = workstation_make_folder(&a, "ssh", &outcome.e);
    CLEANUP_CLOSE int listener = fd_socket(AF_UNIX, SOCK_STREAM);

    outcome.rc =
        folder == NULL ? -ERR_IO : listen_in(folder, listener, &outcome.address, &outcome.e);
    if (outcome.rc == 0)
        outcome.rc = choose(&to, &outcome.chosen, &ssh, &outcome.e);
    outcome.cluster = to.cluster;
    if (fd_send_all(LIFELINE, &outcome, sizeof(outcome)) && outcome.rc == 0)
        serve(&to, outcome.chosen, &ssh, listener);
    end_ssh(&ssh);
    if (folder != NULL)
        (void)workstation_remove_folder(folder);
}

static void run_keeper(const void *to)
{
    ignore_signals();
    keep(*(const struct destination *)to);
}

/* ---- the parent ---- */

int tunnel_open(struct arena *a, const struct strings *hosts, struct id cluster,
                struct tunnel **ret, struct err *e)
{
    struct tunnel *t = ARENA_NEW(a, struct tunnel);
    struct outcome outcome = { 0 };
    int ends[2];

    if (fd_socket_pair(ends) < 0)
        return err_errno(e, errno, "start ssh");
    const struct spawn s = { .streams = { SPAWN_NULL, SPAWN_NULL, SPAWN_SAME },
                             .extra_fd = &ends[1],
                             .ctx = &(struct destination){ hosts, cluster } };

    t->lifeline = ends[0];
    outcome.rc = spawn_function(&s, run_keeper, &t->keeper, &outcome.e);
    (void)close(ends[1]);
    if (outcome.rc == 0 && !fd_read_all(t->lifeline, &outcome, sizeof(outcome)))
        outcome.rc =
            err_set(&outcome.e, ERR_IO, "the process that runs ssh has ended unexpectedly");
    if (outcome.rc < 0) {
        tunnel_close(t);
        *e = outcome.e;
        return outcome.rc;
    }
    t->socket = arena_printf(a, "unix://%s", outcome.address.sun_path);
    t->host = hosts->items[outcome.chosen];
    t->cluster = outcome.cluster;
    *ret = t;
    return 0;
}

void tunnel_keep_on_exec(const struct tunnel *t)
{
    (void)fcntl(t->lifeline, F_SETFD, 0);
}

void tunnel_close(struct tunnel *t)
{
    if (t == NULL)
        return;
    (void)close(t->lifeline);
    (void)spawn_wait(&t->keeper);
}
