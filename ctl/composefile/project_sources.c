/* Finds a project's files as Compose does, and reads them and its variables. */
#include "ctl/composefile/project_internal.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/os.h"
#include "common/saved_text.h"

enum { DEFAULT_NAMES = 4 };

static int read_bytes(const char *path, bool regular, struct buf *b, struct err *e)
{
    struct stat st;

    if (strcmp(path, "-") == 0)
        return buf_read_all(b, STDIN_FILENO, e);
    if (stat(path, &st) < 0)
        return errno == ENOENT || errno == ENOTDIR ? err_set(e, ERR_NOT_FOUND, "no such file")
                                                   : err_errno(e, errno, "cannot read the file");
    if (S_ISDIR(st.st_mode))
        return err_set(e, ERR_PRECONDITION, "this is a folder, not a file");
    /* Reading a pipe or a terminal could wait for ever. */
    if (regular && !S_ISREG(st.st_mode) && strcmp(path, "/dev/null") != 0)
        return err_set(e, ERR_INVALID, "this is not a regular file");
    return buf_read_file(b, path, e);
}

int sources_read(struct loader *l, const char *path, const struct member *by, const char **ret,
                 struct err *e)
{
    CLEANUP_BUF struct buf b = BUF_INIT(VALUE_FILE_BYTES_MAX);

    if (l->options->read_file != NULL)
        return l->options->read_file(l->arena, path, ret, e);
    int rc = read_bytes(path, by != NULL, &b, e);

    if (rc == -ERR_TOO_BIG)
        rc = err_set(e, ERR_TOO_BIG, "larger than %d bytes", VALUE_FILE_BYTES_MAX);
    if (rc == 0)
        rc = saved_text_decode(l->arena, buf_str(&b), b.size, ret, e);
    return rc < 0 ? err_wrap(e, rc, "%s", loader_shown(l, path)) : 0;
}

void sources_read_env(struct loader *l, const struct env_source *file, struct scope *to)
{
    const char *text = NULL;
    struct err e = { 0 };

    if (!loader_spend(l, file->by, 0))
        return;
    int rc = sources_read(l, file->path, file->by, &text, &e);

    if (rc == 0)
        dotenv_parse(l, loader_shown(l, file->path), text, file->raw, to);
    else if (file->required || (rc != -ERR_NOT_FOUND && rc != -ERR_PRECONDITION))
        loader_error(l, file->by, file->where, "%s%s", err_message(&e, rc),
                     rc != -ERR_NOT_FOUND || file->by == NULL
                         ? ""
                         : "; create it, often from an example that the project has");
}

static const char *absolute(const struct loader *l, const char *path)
{
    if (strcmp(path, "-") == 0)
        return path;
    return parse_absolute_path(l->arena, path[0] == '/' ? "/" : l->cwd, path);
}

static const char *variable(const struct loader *l, const char *name)
{
    const char *value = scope_get(&l->variables, name);

    return value != NULL ? value : "";
}

static void add_paths(struct loader *l, const char *list, const char *separator, struct strings *to)
{
    while (*list != '\0') {
        const char *end = strstr(list, separator);
        size_t size = end != NULL ? (size_t)(end - list) : strlen(list);

        if (size > 0 && to->count <= PROJECT_FILES_MAX)
            strings_add(l->arena, to, absolute(l, arena_printf(l->arena, "%.*s", (int)size, list)));
        list += size + (end != NULL ? strlen(separator) : 0);
    }
}

static void read_environment(struct loader *l)
{
    struct scope *v = &l->variables;

    for (char **entry = environ; entry != NULL && *entry != NULL; entry++) {
        char *value = arena_strdup(l->arena, *entry);
        const char *name = strsep(&value, "=");

        if (value != NULL)
            kv_set(l->arena, &v->count, &v->items, name, value);
    }
    if (scope_get(v, "PWD") == NULL)
        kv_set(l->arena, &v->count, &v->items, "PWD", l->cwd);
}

/* Adds the variables of the named env files, or else of dir's .env, unless they are set already. */
static void read_env_files(struct loader *l, const struct strings *named, const char *dir)
{
    struct scope *v = &l->variables;
    struct scope read = { .first = v };
    struct env_source file = { .where = "env file", .required = named->count > 0 };

    for (size_t i = 0; i < named->count; i++) {
        file.path = named->items[i];
        sources_read_env(l, &file, &read);
    }
    if (named->count == 0 &&
        strcmp(compose_bool(variable(l, "COMPOSE_DISABLE_ENV_FILE")), "true") != 0) {
        file.path = parse_absolute_path(l->arena, dir, ".env");
        sources_read_env(l, &file, &read);
    }
    for (size_t i = 0; i < read.count; i++) {
        if (scope_get(v, read.items[i]->key) == NULL)
            kv_set(l->arena, &v->count, &v->items, read.items[i]->key, read.items[i]->value);
    }
}

