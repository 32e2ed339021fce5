/* Implements the commands of `ctl context`. None of them contacts a host. */
#include "ctl/cmd/cmd.h"

#include <errno.h>
#include <string.h>

#include "ctl/cli/target.h"
#include "ctl/client/contexts.h"
#include "ctl/client/hosts.h"
#include "ctl/cmd/cluster/provision.h"
#include "ctl/show/output.h"

static const struct column columns[] = {
    { "ID", "ID" },       { "Name", "NAME" },   { "Current", "CURRENT" },
    { "Hosts", "HOSTS" }, { "Error", "ERROR" }, { 0 },
};
static const struct listing listing = {
    .columns = columns,
    .table = "{{.Name}}\t{{.Current}}\t{{.Hosts}}\t{{.Error}}",
    .raw = "name: {{.Name}}\ncurrent: {{.Current}}\nhosts: {{.Hosts}}\nerror: {{.Error}}\n",
};

static int load(struct ctl *c, const char *name, struct saved_context *ret, struct err *e)
{
    if (strcmp(name, CONTEXTS_DEFAULT) != 0)
        return contexts_load(&c->arena, name, ret, e);
    *ret = (struct saved_context){ .name = name, .identity_dir = "" };
    strings_add(&c->arena, &ret->hosts, flags_string(c->globals, "host"));
    return 0;
}

static int context_create(struct ctl *c)
{
    struct saved_context s = { .name = flags_arg(c->flags, 0) }, former;
    const char *given = flags_string(c->globals, "identity");
    CLEANUP_FREE char *identity = NULL;
    struct err e = { 0 };

    if (!flags_bool(c->flags, "force") && contexts_load(&c->arena, s.name, &former, NULL) == 0)
        return ctl_fail(c, "context \"%s\" already exists; --force replaces its hosts", s.name);
    if (flags_given(c->globals, "identity")) {
        identity = realpath(given, NULL);
        if (identity == NULL)
            return ctl_fail(c, "--identity %s: %s", given, strerror(errno));
        s.identity_dir = identity;
    }
    for (int i = 1; i < flags_arg_count(c->flags); i++) {
        const char *host = flags_arg(c->flags, i);

        if (identity == NULL && strstr(host, "://") == NULL)
            host = arena_printf(&c->arena, "ssh://%s", host);
        strings_add(&c->arena, &s.hosts, host);
    }
    if (identity != NULL && hosts_is_ssh(flags_arg(c->flags, 1)))
        return ctl_fail(c,
                        "SSH uses no --identity; leave it out, or write the hosts as HOST[:PORT]");
    int rc = contexts_save(&c->arena, &s, &e);

    if (rc == 0)
        rc = provision_forget_hosts(c, s.name, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "%s\n", s.name);
    return 0;
}

static int context_ls(struct ctl *c)
{
    struct strings names = contexts_list(&c->arena);
    const char *current = ctl_context_name(c);
    json_t *rows = json_array();

    strings_add(&c->arena, &names, CONTEXTS_DEFAULT);
    strings_sort(&names);
    for (size_t i = 0; i < names.count; i++) {
        const char *name = names.items[i];
        struct saved_context s = { 0 };
        struct err e = { 0 };
        const char *error = load(c, name, &s, &e) < 0 ? e.message : "";

        (void)json_array_append_new(rows, json_pack("{ss ss sb ss ss}", "ID", name, "Name", name,
                                                    "Current", strcmp(name, current) == 0, "Hosts",
                                                    strings_join(&c->arena, &s.hosts, ","), "Error",
                                                    error));
    }
    return output_rows(c, &listing, rows);
}

static int context_inspect(struct ctl *c)
{
    const char *name = flags_arg_count(c->flags) > 0 ? flags_arg(c->flags, 0) : ctl_context_name(c);
    struct saved_context s;
    struct err e = { 0 };
    int rc = load(c, name, &s, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    json_t *hosts = json_array();

    for (size_t i = 0; i < s.hosts.count; i++)
        (void)json_array_append_new(hosts, json_string(s.hosts.items[i]));
    return output_objects(
        c, json_pack("[{ss so ss}]", "Name", name, "Hosts", hosts, "Identity", s.identity_dir));
}

static int context_use(struct ctl *c)
{
    const char *name = flags_arg(c->flags, 0);
    struct err e = { 0 };
    int rc = contexts_use(&c->arena, name, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "%s\n", name);
    if (strcmp(ctl_context_name(c), name) != 0)
        (void)fprintf(c->err, "Warning: SKEP_HOST, SKEP_IDENTITY, SKEP_CREDENTIAL or SKEP_CONTEXT "
                              "is set, and overrides the current context.\n");
    return 0;
}

static int context_rm(struct ctl *c)
{
    int status = 0;

    for (int i = 0; i < flags_arg_count(c->flags); i++) {
        const char *name = flags_arg(c->flags, i);
        struct err e = { 0 };

        if (!flags_bool(c->flags, "force") && strcmp(name, CONTEXTS_DEFAULT) != 0 &&
            strcmp(name, contexts_current(&c->arena)) == 0)
            status = ctl_fail(c, "context \"%s\" is in use; --force removes it anyway", name);
        else if (contexts_remove(&c->arena, name, &e) < 0)
            status = ctl_error(c, -e.code, &e);
        else
            (void)fprintf(c->out, "%s\n", name);
    }
    return status;
}

/* clang-format off */
const struct cmd command_context_create = {
    .name = "context create", .run = context_create, ARGS(2, CMD_ARGS_ANY, "NAME HOST [HOST...]"),
    .summary = "Save the managers of a cluster under a name",
    .details = "A host is [USER@]HOST[:PORT] or an alias of ~/.ssh/config, and is reached with ssh. With --identity DIR, "
               "it is a manager's HOST[:PORT], and is reached with that credential. Name all managers, so that "
               "commands work while one of them is down.",
    OPTIONS(BOOL("force", 'f', "Replace the hosts of an existing context")),
};

const struct cmd command_context_ls = {
    .name = "context ls", .alias = "context list", .run = context_ls,
    .summary = "List contexts",
    OPTIONS(FLAG_FORMAT(""), BOOL("quiet", 'q', "Only show context names")),
};

const struct cmd command_context_inspect = {
    .name = "context inspect", .run = context_inspect, ARGS(0, 1, "[NAME]"),
    .summary = "Display a context, by default the current one",
    OPTIONS(FLAG_INSPECT_FORMAT),
};

const struct cmd command_context_use = {
    .name = "context use", .run = context_use, ARGS(1, 1, "NAME"),
    .summary = "Set the current context",
    .details = "The context \"default\" stands for the managerd of this host. swarm init, join, leave, renew and unlock "
               "change one host, and so they ignore the current context.",
};

const struct cmd command_context_rm = {
    .name = "context rm", .alias = "context remove", .run = context_rm, ARGS(1, CMD_ARGS_ANY, "NAME [NAME...]"),
    .summary = "Remove one or more contexts",
    .details = "The context's inventory is removed too. The cluster does not change.",
    OPTIONS(BOOL("force", 'f', "Also remove the current context")),
};
/* clang-format on */
