/* Computes majorities of a single or a joint configuration. */
#include "common/assert.h"
#include "managerd/consensus/raft/internal.h"

uint32_t raft_quorum(uint32_t n)
{
    return n / 2 + 1;
}

uint64_t raft_quorum_value(uint64_t *values, uint32_t n)
{
    ASSERT(n > 0);
    ASSERT(n <= RAFT_MEMBERS_MAX);
    /* Insertion sort, largest first: n is at most a handful. Then exactly a quorum of values is at
     * least as large as the one at position quorum - 1. */
    for (uint32_t i = 1; i < n; i++) {
        uint64_t value = values[i];
        uint32_t at = i;

        for (; at > 0 && values[at - 1] < value; at--)
            values[at] = values[at - 1];
        values[at] = value;
    }
    return values[raft_quorum(n) - 1];
}

enum raft_vote_result raft_quorum_vote(uint32_t granted, uint32_t refused, uint32_t n)
{
    uint32_t needed = raft_quorum(n);

    ASSERT(granted + refused <= n);
    if (granted >= needed)
        return RAFT_VOTE_WON;
    /* Voters that have not answered could still make a majority. */
    return n - refused >= needed ? RAFT_VOTE_PENDING : RAFT_VOTE_LOST;
}

static enum raft_vote_result half_vote(uint32_t voters, uint32_t granted, uint32_t refused)
{
    return raft_quorum_vote((uint32_t)__builtin_popcount(granted & voters),
                            (uint32_t)__builtin_popcount(refused & voters),
                            (uint32_t)__builtin_popcount(voters));
}

enum raft_vote_result raft_config_vote(const struct raft_config *c, uint32_t granted,
                                       uint32_t refused)
{
    enum raft_vote_result now = half_vote(raft_config_voters(c), granted, refused);
    enum raft_vote_result old = half_vote(raft_config_old_voters(c), granted, refused);

    if (now == RAFT_VOTE_LOST || old == RAFT_VOTE_LOST)
        return RAFT_VOTE_LOST;
    return now == RAFT_VOTE_WON ? old : now;
}

bool raft_config_quorum(const struct raft_config *c, uint32_t members)
{
    return raft_config_vote(c, members, 0) == RAFT_VOTE_WON;
}