/* Adds the first of the names that dir has. Returns whether it has one. */
static bool add_first(struct loader *l, const char *dir, const char *const names[DEFAULT_NAMES],
                      struct strings *to)
{
    const char *chosen = NULL;

    for (size_t i = 0; i < DEFAULT_NAMES; i++) {
        const char *path = parse_absolute_path(l->arena, dir, names[i]);

        if (access(path, F_OK) != 0)
            continue;
        if (chosen != NULL)
            loader_warn(l, NULL, "", "%s is not read, because %s is there too",
                        loader_shown(l, path), loader_shown(l, chosen));
        else
            chosen = path;
    }
    if (chosen != NULL)
        strings_add(l->arena, to, chosen);
    return chosen != NULL;
}

static void discover(struct loader *l, const char *dir, struct strings *to)
{
    static const char *const names[] = { "compose.yaml", "compose.yml", "docker-compose.yml",
                                         "docker-compose.yaml" };
    static const char *const overrides[] = { "compose.override.yml", "compose.override.yaml",
                                             "docker-compose.override.yml",
                                             "docker-compose.override.yaml" };

    while (!add_first(l, dir, names, to)) {
        if (strcmp(dir, "/") == 0)
            return;
        dir = parse_absolute_path(l->arena, dir, "..");
    }
    (void)add_first(l, dir, overrides, to);
}

static const char *project_dir(const struct loader *l, const struct strings *files)
{
    if (l->options->dir != NULL && l->options->dir[0] != '\0')
        return absolute(l, l->options->dir);
    for (size_t i = 0; i < files->count; i++) {
        if (strcmp(files->items[i], "-") != 0)
            return parse_absolute_path(l->arena, files->items[i], "..");
    }
    return l->cwd;
}

int sources_find(struct loader *l, struct project *p, struct err *e)
{
    const struct project_options *o = l->options;
    struct strings env_files = { 0 };

    read_environment(l);
    for (size_t i = 0; i < o->env_files.count; i++)
        strings_add(l->arena, &env_files, absolute(l, o->env_files.items[i]));
    if (env_files.count == 0)
        add_paths(l, variable(l, "COMPOSE_ENV_FILES"), ",", &env_files);
    for (size_t i = 0; i < o->files.count; i++)
        strings_add(l->arena, &p->files, absolute(l, o->files.items[i]));
    /* The current folder's .env may name the files, and then their folder has another one. */
    const char *start = project_dir(l, &p->files);

    read_env_files(l, &env_files, start);
    const char *separator = variable(l, "COMPOSE_PATH_SEPARATOR");

    if (p->files.count == 0)
        add_paths(l, variable(l, "COMPOSE_FILE"), separator[0] != '\0' ? separator : ":",
                  &p->files);
    if (p->files.count == 0)
        discover(l, start, &p->files);
    if (p->files.count == 0 && !loader_failed(l))
        return err_set(e, ERR_NOT_FOUND,
                       "no compose.yaml or docker-compose.yml in %.100s or its parent folders; "
                       "name a file with -f",
                       start);
    p->dir = project_dir(l, &p->files);
    if (env_files.count == 0 && strcmp(p->dir, start) != 0)
        read_env_files(l, &env_files, p->dir);
    return 0;
}

int project_read_credentials(struct ctl *c, const char *path, size_t *ret_count,
                             Skep__KeyValue ***ret, struct err *e)
{
    const struct env_source file = { .path = path, .where = "", .required = true };
    const struct project_options options = { 0 };
    struct loader l;
    struct scope found = { .first = &l.variables };

    loader_init(&l, c, &options);
    read_environment(&l);
    sources_read_env(&l, &file, &found);
    if (l.reader.variables.unset.count > 0)
        loader_error(&l, NULL, path,
                     "a value has a $ that names no variable; put that value in single quotes");
    if (found.count == 0 && !loader_failed(&l))
        loader_error(&l, NULL, path, "the file sets no variable; write lines of NAME=value");
    int rc = loader_finish(&l, false, e);

    if (rc < 0)
        return rc;
    *ret_count = found.count;
    *ret = found.items;
    return 0;
}
