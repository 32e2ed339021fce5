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
#include "common/recovery/unlock_key.h"
#include "managerd/calls/calls.h"
#include "managerd/host/host.h"
#include "managerd/io/keyring.h"
#include "proto/control.pb-c.h"

struct key_change {
    struct manager *manager;
    bool locked;
    uint8_t key[UNLOCK_KEY_BYTES];
};

static void on_keys_changed(void *ctx, int rc, uint64_t index)
{
    struct key_change *k = ctx;
    struct manager *m = k->manager;

    (void)index; /* a change of keys is no log entry */
    m->host->keys_in_flight = false;
    if (rc == 0) {
        m->has_unlock_key = k->locked;
        memcpy(m->unlock_key, k->key, sizeof(k->key));
        log_info("autolock.keys", "locked=%s", k->locked ? "yes" : "no");
    } else if (rc != -ERR_CANCELED) {
        log_warn("autolock.keys", "error=\"%s\" next=\"tried again\"", err_str(rc));
    }
    explicit_bzero(k, sizeof(*k));
    free(k);
    if (rc == 0)
        autolock_follow(m); /* the store's key may have changed meanwhile */
}

void autolock_follow(struct manager *m)
{
    const Skep__Cluster *cluster = store_cluster(m->store);

    if (cluster == NULL || m->raft == NULL || m->host->keys_in_flight ||
        cluster->unlock_key_version <= raft_node_unlock_version(m->raft))
        return;
    struct key_change *k = xcalloc(1, sizeof(*k));

    k->manager = m;
    k->locked = cluster->unlock_key.len == sizeof(k->key);
    if (k->locked)
        memcpy(k->key, cluster->unlock_key.data, sizeof(k->key));
    struct raft_node_keys keys = { .unlock_key = k->locked ? k->key : NULL,
                                   .unlock_key_version = cluster->unlock_key_version };

    m->host->keys_in_flight = true;
    raft_node_change_keys(m->raft, &keys, on_keys_changed, k);
}

/* Checks the unlock key of a manager without a valid identity, which cannot start.
 * --force-new-cluster uses the key later, to issue a new identity from the disk. */
static int keep_key(const struct manager *m, struct err *e)
{
    struct disk_options o = { .path = m->raft_dir, .read_only = true };
    struct keyring_options k = { .unlock_key = m->unlock_key };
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

void swarm_unlock_call(struct incoming *in)
{
    struct manager *m = in->manager;
    const Skep__SwarmUnlockRequest *req = (const Skep__SwarmUnlockRequest *)in->request;
    struct err e = { 0 };
    int rc = 0;

    bool waits = host_check_identity(m, NULL) < 0;

    if (m->identity == NULL && !waits)
        rc = err_set(&e, ERR_PRECONDITION, "this node is not part of a swarm");
    else if (m->membership.phase != MEMBERSHIP_LOCKED && !waits)
        rc = err_set(&e, ERR_PRECONDITION, "swarm is not locked");
    else
        rc = unlock_key_parse(req->key, m->unlock_key, &e);
    if (rc == 0) {
        m->has_unlock_key = true;
        rc = waits ? keep_key(m, &e) : host_activate(m, RAFT_NODE_EXISTING, &e);
        m->has_unlock_key = rc == 0;
    }
    if (rc == -ERR_PERMISSION)
        (void)err_set(&e, ERR_PERMISSION,
                      "swarm could not be unlocked: invalid key provided. A manager that was down "
                      "when the key was rotated still has the key before it");
    if (rc < 0) {
        incoming_fail(in, rc, &e);
        return;
    }
    log_info("autolock.unlocked", "directory=%s", m->raft_dir);
    incoming_reply(in, NULL);
}
