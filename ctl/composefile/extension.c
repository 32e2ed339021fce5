#include "ctl/composefile/extension.h"

#include <string.h>

#include "common/alike.h"
#include "ctl/show/terminal.h"

static const struct {
    const char *key, *flag;
} keys[] = {
    { "volume_policy", "volume-policy" },
    { "volume_standby", "volume-standby" },
    { "volume_failover_after", "volume-failover-after" },
    { "stop_after_disconnect", "stop-after-disconnect" },
    { "rebalance", "rebalance" },
    { "on_unhealthy", "on-unhealthy" },
    { "ready_cmd", "ready-cmd" },
    { "ready_http", "ready-http" },
    { "ready_tcp", "ready-tcp" },
    { "ready_interval", "ready-interval" },
    { "ready_timeout", "ready-timeout" },
    { "ready_retries", "ready-retries" },
    { "update_canary", "update-canary" },
    { "update_progress_deadline", "update-progress-deadline" },
    { "rollback_progress_deadline", "rollback-progress-deadline" },
    { "constraints", "constraint" },
    { "soft_constraints", "soft-constraint" },
    { "strategy", "strategy" },
    { "affinities", "affinity" },
    { "schedule", "schedule" },
    { "schedule_timezone", "schedule-timezone" },
    { "schedule_overlap", "schedule-overlap" },
    { "schedule_missed", "schedule-missed" },
    { "schedule_deadline", "schedule-deadline" },
    { "schedule_history", "schedule-history" },
};

const char *extension_flag(const char *key)
{
    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        if (strcmp(keys[i].key, key) == 0)
            return keys[i].flag;
    }
    return NULL;
}

static bool takes_list(const char *key)
{
    static const char *const list_keys[] = { "constraints", "soft_constraints", "affinities" };

    for (size_t i = 0; i < ARRAY_LEN(list_keys); i++) {
        if (strcmp(list_keys[i], key) == 0)
            return true;
    }
    return false;
}

bool extension_is_list(const struct member *setting)
{
    /* A list whose entries are all commented out is null. */
    return (setting->value->kind == VALUE_LIST || setting->value->kind == VALUE_NULL) &&
           takes_list(setting->key);
}

const char *extension_misshapen(const struct member *setting)
{
    const struct value *v = setting->value;
    bool fits = v->kind == VALUE_TEXT || extension_is_list(setting);

    for (size_t i = 0; fits && v->kind == VALUE_LIST && i < v->count; i++)
        fits = v->members[i].value->kind == VALUE_TEXT;
    if (fits)
        return NULL;
    return takes_list(setting->key) ? "must be a list of strings" : "must be a single value";
}

const char *extension_unknown(struct arena *a, const char *key)
{
    struct alike alike = { .typed = key, .size = strlen(key) };

    for (size_t i = 0; i < ARRAY_LEN(keys); i++)
        alike_try(&alike, keys[i].key);
    for (size_t i = 0; i < ARRAY_LEN(keys); i++) {
        if (strcmp(keys[i].flag, key) == 0) /* the option's name, such as affinity */
            alike.best = keys[i].key;
    }
    if (alike.best != NULL)
        return arena_printf(a, "unknown key \"%.60s\"; did you mean \"%s\"?", key, alike.best);
    return arena_printf(
        a, "unknown key \"%.60s\"; docs/reference/compose-keys.md lists the keys of x-skep", key);
}

/* Release 0.2.0 ignores x-skep like every extension, and its files must still deploy. */
static int ignore(struct options *o, const char *where, const char *why)
{
    (void)fprintf(o->ctl->err, "Ignoring %s: %s\n", where, terminal_line(&o->ctl->arena, why));
    return 0;
}

static int put_list(struct options *o, struct origin option, struct err *e)
{
    const struct value *list = option.from->value;
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < list->count; i++) {
        option.from = &list->members[i];
        option.text = option.from->value->text;
        rc = options_put(o, &option, e);
    }
    return rc;
}

int extension_put(struct options *o, const struct value *service, const char *where, struct err *e)
{
    struct arena *a = &o->ctl->arena;
    const struct member *m = value_find(service, "x-skep");
    int rc = 0;

    if (m == NULL || m->value->kind == VALUE_NULL)
        return 0;
    where = arena_printf(a, "%s.x-skep", where);
    if (m->value->kind != VALUE_MAP)
        return ignore(o, where, "it is not a mapping");
    for (size_t i = 0; rc == 0 && i < m->value->count; i++) {
        const struct member *setting = &m->value->members[i];
        const struct origin option = { .flag = extension_flag(setting->key),
                                       .text = setting->value->text,
                                       .where = arena_printf(a, "%s.%s", where, setting->key),
                                       .from = setting };

        if (option.flag == NULL)
            rc = ignore(o, arena_printf(a, "a key of %s", where),
                        extension_unknown(a, setting->key));
        else if (extension_misshapen(setting) != NULL)
            rc = compose_refuse(setting, option.where, e, "%s", extension_misshapen(setting));
        else if (extension_is_list(setting))
            rc = put_list(o, option, e);
        else
            rc = options_put(o, &option, e);
    }
    return rc;
}
