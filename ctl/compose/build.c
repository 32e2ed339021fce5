#include "ctl/compose/build.h"

#include <string.h>

#include "ctl/compose/build_line.h"
#include "ctl/composefile/reader.h"
#include "ctl/show/heading.h"

struct built {
    struct built *next;
    const struct project_service *service;
    struct cluster_image image; /* empty while the build runs */
};

const struct project_service *build_source(const struct project *p, const struct project_service *s)
{
    for (size_t i = 0; i < p->service_count; i++) {
        if (p->services[i].build != NULL && strcmp(p->services[i].image, s->image) == 0)
            return &p->services[i];
    }
    return NULL;
}

/* Returns the strings of both lists, followed by NULL. */
static const char *const *joined(struct arena *a, const struct strings *first,
                                 const struct strings *second)
{
    const char **all = arena_array(a, first->count + second->count + 1, sizeof(*all));

    for (size_t i = 0; i < first->count + second->count; i++)
        all[i] = i < first->count ? first->items[i] : second->items[i - first->count];
    return all;
}

/* Adds an option for each entry of a list, or for each KEY=VALUE of a mapping. */
static void add_each(struct arena *a, struct strings *to, const char *option, const struct value *v)
{
    if (v != NULL && v->kind == VALUE_TEXT)
        strings_add(a, to, arena_printf(a, "--%s=%s", option, v->text));
    for (size_t i = 0; v != NULL && i < v->count; i++) {
        const struct member *m = &v->members[i];
        bool pair = m->key != NULL && m->value->text[0] != '\0';

        strings_add(a, to,
                    arena_printf(a, "--%s=%s%s%s", option, m->key != NULL ? m->key : "",
                                 pair ? "=" : "", m->value->text));
    }
}

static int add_secrets(const struct project *p, const struct value *used, struct strings *to,
                       struct err *e)
{
    struct arena *a = &p->ctl->arena;
    const struct value *all = value_get(p->model, "secrets");

    for (size_t i = 0; used != NULL && i < used->count; i++) {
        const struct value *v = used->members[i].value;
        const char *source = v->kind == VALUE_TEXT ? v->text : value_get_text(v, "source");
        const char *id =
            value_get_text(v, "target")[0] != '\0' ? value_get_text(v, "target") : source;
        const struct value *secret = all != NULL ? value_get(all, source) : NULL;
        const char *file = secret != NULL ? value_get_text(secret, "file") : "";
        const char *variable = secret != NULL ? value_get_text(secret, "environment") : "";
        const char *value = variable[0] != '\0' ? project_variable(p, variable) : NULL;

        if (file[0] != '\0')
            strings_add(a, to, arena_printf(a, "--secret=id=%s,src=%s", id, file));
        else if (value != NULL && setenv(variable, value, 1) == 0) /* it may come from .env */
            strings_add(a, to, arena_printf(a, "--secret=id=%s,env=%s", id, variable));
        else
            return compose_refuse(&used->members[i], "build.secrets", e,
                                  "\"%.60s\" needs a file, or a variable that is set", source);
    }
    return 0;
}

static bool is_true(const struct value *section, const char *key)
{
    return strcmp(value_get_text(section, key), "true") == 0;
}

static void add_options(struct arena *a, const struct value *section, struct strings *to)
{
    static const struct {
        const char *key, *option;
    } passed[] = { { "cache_from", "cache-from" },
                   { "cache_to", "cache-to" },
                   { "entitlements", "allow" },
                   { "no_cache_filter", "no-cache-filter" },
                   { "shm_size", "shm-size" },
                   { "ssh", "ssh" },
                   { "tags", "tag" } };
    const struct value *hosts = value_at(section, "extra_hosts");
    const struct value *ulimits = value_at(section, "ulimits");

    for (size_t i = 0; i < ARRAY_LEN(passed); i++)
        add_each(a, to, passed[i].option, value_get(section, passed[i].key));
    for (size_t i = 0; i < hosts->count; i++) {
        char *host = arena_strdup(a, hosts->members[i].value->text), *sign = strchr(host, '=');

        if (sign != NULL)
            *sign = ':'; /* older clients know only this form */
        strings_add(a, to, arena_printf(a, "--add-host=%s", host));
    }
    for (size_t i = 0; i < ulimits->count; i++) {
        const struct value *v = ulimits->members[i].value;
        const char *limit =
            v->kind == VALUE_TEXT
                ? v->text
                : arena_printf(a, "%s:%s", value_get_text(v, "soft"), value_get_text(v, "hard"));

        strings_add(a, to, arena_printf(a, "--ulimit=%s=%s", ulimits->members[i].key, limit));
    }
}

