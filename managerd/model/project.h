/* Places a Compose project as a whole, for all cores: siblings (common/model/siblings.h) go to
 * different nodes and move one at a time, and the project's other data stays together. Pure.
 * docs/reference/placement.md has the rules. */
#ifndef SKEP_MANAGERD_MODEL_PROJECT_H
#define SKEP_MANAGERD_MODEL_PROJECT_H

#include "common/arena.h"
#include "common/model/siblings.h"
#include "managerd/store/store.h"

enum {
    PROJECT_SERVICES_MAX = 256, /* those of a larger project are placed one by one */
    PROJECT_POLL_MS = 1000,     /* while a move waits for a sibling */
    PROJECT_RECOVER_S = 120,    /* for a sibling that has moved to run again */
};

struct project_services {
    const Skep__Service **items;
    size_t count;
};

/* Returns the name of the project that the service is placed with, or NULL. Accepts NULL. */
const char *project_of(const Skep__Service *service);
/* Returns the services of this service's project. Reads all services. */
struct project_services project_list(struct arena *a, const struct store *s,
                                     const Skep__Service *service);

/* ---- choosing nodes ---- */

/* Another service that matters for the choice of a service's node. */
struct project_peer {
    const Skep__Service *service;
    const char *node_id; /* where its data is, or is moving to; NULL: its tasks tell */
    enum kinship kinship;
    bool rivals; /* it is a sibling with no less data than the service */
    bool draws;  /* the service's data should lie beside its data */
};
struct project_peers {
    struct project_peer *items;
    size_t count;
};

struct project_peers project_peers(struct arena *a, const struct store *s,
                                   const Skep__Service *service, struct project_services all);
/* Tells whether the service has or may get data, and nothing has decided yet on which node. */
bool project_lacks_home(const struct store *s, const Skep__Service *service);

/* Counts the peers on one node. */
struct project_tally {
    uint8_t of_role, of_image, drawing, lesser;
};

enum { PROJECT_COST_BITS = 14 };
void project_tally_add(struct project_tally *t, const struct project_peer *peer, uint32_t tasks);
/* Returns how bad the node is; lower is better. */
uint32_t project_cost(struct project_tally t);
/* Returns the part of the cost that is due to rivals; 0: there is none. */
uint32_t project_crowding(struct project_tally t);

/* Returns the peers of services that move together, apart from these themselves. */
struct project_peers project_peers_of_all(struct arena *a, const struct store *s,
                                          struct project_services moving);
struct project_tally project_tally_on(const struct store *s, struct project_peers peers,
                                      const char *node_id);

/* ---- moving one at a time ---- */

/* Tells whether all tasks of the service work, and have had a few seconds to join their siblings.
 * One that has completed or has no replicas is steady; one that is stopped is not. */
bool project_is_steady(const struct store *s, const Skep__Service *service, int64_t wall_ns);
/* Tells whether the service is moving, or has just moved and not yet joined its siblings. */
bool project_is_on_its_way(const struct store *s, const Skep__Service *service, int64_t wall_ns);
/* Tells whether a move off this node should wait, because a sibling is still on its way. A sibling
 * that does not recover from its move is waited for only briefly. */
bool project_awaits_sibling(const struct store *s, struct project_peers peers,
                            const Skep__Node *node, int64_t wall_ns);

#endif
