/* Tells when a node that has joined or returned has been available for long enough to receive tasks
 * by automatic rebalancing. A node that keeps coming back has to wait longer each time. */
#ifndef SKEP_MANAGERD_TASKS_CORE_ORCHESTRATOR_MODES_ARRIVALS_H
#define SKEP_MANAGERD_TASKS_CORE_ORCHESTRATOR_MODES_ARRIVALS_H

#include "managerd/model/core.h"

enum { ARRIVAL_WAIT_MS = 30 * 1000, ARRIVAL_WAIT_MS_MAX = 8 * 60 * 1000 };

struct arrivals;

/* Takes the nodes that have changed lately for arrivals: the former leader may have been waiting
 * for them. */
struct arrivals *arrivals_new(const struct core_env *env);
void arrivals_free(struct arrivals *a);
void arrivals_on_node(struct arrivals *a, const struct store_event *ev);
/* Returns true when a node has become stable since the last call. */
bool arrivals_run(struct arrivals *a, uint64_t now_ms);
/* Returns when arrivals_run() is needed next. */
uint64_t arrivals_wake_ms(const struct arrivals *a);
bool arrivals_is_stable(const struct arrivals *a, const char *node_id);

#endif
