/* Implements swarm unlock and unlock-key, for the key that encrypts managers' data on disk. */

#include "common/state_file/unlock_key.h"
#include "ctl/client/objects.h"
#include "ctl/cmd/cmd.h"
#include "ctl/cmd/swarm/swarm.h"
#include "ctl/ops/cluster.h"

int swarm_print_unlock_key(struct ctl *c)
{
    const char *key = "";
    struct err e = { 0 };
    int rc = unlock_key_get(ctl_context(c), &key, &e);

    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out,
                  "To unlock a swarm manager after it restarts, run the `ctl swarm unlock`\n"
                  "command and provide the following key:\n\n    %s\n\n"
                  "Remember to store this key in a password manager, since without it you\n"
                  "will not be able to restart the manager.\n",
                  key);
    return 0;
}

static int swarm_unlock_key(struct ctl *c)
{
    Skep__ClusterUpdateRequest body = SKEP__CLUSTER_UPDATE_REQUEST__INIT;
    bool quiet = flags_bool(c->flags, "quiet");
    Skep__Cluster *cluster = NULL;
    const char *key = "";
    struct err e = { 0 };
    int rc = 0;

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    if (flags_bool(c->flags, "rotate")) {
        body.rotate_unlock_key = true;
        rc = cluster_update(ctl_context(c), &body, &cluster, &e);
        if (rc < 0)
            return ctl_error(c, rc, &e);
        if (!quiet)
            (void)fprintf(c->out, "Successfully rotated manager unlock key.\n\n");
    }
    if (!quiet)
        return swarm_print_unlock_key(c);
    rc = unlock_key_get(ctl_context(c), &key, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    (void)fprintf(c->out, "%s\n", key);
    return 0;
}

static int swarm_unlock(struct ctl *c)
{
    char key[2 * UNLOCK_KEY_CHARS] = ""; /* what is too long is told so by the manager */
    Skep__SwarmUnlockRequest body = SKEP__SWARM_UNLOCK_REQUEST__INIT;
    Skep__InfoResponse *info = NULL;
    struct err e = { 0 };
    int rc;

    if (ctl_client(c) == NULL)
        return CMD_EXIT_FAILED;
    rc = manager_info(ctl_context(c), &info, &e);
    if (rc < 0)
        return ctl_error(c, rc, &e);
    if (info->state == SKEP__INFO_RESPONSE__STATE__INACTIVE)
        return ctl_fail(c, "this node is not part of a swarm");
    /* ERROR: without a valid identity it does not get as far as to ask for the key. */
    if (info->state != SKEP__INFO_RESPONSE__STATE__LOCKED &&
        info->state != SKEP__INFO_RESPONSE__STATE__ERROR)
        return ctl_fail(c, "swarm is not locked");
    if (!read_secret_line(c, "Enter unlock key: ", key, sizeof(key)))
        return ctl_fail(c, "no unlock key on standard input");
    body.key = key;
    rc = context_send(ctl_context(c), METHOD(SWARM_UNLOCK), &body.base, NULL, &e);
    mem_wipe(key, sizeof(key));
    return rc < 0 ? ctl_error(c, rc, &e) : 0;
}

/* clang-format off */
const struct cmd command_swarm_unlock = {
    .name = "swarm unlock", .run = swarm_unlock,
    .summary = "Unlock the manager of this host",
    .details = "Reads the key from standard input. With autolock on, the log and snapshots of every manager are "
               "sealed under a key that is on no disk, so a manager that was restarted takes no part until it gets "
               "it. Containers run on all the while.",
};

const struct cmd command_swarm_unlock_key = {
    .name = "swarm unlock-key", .run = swarm_unlock_key,
    .summary = "Show or rotate the key that unlocks managers",
    .details = "A manager that is down while the key is rotated still needs the one before.",
    OPTIONS(BOOL("quiet", 'q', "Only display the key"),
            BOOL("rotate", 0, "Rotate the unlock key, and the managers' data keys with it")),
};
/* clang-format on */
