#include "ctl/cli/target.h"

#include <string.h>

#include "ctl/client/contexts.h"
#include "ctl/client/hosts.h"
#include "ctl/client/tunnel.h"

static bool is_one_of(const struct ctl *c, const char *const *names)
{
    for (; c->cmd != NULL && *names != NULL; names++) {
        if (strcmp(c->cmd->name, *names) == 0)
            return true;
    }
    return false;
}

/* Tells whether the command changes whichever host answers it. */
static bool changes_own_host(const struct ctl *c)
{
    static const char *const always[] = { "swarm init",  "swarm join",   "swarm leave",
                                          "swarm renew", "swarm unlock", NULL };
    static const char *const with_self[] = { "node update", "node promote", "node demote",
                                             "node rm", NULL };

    for (int i = 0; is_one_of(c, with_self) && i < flags_arg_count(c->flags); i++) {
        if (strcmp(flags_arg(c->flags, i), "self") == 0)
            return true;
    }
    return is_one_of(c, always);
}

const char *ctl_context_name(struct ctl *c)
{
    const char *variable = getenv("SKEP_CONTEXT");

    if (flags_given(c->globals, "context"))
        return flags_string(c->globals, "context");
    /* A user who names a credential must not get the rights of a context instead. */
    if (flags_given(c->globals, "host") || flags_given(c->globals, "identity"))
        return CONTEXTS_DEFAULT;
    if (variable != NULL && variable[0] != '\0')
        return variable;
    return changes_own_host(c) ? CONTEXTS_DEFAULT : contexts_current(&c->arena);
}

static int apply_context(struct ctl *c, const char *name, struct client_options *o, struct err *e)
{
    struct saved_context s;

    if (flags_given(c->globals, "host") || flags_given(c->globals, "identity"))
        return err_set(e, ERR_INVALID,
                       "--context conflicts with --host, --identity, SKEP_HOST, SKEP_IDENTITY and "
                       "SKEP_CREDENTIAL; use only one way to name the cluster");
    int rc = contexts_load(&c->arena, name, &s, e);

    if (rc < 0)
        return rc;
    o->host = contexts_hosts_in_order(&c->arena, &s);
    o->any_manager = true;
    if (s.identity_dir[0] != '\0')
        o->identity_dir = s.identity_dir;
    return 0;
}

int ctl_target_find(struct ctl *c, struct client_options *ret, struct err *e)
{
    const char *name = ctl_context_name(c);
    struct client_options o = { .host = flags_string(c->globals, "host"),
                                .identity_dir = flags_string(c->globals, "identity"),
                                .timeout_ns = flags_duration(c->globals, "timeout") };

    o.any_manager = !hosts_is_socket(o.host) && strchr(o.host, ',') != NULL;
    int rc = strcmp(name, CONTEXTS_DEFAULT) != 0 ? apply_context(c, name, &o, e) : 0;

    if (rc == 0 && o.any_manager && changes_own_host(c))
        rc = client_refuse_any_manager(e);
    if (rc == 0)
        *ret = o;
    return rc;
}

int ctl_target_open(struct ctl *c, struct client_options *ret, struct err *e)
{
    const char *name = ctl_context_name(c); /* another command may change it during the login */
    struct strings hosts = { 0 };
    int rc = ctl_target_find(c, ret, e);

    if (rc == 0 && changes_own_host(c) && !flags_given(c->globals, "host") &&
        strcmp(contexts_current(&c->arena), CONTEXTS_DEFAULT) != 0)
        (void)fprintf(c->err, "This command acts on this host, not on the current context. For "
                              "another host, add --host ssh://USER@HOST.\n");
    if (rc < 0 || !hosts_is_ssh(ret->host))
        return rc;
    const struct id cluster = contexts_cluster(&c->arena, name);

    rc = hosts_parse(&c->arena, ret->host, &hosts, e);
    if (rc == 0 && c->tunnel == NULL)
        rc = tunnel_open(&c->arena, &hosts, cluster, &c->tunnel, e);
    if (rc < 0)
        return rc;
    if (!id_equal(&cluster, &c->tunnel->cluster))
        contexts_bind(&c->arena, name, c->tunnel->cluster);
    if (strcmp(c->tunnel->host, hosts.items[0]) != 0)
        contexts_prefer(&c->arena, name, c->tunnel->host);
    ret->name = c->tunnel->host;
    ret->host = c->tunnel->socket;
    return 0;
}
