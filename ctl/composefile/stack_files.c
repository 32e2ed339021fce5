/* Reads the Compose files named on the command line, and merges them into one tree. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/saved_text.h"
#include "ctl/composefile/reader.h"
#include "ctl/composefile/stack.h"

static int add_file(struct compose *files, const char *path, struct err *e)
{
    CLEANUP_BUF struct buf b = BUF_INIT(VALUE_FILE_BYTES_MAX);
    bool standard = strcmp(path, "-") == 0;
    int rc = standard ? buf_read_all(&b, STDIN_FILENO, e) : buf_read_file(&b, path, e);

    if (rc == -ERR_TOO_BIG)
        return err_set(e, ERR_TOO_BIG, "%s: larger than %d bytes", path, VALUE_FILE_BYTES_MAX);
    return rc < 0 ? rc : compose_add(files, standard ? "stdin" : path, buf_str(&b), b.size, e);
}

static int read_file(struct arena *a, const char *path, const char **ret, struct err *e)
{
    CLEANUP_BUF struct buf b = BUF_INIT(PARSE_FILE_BYTES_MAX);
    int rc = buf_read_file(&b, path, e);

    if (rc < 0)
        return rc;
    rc = saved_text_decode(a, b.data, b.size, ret, e);
    return rc < 0 ? err_wrap(e, rc, "env file %s", path) : 0;
}

/* Relative paths start at the first file's folder, of standard input at the current one. */
static const char *folder_of(struct ctl *c, const char *path)
{
    char cwd[4096];
    char *folder = arena_strdup(&c->arena, path);
    char *slash = strrchr(folder, '/');

    if (getcwd(cwd, sizeof(cwd)) == NULL)
        cwd[0] = '\0';
    if (slash == NULL)
        return arena_strdup(&c->arena, cwd);
    *slash = '\0';
    return path[0] == '/' ? folder : arena_printf(&c->arena, "%s/%s", cwd, folder);
}

static void tell_ignored(struct ctl *c, const struct compose *files)
{
    struct strings unsupported = files->unsupported;

    compose_print_warnings(files, c->err);
    strings_sort(&unsupported);
    for (size_t i = 0; i < unsupported.count; i++)
        (void)fprintf(c->err, "%s%s", i == 0 ? "Ignoring unsupported options: " : ", ",
                      unsupported.items[i]);
    if (unsupported.count > 0)
        (void)fprintf(c->err, "\n\n");
    for (size_t i = 0; i < files->deprecated.count; i++)
        (void)fprintf(c->err, "%s%s\n", i == 0 ? "Ignoring deprecated options:\n\n" : "",
                      files->deprecated.items[i]);
    if (files->deprecated.count > 0)
        (void)fprintf(c->err, "\n");
    if (unsupported.count > 0 || files->deprecated.count > 0)
        (void)fprintf(c->err, "To give these options the meaning that they have in Compose, deploy "
                              "with `ctl compose up`.\n");
}

/* Tells the user who expects Compose's behaviour why variables have no value. */
static void tell_of_env_file(struct ctl *c, const struct compose *files)
{
    if (files->variables.missed && access(compose_path(files, ".env"), F_OK) == 0)
        (void)fprintf(c->err, "`ctl stack` does not read .env; `ctl compose up` does.\n");
}

int stack_read(struct ctl *c, bool verbatim, const struct value **ret, struct err *e)
{
    struct strings names = { 0 };
    const char *home = getenv("HOME");
    struct compose files = { .arena = &c->arena,
                             .home = home != NULL ? home : "",
                             .verbatim = verbatim,
                             .variables = { .get = getenv },
                             .read_file = read_file };
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < flags_list_count(c->flags, "compose-file"); i++)
        rc = parse_csv(&c->arena, flags_list_at(c->flags, "compose-file", i), &names, e);
    if (rc == 0 && names.count == 0)
        return err_set(e, ERR_INVALID, "Please specify a Compose file (with --compose-file)");
    if (rc == 0)
        files.dir = folder_of(c, names.items[0]);
    for (size_t i = 0; rc == 0 && i < names.count; i++)
        rc = add_file(&files, names.items[i], e);
    tell_of_env_file(c, &files);
    for (size_t i = 1; i < files.errors.count; i++) { /* the caller prints the last one */
        (void)fprintf(c->err, "%s\n", files.errors.items[i - 1]);
        rc = err_set(e, ERR_INVALID, "%s", files.errors.items[i]);
    }
    if (rc < 0)
        return rc;
    tell_ignored(c, &files);
    *ret = files.root;
    return 0;
}
