/* Makes Raft's configuration and the nodes' roles follow the store. Asks managerd/consensus/core on
 * a timer, with one change and one transaction in flight. */
#include <string.h>

#include "common/hash.h"
#include "common/log.h"
#include "managerd/consensus/core/roles.h"
#include "managerd/consensus/replica/internal.h"

enum {
    MEMBERS_INTERVAL_MS = 250,
    TELL_MS_MAX = 10 * 1000, /* then a promotion goes on without agents that do not answer */
};

static bool are_agents_told(const struct replica *replica)
{
    for (size_t i = 0; i < replica->core_count; i++) {
        const struct core_slot *slot = &replica->cores[i];

        if (slot->kind->has_told_managers != NULL && !slot->kind->has_told_managers(slot->core))
            return false;
    }
    return true;
}

static void on_member_changed(void *ctx, int rc, uint64_t index)
{
    struct replica *replica = ctx;

    (void)index; /* on_config() acts on the change */
    replica->member_change_in_flight = false;
    if (rc < 0)
        log_debug("members.change", "error=\"%s\" next=\"tried again\"", err_str(rc));
}

static void on_roles_applied(void *ctx, int rc, const struct err *e)
{
    struct replica *replica = ctx;

    replica->member_tx_in_flight = false;
    if (rc < 0)
        log_debug("members.roles", "error=\"%s\" next=\"tried again\"", err_message(e, rc));
}

/* Writes a moved manager's new address into Raft's configuration, from which the other managers and
 * agents learn it. */
static void change_address(struct replica *replica, const struct roles_view *view)
{
    struct raft_ev_config_change change = { .change = RAFT_CHANGE_ADDRESS };

    for (uint32_t i = 0; i < view->config->member_count; i++) {
        const struct raft_member *member = &view->config->members[i];

        change.raft_id = member->raft_id;
        change.address = member->raft_id == view->self ? replica->advertise
                                                       : replica_member_address(replica, member);
        if (strcmp(change.address, member->address) == 0)
            continue;
        log_info("members.address", "node=%s from=%s to=%s", member->node_id.s, member->address,
                 change.address);
        replica->member_change_in_flight = true;
        raft_node_change_config(replica->raft, &change, on_member_changed, replica);
        return;
    }
}

static void change_membership(struct replica *replica, const struct roles_view *view)
{
    struct roles_change change;

    switch (roles_next(view, &change)) {
    case ROLES_NOTHING:
        change_address(replica, view);
        break;
    case ROLES_CHANGE:
        replica->member_change_in_flight = true;
        if (change.ev.change == RAFT_CHANGE_READMIT)
            log_warn("members.readmit",
                     "raft_id=%lx reason=\"its disk went back or is a copy\" remedy=\"none; but if "
                     "this comes again and again, two machines run as one: stop one of them\"",
                     (unsigned long)change.ev.raft_id);
        log_info("members.change", "change=%s raft_id=%lx voters=%zu",
                 raft_change_str(change.ev.change), (unsigned long)change.ev.raft_id,
                 change.ev.voter_count);
        raft_node_change_config(replica->raft, &change.ev, on_member_changed, replica);
        break;
    case ROLES_TRANSFER:
        log_info("members.transfer", "reason=\"this leader is being demoted\"");
        if (raft_node_transfer(replica->raft, RAFT_NONE) < 0)
            log_debug("members.transfer", "next=\"tried again\"");
        break;
    default:
        break;
    }
}

/* Updates the nodes' roles. Scans all nodes, which may be thousands, only when a node, the cluster
 * or Raft's configuration has changed. */
static void follow_roles(struct replica *replica, const struct roles_view *view)
{
    uint64_t version = MAX(store_changed(replica->store, SKEP__KIND__KIND_NODE),
                           store_changed(replica->store, SKEP__KIND__KIND_CLUSTER));

    if (replica->member_tx_in_flight ||
        (version == replica->roles_version && view->config_index == replica->roles_index))
        return;
    struct store_tx *tx = store_tx_new();

    roles_fill(view, tx);
    if (store_tx_action_count(tx) > 0) {
        replica->member_tx_in_flight = true;
        replica_propose_essential(replica, tx, NULL, on_roles_applied, replica);
    } else {
        replica->roles_version = version;
        replica->roles_index = view->config_index;
    }
    store_tx_free(tx);
}

static void on_members_timer(void *ctx, uint64_t now_ms)
{
    struct replica *replica = ctx;
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    struct raft_status status;

    loop_timer_set(replica->loop, &replica->members_timer, now_ms + MEMBERS_INTERVAL_MS,
                   on_members_timer, replica);
    if (replica->raft == NULL || store_cluster(replica->store) == NULL)
        return;
    raft_node_set_level(replica->raft, level_of_cluster(replica->store));
    if (!replica->leading)
        return;
    raft_node_status(replica->raft, &status);
    struct roles_view view = {
        .store = replica->store,
        .config = raft_node_config(replica->raft),
        .peers = peers,
        .peer_count = raft_node_peers(replica->raft, peers),
        .self = status.raft_id,
        .commit_index = status.commit_index,
        .config_index = status.config_index,
        .now_ms = now_ms,
        .election_ms = replica->election_ms,
        .wall_ns = replica_env(replica).wall_ns,
        .generation = raft_node_generation(replica->raft),
        .agents_told =
            are_agents_told(replica) || now_ms - replica->managers_changed_ms >= TELL_MS_MAX,
    };
    levels_follow(replica);
    if (!replica->member_change_in_flight)
        change_membership(replica, &view);
    follow_roles(replica, &view);
}

void replica_start(struct replica *replica)
{
    loop_timer_set(replica->loop, &replica->members_timer,
                   loop_now_ms(replica->loop) + MEMBERS_INTERVAL_MS, on_members_timer, replica);
}

void replica_on_config(struct replica *replica, const struct raft_config *config)
{
    uint64_t hash = 0;

    for (uint32_t i = 0; i < config->member_count; i++)
        hash = hash_str(config->members[i].address, hash);
    if (hash == replica->managers_hash)
        return;
    replica->managers_hash = hash;
    replica->managers_changed_ms = loop_now_ms(replica->loop);
    for (size_t i = 0; replica->leading && i < replica->core_count; i++) {
        const struct core_slot *slot = &replica->cores[i];

        if (slot->kind->on_managers_changed != NULL)
            slot->kind->on_managers_changed(slot->core);
    }
}

void replica_stop(struct replica *replica)
{
    loop_timer_cancel(replica->loop, &replica->members_timer);
}
