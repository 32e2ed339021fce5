#include "managerd/images/logins/helper.h"

#include <errno.h>
#include <jansson.h>
#include <libgen.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/model/credentials.h"
#include "common/model/registry_name.h"
#include "common/spawn.h"

enum { SHOWN_BYTES_MAX = 160 };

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

int helper_check_program(const char *path, struct err *e)
{
    CLEANUP_FREE char *copy = xstrdup(path);
    int rc = check_protected(path, e);

    if (rc == 0)
        rc = check_protected(dirname(copy), e);
    if (rc == 0 && access(path, X_OK) < 0)
        rc = err_errno(e, errno, "cannot run %.150s", path);
    return rc;
}

char *helper_path(struct arena *a, const char *directory, const char *name)
{
    return arena_printf(a, "%s/docker-credential-%s", directory, name);
}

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

static int explain_exit(struct arena *a, int status, const char *output, const char *errors,
                        struct err *e)
{
    const char *reason = helper_last_line(a, errors);

    /* Helpers that use Docker's library print their errors on standard output. */
    if (reason[0] == '\0' && strchr(output, '{') == NULL &&
        is_sentence(helper_last_line(a, output)))
        reason = helper_last_line(a, output);
    return err_set(e, ERR_UNAVAILABLE, "the helper exited with status %d%s%s", status,
                   reason[0] != '\0' ? ": " : "", reason);
}

/* The program gets nothing of managerd's environment. */
int helper_run(const struct helper_command *c, struct arena *a, struct helper_credentials *ret,
               struct err *e)
{
    const char *path = helper_path(a, c->directory, c->name);
    CLEANUP_FREE char *home = xasprintf("HOME=%s", c->directory);
    CLEANUP_BUF struct buf output = BUF_INIT(HELPER_OUTPUT_BYTES_MAX),
                           errors = BUF_INIT(HELPER_OUTPUT_BYTES_MAX);
    const char *const argv[] = { path, "get", NULL }, *const env[] = { HELPER_PATH, home, NULL };
    const struct spawn s = { .argv = argv,
                             .env = env,
                             .streams = { SPAWN_PIPE, SPAWN_PIPE, SPAWN_PIPE },
                             .input = registry_name_server(c->registry),
                             .own_group = true };
    const struct spawn_watch w = { .deadline_ms = c->deadline_ms,
                                   .cancel_fd = c->cancel_fd,
                                   .output = &output,
                                   .errors = &errors };
    struct child child;

    if (strchr(c->name, '/') != NULL)
        return err_set(e, ERR_INVALID, "a helper's name cannot contain a slash");
    int rc = helper_check_program(path, e);

    if (rc == 0)
        rc = spawn_run(&s, &w, &child, e);
    if (rc == -ERR_TOO_BIG)
        return err_set(e, ERR_TOO_BIG, "the helper printed more than %d bytes",
                       HELPER_OUTPUT_BYTES_MAX);
    if (rc == -ERR_TIMEOUT)
        return err_set(e, ERR_TIMEOUT, "the helper did not finish within %d s",
                       HELPER_MS_MAX / 1000);
    if (rc < 0)
        return rc;
    if (child.signal != 0)
        return err_set(e, ERR_UNAVAILABLE, "the helper was ended by signal %d", child.signal);
    if (child.status != 0)
        return explain_exit(a, child.status, buf_str(&output), buf_str(&errors), e);
    return helper_parse(buf_str(&output), c->registry, a, ret, e);
}
