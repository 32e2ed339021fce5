/* Reads the text of a stack file, and merges it over the files before it. Pure. */
#include <string.h>

#include "ctl/composefile/extension.h"
#include "ctl/composefile/merge.h"

/* Files without a version are of the newest; those of version 1 and 2 were never for clusters. */
static int check_version(const struct value *root, struct err *e)
{
    const struct member *m = value_find(root, "version");

    if (m == NULL || m->value->kind == VALUE_NULL || m->value->text[0] == '3')
        return 0;
    return compose_refuse(
        m, "version", e,
        "\"%.20s\" is not supported; write \"3\" or leave it out, or deploy with `ctl compose up`",
        m->value->text);
}

/* Fragments (x-…) are replaced where they are used. */
static int interpolate_file(struct compose *c, const struct value **root, struct err *e)
{
    struct value *to = value_copy(c->arena, *root);
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < to->count; i++) {
        const struct member *m = &to->members[i];

        if (to->kind == VALUE_MAP &&
            (strncmp(m->key, "x-", 2) != 0 ||
             (strcmp(m->key, "x-skep") == 0 &&
              (value_find(m->value, "mirror") != NULL || value_find(m->value, "protect") != NULL ||
               value_find(m->value, "backup_before_release") != NULL))))
            rc = interpolate_tree(c->arena, &to->members[i], &c->variables, &to->members[i].value,
                                  e);
    }
    *root = to;
    return rc;
}

static int finish_services(struct compose *c, const struct value **root, struct err *e)
{
    int rc = 0;

    if (value_at(*root, "services")->kind != VALUE_MAP)
        return 0;
    struct value *to = value_copy(c->arena, *root);
    struct value *all = value_open_key(c->arena, to, "services", NULL);

    for (size_t i = 0; rc == 0 && i < all->count; i++) {
        all->members[i].value = compose_move_limits(c, all->members[i].value);
        if (!c->verbatim)
            rc = compose_environment(c, &all->members[i], &all->members[i].value, e);
    }
    *root = to;
    return rc;
}

static int merge_file(struct compose *c, const struct value *root, struct err *e)
{
    int rc = finish_services(c, &root, e);

    if (rc < 0)
        return rc;
    c->root = c->root == NULL ? root : merge_records(c->arena, c->dialect->root, c->root, root);
    return parse_check_memory(c->arena, e);
}

/* Removes the keys that a file tags from the earlier files, and merges those again. The merged tree
 * would not do: it no longer tells env_file from environment. */
static int apply_tags(struct compose *c, const struct value *tagged, struct err *e)
{
    int rc = 0;

    c->root = NULL;
    for (size_t i = 0; rc == 0 && i < c->files->count; i++) {
        struct member *file = &c->files->members[i];

        file->value = merge_drop_tagged(c->arena, file->value, tagged);
        rc = merge_file(c, file->value, e);
    }
    return rc;
}

static int add_file(struct compose *c, const char *name, const char *text, size_t size,
                    struct err *e)
{
    struct member file = { .at = { arena_strdup(c->arena, name), 1 } };
    const struct value *root = NULL, *tagged = NULL;
    unsigned more = 0;
    int rc = value_parse(c->arena, name, text, size, &file.value, &more, e);

    if (more > 0)
        compose_note(c, &c->warnings,
                     arena_printf(c->arena,
                                  "%s:%u: a second document begins here; only the first is read",
                                  name, more));
    if (rc == 0 && file.value->kind == VALUE_NULL)
        rc = err_set(e, ERR_INVALID, "%s: the file is empty", name);
    if (rc == 0) {
        tagged = file.value;
        file.value = merge_drop_reset(c->arena, tagged);
        rc = compose_go_on(c, check_version(file.value, e), e);
    }
    if (rc == 0 && !c->verbatim)
        rc = interpolate_file(c, &file.value, e);
    if (rc == 0)
        rc = compose_read(c, &file, &root, e);
    if (rc < 0 || c->errors.count > 0)
        return rc;
    if (tagged->has_tags)
        rc = apply_tags(c, tagged, e);
    if (c->root != NULL)
        extension_warn_of_merge(c, c->root, root);
    file.value = root;
    value_add(c->arena, c->files, &file);
    return rc < 0 ? rc : merge_file(c, root, e);
}

int compose_add(struct compose *c, const char *name, const char *text, size_t size, struct err *e)
{
    struct err last = { 0 };

    c->dialect = keys_of_stack();
    c->errors = (struct strings){ 0 };
    if (c->files == NULL)
        c->files = value_new(c->arena, VALUE_LIST);
    int rc = add_file(c, name, text, size, &last);

    if (rc < 0)
        strings_add(c->arena, &c->errors, err_message(&last, rc));
    if (c->errors.count == 0)
        return 0;
    return err_set(e, rc < 0 ? (enum err_code) - rc : ERR_INVALID, "%s", c->errors.items[0]);
}
