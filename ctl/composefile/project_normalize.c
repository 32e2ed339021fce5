/* Writes out what a project's files imply: default values, the default network, dependencies, the
 * names of objects, and the variables and labels from files. */
#include "ctl/composefile/project_internal.h"

#include <string.h>

static void set_default(struct loader *l, struct value *to, const char *key, const char *text,
                        const struct member *like)
{
    if (value_is(to, key, ""))
        value_put_text(l->arena, to, key, text, like);
}

typedef void edit_fn(struct loader *l, const struct member *m, struct value *record, void *ctx);

/* Calls edit with a copy of each mapping in the list or mapping under key. */
static void edit_each(struct loader *l, struct value *of, const char *key, edit_fn *edit, void *ctx)
{
    if (value_at(of, key)->count == 0)
        return;
    struct value *all = value_copy(l->arena, value_at(of, key));

    value_put(l->arena, of, key, all, NULL);
    for (size_t i = 0; i < all->count && loader_spend(l, &all->members[i], 0); i++) {
        if (all->members[i].value->kind != VALUE_MAP)
            continue;
        struct value *record = value_copy(l->arena, all->members[i].value);

        all->members[i].value = record;
        edit(l, &all->members[i], record, ctx);
    }
}

/* ---- defaults ---- */

/* Gives the names without a value that of the variable. Removes the others unless keep is set. */
static void inherit(struct loader *l, struct value *of, const char *key, bool keep)
{
    const struct value *from = value_at(of, key);
    struct value *to = value_open(l->arena, NULL);

    if (from->kind != VALUE_MAP || l->reader.verbatim)
        return;
    for (size_t i = 0; i < from->count; i++) {
        struct member m = from->members[i];
        const char *value =
            m.value->kind == VALUE_NULL ? scope_get(l->reader.variables.scope, m.key) : NULL;

        if (value != NULL)
            m.value = value_text(l->arena, value);
        if (keep || m.value->kind != VALUE_NULL)
            value_add(l->arena, to, &m);
    }
    value_put(l->arena, of, key, to, NULL);
}

static void default_target(struct loader *l, const struct member *m, struct value *secret,
                           void *ctx)
{
    (void)ctx;
    set_default(l, secret, "target",
                arena_printf(l->arena, "/run/secrets/%s", value_get_text(secret, "source")), m);
}

static void default_count(struct loader *l, const struct member *m, struct value *request,
                          void *ctx)
{
    (void)ctx;
    if (value_get(request, "count") == NULL && value_get(request, "device_ids") == NULL)
        value_put_plain(l->arena, request, "count", "-1", m);
}

static void default_required(struct loader *l, const struct member *m, struct value *dependency,
                             void *ctx)
{
    (void)ctx;
    set_default(l, dependency, "condition", "service_started", m);
    if (value_get(dependency, "required") == NULL)
        value_put_plain(l->arena, dependency, "required", "true", m);
}

static void default_service(struct loader *l, const struct member *m, struct value *s, void *ctx)
{
    struct arena *a = l->arena;

    if (value_at(s, "build")->kind == VALUE_MAP)
        set_default(l, value_open_key(a, s, "build", m), "context", project_path(&l->reader, "."),
                    value_find(s, "build"));
    inherit(l, s, "environment", true);
    edit_each(l, s, "secrets", default_target, ctx);
    edit_each(l, s, "depends_on", default_required, ctx);
    edit_each(l, s, "gpus", default_count, ctx);
    if (value_get(value_at(value_at(s, "deploy"), "resources"), "reservations") != NULL) {
        struct value *resources =
            value_open_key(a, value_open_key(a, s, "deploy", m), "resources", m);

        edit_each(l, value_open_key(a, resources, "reservations", m), "devices", default_count,
                  ctx);
    }
}

