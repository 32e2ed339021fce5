/* Runs Docker's credential helpers: docker-credential-NAME keeps what `docker login` was told in
 * the system's key store, or gets it from a cloud. A registry's name goes to its standard input,
 * JSON comes back. github.com/docker/docker-credential-helpers. */
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <spawn.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "ctl/spec/spec.h"

enum { ANSWER_BYTES_MAX = 1 << 20 };

static bool is_name(const char *name)
{
    return name[0] != '\0' &&
           name[strspn(
               name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-")] == '\0';
}

/* Starts program between the two. */
static int start(const char *program, int in[2], int out[2], pid_t *ret_pid)
{
    const char *const argv[] = { program, "get", NULL };
    posix_spawn_file_actions_t files;
    int rc;

    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawn_file_actions_adddup2(&files, in[0], STDIN_FILENO);
    (void)posix_spawn_file_actions_adddup2(&files, out[1], STDOUT_FILENO);
    rc = posix_spawnp(ret_pid, program, &files, NULL, (char *const *)(uintptr_t)argv, environ);
    (void)posix_spawn_file_actions_destroy(&files);
    return rc;
}

/* Sends server to the helper program and reads its answer. Returns the exit status, or -ERR_*. */
static int talk(const char *program, const char *server, struct buf *answer, struct err *e)
{
    int in[2], out[2], status = 0;
    pid_t pid;

    /* Uses a socket: writing to the pipe of a helper that has exited would raise SIGPIPE. */
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, in) < 0)
        return err_errno(e, errno, "socketpair");
    if (pipe2(out, O_CLOEXEC) < 0) {
        (void)close(in[0]);
        (void)close(in[1]);
        return err_errno(e, errno, "pipe");
    }
    int error = start(program, in, out, &pid);
    (void)close(in[0]);
    (void)close(out[1]);
    if (error == 0)
        (void)send(in[1], server, strlen(server),
                   MSG_NOSIGNAL); /* on failure the helper says why */
    (void)close(in[1]);
    int rc = error != 0 ? err_errno(e, error, "%s", program) : buf_read_all(answer, out[0], e);
    (void)close(out[0]);
    while (error == 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    return rc < 0 ? rc : WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}

int credential_helper_get(struct arena *a, const char *name, const char *server, json_t **ret,
                          struct err *e)
{
    CLEANUP_BUF struct buf answer = BUF_INIT(ANSWER_BYTES_MAX);
    const char *program = arena_printf(a, "docker-credential-%s", name);
    int rc;

    *ret = NULL;
    if (!is_name(name))
        return err_set(e, ERR_INVALID, "\"%.80s\" is no name of a credential helper", name);
    rc = talk(program, server, &answer, e);
    if (rc < 0)
        return rc;
    if (rc == 0)
        *ret = json_loads(buf_str(&answer), 0, NULL);
    else if (strstr(buf_str(&answer), "credentials not found") != NULL)
        return 0;
    if (*ret == NULL)
        rc = err_set(e, ERR_INVALID, "%s for %.80s: %.*s", program, server,
                     (int)strcspn(buf_str(&answer), "\n"), rc == 0 ? "no JSON" : buf_str(&answer));
    if (answer.data != NULL)
        explicit_bzero(answer.data, answer.size);
    return *ret == NULL ? rc : 0;
}
