#include "ctl/composefile/extension.h"

#include <string.h>

#include "common/alike.h"
#include "common/assert.h"
#include "ctl/model/https.h"
#include "ctl/model/specs.h"
#include "ctl/ops/file_object.h"
#include "ctl/parse/parse.h"
#include "ctl/show/terminal.h"

enum { EXTENSION_KEYS_MAX = 128 };

struct key_list {
    size_t count;
    struct key items[EXTENSION_KEYS_MAX + 1];
};

static void add_keys(struct key_list *to, const struct field *fields)
{
    for (const struct field *f = fields; f->key != NULL; f++) {
        if (f->fields != NULL)
            add_keys(to, f->fields);
        if (f->x_skep == NULL)
            continue;
        ASSERT(to->count < EXTENSION_KEYS_MAX && f->flag.name != NULL);
        to->items[to->count++] = (struct key){ .name = f->x_skep,
                                               .shape = f->flag.kind == FLAG_LIST   ? SHAPE_TEXTS
                                                        : f->flag.kind == FLAG_BOOL ? SHAPE_BOOL
                                                                                    : SHAPE_TEXT,
                                               .flag = f->flag.name };
    }
}

const struct key *extension_keys(void)
{
    static struct key_list keys;

    if (keys.count == 0)
        add_keys(&keys, service_spec_fields);
    return keys.items;
}

const char *extension_misshapen(const struct key *key, const struct value *v)
{
    bool empty = v->kind == VALUE_TEXT ? v->text[0] == '\0' : v->count == 0;

    if (empty && https_is_access_rule(key->flag))
        return HTTPS_EMPTY_RULE;
    if (key->shape != SHAPE_TEXTS)
        return v->kind == VALUE_TEXT ? NULL : "must be a single value";
    /* A list whose entries are all commented out is null. */
    bool fits = v->kind != VALUE_MAP;

    for (size_t i = 0; fits && i < v->count; i++)
        fits = v->members[i].value->kind == VALUE_TEXT;
    if (!fits && strcmp(key->flag, "https-header") == 0) /* YAML reads NAME: VALUE as a mapping */
        return "must be a list of strings; put each header in quotes, as in [\"NAME: VALUE\"]";
    return fits ? NULL : "must be a list of strings";
}

const char *extension_unknown(struct arena *a, const char *key)
{
    struct alike alike = { .typed = key, .size = strlen(key) };

    if (strcmp(key, "protect") == 0 || strcmp(key, "backup_before_release") == 0)
        return arena_printf(a, "%s belongs into the x-skep at the top of the file", key);
    for (const struct key *k = extension_keys(); k->name != NULL; k++)
        alike_try(&alike, k->name);
    for (const struct key *k = extension_keys(); k->name != NULL; k++) {
        if (strcmp(k->flag, key) == 0) /* the option's name, such as affinity */
            alike.best = k->name;
    }
    if (alike.best != NULL)
        return arena_printf(a, "unknown key \"%.60s\"; did you mean \"%s\"?", key, alike.best);
    return arena_printf(
        a, "unknown key \"%.60s\"; docs/reference/x-skep.md lists the keys of x-skep", key);
}

/* Release 0.2.0 ignores x-skep like every extension, and its files must still deploy. */
static int ignore(struct options *o, const char *where, const char *why)
{
    (void)fprintf(o->ctl->err, "Ignoring %s: %s\n", where, terminal_line(&o->ctl->arena, why));
    return 0;
}

Skep__Kind extension_file_kind(const struct member *setting)
{
    const char *key = setting->key;

    if (key == NULL || setting->value->kind != VALUE_TEXT || setting->value->text[0] == '\0')
        return SKEP__KIND__KIND_NONE;
    if (strcmp(key, "https_certificate") == 0 || strcmp(key, "https_basic_auth") == 0)
        return SKEP__KIND__KIND_SECRET;
    if (strcmp(key, "https_error_page") == 0 || strcmp(key, "https_maintenance_page") == 0)
        return SKEP__KIND__KIND_CONFIG;
    return SKEP__KIND__KIND_NONE;
}

/* Adds an option whose text is the name of a secret or config in the cluster. */
static int put_file(struct options *o, const struct stack *stack, struct origin option,
                    struct err *e)
{
    const char *key = option.from->value->text;
    const char *word = file_object_word(extension_file_kind(option.from));
    struct defined file;

    if (!stack_find(stack, arena_printf(&o->ctl->arena, "%ss", word), key, &file))
        return compose_refuse(option.from, option.where, e,
                              "%s \"%.60s\" is not defined; add it to the top-level %ss", word, key,
                              word);
    option.text = file.name;
    return options_put(o, &option, e);
}

static bool find_volume(const struct stack *stack, const struct value *mount, struct defined *ret)
{
    return strcmp(value_get_text(mount, "type"), "volume") == 0 &&
           stack_find(stack, "volumes", value_get_text(mount, "source"), ret);
}

