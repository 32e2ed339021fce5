/* Refuses a model that Compose refuses too: references to what is not defined, and keys that
 * contradict each other. */
#include "ctl/composefile/project_internal.h"

#include <string.h>

struct check {
    struct loader *loader;
    const struct project *project;
    const struct member *object; /* a service, or another object of the top level */
    const char *section;
};

static const char *where(const struct check *c, const char *key)
{
    return arena_printf(c->loader->arena, "%s.%.100s%s%s", c->section, c->object->key,
                        key[0] != '\0' ? "." : "", key);
}

/* Checks the names that a list or mapping refers to in a section of the top level. */
static void check_references(const struct check *c, const struct value *uses, const char *section)
{
    const struct value *defined = value_at(c->project->model, section);

    for (size_t i = 0; i < uses->count && loader_spend(c->loader, c->object, defined->count); i++) {
        const struct member *m = &uses->members[i];
        const char *name = m->key != NULL ? m->key : value_get_text(m->value, "source");

        if (strcmp(section, "volumes") == 0 &&
            (!value_is(m->value, "type", "volume") || name[0] == '\0'))
            continue;
        if (value_find(defined, name) == NULL)
            loader_error(c->loader, m, where(c, section),
                         "\"%.60s\" is not defined; add it to the top-level %s%s", name, section,
                         strchr(name, '/') != NULL ? ", or begin a path with ./" : "");
    }
}

static void check_dependencies(const struct check *c)
{
    const struct value *all = value_at(c->object->value, "depends_on");
    const struct value *services = value_at(c->project->model, "services");

    for (size_t i = 0; i < all->count && loader_spend(c->loader, c->object, services->count); i++) {
        const struct member *m = &all->members[i];

        if (!value_is(m->value, "condition", "service_started") &&
            !value_is(m->value, "condition", "service_healthy") &&
            !value_is(m->value, "condition", "service_completed_successfully"))
            loader_error(c->loader, m, where(c, "depends_on"),
                         "unknown condition \"%.40s\"; use service_started, service_healthy or "
                         "service_completed_successfully",
                         value_get_text(m->value, "condition"));
        if (value_find(services, m->key) != NULL)
            continue;
        if (!strings_has(&c->project->disabled, m->key))
            loader_error(c->loader, m, where(c, ""),
                         "depends on \"%.60s\", which is not a service of the project", m->key);
        else if (!value_is(m->value, "required", "false"))
            loader_error(c->loader, m, where(c, ""),
                         "depends on \"%.60s\", whose profile is not enabled; enable it with "
                         "--profile, or write required: false",
                         m->key);
    }
}

/* Checks that a short key and its counterpart under deploy agree. */
static void check_same(const struct check *c, const char *key, const char *path)
{
    const struct member *m = value_find(c->object->value, key);
    const struct value *other = value_at_path(c->loader->arena, c->object->value, path);

    if (m != NULL && other->kind != VALUE_NULL && strcmp(m->value->text, other->text) != 0)
        loader_error(c->loader, m, where(c, key), "differs from %s; remove one of them", path);
}

static void check_exclusive(const struct check *c, const struct value *record, const char *key,
                            const char *other)
{
    if (value_get(record, key) != NULL && value_get(record, other) != NULL)
        loader_error(c->loader, value_find(record, other), where(c, ""),
                     "%s and %s exclude each other; remove one of them", key, other);
}

static void check_replicas(const struct check *c)
{
    const struct value *s = c->object->value;
    const struct member *m = value_find(s, "scale");

    if (m == NULL)
        m = value_find(value_at(s, "deploy"), "replicas");
    if (m == NULL)
        return;
    if (m->value->text[0] == '-')
        loader_error(c->loader, m, where(c, ""), "%s must not be negative", m->key);
    else if (strcmp(m->value->text, "0") != 0 && strcmp(m->value->text, "1") != 0 &&
             value_get(s, "container_name") != NULL)
        loader_error(c->loader, m, where(c, ""),
                     "container_name names one container, but %s asks for more; remove one of them",
                     m->key);
}

static void check_contexts(const struct check *c, const struct value *contexts)
{
    const struct value *services = value_at(c->project->model, "services");

    for (size_t i = 0; i < contexts->count && loader_spend(c->loader, c->object, services->count);
         i++) {
        const char *name = text_after(contexts->members[i].value->text, "service:");

        if (name != NULL && value_get(value_at(services, name), "build") == NULL &&
            !strings_has(&c->project->disabled, name))
            loader_error(c->loader, &contexts->members[i], where(c, "build.additional_contexts"),
                         "\"%.60s\" is not a service with a build section", name);
    }
}

static void check_service(const struct check *c)
{
    static const char *const sections[] = { "networks", "volumes", "secrets", "configs", "models" };
    const struct value *s = c->object->value, *build = value_at(s, "build");
    const struct value *test = value_at(value_at(s, "healthcheck"), "test");
    const char *kind = test->count > 0 ? test->members[0].value->text : "NONE";

    if (value_get(s, "image") == NULL && build->kind == VALUE_NULL &&
        value_get(s, "provider") == NULL)
        loader_error(c->loader, c->object, where(c, ""), "needs an image or a build section");
    if (strcmp(kind, "CMD") != 0 && strcmp(kind, "CMD-SHELL") != 0 && strcmp(kind, "NONE") != 0)
        loader_error(c->loader, test->members, where(c, "healthcheck.test"),
                     "must begin with CMD, CMD-SHELL or NONE");
    for (size_t i = 0; i < ARRAY_LEN(sections); i++)
        check_references(c, value_at(s, sections[i]), sections[i]);
    check_references(c, value_at(build, "secrets"), "secrets");
    check_dependencies(c);
    check_contexts(c, value_at(build, "additional_contexts"));
    check_exclusive(c, build, "dockerfile", "dockerfile_inline");
    check_exclusive(c, s, "networks", "network_mode");
    check_same(c, "scale", "deploy.replicas");
    for (const struct limit_key *limit = limit_keys; limit->key != NULL; limit++)
        check_same(c, limit->key, limit->path);
    check_replicas(c);
}

static void check_volume(const struct check *c)
{
    check_exclusive(c, c->object->value, "external", "driver");
    check_exclusive(c, c->object->value, "external", "driver_opts");
    check_exclusive(c, c->object->value, "external", "labels");
}

static void check_file(const struct check *c)
{
    check_exclusive(c, c->object->value, "file", "environment");
    check_exclusive(c, c->object->value, "file", "content");
    check_exclusive(c, c->object->value, "environment", "content");
}

void consistency_check(struct loader *l, const struct project *p)
{
    static const struct {
        const char *name;
        void (*check)(const struct check *c); /* may be NULL */
    } sections[] = { { "services", check_service },
                     { "networks", NULL },
                     { "volumes", check_volume },
                     { "secrets", check_file },
                     { "configs", check_file } };

    for (size_t i = 0; i < ARRAY_LEN(sections); i++) {
        const struct value *all = value_at(p->model, sections[i].name);

        for (size_t k = 0; k < all->count; k++) {
            const struct check c = { l, p, &all->members[k], sections[i].name };
            const char *name = c.object->key;

            if (name[0] == '\0' || name[strspn(name, PROJECT_NAME_CHARS)] != '\0')
                loader_error(l, c.object, where(&c, ""),
                             "invalid name; use letters, digits, '.', '-' and '_'");
            if (sections[i].check != NULL)
                sections[i].check(&c);
        }
    }
}
