#include "ctl/cmd/secret_line.h"

#include <ctype.h>
#include <string.h>
#include <unistd.h>

#include "common/saved_file.h"
#include "common/saved_text.h"
#include "common/utf8.h"
#include "ctl/cmd/cmd.h"

enum { TYPED_BYTES_MAX = 4096 };

static int ask(struct ctl *c, const char *what, char **ret_line, struct err *e)
{
    const char *prompt = arena_printf(&c->arena, "%c%s: ", toupper(what[0]), what + 1);
    char *typed = arena_alloc(&c->arena, TYPED_BYTES_MAX);

    if (!read_secret_line(c, prompt, typed, TYPED_BYTES_MAX))
        return err_set(e, ERR_INVALID, "no %s was entered", what);
    return saved_text_clean(&c->arena, typed, strlen(typed), ret_line, e);
}

int secret_line_read(struct ctl *c, const char *path, const char *what, char **ret_line,
                     struct err *e)
{
    bool standard = strcmp(path, "-") == 0;
    const char *source = standard ? "standard input" : path;
    char *line = NULL;
    int rc = standard && isatty(STDIN_FILENO) ? ask(c, what, &line, e)
                                              : saved_file_read(&c->arena, path, &line, e);

    if (rc < 0 || line == NULL)
        return rc;
    if (line[0] == '\0' || strchr(line, '\n') != NULL || strstr(line, "\xc2\xa0") != NULL)
        return err_set(e, ERR_INVALID, "%s must have one line, with only the %s%s", source, what,
                       saved_text_hint(line, strlen(line)));
    if (!utf8_is_valid(line, strlen(line)))
        return err_set(e, ERR_INVALID, "%s is not UTF-8 text; save it as UTF-8", source);
    *ret_line = line;
    return 0;
}