/* Keeps the value of a secret's or config's variable under a key that files cannot have. */
static void read_variable(struct loader *l, const struct member *m, struct value *file, void *ctx)
{
    const char *value = scope_get(l->reader.variables.scope, value_get_text(file, "environment"));

    (void)ctx;
    if (value != NULL && value_get(file, "environment") != NULL)
        value_put_text(l->arena, file, PROJECT_VALUE_KEY, value, m);
}

/* The local driver can bind a folder, whose path may be relative. */
static void resolve_device(struct loader *l, const struct member *m, struct value *volume,
                           void *ctx)
{
    const struct value *options = value_at(volume, "driver_opts");
    const char *path = project_path(&l->reader, value_get_text(options, "device"));

    (void)ctx;
    if (value_is(volume, "driver", "local") && value_is(options, "o", "bind") && path[0] != '\0')
        value_put_text(l->arena, value_open_key(l->arena, volume, "driver_opts", m), "device", path,
                       m);
}

void normalize_included(struct loader *l, struct value *root)
{
    edit_each(l, root, "services", default_service, NULL);
    edit_each(l, root, "secrets", read_variable, NULL);
    edit_each(l, root, "configs", read_variable, NULL);
    edit_each(l, root, "volumes", resolve_device, NULL);
}

/* ---- what keys imply ---- */

/* Adds a dependency on the service that text names before its first colon. An implied `restart` has
 * no place, which tells it from one in a file. */
static void imply_dependency(struct loader *l, struct value *s, const char *text,
                             const struct member *by, bool restart)
{
    const char *name = arena_printf(l->arena, "%.*s", (int)strcspn(text, ":"), text);
    struct value *dependency = value_open(l->arena, NULL);

    if (value_find(value_at(s, "depends_on"), name) != NULL || !loader_spend(l, by, 0))
        return;
    default_required(l, by, dependency, NULL);
    if (restart)
        value_put_plain(l->arena, dependency, "restart", "true", NULL);
    value_put(l->arena, value_open_key(l->arena, s, "depends_on", by), name, dependency, by);
}

static void imply_dependencies(struct loader *l, struct value *s)
{
    static const char *const namespaces[] = { "network_mode", "ipc", "pid", "uts" };
    const struct value *links = value_at(s, "links"), *volumes = value_at(s, "volumes_from");

    for (size_t i = 0; i < links->count; i++)
        imply_dependency(l, s, links->members[i].value->text, &links->members[i], true);
    for (size_t i = 0; i < ARRAY_LEN(namespaces); i++) {
        const char *name = text_after(value_get_text(s, namespaces[i]), "service:");

        if (name != NULL)
            imply_dependency(l, s, name, value_find(s, namespaces[i]), true);
    }
    for (size_t i = 0; i < volumes->count; i++) {
        if (text_after(volumes->members[i].value->text, "container:") == NULL)
            imply_dependency(l, s, volumes->members[i].value->text, &volumes->members[i], false);
    }
}

static void default_image(struct loader *l, const struct member *m, struct value *hook, void *s)
{
    set_default(l, hook, "image", value_get_text(s, "image"), m);
}

static void normalize_service(struct loader *l, const struct member *m, struct value *s,
                              void *uses_default)
{
    struct arena *a = l->arena;

    if (value_is(s, "pull_policy", "if_not_present"))
        value_put_text(a, s, "pull_policy", "missing", m);
    if (value_at(s, "build")->kind == VALUE_MAP) {
        struct value *build = value_open_key(a, s, "build", m);

        if (value_is(build, "dockerfile_inline", ""))
            set_default(l, build, "dockerfile", "Dockerfile", value_find(s, "build"));
        inherit(l, build, "args", false);
    }
    if (value_get(s, "scale") != NULL && value_at(s, "deploy")->kind == VALUE_MAP &&
        value_get(value_at(s, "deploy"), "replicas") == NULL)
        value_put(a, value_open_key(a, s, "deploy", m), "replicas", value_get(s, "scale"),
                  value_find(s, "scale"));
    imply_dependencies(l, s);
    edit_each(l, s, "pre_start", default_image, s);
    if (value_get(s, "network_mode") != NULL || value_get(s, "provider") != NULL)
        return;
    if (value_at(s, "networks")->count == 0)
        value_put(a, value_open_key(a, s, "networks", m), "default", value_new(a, VALUE_NULL), m);
    if (value_find(value_at(s, "networks"), "default") != NULL)
        *(const struct member **)uses_default = m;
}

