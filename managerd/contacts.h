/* Remembers when each manager was last heard, and what it said of itself with its Raft messages.
 * Runs on the loop thread. */
#ifndef SKEP_MANAGERD_CONTACTS_H
#define SKEP_MANAGERD_CONTACTS_H

#include "managerd/io/raft_node.h"
#include "managerd/manager.h"

enum { CONTACT_VERSION_MAX = 32 };

/* manager->contacts has RAFT_MEMBERS_MAX of these. */
struct manager_contact {
    uint64_t raft_id, ms; /* ms: the loop's time when it was heard */
    uint64_t incarnation; /* of the disk that it used */
    uint32_t level;       /* newest feature level that it knows */
    char version[CONTACT_VERSION_MAX];
};

struct incoming;
void manager_note_contact(struct manager *m, const struct incoming *in,
                          const struct raft_message *message);
/* Returns what a manager said last; all 0 when it was never heard. */
const struct manager_contact *manager_last_contact(const struct manager *m, uint64_t raft_id);
/* Tells whether a manager was heard within two election timeouts. True for this manager itself. */
bool manager_hears(const struct manager *m, uint64_t raft_id);

#endif
