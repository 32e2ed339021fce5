#include "managerd/renewal/helper.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base64.h"
#include "common/buf.h"
#include "common/model/registry_name.h"

#define HELPER_PATH "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

enum { STREAMS = 3, SHOWN_BYTES_MAX = 160 };

struct helper {
    char registry[REGISTRY_NAME_BYTES_MAX];
    pid_t pid;        /* also its process group; 0: it has ended */
    int fds[STREAMS]; /* our ends of its standard streams */
    struct buf output, errors;
    uint64_t deadline_ms;
    bool timed_out, overflowed;
    int status; /* from waitpid() */
};

/* ---- starting ---- */

static int check_protected(const char *path, struct err *e)
{
    struct stat st;

    if (stat(path, &st) < 0)
        return errno == ENOENT ? err_set(e, ERR_NOT_FOUND,
                                         "%.150s does not exist; install it on every manager", path)
                               : err_errno(e, errno, "%.150s", path);
    if ((st.st_uid != 0 && st.st_uid != geteuid()) || (st.st_mode & (S_IWGRP | S_IWOTH)) != 0)
        return err_set(e, ERR_PERMISSION,
                       "%.150s must belong to root, and nobody else may write to it", path);
    return 0;
}

/* Starts the program in a process group of its own, with none of managerd's files, signal settings
 * or environment. Returns 0 or an errno value. */
static int spawn(const char *path, const char *directory, const int fds[STREAMS], pid_t *ret_pid)
{
    CLEANUP_FREE char *home = xasprintf("HOME=%s", directory);
    char *const argv[] = { (char *)path, (char *)"get", NULL };
    char *const env[] = { (char *)HELPER_PATH, home, NULL };
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none, all;

    (void)sigemptyset(&none);
    (void)sigfillset(&all);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setsigdefault(&attributes, &all);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
                                                    POSIX_SPAWN_SETPGROUP);
    (void)posix_spawn_file_actions_init(&files);
    for (int i = 0; i < STREAMS; i++)
        (void)posix_spawn_file_actions_adddup2(&files, fds[i], i);
    (void)posix_spawn_file_actions_addclosefrom_np(&files, STREAMS);
    int error = posix_spawn(ret_pid, path, &files, &attributes, argv, env);

    (void)posix_spawn_file_actions_destroy(&files);
    (void)posix_spawnattr_destroy(&attributes);
    return error;
}

/* Makes the pipes and writes the whole input, which fits into one. Returns 0 or an errno value. */
static int open_streams(struct helper *h, int theirs[STREAMS])
{
    const char *server = registry_name_server(h->registry);

    for (int i = 0; i < STREAMS; i++) {
        int ends[2];

        if (pipe2(ends, O_CLOEXEC) < 0)
            return errno;
        theirs[i] = ends[i == STDIN_FILENO ? 0 : 1];
        h->fds[i] = ends[i == STDIN_FILENO ? 1 : 0];
        if (fcntl(h->fds[i], F_SETFL, O_NONBLOCK) < 0)
            return errno;
    }
    int error = write(h->fds[STDIN_FILENO], server, strlen(server)) < 0 ? errno : 0;

    (void)close(h->fds[STDIN_FILENO]);
    h->fds[STDIN_FILENO] = -1;
    return error;
}

int helper_start(const struct helper_command *c, struct helper **ret, struct err *e)
{
    CLEANUP_FREE char *path = xasprintf("%s/docker-credential-%s", c->directory, c->name);
    int theirs[STREAMS] = { -1, -1, -1 };
    pid_t pid = 0;

    if (strchr(c->name, '/') != NULL)
        return err_set(e, ERR_INVALID, "a helper's name cannot contain a slash");
    int rc = check_protected(path, e);

    if (rc == 0)
        rc = check_protected(c->directory, e);
    if (rc < 0)
        return rc;
    struct helper *h = xcalloc(1, sizeof(*h));

    *h = (struct helper){ .fds = { -1, -1, -1 }, .deadline_ms = c->now_ms + HELPER_MS_MAX };
    (void)snprintf(h->registry, sizeof(h->registry), "%s", c->registry);
    buf_init(&h->output, HELPER_OUTPUT_BYTES_MAX);
    buf_init(&h->errors, HELPER_OUTPUT_BYTES_MAX);
    int error = open_streams(h, theirs);

    if (error == 0)
        error = spawn(path, c->directory, theirs, &pid);
    for (int i = 0; i < STREAMS; i++)
        mem_cleanup_close(&theirs[i]);
    if (error != 0) {
        helper_free(h);
        return err_errno(e, error, "cannot run %.150s", path);
    }
    h->pid = pid;
    /* The program must not inherit the raised priority that protects Raft's heartbeats. */
    (void)setpriority(PRIO_PGRP, (id_t)pid, 0);
    *ret = h;
    return 0;
}

/* ---- running ---- */

/* Reads what is in the pipe. Returns false when the buffer is full. */
static bool drain(int fd, struct buf *to)
{
    char block[4096];
    bool fits = true;
    ssize_t size;

    while (fits && (size = read(fd, block, sizeof(block))) > 0)
        fits = buf_append(to, block, (size_t)size) == 0;
    explicit_bzero(block, sizeof(block));
    return fits;
}

