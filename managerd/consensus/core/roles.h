/* Reconciles Raft's membership and the nodes' observed roles with the roles that operators want.
 * Pure; the shell (managerd/consensus/replica/members.c) asks every MEMBERS_INTERVAL_MS on the
 * leader and carries out one change at a time; when several voters come or go, that is one change.
 * swarmkit manager/role_manager.go.
 *
 *   promotion   the node's role is set at once, so that its certificate is renewed; its managerd
 *               then joins as a learner, and is made a voter here once it has caught up and agents
 *               know its address: when all older managers die with it being one, they have to find
 *               it; those that were promoted together wait for each other for a moment
 *   demotion    its Raft member is removed first (never below a live quorum; the leader hands
 *               leadership over before), then its role is set */
#ifndef SKEP_MANAGERD_CONSENSUS_CORE_ROLES_H
#define SKEP_MANAGERD_CONSENSUS_CORE_ROLES_H

#include "managerd/consensus/raft/raft.h"
#include "managerd/model/core.h"

struct roles_view {
    const struct store *store;
    const struct raft_config *config;
    const struct raft_peer_status *peers; /* of the leader, peer_count of them */
    size_t peer_count;
    uint64_t self; /* the leader's raft_id */
    uint64_t commit_index;
    uint64_t config_index; /* of the configuration in effect */
    uint64_t now_ms, election_ms;
    int64_t wall_ns;
    uint64_t generation; /* Raft's */
    bool agents_told;    /* agents know all members' addresses, or the wait timed out */
};

enum roles_action {
    ROLES_NOTHING,
    ROLES_CHANGE,   /* propose *ret_change */
    ROLES_TRANSFER, /* the leader itself is to go: hand over first */
};
struct roles_change {
    struct raft_ev_config_change ev;
    uint64_t voters[RAFT_MEMBERS_MAX]; /* ev.voters */
};
/* The one membership change that is due. */
enum roles_action roles_next(const struct roles_view *view, struct roles_change *ret_change);

/* Continues the cluster in this generation with own_id as its only manager: the others become
 * workers and may come back as workers, with a new certificate. */
void roles_new_generation(const struct store *s, uint64_t generation, const char *own_id,
                          struct store_tx *tx);

/* Refuses a new manager at the address of another, as after a reinstallation: the former one would
 * count towards the majority and never vote. It is not replaced unasked, because the address may be
 * mistyped. */
int roles_check_address(const struct store *s, const struct raft_config *config,
                        const char *address, struct err *e) MUST_CHECK;

/* A certificate's claim that its node is a manager, which stays valid for months after a demotion.
 * leading: the local store decides. A follower may be behind, and is led and called by managers
 * that it does not know yet. So it believes a certificate newer than the last one that it knows of,
 * and also Raft's configuration: after a start the store is as old as the last snapshot until there
 * is a leader, and there never is one if members refuse each other. */
struct roles_claim {
    const Skep__Node *node; /* from the local store */
    int64_t issued_ns;      /* when the certificate was issued */
};
bool roles_still_manager(const struct roles_claim *claim, const struct raft_config *config,
                         bool leading);

/* Tells whether a node has been issued a later certificate than it uses. That one is on its way, or
 * was lost, and may be a worker's. */
bool roles_certificate_outdated(const struct roles_claim *claim);

/* Tells whether a host can leave Raft without asking anybody: it is the last manager. A learner or
 * a joining host has to ask too: the only voter may be making it the second voter, and would then
 * have no quorum without it. */
bool roles_leaves_alone(const struct raft_config *config, const char *node_id);

/* Adds to tx what node objects have to say about role and Raft membership. */
void roles_fill(const struct roles_view *view, struct store_tx *tx);

#endif
