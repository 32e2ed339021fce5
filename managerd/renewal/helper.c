#include "managerd/renewal/helper.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/model/credentials.h"
#include "common/model/registry_name.h"
#include "common/spawn.h"

enum { SHOWN_BYTES_MAX = 160 };

struct helper {
    char registry[REGISTRY_NAME_BYTES_MAX];
    struct child child;
    struct buf output, errors;
    uint64_t deadline_ms;
    bool timed_out, overflowed;
};

/* ---- starting ---- */

int helper_check_protected(const char *path, struct err *e)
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

/* The program gets nothing of managerd's environment. */
int helper_start(const struct helper_command *c, struct helper **ret, struct err *e)
{
    CLEANUP_FREE char *path = xasprintf("%s/docker-credential-%s", c->directory, c->name);
    CLEANUP_FREE char *home = xasprintf("HOME=%s", c->directory);
    const char *const argv[] = { path, "get", NULL }, *const env[] = { HELPER_PATH, home, NULL };
    const struct spawn s = { .argv = argv,
                             .env = env,
                             .streams = { SPAWN_PIPE, SPAWN_PIPE, SPAWN_PIPE },
                             .input = registry_name_server(c->registry),
                             .own_group = true };
    struct child child;

    if (strchr(c->name, '/') != NULL)
        return err_set(e, ERR_INVALID, "a helper's name cannot contain a slash");
    int rc = helper_check_protected(path, e);

    if (rc == 0)
        rc = helper_check_protected(c->directory, e);
    if (rc == 0)
        rc = spawn_start(&s, &child, e);
    if (rc < 0)
        return rc;
    struct helper *h = xcalloc(1, sizeof(*h));

    *h = (struct helper){ .child = child, .deadline_ms = c->now_ms + HELPER_MS_MAX };
    (void)snprintf(h->registry, sizeof(h->registry), "%s", c->registry);
    buf_init(&h->output, HELPER_OUTPUT_BYTES_MAX);
    buf_init(&h->errors, HELPER_OUTPUT_BYTES_MAX);
    (void)fcntl(child.pipes[STDOUT_FILENO], F_SETFL, O_NONBLOCK); /* cannot fail for a pipe */
    (void)fcntl(child.pipes[STDERR_FILENO], F_SETFL, O_NONBLOCK);
    /* The program must not inherit the raised priority that protects Raft's heartbeats. */
    (void)setpriority(PRIO_PGRP, (id_t)child.pid, 0);
    *ret = h;
    return 0;
}

/* ---- running ---- */

bool helper_drain(int fd, struct buf *to)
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
    if (h->child.pid == 0)
        return true;
    bool ended = spawn_has_ended(&h->child, false);

    if (!helper_drain(h->child.pipes[STDOUT_FILENO], &h->output) ||
        !helper_drain(h->child.pipes[STDERR_FILENO], &h->errors))
        h->overflowed = true;
    if (!ended && now_ms >= h->deadline_ms)
        h->timed_out = true;
    if (ended || h->overflowed || h->timed_out)
        spawn_kill(&h->child, SIGKILL);
    if (ended)
        (void)spawn_wait(&h->child);
    return ended;
}

void helper_free(struct helper *h)
{
    if (h == NULL)
        return;
    spawn_kill(&h->child, SIGKILL);
    (void)spawn_wait(&h->child);
    buf_deinit(&h->output);
    buf_deinit(&h->errors);
    free(h);
}

/* ---- the result ---- */

char *helper_last_line(struct arena *a, const char *text)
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
    json_t *answer = json_loads(output, 0, NULL);
    const char *username = json_string_value(json_object_get(answer, "Username"));
    const char *secret = json_string_value(json_object_get(answer, "Secret"));
    const char *auth = NULL;

    if (username != NULL && secret != NULL && secret[0] != '\0')
        auth = credentials_encode(a, credentials_of_helper(answer), registry);
    if (auth != NULL)
        *ret = (struct helper_credentials){ arena_strdup(a, username), auth };
    json_decref(answer);
    if (auth == NULL)
        return err_set(e, ERR_INVALID,
                       "the helper did not print JSON with a Username and a Secret");
    return 0;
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
    if (h->child.signal != 0)
        return err_set(e, ERR_UNAVAILABLE, "the helper was ended by signal %d", h->child.signal);
    if (h->child.status == 0)
        return helper_parse(buf_str(&h->output), h->registry, a, ret, e);
    const char *reason = helper_last_line(a, buf_str(&h->errors));
    const char *output = buf_str(&h->output);

    /* Helpers that use Docker's library print their errors on standard output. */
    if (reason[0] == '\0' && strchr(output, '{') == NULL &&
        is_sentence(helper_last_line(a, output)))
        reason = helper_last_line(a, output);
    return err_set(e, ERR_UNAVAILABLE, "the helper exited with status %d%s%s", h->child.status,
                   reason[0] != '\0' ? ": " : "", reason);
}
