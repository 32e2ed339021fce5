/* Implements `stack config`: prints what `stack deploy` would deploy, as a Compose file that docker
 * also accepts. */
#include <string.h>

#include "ctl/composefile/reader.h"
#include "ctl/composefile/stack.h"
#include "ctl/cmd/cmd.h"

/* Returns a port in the short form "[ADDRESS]:PUBLISHED:TARGET/PROTOCOL", because docker's long
 * form has no address. Returns NULL when the port has no address or does not fit the short form. */
static const struct value *short_port_text(struct arena *a, const struct value *port)
{
    const char *address = value_get_text(port, "host_ip");
    const char *protocol = value_get_text(port, "protocol");
    bool v6 = strchr(address, ':') != NULL;

    if (address[0] == '\0' || strcmp(value_get_text(port, "mode"), "host") == 0 ||
        value_get(port, "name") != NULL)
        return NULL;
    return value_text(a, arena_printf(a, "%s%s%s:%s:%s/%s", v6 ? "[" : "", address, v6 ? "]" : "",
                                      value_get_text(port, "published"),
                                      value_get_text(port, "target"),
                                      protocol[0] != '\0' ? protocol : "tcp"));
}

/* Replaces a key's value with a copy that may be modified, and returns the copy; NULL when the key
 * is missing. */
static struct value *open_member(struct arena *a, struct value *of, const char *key)
{
    const struct member *m = value_find(of, key);
    struct value *copy;

    if (m == NULL || m->value->kind == VALUE_NULL)
        return NULL;
    copy = value_copy(a, m->value);
    of->members[m - of->members].value = copy;
    return copy;
}

static void shorten_ports(struct arena *a, struct value *root)
{
    struct value *services = open_member(a, root, "services");

    for (size_t i = 0; services != NULL && i < services->count; i++) {
        struct value *service = value_copy(a, services->members[i].value);
        struct value *ports = open_member(a, service, "ports");

        services->members[i].value = service;
        for (size_t k = 0; ports != NULL && k < ports->count; k++) {
            const struct value *text = short_port_text(a, ports->members[k].value);

            if (text != NULL)
                ports->members[k].value = text;
        }
    }
}

/* Raises the file's version to 3.8: older versions lack keys of the normal form, such as the `name`
 * of external objects. */
static void raise_version(struct arena *a, struct value *root)
{
    const struct member *m = value_find(root, "version");

    if (m != NULL && strncmp(m->value->text, "3.", 2) == 0 && strlen(m->value->text) <= 3 &&
        m->value->text[2] < '8')
        root->members[m - root->members].value = value_text(a, "3.8");
}

static int stack_config(struct ctl *c)
{
    bool verbatim = flags_bool(c->flags, "skip-interpolation");
    struct stack_plan plan = { .stack = { .ctl = c, .name = "STACK" }, .dry = true };
    struct err e = { 0 };
    struct value *root;
    int rc = verbatim ? stack_read(c, true, &plan.stack.file, &e) : stack_plan(&plan, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    root = value_copy(&c->arena, plan.stack.file);
    shorten_ports(&c->arena, root);
    raise_version(&c->arena, root);
    for (size_t i = 0; i < root->count && !verbatim; i++) /* extensions were not interpolated */
        if (strncmp(root->members[i].key, "x-", 2) != 0)
            root->members[i].value = interpolate_escape(&c->arena, root->members[i].value);
    rc = value_print(root, c->out, &e);
    return rc < 0 ? ctl_error(c, rc, &e) : 0;
}

/* clang-format off */
const struct cmd command_stack_config = {
    .name = "stack config", .run = stack_config,
    .summary = "Output the final config file, after doing merges and interpolations",
    .details = "Prints what `stack deploy` would do, with the variables of env_file and of the client filled in, and "
               "refuses what it refuses. Docker takes the output too. No manager is asked; a missing file of a secret "
               "or config is only told.",
    OPTIONS(FLAG_COMPOSE,
            BOOL("skip-interpolation", 0, "Leave variables as they are written")),
};
/* clang-format on */
