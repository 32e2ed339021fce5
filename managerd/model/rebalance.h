/* Holds what operators' calls, the orchestrator and the scheduler share about a service's
 * rebalancing. Pure. */
#ifndef SKEP_MANAGERD_MODEL_REBALANCE_H
#define SKEP_MANAGERD_MODEL_REBALANCE_H

#include "managerd/store/store.h"

enum {
    REBALANCE_MOVES_MAX = 16,      /* of one service at the same time */
    REBALANCE_UNDER_WAY_MAX = 256, /* of all services */
};

struct suggested_move {
    const Skep__Task *task;
    const Skep__Node *node;
    Skep__RebalanceMove__Reason reason;
};

/* The orchestrator's question to the scheduler: which of these tasks should move, and where? */
struct move_query {
    const Skep__Service *service;
    const Skep__Task **tasks; /* that may move */
    size_t task_count;
    size_t max;   /* of moves */
    bool by_load; /* as in RebalanceStatus */
    int64_t wall_ns;
    bool (*admits)(void *ctx, const char *node_id); /* tells whether a node may be a target */
    void *ctx;
    /* The successors of all services' moves, which are counted as if they had succeeded. */
    const Skep__Task *under_way[REBALANCE_UNDER_WAY_MAX];
    size_t under_way_count;
    /* The answer: */
    struct suggested_move found[REBALANCE_MOVES_MAX];
    size_t found_count;
    bool lacks_room;       /* a better node was full */
    bool held_by_affinity; /* a move would have gone against another service's affinity */
};

/* Tells whether the service has a rebalancing that has not ended. service may be NULL. */
bool rebalance_is_running(const Skep__Service *service);
/* Returns the status with which the service's next rebalancing begins. */
Skep__RebalanceStatus rebalance_next_status(const struct store *s, const Skep__Service *service,
                                            int64_t wall_ns);
/* Adds the service with this status to tx. */
void rebalance_write_status(struct store_tx *tx, const Skep__Service *service,
                            Skep__RebalanceStatus *status);

#endif