static void default_name(struct loader *l, const struct member *m, struct value *object, void *root)
{
    set_default(l, object, "name",
                value_is(object, "external", "true")
                    ? m->key
                    : arena_printf(l->arena, "%s_%s", value_get_text(root, "name"), m->key),
                m);
}

void normalize_project(struct loader *l, struct value *root)
{
    static const char *const sections[] = { "networks", "volumes", "secrets", "configs" };
    const struct member *user = NULL;

    edit_each(l, root, "services", normalize_service, (void *)&user);
    if (user != NULL && value_get(value_at(root, "networks"), "default") == NULL)
        (void)value_open_key(l->arena, value_open_key(l->arena, root, "networks", user), "default",
                             user);
    for (size_t i = 0; i < ARRAY_LEN(sections); i++)
        edit_each(l, root, sections[i], default_name, root);
}

/* ---- env_file and label_file ---- */

/* Adds the variables of a file to the mapping under key, unless the service sets them itself. */
static void add_missing(struct loader *l, struct value *s, const char *key,
                        const struct scope *read, const struct member *by)
{
    const struct value *own = value_at(s, key);
    struct value *to = value_open_key(l->arena, s, key, by);

    for (size_t i = 0; i < read->count && loader_spend(l, by, own->count); i++) {
        const Skep__KeyValue *kv = read->items[i];

        if (value_find(own, kv->key) == NULL)
            value_add(l->arena, to,
                      &(struct member){ kv->key, value_text(l->arena, kv->value), by->at });
    }
}

static void read_env_files(struct loader *l, const struct member *m, struct value *s)
{
    const struct value *files = value_at(s, "env_file"), *own = value_at(s, "environment");
    struct scope known = { .first = &l->variables }, read = { .first = &known };

    if (files->count == 0 || !loader_spend(l, m, own->count * own->count / 8))
        return;
    for (size_t i = 0; i < own->count; i++) {
        if (own->members[i].value->kind == VALUE_TEXT)
            kv_set(l->arena, &known.count, &known.items, own->members[i].key,
                   own->members[i].value->text);
    }
    for (size_t i = 0; i < files->count; i++) {
        const struct value *file = files->members[i].value;
        const struct env_source source = {
            .path = compose_path(&l->reader, value_get_text(file, "path")),
            .by = &files->members[i],
            .where = arena_printf(l->arena, "services.%s.env_file", m->key),
            .required = !value_is(file, "required", "false"),
            .raw = value_is(file, "format", "raw")
        };

        sources_read_env(l, &source, &read);
    }
    add_missing(l, s, "environment", &read, &files->members[0]);
    value_remove(s, "env_file");
}

static void read_label_files(struct loader *l, const struct member *m, struct value *s)
{
    const struct value *files = value_at(s, "label_file");
    struct scope read = { 0 };

    for (size_t i = 0; i < files->count; i++) {
        const struct env_source source = {
            .path = compose_path(&l->reader, files->members[i].value->text),
            .by = &files->members[i],
            .where = arena_printf(l->arena, "services.%s.label_file", m->key),
            .required = true
        };

        sources_read_env(l, &source, &read);
    }
    if (files->count > 0)
        add_missing(l, s, "labels", &read, &files->members[0]);
}

static void read_files(struct loader *l, const struct member *m, struct value *s, void *ctx)
{
    (void)ctx;
    if (!l->options->no_env_resolution && services_is_selected(l, m->key))
        read_env_files(l, m, s);
    read_label_files(l, m, s);
}

void normalize_files(struct loader *l, const char *dir, struct value *root)
{
    l->reader.dir = dir;
    edit_each(l, root, "services", read_files, NULL);
}
