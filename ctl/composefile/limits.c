/* Moves the limits that Compose files put directly in a service, such as mem_limit, to
 * deploy.resources, where a stack file has them. */
#include <string.h>

#include "ctl/composefile/reader.h"

/* DEVIATION: docker stack refuses these. */
const struct limit_key limit_keys[] = {
    { "cpus", "deploy.resources.limits.cpus" },
    { "mem_limit", "deploy.resources.limits.memory" },
    { "pids_limit", "deploy.resources.limits.pids" },
    { "mem_reservation", "deploy.resources.reservations.memory" },
    { NULL, NULL },
};

/* Sets the value at a path such as "deploy.resources.limits.cpus" to m's. */
static void put_at(struct arena *a, struct value *to, const char *path, const struct member *m)
{
    char *rest = arena_strdup(a, path);
    const char *key = strsep(&rest, ".");

    for (; rest != NULL; key = strsep(&rest, "."))
        to = value_open_key(a, to, key, m);
    value_set(a, to, &(struct member){ .key = key, .value = m->value, .at = m->at });
}

const struct value *compose_move_limits(struct compose *c, const struct value *service)
{
    struct value *to = value_copy(c->arena, service);

    for (const struct limit_key *limit = limit_keys; limit->key != NULL; limit++) {
        const struct member *m = value_find(service, limit->key);
        const struct value *there = value_at_path(c->arena, to, limit->path);

        value_remove(to, limit->key);
        if (m == NULL || m->value->kind == VALUE_NULL)
            continue;
        if (there->kind == VALUE_NULL)
            put_at(c->arena, to, limit->path, m);
        else if (strcmp(there->text, m->value->text) != 0)
            compose_warn(c, m, "%s has no effect: %s is set too", limit->key, limit->path);
    }
    return to;
}