bool helper_poll(struct helper *h, uint64_t now_ms)
{
    siginfo_t info = { 0 };

    if (h->pid == 0)
        return true;
    /* WNOWAIT keeps the pid reserved until the rest of its process group has been killed. */
    bool ended =
        waitid(P_PID, (id_t)h->pid, &info, WEXITED | WNOHANG | WNOWAIT) < 0 || info.si_pid != 0;

    if (!drain(h->fds[STDOUT_FILENO], &h->output) || !drain(h->fds[STDERR_FILENO], &h->errors))
        h->overflowed = true;
    if (!ended && now_ms >= h->deadline_ms)
        h->timed_out = true;
    if (ended || h->overflowed || h->timed_out)
        (void)kill(-h->pid, SIGKILL);
    if (ended) {
        (void)waitpid(h->pid, &h->status, 0);
        h->pid = 0;
    } else if (h->overflowed || h->timed_out) {
        (void)kill(h->pid, SIGKILL); /* it may have left its group */
    }
    return ended;
}

void helper_free(struct helper *h)
{
    if (h == NULL)
        return;
    if (h->pid != 0) {
        (void)kill(-h->pid, SIGKILL);
        (void)kill(h->pid, SIGKILL);
        (void)waitpid(h->pid, NULL, 0);
    }
    for (int i = 0; i < STREAMS; i++)
        mem_cleanup_close(&h->fds[i]);
    buf_deinit(&h->output);
    buf_deinit(&h->errors);
    free(h);
}

/* ---- the result ---- */

/* Returns the last line of a text, shortened and with printable ASCII only. */
static char *last_line(struct arena *a, const char *text)
{
    size_t end = strlen(text), start;

    while (end > 0 && (unsigned char)text[end - 1] <= ' ')
        end--;
    for (start = end; start > 0 && text[start - 1] != '\n';)
        start--;
    char *line =
        arena_printf(a, "%.*s", (int)MIN(end - start, (size_t)SHOWN_BYTES_MAX), text + start);

    for (char *p = line; *p != '\0'; p++) {
        if ((unsigned char)*p < ' ' || (unsigned char)*p > '~')
            *p = '?';
        else if (*p == '"')
            *p = '\''; /* the log quotes the line */
    }
    return line;
}

int helper_parse(const char *output, const char *registry, struct arena *a,
                 struct helper_credentials *ret, struct err *e)
{
    json_t *answer = json_loads(output, 0, NULL), *auth = NULL;
    const char *username = json_string_value(json_object_get(answer, "Username"));
    const char *secret = json_string_value(json_object_get(answer, "Secret"));
    const char *server = registry_name_server(registry);

    if (username != NULL && secret != NULL && secret[0] != '\0')
        auth = strcmp(username, "<token>") == 0
                   ? json_pack("{ssss}", "identitytoken", secret, "serveraddress", server)
                   : json_pack("{ssssss}", "username", username, "password", secret,
                               "serveraddress", server);
    char *text = auth != NULL ? json_dumps(auth, JSON_COMPACT) : NULL;
    int rc = 0;

    if (text == NULL) {
        rc = err_set(e, ERR_INVALID, "the helper did not print JSON with a Username and a Secret");
    } else {
        *ret = (struct helper_credentials){ arena_strdup(a, username),
                                            base64_encode(a, text, strlen(text), BASE64_URL) };
        xfree_secret(text, strlen(text));
    }
    json_decref(auth);
    json_decref(answer);
    return rc;
}

/* Tells a message from credentials, which have few words or a long one. */
static bool is_sentence(const char *line)
{
    enum { WORDS_MIN = 3, WORD_CHARS_MAX = 24 };
    size_t count = 0;

    for (; *line != '\0'; count++) {
        size_t size = strcspn(line, " ");

        if (size > WORD_CHARS_MAX)
            return false;
        line += size + strspn(line + size, " ");
    }
    return count >= WORDS_MIN;
}

int helper_result(const struct helper *h, struct arena *a, struct helper_credentials *ret,
                  struct err *e)
{
    if (h->overflowed)
        return err_set(e, ERR_TOO_BIG, "the helper printed more than %d bytes",
                       HELPER_OUTPUT_BYTES_MAX);
    if (h->timed_out)
        return err_set(e, ERR_TIMEOUT, "the helper did not finish within %d s",
                       HELPER_MS_MAX / 1000);
    if (!WIFEXITED(h->status))
        return err_set(e, ERR_UNAVAILABLE, "the helper was ended by signal %d",
                       WTERMSIG(h->status));
    if (WEXITSTATUS(h->status) == 0)
        return helper_parse(buf_str(&h->output), h->registry, a, ret, e);
    const char *reason = last_line(a, buf_str(&h->errors));
    const char *output = buf_str(&h->output);

    /* Helpers that use Docker's library print their errors on standard output. */
    if (reason[0] == '\0' && strchr(output, '{') == NULL && is_sentence(last_line(a, output)))
        reason = last_line(a, output);
    return err_set(e, ERR_UNAVAILABLE, "the helper exited with status %d%s%s",
                   WEXITSTATUS(h->status), reason[0] != '\0' ? ": " : "", reason);
}
