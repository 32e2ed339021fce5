/* Keeps what one service's rebalancing needs to know of all other services, so that no pass walks
 * them, and queues the services that wait for their turn, so that none of them polls. */
#ifndef SKEP_MANAGERD_TASKS_CORE_ORCHESTRATOR_MODES_REBALANCINGS_H
#define SKEP_MANAGERD_TASKS_CORE_ORCHESTRATOR_MODES_REBALANCINGS_H

#include "managerd/model/core.h"

enum {
    REBALANCINGS_MOVING_MAX = 8, /* services that move tasks at the same time */
    REBALANCINGS_RUN_ASKS = 8,   /* questions to the scheduler in one run; each visits all nodes */
    REBALANCINGS_RETRY_MS = 100, /* after the scheduler could not answer */
};

struct rebalancings;

struct rebalancings *rebalancings_new(const struct store *s);
void rebalancings_free(struct rebalancings *r);
/* Also takes the service out of its queue: the event causes a pass anyway. */
void rebalancings_on_service(struct rebalancings *r, const struct store_event *ev);

/* Returns the service after `after` (NULL: the first) among those with moves under way, or NULL. */
const Skep__Service *rebalancings_next_moving(const struct rebalancings *r,
                                              const Skep__Service *after);
/* Tells whether a service is still spreading its own replicas; moves by load wait for that. */
bool rebalancings_any_spreading(const struct rebalancings *r);
/* Returns the name of a service that shares the network of the named one, or NULL. */
const char *rebalancings_sidecar_of(const struct rebalancings *r, const char *name);

/* Queues a service whose rebalancing is running. */
void rebalancings_wait(struct rebalancings *r, const char *service_id);
/* Lets no service out of the queues before this time. */
void rebalancings_pause(struct rebalancings *r, uint64_t until_ms);
/* Takes a service whose turn has come out of its queue, and returns its id; NULL: there is none. */
const char *rebalancings_take(struct rebalancings *r, uint64_t now_ms);
/* Returns from when on rebalancings_take() has a service; CORE_NEVER: not before an event. */
uint64_t rebalancings_wake_ms(const struct rebalancings *r);

#endif
