/* Reads a repository's address, password and credentials from the options of `ctl backup`. Errors
 * never quote the content of a file. */
#include <stdlib.h>
#include <string.h>

#include "common/saved_file.h"
#include "common/saved_text.h"
#include "common/utf8.h"
#include "ctl/cmd/backup/backup.h"
#include "ctl/cmd/secret_line.h"
#include "ctl/composefile/project.h"

/* A variable that is not set must not turn `--at "$DAY"` into the newest backup. */
static int check_not_empty(struct ctl *c, struct err *e)
{
    for (const struct flag *f = c->cmd->flags; f->name != NULL; f++) {
        if (f->kind == FLAG_STRING && flags_given(c->flags, f->name) &&
            flags_string(c->flags, f->name)[0] == '\0')
            return err_set(e, ERR_INVALID, "--%s is empty; give it a value, or leave it out",
                           f->name);
    }
    for (int i = 0; i < flags_arg_count(c->flags); i++) {
        if (flags_arg(c->flags, i)[0] == '\0')
            return err_set(e, ERR_INVALID, "the name of a volume or stack is empty");
    }
    return 0;
}

char *backup_name(struct ctl *c, const char *text)
{
    size_t size = strlen(text);

    while (size > 1 && text[size - 1] == '/')
        size--;
    return arena_printf(&c->arena, "%.*s", (int)size, text);
}

bool backup_begin(struct ctl *c)
{
    struct err e = { 0 };
    int rc = check_not_empty(c, &e);

    /* The leader answers some calls only after it has read from the repository. */
    if (rc == 0 && !flags_given(c->globals, "timeout"))
        rc = flags_set(c->globals, "timeout", "3m", &e);
    if (rc < 0)
        (void)ctl_error(c, rc, &e);
    return rc == 0 && ctl_client(c) != NULL;
}

/* Removes a variable, and returns its value or "". */
static char *take_variable(struct arena *a, Skep__BackupAccess *access, const char *name)
{
    const char *value = kv_get(access->n_env, access->env, name);

    (void)kv_remove(&access->n_env, access->env, name);
    return arena_strdup(a, value != NULL ? value : "");
}

/* Resolves a path that the env file names. A relative one begins at that file's folder. */
static const char *named_path(struct ctl *c, const char *path)
{
    const char *file = flags_string(c->flags, "env-file"), *slash = strrchr(file, '/');
    const char *home = getenv("HOME");

    if (strncmp(path, "~/", 2) == 0 && home != NULL)
        return arena_printf(&c->arena, "%s%s", home, path + 1);
    if (path[0] == '/' || slash == NULL)
        return path;
    return arena_printf(&c->arena, "%.*s/%s", (int)(slash - file), file, path);
}

/* Replaces NAME_FILE with NAME, because the other hosts lack the file. */
static int inline_file(struct ctl *c, Skep__BackupAccess *access, const char *name, struct err *e)
{
    struct arena *a = &c->arena;
    const char *path = take_variable(a, access, arena_printf(a, "%s_FILE", name));
    const char *text = kv_get(access->n_env, access->env, name);
    char *lines = NULL;

    if (path[0] != '\0' && text != NULL)
        return err_set(e, ERR_INVALID, "the env file sets both %s and %s_FILE; remove one", name,
                       name);
    if (path[0] == '\0' && text == NULL)
        return 0;
    if ((text != NULL ? saved_text_clean(a, text, strlen(text), &lines, e)
                      : saved_file_read(a, named_path(c, path), &lines, e)) < 0)
        return err_wrap(e, -ERR_INVALID, "%s_FILE", name);
    if (!utf8_is_valid(lines, strlen(lines)))
        return err_set(e, ERR_INVALID, "%s_FILE: %s is not a text file", name, path);
    /* ssh refuses a key without a final newline. */
    kv_set(a, &access->n_env, &access->env, name, arena_printf(a, "%s\n", lines));
    return 0;
}

/* An env file that was written for restic often has the address and the password too. */
static int read_env_file(struct ctl *c, Skep__BackupAccess *access, struct err *e)
{
    static const char *const files[] = { "SSH_PRIVATE_KEY", "SSH_KNOWN_HOSTS", "CA_CERTIFICATE",
                                         "GOOGLE_CREDENTIALS" };
    const char *path = flags_string(c->flags, "env-file");
    int rc = project_read_credentials(c, path, &access->n_env, &access->env, e);

    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(files); i++)
        rc = inline_file(c, access, files[i], e);
    if (rc < 0)
        return rc;
    const char *password_file = take_variable(&c->arena, access, "RESTIC_PASSWORD_FILE");

    access->repository = take_variable(&c->arena, access, "RESTIC_REPOSITORY");
    access->password = take_variable(&c->arena, access, "RESTIC_PASSWORD");
    if (password_file[0] == '\0' || flags_given(c->flags, "password-file"))
        return 0;
    return secret_line_read(c, named_path(c, password_file), "password", &access->password, e);
}

int backup_read_access(struct ctl *c, Skep__BackupAccess **ret, struct err *e)
{
    Skep__BackupAccess *access = MESSAGE_NEW(&c->arena, backup_access);
    int rc = flags_given(c->flags, "env-file") ? read_env_file(c, access, e) : 0;

    if (rc == 0 && flags_given(c->flags, "password-file"))
        rc = secret_line_read(c, flags_string(c->flags, "password-file"), "password",
                              &access->password, e);
    if (rc < 0)
        return rc;
    if (flags_given(c->flags, "repository"))
        access->repository = arena_strdup(&c->arena, flags_string(c->flags, "repository"));
    *ret = protobuf_c_message_get_packed_size(&access->base) > 0 ? access : NULL;
    return 0;
}

int backup_read_full_access(struct ctl *c, Skep__BackupAccess **ret, struct err *e)
{
    Skep__BackupAccess *access = NULL;
    int rc = backup_read_access(c, &access, e);

    if (rc < 0)
        return rc;
    if (access != NULL && (access->repository[0] == '\0' || access->password[0] == '\0'))
        return err_set(e, ERR_INVALID, "give both --repository and --password-file");
    *ret = access;
    return 0;
}