/* An image of the cluster has one platform, and no attestations. */
static void warn_of_dropped(FILE *err, const struct project_service *s)
{
    static const char *const dropped[] = { "isolation", "privileged", "provenance", "sbom" };
    const struct value *section = s->build->from->value;

    for (size_t i = 0; i < ARRAY_LEN(dropped); i++) {
        if (value_get(section, dropped[i]) != NULL && !value_is(section, dropped[i], "false"))
            (void)fprintf(err, "services.%s.build.%s has no effect\n", s->name, dropped[i]);
    }
    if (value_at(section, "platforms")->count > 1)
        (void)fprintf(err,
                      "services.%s.build.platforms: only one platform is built; for several, use "
                      "'docker compose build --push'\n",
                      s->name);
}

static const char *platform_of(const struct project_service *s)
{
    const struct value *platforms = value_at(s->build->from->value, "platforms");

    return s->platform[0] == '\0' && platforms->count == 1 ? platforms->members[0].value->text
                                                           : s->platform;
}

/* Builds the services that additional contexts name. A build finds their images only in its own
 * engine, so o->node becomes the node of the first. */
static int add_contexts(struct builder *o, const struct value *contexts, struct strings *to,
                        struct err *e)
{
    static const char prefix[] = "service:";
    struct arena *a = &o->project->ctl->arena;

    for (size_t i = 0; i < contexts->count; i++) {
        const struct member *m = &contexts->members[i];
        const char *source = m->value->text;

        if (strncmp(source, prefix, strlen(prefix)) == 0) {
            const struct project_service *base = project_find(o->project, source + strlen(prefix));
            struct cluster_image image = { 0 };

            if (base == NULL || base->build == NULL)
                return compose_refuse(m, "build.additional_contexts", e,
                                      "%.60s is not enabled; enable its profile with --profile",
                                      source);
            int rc = build_service(o, base, &image, e);

            if (rc < 0)
                return rc;
            o->node = image.node;
            source = arena_printf(a, "docker-image://%s", base->image);
        }
        strings_add(a, to, arena_printf(a, "--build-context=%s=%s", m->key, source));
    }
    return 0;
}

static int run_build(struct builder *o, const struct project_service *s, struct cluster_image *ret,
                     struct err *e)
{
    const struct project *p = o->project;
    struct arena *a = &p->ctl->arena;
    const struct value *section = s->build->from->value;
    struct strings options = { 0 };
    int rc = add_contexts(o, value_at(section, "additional_contexts"), &options, e);

    if (rc == 0)
        rc = add_secrets(p, value_get(section, "secrets"), &options, e);
    add_options(a, section, &options);
    const struct image_build b = {
        .name = s->image,
        .stack = p->name,
        .context = s->build->context,
        .dockerfile = s->build->dockerfile,
        .dockerfile_inline = s->build->dockerfile_inline,
        .args = joined(a, &s->build->args, &o->args),
        .labels = joined(a, &s->build->labels, &(struct strings){ 0 }),
        .target = s->build->target,
        .platform = platform_of(s),
        .network = value_get_text(section, "network"),
        .no_cache = o->no_cache || is_true(section, "no_cache"),
        .pull = o->pull || is_true(section, "pull"),
        .options = joined(a, &options, &o->options),
        .node = o->node,
        .avoid_data = o->avoid_data,
        .output = o->quiet ? NULL : p->ctl->err,
    };

    if (rc < 0)
        return rc;
    warn_of_dropped(p->ctl->err, s);
    bool brief = !o->quiet && heading_is_for_person(p->ctl) && !client_is_dry(p->ctl->client) &&
                 strcmp(flags_string(p->ctl->flags, "progress"), "plain") != 0;

    if (!o->quiet && !brief)
        (void)fprintf(p->ctl->out, "Building %s\n", s->image);
    rc = brief ? build_line_run(p->ctl, b, ret, e) : image_build(ctl_context(p->ctl), &b, ret, e);
    return rc < 0 ? err_wrap(e, rc, "service %s", s->name) : 0;
}

int build_service(struct builder *o, const struct project_service *s, struct cluster_image *ret,
                  struct err *e)
{
    const char *node = o->node;
    struct built *b = o->built;

    while (b != NULL && b->service != s)
        b = b->next;
    if (b != NULL && b->image.record == NULL)
        return compose_refuse(
            s->build->from, "build.additional_contexts", e,
            "the build of %.60s needs its own image; remove a context of this cycle", s->name);
    if (b == NULL || (node != NULL && node[0] != '\0' && strcmp(node, b->image.node) != 0)) {
        b = ARENA_NEW(&o->project->ctl->arena, struct built);
        *b = (struct built){ .next = o->built, .service = s };
        o->built = b;
        int rc = run_build(o, s, &b->image, e);

        o->node = node;
        if (rc < 0)
            return rc;
        pulled_outdate(o->pulled, b->image.record->name);
    }
    *ret = b->image;
    return 0;
}
