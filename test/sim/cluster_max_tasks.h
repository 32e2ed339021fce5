/* Simulates services on nodes whose limits of tasks change, with updates, scaling, changes of
 * leader and lost transactions:
 *
 * L1 a task is assigned to a node at its limit only in the place of a task of its slot;
 * L2 a change of a limit stops no task;
 * L3 an update of a service whose tasks all run completes, however full the nodes are;
 * L4 at rest, a task waits only while all nodes are at their limits, and it says so. */
#ifndef SKEP_TEST_SIM_CLUSTER_MAX_TASKS_H
#define SKEP_TEST_SIM_CLUSTER_MAX_TASKS_H

#include "test/sim/cluster_world.h"

int cluster_max_tasks_run(uint64_t seed, struct err *e) MUST_CHECK;

#endif
