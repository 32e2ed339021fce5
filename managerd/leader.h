/* Applies the replicated store, and while this manager leads, runs the cores that change it.
 * leader.c runs the cores, leader_log.c tells operators, members.c makes Raft's configuration and
 * the nodes' roles follow the store, levels.c raises the cluster's feature level. Runs on the loop
 * thread. */
#ifndef SKEP_MANAGERD_LEADER_H
#define SKEP_MANAGERD_LEADER_H

#include "managerd/io/raft_node.h"
#include "managerd/manager.h"
#include "managerd/store/core.h"
#include "managerd/store/levels.h"

enum { LEADER_CORES_MAX = 8 };

/* A core (managerd/store/core.h) and its transaction. */
struct core_slot {
    const struct core_ops *ops;
    void *core;
    struct store_tx *tx;
    bool in_flight;
    bool full;               /* the last transaction was big: more may follow */
    bool wave;               /* a series of big transactions is not fully committed yet */
    struct core_slot *holds; /* a core that contributed to tx and waits for the result */
    uint64_t wake_ms;
    struct manager *manager;
};

/* State that leader.c, members.c and levels.c share: manager->leader. */
struct leader_state {
    struct core_slot cores[LEADER_CORES_MAX];
    size_t core_count;
    struct orchestrator *orchestrator;
    struct allocator *allocator;
    struct ca_rotation *rotation;
    struct silence *silence;                   /* measures the silence of other hosts' kernels */
    struct refusal *refusals, **refusals_last; /* of applied transactions, for their proposers */
    struct store_loader *loader;               /* while a snapshot is being installed */
    uint64_t check_number;   /* of the last digest that was sent to the other managers */
    uint64_t differs_logged; /* store_differs() as logged last */
    struct loop_timer members_timer;
    bool member_change_in_flight, member_tx_in_flight, raise_in_flight;
    uint64_t roles_version, roles_index; /* store and Raft configuration when they last agreed */
};

/* Tells operators what to do when store_differs(). */
#define MANAGER_DIFFERS                                                                            \
    "this manager holds other data than the leader. Demote this node, wait until it is a worker, " \
    "and promote it again. If all others say this, do so with the leader"

/* leader.c */
extern const struct raft_fsm_ops manager_fsm;
void leader_init(struct manager *m);
void leader_deinit(struct manager *m);
/* Starts and stops the cores, when this manager begins and ceases to lead. */
void leader_start(struct manager *m, uint64_t term);
void leader_stop(struct manager *m);
/* Runs the cores that are due. Called before every sleep of the loop. */
void leader_run(struct manager *m);
/* Tells whether thousands of tasks are on their way through the cores, in several transactions. */
bool leader_in_wave(const struct manager *m);
/* Describes this manager's time, randomness and store to a core. */
struct core_env manager_env(struct manager *m);
/* Proposes tx under the current leadership. done gets raft_node_propose()'s result, or the store's
 * refusal with its message in e. */
typedef void manager_done_fn(void *ctx, int rc, const struct err *e);
void leader_propose(struct manager *m, struct store_tx *tx, const uint8_t *request_id,
                    manager_done_fn *done, void *ctx);

/* leader_log.c */
/* Logs a committed change when operators have to know of it. */
void leader_log_event(const struct store_event *ev);

/* members.c */
void members_init(struct manager *m);

/* levels.c */
/* Lists the managers with their versions and levels. ret has room for RAFT_MEMBERS_MAX. */
size_t levels_members(const struct manager *m, struct level_member *ret);
/* Makes tx fit for the cluster's feature level, or refuses it and names the managers that are too
 * old. */
int levels_fit(const struct manager *m, struct store_tx *tx, struct err *e) MUST_CHECK;
/* Raises the cluster's level when all managers are ready. Called on the leader now and then. */
void levels_follow(struct manager *m);

#endif
