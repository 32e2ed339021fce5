/* Describes the services of a project's model for the commands: their order, builds and mounts. */
#include "ctl/composefile/project_internal.h"

#include <string.h>

#include "common/model/service_name.h"
#include "common/text.h"

struct project_service *project_find(const struct project *p, const char *name)
{
    const struct member *m = p->service_count > 0 ? value_find(p->by_name, name) : NULL;

    return m != NULL ? &p->services[m - p->by_name->members] : NULL;
}

static struct strings strings_of(struct arena *a, const struct value *v)
{
    struct strings all = { 0 };

    for (size_t i = 0; i < v->count; i++) {
        const struct member *m = &v->members[i];

        if (m->value->kind == VALUE_TEXT)
            strings_add(a, &all,
                        m->key != NULL ? arena_printf(a, "%s=%s", m->key, m->value->text)
                                       : m->value->text);
    }
    return all;
}

static const struct project_build *describe_build(struct arena *a, const struct member *m)
{
    if (m == NULL)
        return NULL;
    const struct project_build build = {
        .from = m,
        .context = value_get_text(m->value, "context"),
        .dockerfile = value_get_text(m->value, "dockerfile"),
        .dockerfile_inline = value_get_text(m->value, "dockerfile_inline"),
        .target = value_get_text(m->value, "target"),
        .args = strings_of(a, value_at(m->value, "args")),
        .labels = strings_of(a, value_at(m->value, "labels")),
        .tags = strings_of(a, value_at(m->value, "tags")),
    };

    return arena_dup(a, &build, sizeof(build));
}

/* Parses a period such as "1w2d12h". Returns 0 if it is none. */
static int64_t period_ns(const char *text)
{
    enum { DIGITS_MAX = 9, SECONDS_MAX = INT32_MAX };
    static const char units[] = "smhdw";
    static const int64_t unit_seconds[] = { 1, 60, 3600, 86400, 604800 };
    int64_t seconds = 0;

    while (text[0] != '\0') {
        size_t digits = strspn(text, "0123456789");
        const char *unit = text[digits] != '\0' ? strchr(units, text[digits]) : NULL;

        if (digits == 0 || digits > DIGITS_MAX || unit == NULL)
            return 0;
        seconds += strtoll(text, NULL, 10) * unit_seconds[unit - units];
        seconds = MIN(seconds, (int64_t)SECONDS_MAX);
        text += digits + 1;
    }
    return MAX(seconds * TEXT_NS_PER_S, (int64_t)1);
}

static int64_t pull_period_ns(struct loader *l, const struct member *service)
{
    const char *policy = value_get_text(service->value, "pull_policy");
    const char *period = text_after(policy, "every_");

    if (strcmp(policy, "daily") == 0)
        period = "1d";
    else if (strcmp(policy, "weekly") == 0)
        period = "1w";
    else if (strcmp(policy, "refresh") == 0)
        period = value_get_text(service->value, "pull_refresh_after");
    if (period == NULL || l->options->no_interpolate)
        return 0;
    if (period_ns(period) == 0)
        loader_warn(l, value_find(service->value, "pull_policy"), "pull_policy",
                    "\"%.40s\" has no effect; write a period such as 12h or 1d6h", period);
    return period_ns(period);
}

/* ---- mounts ---- */

static bool has_target(const struct value *mounts, const char *target)
{
    for (size_t i = 0; i < mounts->count; i++) {
        if (value_is(mounts->members[i].value, "target", target))
            return true;
    }
    return false;
}

/* Adds the volumes and binds of the service that an entry of volumes_from names: SERVICE[:ro]. */
static void inherit_mounts(struct loader *l, const struct project *p, const struct member *entry,
                           struct value *to)
{
    char *mode = arena_strdup(l->arena, entry->value->text);
    const struct project_service *owner = project_find(p, strsep(&mode, ":"));

    for (size_t i = 0; owner != NULL && i < owner->mounts->count; i++) {
        const struct value *mount = owner->mounts->members[i].value;

        if (!loader_spend(l, entry, 4 * to->count))
            return;
        if (value_is(mount, "type", "tmpfs") || has_target(to, value_get_text(mount, "target")))
            continue;
        struct value *copy = value_open(l->arena, mount);

        if (mode != NULL && strcmp(mode, "ro") == 0)
            value_put_plain(l->arena, copy, "read_only", "true", entry);
        value_append(l->arena, to, copy, entry);
    }
}

