/* Simulates a scheduled service under changes of leader, lost transactions, wrong clocks, outages
 * and operators' changes, and checks after every change:
 *
 * C1 every scheduled time is recorded exactly once, in order, and not before it has come;
 * C2 a run's first task is created once, in the transaction that records the run's start;
 * C3 runs do not overlap unless that is allowed;
 * C4 the history and the number of tasks stay bounded. */
#ifndef SKEP_TEST_SIM_CLUSTER_SCHEDULES_H
#define SKEP_TEST_SIM_CLUSTER_SCHEDULES_H

#include "test/sim/cluster_world.h"

struct schedules_stats {
    uint64_t runs, skipped, missed;
};

/* Runs one seed, and adds what happened to stats. */
int cluster_schedules_run(uint64_t seed, struct schedules_stats *stats, struct err *e) MUST_CHECK;
/* Does what `ctl service run` does. */
int cluster_schedules_trigger(struct world *w, const char *name);

#endif