const char *extension_volume_field(struct arena *a, const char *mount, const struct member *setting)
{
    const char *text = setting->value->text;
    bool is_bool = strcmp(setting->key, "mirror") == 0 || strcmp(setting->key, "sync") == 0 ||
                   strcmp(setting->key, "shared") == 0;

    return options_field(a, mount, arena_printf(a, "volume-%s", setting->key),
                         is_bool ? compose_bool(text) : text);
}

static int check_volume(struct arena *a, const struct member *volume, struct err *e)
{
    const struct member *all = value_find(volume->value, "x-skep");
    const char *where = arena_printf(a, "volumes.%s.x-skep", volume->key);

    if (all == NULL || all->value->kind == VALUE_NULL)
        return 0;
    if (all->value->kind != VALUE_MAP)
        return compose_refuse(
            all, where, e,
            "must be a mapping with policy, standby, backup, mirror, shared or sync");
    for (size_t i = 0; i < all->value->count; i++) {
        const struct member *m = &all->value->members[i];
        Skep__Mount *mount;

        if (strcmp(m->key, "backup") == 0)
            continue;
        if (strcmp(m->key, "policy") != 0 && strcmp(m->key, "standby") != 0 &&
            strcmp(m->key, "mirror") != 0 && strcmp(m->key, "sync") != 0 &&
            strcmp(m->key, "shared") != 0)
            return compose_refuse(
                m, where, e,
                "unknown key \"%.60s\"; use policy, standby, backup, mirror, shared or sync",
                m->key);
        const char *text = extension_volume_field(a, "type=volume,source=v,target=/v", m);
        int rc = parse_mount(a, text, "/", &mount, e);

        if (rc < 0)
            return compose_blame(m, where, rc, e);
    }
    return 0;
}

int extension_check_volumes(const struct stack *stack, const struct value *service, struct err *e)
{
    const struct value *mounts = value_at(service, "volumes");
    struct defined volume;
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < mounts->count; i++) {
        if (find_volume(stack, mounts->members[i].value, &volume))
            rc = check_volume(&stack->ctl->arena, volume.from, e);
    }
    return rc;
}

/* Adds the backup schedules that the top-level volumes of a service's mounts have. */
static int put_volume_backups(struct options *o, const struct stack *stack,
                              const struct value *mounts, struct err *e)
{
    struct arena *a = &o->ctl->arena;
    struct strings seen = { 0 };
    int rc = 0;

    for (size_t i = 0; rc == 0 && mounts != NULL && i < mounts->count; i++) {
        struct defined volume;

        if (!find_volume(stack, mounts->members[i].value, &volume))
            continue;
        const struct member *m = value_find(value_at(volume.from->value, "x-skep"), "backup");
        struct origin option = { .flag = "backup-volume", .from = m };

        if (m == NULL || strings_has(&seen, volume.name))
            continue;
        strings_add(a, &seen, volume.name);
        option.where = arena_printf(a, "volumes.%s.x-skep.backup", volume.from->key);
        if (m->value->kind != VALUE_TEXT || m->value->text[0] == '\0')
            return compose_refuse(m, option.where, e, "must be off or a schedule such as @hourly");
        option.text = arena_printf(a, "%s=%s", volume.name, m->value->text);
        rc = options_put(o, &option, e);
    }
    return rc;
}

int extension_put(struct options *o, const struct stack *stack, const struct value *service,
                  const char *where, struct err *e)
{
    struct arena *a = &o->ctl->arena;
    const struct member *m = value_find(service, "x-skep");
    int rc = put_volume_backups(o, stack, value_get(service, "volumes"), e);

    if (rc < 0)
        return rc;
    if (value_get(service, "x-ports") != NULL)
        (void)ignore(o, arena_printf(a, "%s.x-ports", where), EXTENSION_PORTS_ADVICE);
    if (m == NULL || m->value->kind == VALUE_NULL)
        return 0;
    where = arena_printf(a, "%s.x-skep", where);
    if (m->value->kind != VALUE_MAP)
        return ignore(o, where, "it is not a mapping");
    for (size_t i = 0; rc == 0 && i < m->value->count; i++) {
        const struct member *setting = &m->value->members[i];
        const struct key *key = schema_find(extension_keys(), setting->key);
        const char *here = arena_printf(a, "%s.%s", where, setting->key);

        /* A misspelled key could leave a route without its protection. */
        if (key == NULL && value_get(m->value, "https") != NULL)
            rc = compose_refuse(setting, where, e, "%s", extension_unknown(a, setting->key));
        else if (key == NULL)
            rc = ignore(o, arena_printf(a, "a key of %s", where),
                        extension_unknown(a, setting->key));
        else if (extension_misshapen(key, setting->value) != NULL)
            rc = compose_refuse(setting, here, e, "%s", extension_misshapen(key, setting->value));
        else if (extension_file_kind(setting) != SKEP__KIND__KIND_NONE)
            rc = put_file(o, stack,
                          (struct origin){ .flag = key->flag, .where = here, .from = setting }, e);
        else if (key->shape == SHAPE_BOOL)
            rc = options_put(o,
                             &(struct origin){ .flag = key->flag,
                                               .text = compose_bool(setting->value->text),
                                               .where = here,
                                               .from = setting },
                             e);
        else
            rc = options_put_member(o, key, setting, here, e);
    }
    return rc;
}
