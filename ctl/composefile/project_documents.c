/* Merges a project's files, with all that they include and extend, into one tree. */
#include "ctl/composefile/project_internal.h"

#include <ctype.h>
#include <string.h>

#include "ctl/composefile/extension.h"
#include "ctl/composefile/merge.h"

/* The main project or an included one: files that share a folder and variables. */
struct unit {
    const char *dir;
    const struct scope *variables;
    const struct trail *included_by; /* NULL for the main project */
};

/* The way by which a file or a service was reached, from the last step back to the first. */
struct trail {
    const struct trail *before;
    const char *step;
};

static struct value *load_unit(struct loader *l, const struct unit *u, const struct value *files);

/* Returns whether the trail may go on: its last step is new, and it is not too long. */
static bool trail_check(struct loader *l, const struct trail *t, const struct member *by,
                        const char *where)
{
    const char *text = t->step;
    size_t length = 0;

    for (const struct trail *at = t->before; at != NULL; at = at->before) {
        if (++length <= PROJECT_NESTING_MAX)
            text = arena_printf(l->arena, "%.200s -> %s", at->step, text);
        if (strcmp(at->step, t->step) == 0) {
            loader_error(l, by, where, "this is a cycle: %s; remove one of these links", text);
            return false;
        }
    }
    if (length > PROJECT_NESTING_MAX)
        loader_error(l, by, where, "more than %d levels; is there a cycle of symbolic links?",
                     PROJECT_NESTING_MAX);
    return length <= PROJECT_NESTING_MAX;
}

/* Returns the documents of a file as a list, which is empty after an error. */
static const struct value *parse_file(struct loader *l, const char *path, const struct member *by,
                                      const char *where)
{
    const struct value *documents = value_new(l->arena, VALUE_LIST);
    const char *text = NULL;
    struct err e = { 0 };

    if (++l->file_count > PROJECT_FILES_MAX) {
        loader_error(l, by, where, "the project reads more than %d files", PROJECT_FILES_MAX);
        l->stopped = true;
    }
    if (!loader_spend(l, by, 0))
        return documents;
    int rc = sources_read(l, path, by, &text, &e);

    if (rc < 0) {
        loader_error(l, by, where, "%s", err_message(&e, rc));
        return documents;
    }
    rc = value_parse_all(l->arena, strcmp(path, "-") == 0 ? "stdin" : loader_shown(l, path), text,
                         strlen(text), &documents, &e);
    (void)loader_check(l, rc, &e);
    return documents;
}

/* Returns the absolute path of a file that another names; NULL if it is not a local file. */
static const char *local_path(struct loader *l, const char *dir, const struct member *m,
                              const char *where)
{
    const char *path = m->value->text;

    if (strstr(path, "://") == NULL && text_after(path, "git@") == NULL)
        return parse_absolute_path(l->arena, path[0] == '/' ? "/" : dir, path);
    loader_error(l, m, where, "remote files are not read; download %.100s and name the copy", path);
    return NULL;
}

/* Points the reader at a unit. */
static void enter(struct loader *l, const struct unit *u)
{
    bool keep_paths = l->options->no_path_resolution && u->included_by == NULL;

    l->reader.dir = keep_paths ? "" : u->dir;
    l->reader.variables.scope = u->variables;
}

/* Returns the normal form of a document; an empty one after an error. */
static struct value *read_document(struct loader *l, const struct unit *u, const struct member *raw)
{
    struct member m = { .value = merge_drop_reset(l->arena, raw->value), .at = raw->at };
    size_t errors = l->reader.errors.count;
    const struct value *read = NULL;
    struct err e = { 0 };
    int rc = 0;

    enter(l, u);
    if (m.value->kind == VALUE_NULL || !loader_spend(l, raw, m.value->weight))
        return value_open(l->arena, NULL);
    if (!l->reader.verbatim)
        rc = interpolate_tree(l->arena, &m, &l->reader.variables, &m.value, &e);
    if (rc == 0 && l->reader.errors.count == errors)
        rc = compose_read(&l->reader, &m, &read, &e);
    return value_open(l->arena, loader_check(l, rc, &e) ? read : NULL);
}

