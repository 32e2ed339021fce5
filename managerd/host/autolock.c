/* Implements autolock: encrypts the data keys of this manager's disk with the cluster's unlock key,
 * and lets a manager with a locked disk wait for `ctl swarm unlock` (MEMBERSHIP_LOCKED). The key is
 * in the replicated store, which itself is only on encrypted disks. Each change of the key has a
 * number, by which a manager knows whether its disk has the current one.
 *
 * DEVIATION from Swarm, which encrypts the node's TLS key as well: here agentd needs that key while
 * the manager is locked. A node whose disk was stolen has to be removed. */
#include <stdlib.h>
#include <string.h>

#include "common/log.h"
#include "common/state_file/unlock_key.h"
#include "managerd/consensus/disk/keyring.h"
#include "managerd/host/internal.h"
#include "proto/control.pb-c.h"

struct key_change {
    struct host *host;
    bool locked;
    uint8_t key[UNLOCK_KEY_BYTES];
};

static void on_keys_changed(void *ctx, int rc, uint64_t index)
{
    struct key_change *k = ctx;
    struct host *host = k->host;

    (void)index; /* a change of keys is no log entry */
    host->keys_in_flight = false;
    if (rc == 0) {
        host->has_unlock_key = k->locked;
        memcpy(host->unlock_key, k->key, sizeof(k->key));
        log_info("autolock.keys", "locked=%s", k->locked ? "yes" : "no");
    } else if (rc != -ERR_CANCELED) {
        log_warn("autolock.keys", "error=\"%s\" next=\"tried again\"", err_str(rc));
    }
    explicit_bzero(k, sizeof(*k));
    free(k);
    if (rc == 0)
        autolock_follow(host); /* the store's key may have changed meanwhile */
}

void autolock_follow(struct host *host)
{
    const Skep__Cluster *cluster = store_cluster(replica_store(host->replica));

    if (cluster == NULL || replica_raft(host->replica) == NULL || host->keys_in_flight ||
        cluster->unlock_key_version <= raft_node_unlock_version(replica_raft(host->replica)))
        return;
    struct key_change *k = xcalloc(1, sizeof(*k));

    k->host = host;
    k->locked = cluster->unlock_key.len == sizeof(k->key);
    if (k->locked)
        memcpy(k->key, cluster->unlock_key.data, sizeof(k->key));
    struct raft_node_keys keys = { .unlock_key = k->locked ? k->key : NULL,
                                   .unlock_key_version = cluster->unlock_key_version };

    host->keys_in_flight = true;
    raft_node_change_keys(replica_raft(host->replica), &keys, on_keys_changed, k);
}

/* Checks the unlock key of a manager without a valid identity, which cannot start.
 * --force-new-cluster uses the key later, to issue a new identity from the disk. */
static int keep_key(const struct host *host, struct err *e)
{
    struct disk_options o = { .path = host->raft_dir, .read_only = true };
    struct keyring_options k = { .unlock_key = host->unlock_key };
    struct keyring *keyring = NULL;
    struct disk *disk = NULL;
    int rc = disk_open(&o, &disk, e);

    if (rc == 0)
        rc = keyring_load(disk, &k, &keyring, e);
    if (rc == 0 && !keyring_locked(keyring))
        rc = err_set(e, ERR_PRECONDITION, "swarm is not locked");
    keyring_free(keyring);
    disk_close(disk);
    return rc;
}

void host_unlock_call(struct host *host, struct incoming *in)
{
    const Skep__SwarmUnlockRequest *req = (const Skep__SwarmUnlockRequest *)in->request;
    struct err e = { 0 };
    int rc = 0;

    bool waits = host_check_identity(host, NULL) < 0;

    if (host->identity == NULL && !waits)
        rc = err_set(&e, ERR_PRECONDITION, "this node is not part of a swarm");
    else if (host->membership.phase != MEMBERSHIP_LOCKED && !waits)
        rc = err_set(&e, ERR_PRECONDITION, "swarm is not locked");
    else
        rc = unlock_key_parse(req->key, host->unlock_key, &e);
    if (rc == 0) {
        host->has_unlock_key = true;
        rc = waits ? keep_key(host, &e) : host_activate(host, RAFT_NODE_EXISTING, &e);
        host->has_unlock_key = rc == 0;
    }
    if (rc == -ERR_PERMISSION)
        (void)err_set(&e, ERR_PERMISSION,
                      "swarm could not be unlocked: invalid key provided. A manager that was down "
                      "when the key was rotated still has the key before it");
    if (rc < 0) {
        incoming_fail(in, rc, &e);
        return;
    }
    log_info("autolock.unlocked", "directory=%s", host->raft_dir);
    incoming_reply(in, NULL);
}
