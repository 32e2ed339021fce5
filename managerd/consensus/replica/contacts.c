/* Remembers when each manager was last heard, and what it said of itself with its Raft messages. */
#include <stdio.h>

#include "managerd/consensus/replica/internal.h"

const struct manager_contact *replica_last_contact(const struct replica *replica, uint64_t raft_id)
{
    static const struct manager_contact never;

    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        if (replica->contacts[i].raft_id == raft_id)
            return &replica->contacts[i];
    }
    return &never;
}

bool replica_hears(const struct replica *replica, uint64_t raft_id)
{
    uint64_t seen = replica_last_contact(replica, raft_id)->ms;
    uint64_t patience_ms = 2 * (uint64_t)replica->election_ms + replica_unread_ms(replica);

    return raft_id == raft_node_id(replica->raft) ||
           (seen != 0 && loop_now_ms(replica->loop) - seen < patience_ms);
}

void contacts_note(struct replica *replica, const struct incoming *in,
                   const struct raft_message *message)
{
    size_t at = 0;

    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        if (replica->contacts[i].raft_id == message->from) {
            at = i;
            break;
        }
        if (replica->contacts[i].ms < replica->contacts[at].ms)
            at = i; /* the contact heard longest ago */
    }
    struct manager_contact *c = &replica->contacts[at];
    c->raft_id = message->from;
    c->ms = loop_now_ms(replica->loop);
    c->incarnation = message->incarnation;
    c->level = in->level;
    (void)snprintf(c->version, sizeof(c->version), "%s", in->version);
}
