#include "ctl/compose/build.h"

#include <string.h>

#include "ctl/stack/compose.h"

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

int build_service(const struct project *p, const struct project_service *s,
                  const struct build_options *o, struct cluster_image *ret, struct err *e)
{
    static const struct {
        const char *key, *option;
    } passed[] = { { "additional_contexts", "build-context" },
                   { "cache_from", "cache-from" },
                   { "cache_to", "cache-to" },
                   { "entitlements", "allow" },
                   { "extra_hosts", "add-host" },
                   { "shm_size", "shm-size" },
                   { "ssh", "ssh" } };
    struct arena *a = &p->ctl->arena;
    const struct value *section = s->build->from->value;
    struct strings options = { 0 };

    for (size_t i = 0; i < ARRAY_LEN(passed); i++)
        add_each(a, &options, passed[i].option, value_get(section, passed[i].key));
    int rc = add_secrets(p, value_get(section, "secrets"), &options, e);
    const struct image_build b = {
        .name = s->image,
        .context = s->build->context,
        .dockerfile = s->build->dockerfile,
        .dockerfile_inline = s->build->dockerfile_inline,
        .args = joined(a, &s->build->args, &o->args),
        .labels = joined(a, &s->build->labels, &(struct strings){ 0 }),
        .target = s->build->target,
        .platform = s->platform,
        .network = value_get_text(section, "network"),
        .no_cache = o->no_cache || is_true(section, "no_cache"),
        .pull = o->pull || is_true(section, "pull"),
        .options = joined(a, &options, &o->options),
        .node = o->node,
        .output = o->quiet ? NULL : p->ctl->err,
    };

    if (rc < 0)
        return rc;
    if (!o->quiet)
        (void)fprintf(p->ctl->out, "Building %s\n", s->image);
    rc = image_build(ctl_context(p->ctl), &b, ret, e);
    return rc < 0 ? err_wrap(e, rc, "service %s", s->name) : 0;
}
