#include "managerd/contacts.h"

#include <stdio.h>

#include "managerd/calls/calls.h"

const struct manager_contact *manager_last_contact(const struct manager *m, uint64_t raft_id)
{
    static const struct manager_contact never;

    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        if (m->contacts[i].raft_id == raft_id)
            return &m->contacts[i];
    }
    return &never;
}

bool manager_hears(const struct manager *m, uint64_t raft_id)
{
    uint64_t seen = manager_last_contact(m, raft_id)->ms;

    return raft_id == raft_node_id(m->raft) ||
           (seen != 0 && loop_now_ms(m->loop) - seen < 2 * (uint64_t)m->options.election_ms);
}

void manager_note_contact(struct manager *m, const struct incoming *in,
                          const struct raft_message *message)
{
    size_t at = 0;

    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        if (m->contacts[i].raft_id == message->from) {
            at = i;
            break;
        }
        if (m->contacts[i].ms < m->contacts[at].ms)
            at = i; /* the contact heard longest ago */
    }
    struct manager_contact *c = &m->contacts[at];
    c->raft_id = message->from;
    c->ms = loop_now_ms(m->loop);
    c->incarnation = message->incarnation;
    c->level = in->level;
    (void)snprintf(c->version, sizeof(c->version), "%s", in->version);
}
