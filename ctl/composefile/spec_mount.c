/* Converts a service's volumes to --mount values. */
#include <inttypes.h>
#include <string.h>

#include "common/text.h"
#include "ctl/composefile/extension.h"
#include "ctl/composefile/options.h"
#include "ctl/composefile/stack.h"

/* Maps the compose file's keys to the fields of --mount. */
static const struct {
    const char *record, *key, *field;
} fields[] = {
    { "", "type", "type" },
    { "", "target", "target" },
    { "", "read_only", "readonly" },
    { "", "consistency", "consistency" },
    { "bind", "propagation", "bind-propagation" },
    { "bind", "create_host_path", "bind-create-src" },
    { "bind", "recursive", "bind-recursive" },
    { "volume", "nocopy", "volume-nocopy" },
    { "volume", "subpath", "volume-subpath" },
    { "tmpfs", "size", "tmpfs-size" },
};

/* Adds the settings under a top-level volume's x-skep, which extension_check_volumes() has seen. */
static void add_settings(struct arena *a, const struct value *volume, const char **text)
{
    const struct value *settings = value_at(volume, "x-skep");

    for (size_t i = 0; settings->kind == VALUE_MAP && i < settings->count; i++) {
        const struct member *m = &settings->members[i];

        if (strcmp(m->key, "backup") != 0) /* see extension_put() */
            *text = extension_volume_field(a, *text, m);
    }
}

/* A volume of the top level: its name, and how an engine that lacks it makes it. */
static int add_volume(const struct stack *s, const char *source, const char **text, struct err *e)
{
    struct arena *a = &s->ctl->arena;
    const struct value *volume;
    struct strings parts = { 0 };
    struct defined d;

    if (!stack_find(s, "volumes", source, &d))
        return err_set(e, ERR_INVALID,
                       "volume \"%.60s\" is not defined; add it to the top-level volumes", source);
    *text = options_field(a, *text, "source", d.name);
    volume = d.from->value;
    add_settings(a, volume, text);
    if (d.external)
        return 0;
    if (value_get(volume, "driver") != NULL)
        *text = options_field(a, *text, "volume-driver", value_get_text(volume, "driver"));
    strings_add(a, &parts, *text);
    options_add_pairs(a, &parts, "volume-opt", value_get(volume, "driver_opts"));
    options_add_pairs(a, &parts, "volume-label", value_get(volume, "labels"));
    *text = strings_join(a, &parts, ",");
    *text = options_field(a, *text, "volume-label", arena_printf(a, "%s=%s", STACK_LABEL, s->name));
    return 0;
}

int stack_mount_text(const struct stack *s, const struct value *v, const char **ret, struct err *e)
{
    struct arena *a = &s->ctl->arena;
    const char *source = value_get_text(v, "source");
    const char *mode = value_get_text(value_at(v, "tmpfs"), "mode");
    const struct member *sync = value_find(value_at(v, "x-skep"), "sync");
    const struct member *shared = value_find(value_at(v, "x-skep"), "shared");
    struct strings parts = { 0 };
    const char *text = NULL;
    uint64_t number;
    int rc = 0;

    for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
        const struct value *record =
            fields[i].record[0] != '\0' ? value_get(v, fields[i].record) : v;

        if (record != NULL && value_get(record, fields[i].key) != NULL)
            text = options_field(a, text, fields[i].field, value_get_text(record, fields[i].key));
    }
    if (sync != NULL)
        text = extension_volume_field(a, text, sync);
    if (mode[0] != '\0') /* --mount takes octal digits */
        rc = text_parse_based(mode, &number, e);
    if (mode[0] != '\0' && rc == 0)
        text = options_field(a, text, "tmpfs-mode", arena_printf(a, "%" PRIo64, number));
    if (rc == 0 && source[0] != '\0' && strcmp(value_get_text(v, "type"), "volume") == 0)
        rc = add_volume(s, source, &text, e);
    else if (rc == 0 && source[0] != '\0')
        text = options_field(a, text, "source", source);
    if (rc < 0)
        return rc;
    if (shared != NULL) /* after the volume's own setting, so that a mount can withdraw it */
        text = extension_volume_field(a, text, shared);
    strings_add(a, &parts, text != NULL ? text : "");
    options_add_pairs(a, &parts, "volume-label", value_get(value_at(v, "volume"), "labels"));
    *ret = strings_join(a, &parts, ",");
    return 0;
}
