/* Collects the errors and warnings about a project, and limits the work that its files can cause.
 */
#include "ctl/composefile/project_internal.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* Keeps symbolic links as the shell does. */
static char *working_directory(void)
{
    const char *pwd = getenv("PWD");
    struct stat named, real;

    if (pwd != NULL && pwd[0] == '/' && stat(pwd, &named) == 0 && stat(".", &real) == 0 &&
        named.st_dev == real.st_dev && named.st_ino == real.st_ino)
        return xstrdup(pwd);
    return realpath(".", NULL);
}

void loader_init(struct loader *l, struct ctl *c, const struct project_options *o)
{
    const char *home = getenv("HOME");
    char *cwd = working_directory();

    *l = (struct loader){ .ctl = c,
                          .arena = &c->arena,
                          .options = o,
                          .reader = { .arena = &c->arena, .home = home != NULL ? home : "" },
                          .cwd = parse_absolute_path(&c->arena, "/", cwd != NULL ? cwd : "/"),
                          .extended = value_new(&c->arena, VALUE_MAP) };
    l->reader.dialect = keys_of_project();
    l->reader.variables.scope = &l->variables;
    l->reader.variables.errors = &l->reader.errors;
    free(cwd);
}

static const char *located(struct loader *l, const struct member *m, const char *where,
                           const char *why)
{
    if (where[0] != '\0')
        why = arena_printf(l->arena, "%s: %s", where, why);
    if (m == NULL || m->at.file == NULL)
        return why;
    return arena_printf(l->arena, "%s:%u: %s", m->at.file, m->at.line, why);
}

void loader_error(struct loader *l, const struct member *at, const char *where, const char *format,
                  ...)
{
    char why[COMPOSE_MESSAGE_BYTES_MAX];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(why, sizeof(why), format, args);
    va_end(args);
    if (!l->stopped && l->reader.errors.count < COMPOSE_NOTES_MAX)
        compose_note(&l->reader, &l->reader.errors, located(l, at, where, why));
}

void loader_warn(struct loader *l, const struct member *at, const char *where, const char *format,
                 ...)
{
    char why[COMPOSE_MESSAGE_BYTES_MAX];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(why, sizeof(why), format, args);
    va_end(args);
    if (l->reader.warnings.count < COMPOSE_NOTES_MAX)
        compose_note(&l->reader, &l->reader.warnings, located(l, at, where, why));
}

bool loader_check(struct loader *l, int rc, const struct err *e)
{
    if (rc < 0)
        loader_error(l, NULL, "", "%s", err_message(e, rc));
    l->stopped |= rc == -ERR_TOO_BIG;
    return rc == 0;
}

bool loader_spend(struct loader *l, const struct member *at, size_t steps)
{
    struct err e = { 0 };

    l->steps += steps;
    if (l->stopped)
        return false;
    if (l->steps > PROJECT_STEPS_MAX)
        loader_error(l, at, "", "the project has too many values to merge; split it up");
    else if (parse_check_memory(l->arena, &e) < 0)
        loader_error(l, at, "", "%s", e.message);
    else
        return true;
    l->stopped = true;
    return false;
}

bool loader_failed(const struct loader *l)
{
    return l->reader.errors.count > 0;
}

int loader_finish(struct loader *l, bool warnings, struct err *e)
{
    const struct compose *c = &l->reader;
    FILE *out = l->ctl->err;

    if (warnings)
        compose_print_warnings(c, out);
    for (size_t i = 0; i < c->errors.count; i++) {
        if (i + 1 == c->errors.count && strlen(c->errors.items[i]) < ERR_MESSAGE_BYTES_MAX)
            return err_set(e, ERR_INVALID, "%s", c->errors.items[i]);
        (void)fprintf(out, "%s\n", c->errors.items[i]);
    }
    return loader_failed(l) ? err_set(e, ERR_INVALID, "the project has errors") : 0;
}

const char *loader_shown(const struct loader *l, const char *path)
{
    const char *rest = text_after(path, l->cwd);

    return rest != NULL && rest[0] == '/' ? rest + 1 : path;
}
