#include "common/identity/join_flags.h"

#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/identity/enrol.h"
#include "common/model/token.h"
#include "common/saved_file.h"

/* "a,b" and repeated flags alike. */
static int take_managers(struct join_flags *j, const struct flags *f, struct err *e)
{
    CLEANUP_BUF struct buf all = BUF_INIT(64 << 10);
    char *save = NULL;

    for (size_t i = 0; i < flags_list_count(f, "join"); i++)
        if (buf_printf(&all, "%s,", flags_list_at(f, "join", i)) < 0)
            return err_set(e, ERR_INVALID, "--join is too long");
    j->text = xstrdup(buf_str(&all));
    for (char *at = strtok_r(j->text, ",", &save); at != NULL; at = strtok_r(NULL, ",", &save)) {
        if (j->count == JOIN_MANAGERS_MAX)
            return flags_locate(
                f, "join", flags_list_count(f, "join") - 1,
                err_set(e, ERR_INVALID, "more than %d managers in --join", JOIN_MANAGERS_MAX), e);
        j->managers[j->count++] = at + strspn(at, " \t");
    }
    return 0;
}

int join_flags_take(struct join_flags *j, const struct flags *f, struct err *e)
{
    const char *path = flags_string(f, "token-file");
    CLEANUP_BUF struct buf text = BUF_INIT(4096);
    int rc = path[0] != '\0' ? saved_file_append(&text, path, e) : 0;

    *j = (struct join_flags){ .count = 0 };
    if (rc < 0 && identity_stamp(flags_string(f, "state-dir")) != 0) {
        j->token = xstrdup("");
        return take_managers(j, f, e);
    }
    if (rc < 0)
        return flags_locate(f, "token-file", 0, rc, e);
    j->token = path[0] != '\0' ? xstrndup(buf_str(&text), strcspn(buf_str(&text), " \t\r\n"))
                               : xstrdup(flags_string(f, "token"));
    return take_managers(j, f, e);
}

static int check_remotes(const char *list, struct err *e)
{
    CLEANUP_FREE char *text = xstrdup(list);
    struct enrol_remote unused;
    char *save = NULL;
    int rc = 0;

    for (const char *at = strtok_r(text, ",", &save); at != NULL && rc == 0;
         at = strtok_r(NULL, ",", &save))
        rc = enrol_parse_remote(at + strspn(at, " \t"), &unused, e);
    return rc < 0 ? err_wrap(e, rc, "--join") : 0;
}

int join_flags_check(const struct join_flags *j, const struct flags *f, struct err *e)
{
    const char *source = flags_string(f, "token-file")[0] != '\0' ? "token-file" : "token";
    struct token unused;
    int rc = 0;

    if (j->count == 0 || identity_stamp(flags_string(f, "state-dir")) != 0)
        return 0;
    for (size_t i = 0; i < flags_list_count(f, "join") && rc == 0; i++)
        rc = flags_locate(f, "join", i, check_remotes(flags_list_at(f, "join", i), e), e);
    if (rc == 0 && j->token[0] != '\0')
        rc = flags_locate(f, source, 0, token_parse(j->token, &unused, e), e);
    return rc;
}

void join_flags_deinit(struct join_flags *j)
{
    if (j->token != NULL)
        xfree_secret(j->token, strlen(j->token));
    free(j->text);
}
