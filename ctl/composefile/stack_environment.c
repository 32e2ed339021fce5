/* Builds a service's variables from its env_file, then `environment`; a name without a value gets
 * the client's value. Each Compose file is resolved before merging, so the later file wins
 * entirely. */
#include <string.h>

#include "ctl/composefile/schema.h"

/* Setting a variable searches those before it. This many steps allow 10 000 services with 100
 * variables from files, or three with the most that a service may have. */
enum { VARIABLE_COST_MAX = 250000000 };

/* Sets a variable from "NAME=value", or from "NAME" when it has no value anywhere. */
static void set_variable(struct compose *c, struct value *to, const char *text,
                         const struct member *like)
{
    const char *equals = strchr(text, '=');
    size_t size = equals != NULL ? (size_t)(equals - text) : strlen(text);
    struct member m = { .key = arena_printf(c->arena, "%.*s", (int)size, text),
                        .value = equals != NULL ? value_text(c->arena, equals + 1)
                                                : value_new(c->arena, VALUE_NULL),
                        .at = like->at };

    value_set(c->arena, to, &m);
}

static int add_file(struct compose *c, const struct member *path, struct value *to, struct err *e)
{
    struct strings env = { 0 };
    const char *text;
    int rc = parse_check_memory(c->arena, e);

    if (rc == 0)
        rc = c->read_file(c->arena, path->value->text, &text, e);
    if (rc == 0)
        rc = err_wrap(e, parse_env_file(c->arena, text, c->variables.get, &env, e), "env file %s",
                      path->value->text);
    c->variable_cost += env.count * (env.count + to->count);
    if (rc == 0 && c->variable_cost > VARIABLE_COST_MAX)
        rc =
            err_set(e, ERR_TOO_BIG,
                    "the services' env files have too many variables together; split the stack up");
    for (size_t i = 0; rc == 0 && i < env.count; i++)
        set_variable(c, to, env.items[i], path);
    return rc;
}

static void add_variable(struct compose *c, const struct member *m, struct value *to)
{
    const char *value = m->value->kind == VALUE_NULL ? c->variables.get(m->key) : NULL;
    struct member set = *m;

    if (value != NULL)
        set.value = value_text(c->arena, value);
    value_set(c->arena, to, &set);
}

int compose_environment(struct compose *c, const struct member *service, const struct value **ret,
                        struct err *e)
{
    const struct member *file = value_find(service->value, "env_file");
    const struct member *own = value_find(service->value, "environment");
    struct value *to = value_new(c->arena, VALUE_MAP);
    struct value *resolved = value_new(c->arena, VALUE_MAP);

    *ret = service->value;
    if (file == NULL && own == NULL)
        return 0;
    for (size_t i = 0; file != NULL && i < file->value->count; i++) {
        const struct member *path = &file->value->members[i];
        int rc = add_file(c, path, to, e);

        if (rc < 0)
            return compose_blame(path, arena_printf(c->arena, "services.%s.env_file", service->key),
                                 rc, e);
    }
    for (size_t i = 0; own != NULL && i < own->value->count; i++) {
        add_variable(c, &own->value->members[i], to);
        if (parse_check_memory(c->arena, e) < 0)
            return compose_blame(own, "", -ERR_TOO_BIG, e);
    }
    for (size_t i = 0; i < service->value->count; i++) {
        struct member m = service->value->members[i];

        if (&service->value->members[i] == (own != NULL ? own : file))
            m = (struct member){ .key = "environment", .value = to, .at = m.at };
        if (strcmp(m.key, "env_file") != 0)
            value_add(c->arena, resolved, &m);
    }
    *ret = resolved;
    return 0;
}
