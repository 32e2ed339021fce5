/* Decides which leases of --stop-after-disconnect an agent may renew (common/model/task_lease.h).
 */
#ifndef SKEP_MANAGERD_TASKS_CORE_DISPATCHER_LEASES_H
#define SKEP_MANAGERD_TASKS_CORE_DISPATCHER_LEASES_H

#include "common/arena.h"
#include "managerd/store/store.h"
#include "proto/dispatcher.pb-c.h"

/* Lists the node's wanted tasks that need a lease, or none if the node is Down. The caller must
 * have made a linearizable read after the request arrived: a former leader would otherwise renew
 * leases that its successor is waiting out. The ids in *ret are the store's. */
void dispatcher_leases(const struct store *s, const char *node_id, struct arena *a,
                       Skep__TaskLeasesResponse *ret);

#endif
