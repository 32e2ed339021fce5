/* Moves the limits that Compose files put directly in a service, such as mem_limit, to
 * deploy.resources, where a stack file has them. */
#include <string.h>

#include "ctl/composefile/merge.h"

/* Returns nested mappings that hold m's value at a path such as "deploy.resources.limits.cpus". */
static const struct value *nest(struct arena *a, const char *path, const struct member *m)
{
    char *keys = arena_strdup(a, path);
    const struct value *inner = m->value;

    for (bool outermost = false; !outermost;) {
        char *dot = strrchr(keys, '.');
        struct value *outer = value_new(a, VALUE_MAP);

        outermost = dot == NULL;
        value_add(
            a, outer,
            &(struct member){ .key = outermost ? keys : dot + 1, .value = inner, .at = m->at });
        if (!outermost)
            *dot = '\0';
        inner = outer;
    }
    return inner;
}

static const struct value *find(struct arena *a, const struct value *v, const char *path)
{
    char *rest = arena_strdup(a, path);

    while (v != NULL && rest != NULL)
        v = value_get(v, strsep(&rest, "."));
    return v;
}

const struct value *compose_move_limits(struct compose *c, const struct value *service)
{
    const struct key *keys = schema_find(schema_root(), "services")->keys;
    const struct value *result = service;

    for (const struct key *key = keys; key->name != NULL; key++) {
        const struct member *m = key->moves_to != NULL ? value_find(service, key->name) : NULL;

        if (m == NULL)
            continue;
        const struct value *there = find(c->arena, result, key->moves_to);

        result = value_without(c->arena, result, key->name);
        if (m->value->kind == VALUE_NULL)
            continue;
        if (there == NULL)
            result = merge_records(c->arena, keys, result, nest(c->arena, key->moves_to, m));
        else if (strcmp(there->text, m->value->text) != 0)
            compose_note(c, &c->warnings,
                         arena_printf(c->arena, "%s:%u: %s has no effect: %s is set too",
                                      m->at.file, m->at.line, key->name, key->moves_to));
    }
    return result;
}
