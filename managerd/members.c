/* Makes Raft's configuration and the nodes' roles follow the store. Asks managerd/roles on a timer,
 * with one change and one transaction in flight. */
#include <string.h>

#include "common/log.h"
#include "managerd/dispatcher/dispatcher.h"
#include "managerd/host/host.h"
#include "managerd/leader.h"
#include "managerd/roles/roles.h"

enum {
    MEMBERS_INTERVAL_MS = 250,
    TELL_MS_MAX = 10 * 1000, /* then a promotion goes on without agents that do not answer */
};

static void on_member_changed(void *ctx, int rc, uint64_t index)
{
    struct manager *m = ctx;

    (void)index; /* on_config() acts on the change */
    m->leader->member_change_in_flight = false;
    if (rc < 0)
        log_debug("members.change", "error=\"%s\" next=\"tried again\"", err_str(rc));
}

static void on_roles_applied(void *ctx, int rc, const struct err *e)
{
    struct manager *m = ctx;

    m->leader->member_tx_in_flight = false;
    if (rc < 0)
        log_debug("members.roles", "error=\"%s\" next=\"tried again\"", err_message(e, rc));
}

/* Writes a moved manager's new address into Raft's configuration, from which the other managers and
 * agents learn it. */
static void change_address(struct manager *m, const struct roles_view *view)
{
    struct raft_ev_config_change change = { .change = RAFT_CHANGE_ADDRESS };

    for (uint32_t i = 0; i < view->config->member_count; i++) {
        const struct raft_member *member = &view->config->members[i];

        change.raft_id = member->raft_id;
        change.address = member->raft_id == view->self ? m->advertise : peers_address(m, member);
        if (strcmp(change.address, member->address) == 0)
            continue;
        log_info("members.address", "node=%s from=%s to=%s", member->node_id.s, member->address,
                 change.address);
        m->leader->member_change_in_flight = true;
        raft_node_change_config(m->raft, &change, on_member_changed, m);
        return;
    }
}

static void change_membership(struct manager *m, const struct roles_view *view)
{
    struct roles_change change;

    switch (roles_next(view, &change)) {
    case ROLES_NOTHING:
        change_address(m, view);
        break;
    case ROLES_CHANGE:
        m->leader->member_change_in_flight = true;
        if (change.ev.change == RAFT_CHANGE_READMIT)
            log_warn("members.readmit",
                     "raft_id=%lx reason=\"its disk went back or is a copy\" remedy=\"none; but if "
                     "this comes again and again, two machines run as one: stop one of them\"",
                     (unsigned long)change.ev.raft_id);
        log_info("members.change", "change=%s raft_id=%lx voters=%zu",
                 raft_change_str(change.ev.change), (unsigned long)change.ev.raft_id,
                 change.ev.voter_count);
        raft_node_change_config(m->raft, &change.ev, on_member_changed, m);
        break;
    case ROLES_TRANSFER:
        log_info("members.transfer", "reason=\"this leader is being demoted\"");
        if (raft_node_transfer(m->raft, RAFT_NONE) < 0)
            log_debug("members.transfer", "next=\"tried again\"");
        break;
    default:
        break;
    }
}

/* Updates the nodes' roles. Scans all nodes, which may be thousands, only when a node, the cluster
 * or Raft's configuration has changed. */
static void follow_roles(struct manager *m, const struct roles_view *view)
{
    uint64_t version = MAX(store_changed(m->store, SKEP__KIND__KIND_NODE),
                           store_changed(m->store, SKEP__KIND__KIND_CLUSTER));

    if (m->leader->member_tx_in_flight ||
        (version == m->leader->roles_version && view->config_index == m->leader->roles_index))
        return;
    struct store_tx *tx = store_tx_new();

    roles_fill(view, tx);
    if (store_tx_action_count(tx) > 0) {
        m->leader->member_tx_in_flight = true;
        leader_propose(m, tx, NULL, on_roles_applied, m);
    } else {
        m->leader->roles_version = version;
        m->leader->roles_index = view->config_index;
    }
    store_tx_free(tx);
}

static void on_members_timer(void *ctx, uint64_t now_ms)
{
    struct manager *m = ctx;
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
    struct raft_status status;

    loop_timer_set(m->loop, &m->leader->members_timer, now_ms + MEMBERS_INTERVAL_MS,
                   on_members_timer, m);
    if (m->raft == NULL || store_cluster(m->store) == NULL)
        return;
    raft_node_set_level(m->raft, level_of_cluster(m->store));
    if (!m->leading)
        return;
    raft_node_status(m->raft, &status);
    struct roles_view view = {
        .store = m->store,
        .config = raft_node_config(m->raft),
        .peers = peers,
        .peer_count = raft_node_peers(m->raft, peers),
        .self = status.raft_id,
        .commit_index = status.commit_index,
        .config_index = status.config_index,
        .now_ms = now_ms,
        .election_ms = m->options.election_ms,
        .wall_ns = manager_env(m).wall_ns,
        .generation = raft_node_generation(m->raft),
        .agents_told = dispatcher_managers_told(m->dispatcher) ||
                       now_ms - m->host->managers_changed_ms >= TELL_MS_MAX,
    };
    levels_follow(m);
    if (!m->leader->member_change_in_flight)
        change_membership(m, &view);
    follow_roles(m, &view);
}

void members_init(struct manager *m)
{
    loop_timer_set(m->loop, &m->leader->members_timer, loop_now_ms(m->loop) + MEMBERS_INTERVAL_MS,
                   on_members_timer, m);
}