/* Estimates how many keys and list items the merge of two values compares. */
static size_t merge_cost(const struct value *base, const struct value *over)
{
    size_t cost = (base->count + over->count) * (over->count + 1);

    for (size_t i = 0; over->kind == VALUE_MAP && i < over->count; i++) {
        if (over->members[i].value->count > 0)
            cost += merge_cost(value_at(base, over->members[i].key), over->members[i].value);
    }
    return cost;
}

/* Merges `over` into base, after removing from base what `raw`, over's source, tags. */
static struct value *merge(struct loader *l, const struct key *keys, const struct value *base,
                           const struct value *over, const struct member *raw)
{
    if (!loader_spend(l, raw, merge_cost(base, over)))
        return value_open(l->arena, NULL);
    base = merge_drop_tagged(l->arena, base, raw->value);
    extension_warn_of_merge(&l->reader, base, over);
    return value_open(l->arena, merge_records(l->arena, keys, base, over));
}

/* ---- extends ---- */

/* A document whose services can be extended. */
struct source {
    struct unit unit;
    const struct member *raw;
    const struct value *services; /* in normal form; NULL: each is read when it is needed */
};

/* Returns a service in normal form; NULL if the document has none of this name. The other services
 * of a file that `extends` names are not read, so they may be incomplete. */
static const struct value *find_service(struct loader *l, const struct source *s, const char *name)
{
    if (s->services != NULL)
        return value_get(s->services, name);
    const struct member *raw = value_find(value_at(s->raw->value, "services"), name);
    struct value *document = value_open(l->arena, NULL), *services = value_open(l->arena, NULL);

    if (raw == NULL)
        return NULL;
    value_add(l->arena, services, raw);
    value_put(l->arena, document, "services", services, raw);
    document = read_document(l, &s->unit, &(struct member){ .value = document, .at = raw->at });
    return value_open(l->arena, value_get(value_at(document, "services"), name));
}

/* Makes *s the first document of the file that `extends` names. */
static bool open_source(struct loader *l, struct source *s, const struct member *file,
                        const char *where)
{
    const char *path = local_path(l, s->unit.dir, file, where);

    if (path == NULL)
        return false;
    if (value_find(l->extended, path) == NULL)
        value_put(l->arena, l->extended, path, parse_file(l, path, file, where), NULL);
    const struct value *documents = value_at(l->extended, path);

    if (documents->count == 0) {
        if (!loader_failed(l))
            loader_error(l, file, where, "%s is empty", loader_shown(l, path));
        return false;
    }
    s->raw = &documents->members[0];
    s->services = NULL;
    s->unit.dir = parse_absolute_path(l->arena, path, "..");
    return true;
}

/* Returns the service `name` of s, merged over the services that it extends. */
static const struct value *extend(struct loader *l, const struct source *s, const char *name,
                                  const struct value *service, const struct trail *before)
{
    const struct member *extends = value_find(service, "extends");

    if (extends == NULL || extends->value->kind != VALUE_MAP || !loader_spend(l, extends, 0))
        return service;
    const char *where = arena_printf(l->arena, "services.%s.extends", name);
    const char *base_name = value_get_text(extends->value, "service");
    const struct member *file = value_find(extends->value, "file");
    const struct trail trail = { before,
                                 arena_printf(l->arena, "%s in %s", name, s->raw->at.file) };
    struct source other = *s;

    if (!trail_check(l, &trail, extends, where) ||
        (file != NULL && file->value->kind == VALUE_TEXT && !open_source(l, &other, file, where)))
        return service;
    const struct value *base = find_service(l, &other, base_name);

    if (base == NULL) {
        loader_error(l, extends, where, "%s has no service \"%.60s\"", other.raw->at.file,
                     base_name);
        return service;
    }
    const struct member raw = { .value = value_at(value_at(s->raw->value, "services"), name),
                                .at = extends->at };
    struct value *merged = merge(l, keys_of_project()->service,
                                 extend(l, &other, base_name, base, &trail), service, &raw);

    value_remove(merged, "extends");
    return merged;
}

static void apply_extends(struct loader *l, const struct unit *u, const struct member *raw,
                          struct value *document)
{
    const struct source source = { *u, raw, value_get(document, "services") };

