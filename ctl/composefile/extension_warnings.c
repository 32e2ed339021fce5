/* Warns of an `x-skep` that has no effect or that the managers would refuse. These are no errors,
 * because Docker and earlier releases accept any extension. */
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "common/alike.h"
#include "common/model/cron_text.h"
#include "common/model/mirror.h"
#include "common/model/route_options.h"
#include "ctl/composefile/extension.h"
#include "ctl/composefile/merge.h"
#include "ctl/model/edit.h"
#include "ctl/show/terminal.h"

#define TOP_ADVICE                                                                                 \
    "the top of a file takes only \"x-skep: {mirror: SIZE}\" and \"protect: true\" or "            \
    "\"backup_before_release: true\""

static bool is_misspelled(struct arena *a, const struct member *m)
{
    char *lower = arena_strdup(a, m->key);
    struct alike alike = { .typed = lower, .size = strlen(lower) };

    for (char *c = lower; *c != '\0'; c++)
        *c = (char)tolower((unsigned char)*c);
    if (strcmp(lower, "x-skep") == 0)
        return true;
    alike_try(&alike, "x-skep");
    /* Another tool's x-step is told from a slip by its keys. */
    for (size_t i = 0; alike.best != NULL && m->value->kind == VALUE_MAP && i < m->value->count;
         i++) {
        if (schema_find(extension_keys(), m->value->members[i].key) != NULL)
            return true;
    }
    return false;
}

static void check_schedule(struct compose *c, const struct member *m, const char *where,
                           const char *text)
{
    struct cron cron;
    struct err e = { 0 };

    if (text[0] == '\0' || strchr(text, '$') != NULL || cron_parse(text, &cron, &e) == 0)
        return;
    compose_warn(c, m, "%s: the managers will refuse this schedule: %s",
                 terminal_line(c->arena, where), terminal_line(c->arena, e.message));
}

static void check_backup_schedule(struct compose *c, const struct member *m, const char *where,
                                  const char *text)
{
    if (strcmp(text, "off") != 0)
        check_schedule(c, m, where, text);
}

static void check_volume_schedule(struct compose *c, const struct member *m, const char *where)
{
    const char *equals = strrchr(m->value->text, '=');

    if (equals != NULL)
        check_backup_schedule(c, m, where, equals + 1);
}

static void check_mirror_size(struct compose *c, const struct member *m, const char *where)
{
    uint64_t bytes = 0;

    if (parse_mirror_size(m->value->text, &bytes, NULL) == 0 && bytes != 0 &&
        (bytes < MIRRORS_BYTES_MIN || bytes > MIRRORS_BYTES_MAX))
        compose_warn(c, m, "%s: the managers will refuse this size; it must be between 64M and 16T",
                     terminal_line(c->arena, where));
}

static void check_headers(struct compose *c, const struct member *m, const char *where)
{
    Skep__HttpsSpec https = SKEP__HTTPS_SPEC__INIT;
    struct route_header *headers;
    struct err e = { 0 };

    for (size_t i = 0; i < m->value->count; i++) {
        char *text = arena_strdup(c->arena, m->value->members[i].value->text);

        /* A malformed header is an error later. */
        if (route_header_parse(c->arena, text, &(struct route_header){ 0 }, NULL) == 0)
            LIST_ADD(c->arena, https.n_headers, https.headers, text);
    }
    if (route_headers_read(c->arena, &https, &headers, &e) < 0)
        compose_warn(c, m, "%s: the managers will refuse these headers: %s",
                     terminal_line(c->arena, where), terminal_line(c->arena, e.message));
}

static void check_settings(struct compose *c, const struct value *settings, const char *where)
{
    for (size_t i = 0; settings->kind == VALUE_MAP && i < settings->count; i++) {
        const struct member *m = &settings->members[i];
        const char *here = arena_printf(c->arena, "%s.%s", where, m->key);

        if (m->value->kind == VALUE_NULL)
            continue;
        if (strcmp(m->key, "mirror") == 0)
            check_mirror_size(c, m, here);
        if (strcmp(m->key, "https_header") == 0)
            check_headers(c, m, here);
        if (strcmp(m->key, "schedule") == 0)
            check_schedule(c, m, here, m->value->text);
        if (strcmp(m->key, "backup_schedule") == 0 || strcmp(m->key, "backup") == 0 ||
            strcmp(m->key, "backup_drill") == 0)
            check_backup_schedule(c, m, here, m->value->text);
        if (strcmp(m->key, "backup_volume") != 0)
            continue;
        check_volume_schedule(c, m, here);
        for (size_t k = 0; k < m->value->count; k++)
            check_volume_schedule(c, &m->value->members[k], here);
    }
}

static void check_protect(struct compose *c, const struct member *m)
{
    const char *text = compose_bool(m->value->text);

    if (strchr(text, '$') == NULL && strcmp(text, "true") != 0 && strcmp(text, "false") != 0)
        compose_warn(c, m, "x-skep.%s: a deployment will refuse this value; write true or false",
                     m->key);
}

static bool is_like(const char *key, const char *setting)
{
    struct alike alike = { .typed = key, .size = strlen(key) };

    alike_try(&alike, setting);
    return alike.best != NULL ||
           (strncasecmp(key, setting, strlen(setting)) == 0 && strpbrk(key, "-._") == NULL);
}

static bool is_like_mirror(const char *key)
{
    return is_like(key, "mirror") || strcmp(key, "volume_mirror") == 0;
}

