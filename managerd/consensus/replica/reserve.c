/* Makes the disk's reserve last. Crash loops and schedules create tasks without end, so in the
 * reserve's second half the orchestrator runs rarely, unless a node or an operator needs it. */
#include "managerd/consensus/replica/internal.h"

enum {
    SAVING_BELOW_BYTES = WAL_SEGMENT_BYTES / 2,
    SAVING_PAUSE_MS = 30 * 1000,
    HURRY_MS = 60 * 1000,
};

void replica_hurry(struct replica *replica)
{
    replica->hurry_until_ms = loop_now_ms(replica->loop) + HURRY_MS;
}

static Skep__NodeState state_of(const ProtobufCMessage *object)
{
    const Skep__Node *node = (const Skep__Node *)object;

    return node != NULL && node->status != NULL ? node->status->state
                                                : SKEP__NODE_STATE__NODE_UNKNOWN;
}

void reserve_on_event(struct replica *replica, const struct store_event *ev)
{
    if (ev->kind == SKEP__KIND__KIND_NODE && state_of(ev->before) != state_of(ev->after))
        replica_hurry(replica);
}

bool reserve_delays(const struct replica *replica, const struct core_slot *slot)
{
    uint64_t now_ms = loop_now_ms(replica->loop);
    struct raft_node_stats stats;

    if (!slot->kind->saves_reserve || now_ms < replica->hurry_until_ms ||
        now_ms >= slot->proposed_ms + SAVING_PAUSE_MS)
        return false;
    raft_node_stats(replica->raft, &stats);
    return stats.short_of_space && stats.log.reserve_bytes < SAVING_BELOW_BYTES;
}