    if (source.services == NULL)
        return;
    struct value *services = value_open_key(l->arena, document, "services", NULL);

    for (size_t i = 0; i < services->count; i++) {
        struct member *m = &services->members[i];

        m->value = extend(l, &source, m->key, m->value, NULL);
    }
}

/* ---- include ---- */

static void read_included_env(struct loader *l, const struct unit *parent, const struct member *m,
                              const char *dir, struct scope *to)
{
    const struct value *named = value_at(m->value, "env_file");
    struct env_source file = { .by = m, .where = "include.env_file", .required = named->count > 0 };

    for (size_t i = 0; i < named->count; i++) {
        file.path = local_path(l, parent->dir, &named->members[i], file.where);
        if (file.path != NULL)
            sources_read_env(l, &file, to);
    }
    file.path = parse_absolute_path(l->arena, dir, ".env");
    if (named->count == 0)
        sources_read_env(l, &file, to);
}

/* Loads an entry of `include` in the file at the end of the trail. */
static struct value *load_included(struct loader *l, const struct unit *parent,
                                   const struct member *m, const struct trail *trail)
{
    const struct value *paths = value_at(m->value, "path");
    const struct member *dir = value_find(m->value, "project_directory");
    struct scope variables = { .first = parent->variables };
    struct unit u = { .variables = &variables, .included_by = trail };
    struct value *files = value_new(l->arena, VALUE_LIST);

    if (dir != NULL && dir->value->kind == VALUE_TEXT)
        u.dir = local_path(l, parent->dir, dir, "include");
    for (size_t i = 0; i < paths->count; i++) {
        const struct member *by = &paths->members[i];
        const char *path = local_path(l, parent->dir, by, "include");

        if (path == NULL ||
            !trail_check(l, &(struct trail){ trail, loader_shown(l, path) }, by, "include"))
            return value_open(l->arena, NULL);
        if (u.dir == NULL)
            u.dir = parse_absolute_path(l->arena, path, "..");
        value_append(l->arena, files, parse_file(l, path, by, "include"), by);
    }
    if (u.dir == NULL)
        return value_open(l->arena, NULL);
    read_included_env(l, parent, m, u.dir, &variables);
    struct value *root = load_unit(l, &u, files);

    enter(l, parent); /* the reader must not keep a pointer to `variables` */
    if (value_get(value_at(root, "x-skep"), "mirror") != NULL)
        loader_warn(l, value_find(root, "x-skep"), "x-skep",
                    "mirror has no effect in an included file; put it at the top of the main one");
    if (value_get(value_at(root, "x-skep"), "protect") != NULL)
        loader_warn(l, value_find(root, "x-skep"), "x-skep",
                    "protect has no effect in an included file; put it at the top of the main one");
    if (value_get(value_at(root, "x-skep"), "backup_before_release") != NULL)
        loader_warn(l, value_find(root, "x-skep"), "x-skep",
                    "backup_before_release has no effect in an included file");
    for (size_t i = root->count; i-- > 0;) {
        const struct key *key = schema_find(keys_of_project()->root, root->members[i].key);

        if (key == NULL || key->shape != SHAPE_NAMED)
            value_remove(root, root->members[i].key);
    }
    return root;
}

static bool is_equal(const struct value *a, const struct value *b)
{
    bool equal = a->kind == b->kind && a->count == b->count && strcmp(a->text, b->text) == 0;

    for (size_t i = 0; equal && i < a->count; i++)
        equal = (a->kind != VALUE_MAP || strcmp(a->members[i].key, b->members[i].key) == 0) &&
                is_equal(a->members[i].value, b->members[i].value);
    return equal;
}

/* Drops the services that the document already has through another include. Merging a service with
 * itself would repeat the items of its lists. */
static void drop_repeated(struct loader *l, struct value *included, const struct value *document)
{
    const struct value *known = value_at(document, "services");

    if (value_get(included, "services") == NULL)
        return;
    struct value *services = value_open_key(l->arena, included, "services", NULL);

    for (size_t i = 0; i < known->count && loader_spend(l, NULL, services->count); i++) {
        if (is_equal(known->members[i].value, value_at(services, known->members[i].key)))
            value_remove(services, known->members[i].key);
    }
}