/* Returns false if the member at the top of a file has nothing to do with its two settings. */
static bool check_top(struct compose *c, const struct member *m)
{
    bool meant = false;
    bool works = strcmp(m->key, "x-skep") == 0 && value_find(m->value, "mirror") != NULL;

    for (size_t i = 0; m->value->kind == VALUE_MAP && i < m->value->count; i++)
        meant |= is_like_mirror(m->value->members[i].key) ||
                 is_like(m->value->members[i].key, "protect") ||
                 is_like(m->value->members[i].key, "backup_before_release");
    for (size_t i = 0; meant && i < m->value->count; i++) {
        const struct member *setting = &m->value->members[i];

        if (strcmp(m->key, "x-skep") == 0 && (strcmp(setting->key, "protect") == 0 ||
                                              strcmp(setting->key, "backup_before_release") == 0))
            check_protect(c, setting);
        else if (strcmp(m->key, "x-skep") != 0 || strcmp(setting->key, "mirror") != 0)
            compose_warn(c, setting, "%s.%s has no effect%s; " TOP_ADVICE,
                         terminal_line(c->arena, m->key), terminal_line(c->arena, setting->key),
                         !works && is_like_mirror(setting->key) ? ", so it mirrors NO DATA" : "");
        else
            check_mirror_size(c, setting, "x-skep.mirror");
    }
    return meant;
}

/* Returns the setting in a key such as x-skep-mirror, or NULL. A mapping is a fragment for anchors,
 * and so may be any value where x-skep is not read. Settings that guard data count there too. */
static const char *joined_setting(const struct member *m, bool is_read)
{
    size_t size = strlen("x-skep");

    if (strncasecmp(m->key, "x-skep", size) != 0 || strspn(m->key + size, "-._:/ ") != 1 ||
        m->value->kind == VALUE_MAP)
        return NULL;
    const char *rest = m->key + size + 1;

    if (is_read && schema_find(extension_keys(), rest) != NULL)
        return rest;
    return is_like(rest, "protect")    ? "protect"
           : is_like_mirror(rest)      ? "mirror"
           : strcmp(rest, "sync") == 0 ? rest
                                       : NULL;
}

void extension_warn(struct compose *c, const struct key *parent, const struct member *m,
                    const char *where)
{
    bool is_read = parent->shape == SHAPE_NAMED &&
                   (strcmp(parent->name, "services") == 0 || strcmp(parent->name, "volumes") == 0);
    const char *here = arena_printf(c->arena, "%s%s%s", where, where[0] != '\0' ? "." : "", m->key);
    const char *joined = joined_setting(m, is_read);
    bool exact = strcmp(m->key, "x-skep") == 0;
    size_t of_mount =
        (size_t)(value_find(m->value, "sync") != NULL) + (value_find(m->value, "shared") != NULL);

    if (where[0] == '\0' && is_misspelled(c->arena, m) && check_top(c, m))
        return;
    if (exact && schema_find(parent->keys, "bind") != NULL && of_mount > 0) {
        if (m->value->count > of_mount)
            compose_warn(c, m, "%s: only shared and sync have an effect in a mount",
                         terminal_line(c->arena, here));
        return;
    }
    if (exact && is_read)
        check_settings(c, m->value, here);
    else if (joined != NULL)
        compose_warn(c, m, "%s has no effect; write \"x-skep: {%s: VALUE}\"%s",
                     terminal_line(c->arena, here), joined,
                     where[0] != '\0' && strcmp(joined, "protect") == 0 ? " at the top of the file"
                                                                        : "");
    else if (is_read && is_misspelled(c->arena, m))
        compose_warn(c, m, "%s has no effect; write x-skep", terminal_line(c->arena, here));
    else if (exact && where[0] == '\0')
        compose_warn(c, m,
                     "x-skep has no effect; " TOP_ADVICE ". Put other keys under a service or a "
                     "top-level volume, and give a fragment for anchors another name");
    else if (where[0] != '\0' && is_misspelled(c->arena, m))
        compose_warn(c, m,
                     "%s has no effect; put x-skep directly under a service or a top-level volume, "
                     "or for a mirror at the top of the file",
                     terminal_line(c->arena, here));
}

static void warn_of_dropped(struct compose *c, const struct value *base, const struct member *later)
{
    const struct value *former = value_at(base, "x-skep");

    if (former->kind != VALUE_MAP || later->value->kind != VALUE_MAP)
        return;
    for (size_t i = 0; i < former->count; i++) {
        const struct member *m = &former->members[i];

        if (!merge_keeps_setting(m->key) && value_find(later->value, m->key) == NULL)
            compose_warn(c, later,
                         "this x-skep drops %s of %s:%u; repeat that key here, or confirm it with "
                         "\"x-skep: !override\"",
                         terminal_line(c->arena, m->key), m->at.file, m->at.line);
    }
}

void extension_warn_of_merge(struct compose *c, const struct value *base, const struct value *over)
{
    for (size_t i = 0; base->kind == VALUE_MAP && over->kind == VALUE_MAP && i < over->count; i++) {
        const struct member *m = &over->members[i];

        if (strcmp(m->key, "x-skep") == 0)
            warn_of_dropped(c, base, m);
        else if (m->value->kind == VALUE_MAP && strncmp(m->key, "x-", 2) != 0)
            extension_warn_of_merge(c, value_at(base, m->key), m->value);
    }
}
