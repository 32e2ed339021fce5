/* Applies the options for a service's secrets and configs to its spec. */
#include <string.h>

#include "ctl/spec/spec.h"

static int reference(struct ctl *c, const char *flag, size_t i, struct file_ref *ret, struct err *e)
{
    const char *value = flags_list_at(c->flags, flag, i);

    if (parse_file_ref(&c->arena, value, ret, e) < 0)
        return spec_bad_value(c, flag, value);
    if (ret->warning != NULL)
        (void)fprintf(c->err, "Warning: --%s %s: %s\n", flag, ret->source, ret->warning);
    return 0;
}

/* Adds the secrets of flag to k; each replaces a secret that already had the same target. */
static int add_secrets(struct ctl *c, const char *flag, Skep__ContainerSpec *k, struct err *e)
{
    size_t before = k->n_secrets;

    for (size_t i = 0; i < flags_list_count(c->flags, flag); i++) {
        Skep__SecretReference *r = ARENA_NEW(&c->arena, Skep__SecretReference);
        struct file_ref f;
        size_t at = 0;
        int rc = reference(c, flag, i, &f, e);

        if (rc < 0)
            return rc;
        skep__secret_reference__init(r);
        r->secret_name = arena_strdup(&c->arena, f.source);
        r->file = f.file;
        while (at < before && strcmp(k->secrets[at]->file->name, f.file->name) != 0)
            at++;
        if (at < before)
            k->secrets[at] = r;
        else
            LIST_ADD(&c->arena, k->n_secrets, k->secrets, r);
    }
    return 0;
}

static int add_configs(struct ctl *c, const char *flag, Skep__ContainerSpec *k, struct err *e)
{
    size_t before = k->n_configs;

    for (size_t i = 0; i < flags_list_count(c->flags, flag); i++) {
        Skep__ConfigReference *r = ARENA_NEW(&c->arena, Skep__ConfigReference);
        struct file_ref f;
        size_t at = 0;
        int rc = reference(c, flag, i, &f, e);

        if (rc < 0)
            return rc;
        skep__config_reference__init(r);
        r->config_name = arena_strdup(&c->arena, f.source);
        r->file = f.file;
        if (f.file->name[0] != '/')
            f.file->name = arena_printf(&c->arena, "/%s", f.file->name);
        while (at < before && strcmp(k->configs[at]->file->name, f.file->name) != 0)
            at++;
        if (at < before)
            k->configs[at] = r;
        else
            LIST_ADD(&c->arena, k->n_configs, k->configs, r);
    }
    return 0;
}

int spec_add_files(struct ctl *c, Skep__ContainerSpec *k, struct err *e)
{
    int rc = add_secrets(c, "secret", k, e);

    return rc < 0 ? rc : add_configs(c, "config", k, e);
}

static bool is_listed(struct ctl *c, const char *flag, const char *name)
{
    for (size_t i = 0; i < flags_list_count(c->flags, flag); i++) {
        if (strcmp(flags_list_at(c->flags, flag, i), name) == 0)
            return true;
    }
    return false;
}

int spec_change_files(struct ctl *c, Skep__ContainerSpec *k, struct err *e)
{
    size_t secrets = 0, configs = 0;

    for (size_t i = 0; i < k->n_secrets; i++) {
        if (!is_listed(c, "secret-rm", k->secrets[i]->secret_name))
            k->secrets[secrets++] = k->secrets[i];
    }
    for (size_t i = 0; i < k->n_configs; i++) {
        if (!is_listed(c, "config-rm", k->configs[i]->config_name))
            k->configs[configs++] = k->configs[i];
    }
    k->n_secrets = secrets;
    k->n_configs = configs;
    int rc = add_secrets(c, "secret-add", k, e);

    return rc < 0 ? rc : add_configs(c, "config-add", k, e);
}