/* Returns the document merged over the projects that it includes. */
static struct value *apply_include(struct loader *l, const struct unit *u, const struct member *raw,
                                   struct value *document)
{
    const struct value *list = value_at(document, "include");
    const struct trail trail = { u->included_by, raw->at.file };

    value_remove(document, "include");
    for (size_t i = 0; i < list->count && !l->stopped; i++) {
        if (list->members[i].value->kind != VALUE_MAP)
            continue;
        struct value *included = load_included(l, u, &list->members[i], &trail);

        drop_repeated(l, included, document);
        document = merge(l, keys_of_project()->root, included, document, raw);
    }
    return document;
}

/* ---- files ---- */

/* Merges the documents of files, a list with the result of parse_file() for each. */
static struct value *load_unit(struct loader *l, const struct unit *u, const struct value *files)
{
    struct value *root = value_open(l->arena, NULL);

    for (size_t i = 0; i < files->count; i++) {
        const struct value *documents = files->members[i].value;

        for (size_t k = 0; k < documents->count && !l->stopped; k++) {
            const struct member *raw = &documents->members[k];
            struct value *document = apply_include(l, u, raw, read_document(l, u, raw));

            apply_extends(l, u, raw, document);
            root = merge(l, keys_of_project()->root, root, document, raw);
        }
    }
    enter(l, u);
    normalize_included(l, root);
    return root;
}

/* Keeps the characters that a project's name may have, in lower case. */
static const char *clean_name(struct arena *a, const char *text)
{
    char *name = arena_alloc(a, strlen(text) + 1), *to = name;

    for (; *text != '\0'; text++) {
        if (isalnum((unsigned char)*text) || ((*text == '-' || *text == '_') && to > name))
            *to++ = (char)tolower((unsigned char)*text);
    }
    return name;
}

/* Returns the last `name` of the files, or "". */
static const char *name_in_files(struct loader *l, const struct value *files)
{
    struct variables variables = { .scope = &l->variables };
    const char *name = "";

    for (size_t i = 0; i < files->count; i++) {
        const struct value *documents = files->members[i].value;

        for (size_t k = 0; k < documents->count; k++) {
            if (!value_is(documents->members[k].value, "name", ""))
                name = value_get_text(documents->members[k].value, "name");
        }
    }
    /* An error is reported when the file is read. */
    return interpolate_text(l->arena, name, &variables, &name, NULL) == 0 ? name : "unknown";
}

static const char *choose_name(struct loader *l, const char *dir, const struct value *files)
{
    const char *name = l->options->name;

    if (name == NULL || name[0] == '\0')
        name = scope_get(&l->variables, "COMPOSE_PROJECT_NAME");
    if (name != NULL && name[0] != '\0') {
        if (strcmp(clean_name(l->arena, name), name) != 0)
            loader_error(l, NULL, "",
                         "invalid project name \"%.80s\": use lower-case letters, digits, '-' and "
                         "'_', and begin with a letter or digit",
                         name);
        return name;
    }
    name = clean_name(l->arena, name_in_files(l, files));
    if (name[0] == '\0')
        name = clean_name(l->arena, dir + strlen(parse_absolute_path(l->arena, dir, "..")));
    if (name[0] == '\0')
        loader_error(l, NULL, "", "the folder %.100s gives the project no name; set one with -p",
                     dir);
    return name;
}

struct value *documents_load(struct loader *l, struct project *p)
{
    const struct unit unit = { .dir = p->dir, .variables = &l->variables };
    struct value *files = value_new(l->arena, VALUE_LIST);

    for (size_t i = 0; i < p->files.count; i++)
        value_add(l->arena, files,
                  &(struct member){ .value = parse_file(l, p->files.items[i], NULL, "") });
    p->name = choose_name(l, p->dir, files);
    kv_set(l->arena, &l->variables.count, &l->variables.items, "COMPOSE_PROJECT_NAME", p->name);
    struct value *root = load_unit(l, &unit, files);

    value_remove(root, "version");
    if (root->count == 0 && !loader_failed(l))
        loader_error(l, NULL, "", "%s: the file is empty", loader_shown(l, p->files.items[0]));
    value_put_text(l->arena, root, "name", p->name, NULL);
    return root;
}
