/* Raises the cluster's feature level when all managers know the next one, and refuses changes that
 * need a higher level, naming the managers that are in the way. Managers send their version and
 * level with their Raft messages. */

#include "common/log.h"
#include "managerd/consensus/replica/internal.h"

size_t replica_levels(const struct replica *replica, struct level_member *ret)
{
    const struct raft_config *config = raft_node_config(replica->raft);

    for (uint32_t i = 0; i < config->member_count; i++) {
        const struct raft_member *member = &config->members[i];
        const Skep__Node *node = store_node(replica->store, member->node_id.s);
        const struct manager_contact *c = replica_last_contact(replica, member->raft_id);

        ret[i] = (struct level_member){
            .name = node != NULL && object_name(&node->base)[0] != '\0' ? object_name(&node->base)
                                                                        : member->address,
            .version = c->version,
            .level = c->level,
            .silent = !replica_hears(replica, member->raft_id),
        };
        if (member->raft_id == raft_node_id(replica->raft)) {
            ret[i].version = SKEP_VERSION;
            ret[i].level = store_known_level(replica->store);
        }
    }
    return config->member_count;
}

int replica_fit_level(const struct replica *replica, struct store_tx *tx, struct err *e)
{
    struct level_member members[RAFT_MEMBERS_MAX];
    struct err why = { 0 };
    int rc = store_tx_fit(tx, level_of_cluster(replica->store), &why);

    if (rc == 0)
        return 0;
    char reason[ERR_MESSAGE_BYTES_MAX / 2];

    level_explain(replica->store, members, replica_levels(replica, members), reason,
                  sizeof(reason));
    return err_set(e, (enum err_code)why.code, "%s: %s", why.message, reason);
}

static void on_raised(void *ctx, int rc, const struct err *e)
{
    struct replica *replica = ctx;

    replica->raise_in_flight = false;
    if (rc < 0)
        log_debug("level.raise", "error=\"%s\" next=\"tried again\"", err_message(e, rc));
}

void levels_follow(struct replica *replica)
{
    struct level_member members[RAFT_MEMBERS_MAX];

    if (replica->raise_in_flight || level_of_cluster(replica->store) == LEVEL_NEWEST)
        return;
    struct store_tx *tx = store_tx_new();

    if (level_raise(replica->store, members, replica_levels(replica, members), tx)) {
        replica->raise_in_flight = true;
        replica_propose(replica, tx, NULL, on_raised, replica);
    }
    store_tx_free(tx);
}
