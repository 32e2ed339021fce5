/* Exposes the Raft state read-only, for the manager's status and for tests. */
#include "managerd/consensus/raft/internal.h"

void raft_status(const struct raft *r, struct raft_status *ret_status)
{
    const struct raft_log *l = &r->log;

    *ret_status = (struct raft_status){
        .raft_id = r->options.raft_id,
        .leader = r->leader,
        .term = r->hard.term,
        .vote = r->hard.vote,
        .incarnation = r->hard.incarnation,
        .state = r->state,
        .fenced = r->hard.fenced,
        .established = r->state == RAFT_LEADER && l->applied_index >= r->term_first_index,
        .first_index = l->base_index + 1,
        .last_index = raft_log_last(l),
        .durable_index = l->durable_index,
        .commit_index = l->commit_index,
        .applied_index = l->applied_index,
        .snapshot_index = l->snapshot.index,
        .config_index = r->config_index,
        .uncommitted_bytes = r->state == RAFT_LEADER ? r->uncommitted_bytes : 0,
        .transfer_target = r->state == RAFT_LEADER ? r->transfer_target : RAFT_NONE,
        .messages_dropped = r->dropped_count,
    };
}

const struct raft_config *raft_config(const struct raft *r)
{
    return &r->config;
}

uint64_t raft_term_at(const struct raft *r, uint64_t index)
{
    return raft_log_term(&r->log, index);
}

size_t raft_peers(const struct raft *r, struct raft_peer_status *ret_peers)
{
    size_t count = 0;

    if (r->state != RAFT_LEADER)
        return 0;
    for (uint32_t i = 0; i < r->progress_count; i++) {
        const struct raft_progress *p = &r->progress[i];

        if (p->raft_id == r->options.raft_id)
            continue;
        ret_peers[count++] = (struct raft_peer_status){
            .raft_id = p->raft_id,
            .role = r->config.members[i].role,
            .state = p->state,
            .counted = raft_counts(r, i),
            .incarnation = p->incarnation,
            .match_index = p->match_index,
            .next_index = p->next_index,
            .last_contact_ms = p->contacted ? p->last_contact_ms : 0,
            .snapshot_index = p->snapshot_index,
            .inflight_messages = p->inflight_count,
            .inflight_bytes = p->inflight_bytes,
        };
    }
    return count;
}

bool raft_has_quorum(const struct raft *r, uint64_t now_ms)
{
    uint64_t contact_ms;

    if (r->leader == RAFT_NONE)
        return false;
    contact_ms = r->state == RAFT_LEADER ? raft_quorum_contact_ms(r) : r->leader_contact_ms;
    return now_ms < contact_ms + r->options.election_ms + r->late_ms;
}
