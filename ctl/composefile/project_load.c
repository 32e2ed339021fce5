/* Loads a project: runs the steps from its files to its model, and applies the profiles. */
#include "ctl/composefile/project_internal.h"

#include <stdlib.h>
#include <string.h>

enum { PROFILES_MAX = 1024 };

static void add_profiles(struct loader *l, const struct value *service, struct strings *to)
{
    const struct value *profiles = value_at(service, "profiles");

    for (size_t i = 0; i < profiles->count; i++) {
        if (strings_has(to, profiles->members[i].value->text))
            continue;
        if (to->count >= PROFILES_MAX) {
            loader_error(l, &profiles->members[i], "", "more than %d profiles", PROFILES_MAX);
            return;
        }
        strings_add(l->arena, to, profiles->members[i].value->text);
    }
}

static bool is_enabled(const struct value *service, const struct strings *enabled)
{
    const struct value *profiles = value_at(service, "profiles");
    bool found = profiles->count == 0 || strings_has(enabled, "*");

    for (size_t i = 0; !found && i < profiles->count; i++)
        found = strings_has(enabled, profiles->members[i].value->text);
    return found;
}

static struct strings enabled_profiles(struct loader *l, const struct value *services)
{
    const struct project_options *o = l->options;
    const char *list = o->profiles.count == 0 ? scope_get(&l->variables, "COMPOSE_PROFILES") : NULL;
    struct strings enabled = { 0 };

    for (size_t i = 0; i < o->profiles.count; i++)
        strings_add(l->arena, &enabled, o->profiles.items[i]);
    for (char *rest = list != NULL ? arena_strdup(l->arena, list) : NULL;
         rest != NULL && enabled.count < PROFILES_MAX;) {
        const char *name = strsep(&rest, ",");

        strings_add(l->arena, &enabled, parse_trimmed(l->arena, name, strlen(name)));
    }
    for (size_t i = 0; i < o->services.count; i++) {
        const struct value *service = value_get(services, o->services.items[i]);

        if (service == NULL)
            loader_error(l, NULL, "", "no such service: %.100s", o->services.items[i]);
        else if (!is_enabled(service, &enabled))
            add_profiles(l, service, &enabled);
    }
    return enabled;
}

/* Removes the services whose profiles are not enabled. */
static void apply_profiles(struct loader *l, struct project *p, struct value *root)
{
    const struct value *services = value_at(root, "services");
    const struct strings enabled = enabled_profiles(l, services);
    struct value *kept = value_open(l->arena, NULL);

    if (services->count > PROJECT_SERVICES_MAX)
        loader_error(l, value_find(root, "services"), "services", "more than %d services",
                     PROJECT_SERVICES_MAX);
    for (size_t i = 0; i < services->count; i++) {
        const struct member *m = &services->members[i];

        if (!loader_spend(l, m, value_at(m->value, "profiles")->count * PROFILES_MAX))
            break;
        add_profiles(l, m->value, &p->profiles);
        if (is_enabled(m->value, &enabled))
            value_add(l->arena, kept, m);
        else
            strings_add(l->arena, &p->disabled, m->key);
    }
    value_put(l->arena, root, "services", kept, NULL);
}

static void load_model(struct loader *l, struct project *p)
{
    const struct project_options *o = l->options;
    struct value *root = documents_load(l, p);

    if (loader_failed(l))
        return;
    if (!o->no_normalize)
        normalize_project(l, root);
    apply_profiles(l, p, root);
    services_select(l, value_at(root, "services"));
    if (!o->no_interpolate) {
        root = canonical_record(l, keys_of_project()->root, root); /* lists each env file once */
        normalize_files(l, p->dir, root);
    }
    p->model = canonical_record(l, keys_of_project()->root, root);
    if (!o->no_consistency && !o->no_interpolate)
        consistency_check(l, p);
    if (value_at(p->model, "services")->count <= PROJECT_SERVICES_MAX)
        services_describe(l, p);
}

int project_load(struct ctl *c, const struct project_options *o, struct project *ret, struct err *e)
{
    struct project p = { .ctl = c };
    struct loader l;

    loader_init(&l, c, o);
    l.reader.verbatim = o->no_interpolate;
    int rc = sources_find(&l, &p, e);

    if (rc < 0)
        return rc;
    if (!loader_failed(&l))
        load_model(&l, &p);
    for (size_t i = 0; i < l.variables.count; i++)
        strings_add(
            l.arena, &p.variables,
            arena_printf(l.arena, "%s=%s", l.variables.items[i]->key, l.variables.items[i]->value));
    rc = loader_finish(&l, !o->quiet, e);
    if (rc < 0)
        return rc;
    c->project_name = p.name;
    *ret = p;
    return 0;
}

const char *project_name(const struct project_options *o)
{
    const char *name =
        o->name != NULL && o->name[0] != '\0' ? o->name : getenv("COMPOSE_PROJECT_NAME");

    return name != NULL && name[0] != '\0' ? name : NULL;
}

const char *project_variable(const struct project *p, const char *name)
{
    for (size_t i = 0; i < p->variables.count; i++) {
        const char *rest = text_after(p->variables.items[i], name);

        if (rest != NULL && rest[0] == '=')
            return rest + 1;
    }
    return NULL;
}

int project_read_env(const struct project *p, const char *path, struct strings *env, struct err *e)
{
    const struct project_options defaults = { 0 };
    struct loader l;
    struct scope read = { .first = &l.variables };

    loader_init(&l, p->ctl, &defaults);
    for (size_t i = 0; i < p->variables.count; i++) {
        char *value = arena_strdup(l.arena, p->variables.items[i]);
        const char *name = strsep(&value, "=");

        kv_set(l.arena, &l.variables.count, &l.variables.items, name, value);
    }
    sources_read_env(&l, &(struct env_source){ .path = path, .where = "", .required = true },
                     &read);
    for (size_t i = 0; i < read.count; i++) {
        const Skep__KeyValue *kv = read.items[i];

        env_remove(env, kv->key);
        strings_add(
            l.arena, env,
            arena_printf(l.arena, "%s=%s", kv->key, conversion_literal(l.arena, kv->value)->text));
    }
    return loader_finish(&l, true, e);
}