static void describe_mounts(struct loader *l, const struct project *p, struct project_service *s)
{
    const struct value *from = value_at(s->from->value, "volumes_from");
    struct value *mounts = value_copy(l->arena, value_at(s->from->value, "volumes"));

    mounts->kind = VALUE_LIST;
    for (size_t i = 0; i < from->count; i++)
        inherit_mounts(l, p, &from->members[i], mounts);
    s->mounts = mounts;
    s->binds = arena_array(l->arena, mounts->count + 1, sizeof(*s->binds));
    for (size_t i = 0; i < mounts->count && loader_spend(l, s->from, mounts->count); i++) {
        const struct value *mount = mounts->members[i].value, *bind = value_get(mount, "bind");
        const char *source = value_get_text(mount, "source");
        const char *volume =
            value_get_text(value_at(value_at(p->model, "volumes"), source), "name");

        if (value_is(mount, "type", "volume") && volume[0] != '\0' &&
            !strings_has(&s->volumes, volume))
            strings_add(l->arena, &s->volumes, volume);
        if (value_is(mount, "type", "bind"))
            s->binds[s->bind_count++] = (struct project_bind){
                .from = &mounts->members[i],
                .target = value_get_text(mount, "target"),
                .read_only = value_is(mount, "read_only", "true"),
                .source = source,
                .create = bind != NULL && !value_is(bind, "create_host_path", "false"),
            };
    }
}

static void describe(struct loader *l, struct project *p, const struct member *m)
{
    struct project_service s = {
        .name = m->key,
        .cluster_name = stack_service_name(l->arena, p->name, m->key),
        .from = m,
        .selected = services_is_selected(l, m->key),
        .build = describe_build(l->arena, value_find(m->value, "build")),
        .pull_policy = value_get_text(m->value, "pull_policy"),
        .pull_every_ns = pull_period_ns(l, m),
        .platform = value_get_text(m->value, "platform"),
        .image = value_get_text(m->value, "image"),
    };
    const struct value *dependencies = value_at(m->value, "depends_on");
    const struct value *links = value_at(m->value, "links");

    if (s.image[0] == '\0')
        s.image = arena_printf(l->arena, "%s-%s", p->name, m->key);
    for (size_t i = 0; i < dependencies->count; i++) {
        if (project_find(p, dependencies->members[i].key) != NULL)
            strings_add(l->arena, &s.depends_on, dependencies->members[i].key);
    }
    for (size_t i = 0; i < links->count; i++)
        strings_add(l->arena, &p->links, links->members[i].value->text);
    describe_mounts(l, p, &s);
    value_add(l->arena, p->by_name, m);
    p->services[p->service_count++] = s;
}

/* ---- order ---- */

/* A depth-first search through the dependencies. */
struct search {
    struct loader *loader;
    struct project *project;
    const struct value *services;
    bool *seen;          /* by index in services */
    struct strings path; /* the services that are being visited */
};

static void report_cycle(struct search *s, const struct member *dependency)
{
    struct strings cycle = s->path;

    while (strcmp(cycle.items[0], dependency->key) != 0) {
        cycle.items++;
        cycle.count--;
    }
    loader_error(s->loader, dependency, "depends_on",
                 "this is a cycle: %.600s -> %.100s; remove one of these dependencies",
                 strings_join(s->loader->arena, &cycle, " -> "), dependency->key);
}

/* Describes a service after its dependencies. PROJECT_SERVICES_MAX limits the recursion. */
static void visit(struct search *s, const struct member *m)
{
    const struct value *dependencies = value_at(m->value, "depends_on");
    struct loader *l = s->loader;

    if (s->seen[m - s->services->members])
        return;
    s->seen[m - s->services->members] = true;
    s->path.items[s->path.count++] = arena_strdup(l->arena, m->key);
    for (size_t i = 0; i < dependencies->count && loader_spend(l, m, 3 * s->services->count); i++) {
        const struct member *next = value_find(s->services, dependencies->members[i].key);

        if (next != NULL && !strings_has(&s->path, next->key))
            visit(s, next);
        else if (next != NULL && !l->options->no_consistency)
            report_cycle(s, &dependencies->members[i]);
    }
    s->path.count--;
    if (!l->stopped)
        describe(l, s->project, m);
}

void services_describe(struct loader *l, struct project *p)
{
    const struct value *services = value_at(p->model, "services");
    struct search s = { .loader = l,
                        .project = p,
                        .services = services,
                        .seen = arena_array(l->arena, services->count + 1, sizeof(bool)),
                        .path.items = arena_array(l->arena, services->count + 1, sizeof(char *)) };

    p->services = arena_array(l->arena, services->count + 1, sizeof(*p->services));
    p->by_name = value_open(l->arena, NULL);
    for (size_t i = 0; i < services->count; i++)
        visit(&s, &services->members[i]);
}

/* ---- selection ---- */

void services_select(struct loader *l, const struct value *services)
{
    for (size_t i = 0; i < l->options->services.count; i++)
        strings_add(l->arena, &l->selected, l->options->services.items[i]);
    for (size_t i = 0; !l->options->no_deps && i < l->selected.count; i++) {
        const struct value *needed =
            value_at(value_at(services, l->selected.items[i]), "depends_on");

        for (size_t k = 0; k < needed->count && loader_spend(l, NULL, 2 * services->count); k++) {
            const char *name = needed->members[k].key;

            if (value_find(services, name) != NULL && !strings_has(&l->selected, name))
                strings_add(l->arena, &l->selected, name);
        }
    }
}

bool services_is_selected(const struct loader *l, const char *name)
{
    return l->selected.count == 0 || strings_has(&l->selected, name);
}
