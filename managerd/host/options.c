#include "managerd/host/options.h"

#include "common/identity/identity.h"
#include "managerd/consensus/address.h"

static int check_address(const char *name, const char *text, struct err *e)
{
    char host[MANAGER_ADDRESS_MAX];
    unsigned port = 0;
    int rc = text[0] != '\0' ? address_split(text, host, &port, e) : 0;

    return rc < 0 ? err_wrap(e, rc, "--%s", name) : 0;
}

static int blame(const char *name, int rc, const char **ret_name)
{
    *ret_name = name;
    return rc;
}

int manager_options_check(const struct manager_options *o, const char **ret_name, struct err *e)
{
    int rc = check_address("listen", o->listen, e);

    if (rc < 0)
        return blame("listen", rc, ret_name);
    rc = check_address("advertise", o->advertise, e);
    if (rc < 0)
        return blame("advertise", rc, ret_name);
    if (o->init && o->join.count > 0)
        return blame(
            "init",
            err_set(e, ERR_INVALID, "--init makes a cluster, --join joins one: give one of them"),
            ret_name);
    if (o->join.count > 0 && o->join.token[0] == '\0' && identity_stamp(o->state_dir) == 0)
        return blame("join", err_set(e, ERR_INVALID, "--join needs --token or --token-file"),
                     ret_name);
    if (o->heartbeat_ms == 0)
        return blame("raft-heartbeat",
                     err_set(e, ERR_INVALID, "--raft-heartbeat must be at least 1ms"), ret_name);
    if (o->election_ms < 2 * o->heartbeat_ms)
        return blame("raft-election",
                     err_set(e, ERR_INVALID,
                             "--raft-election must be at least twice --raft-heartbeat (%ums)",
                             o->heartbeat_ms),
                     ret_name);
    return 0;
}
