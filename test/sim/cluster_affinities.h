/* Simulates services with random strategies, affinities and soft constraints under updates, lost
 * nodes, drains and changes of leader, and checks:
 *
 * A1 a task gets a node only where it breaks no hard anti-affinity, its own or another service's;
 * A2 a task with a hard affinity gets a node only beside the other service, or as the first of a
 *    cycle;
 * A3 after the faults all tasks run unless an anti-affinity is hard: soft rules never block,
 * waiting tasks are tried again, and cycles do not deadlock; A4 binpack uses one node, and spread
 * uses all nodes evenly, when nothing else decides. */
#ifndef SKEP_TEST_SIM_CLUSTER_AFFINITIES_H
#define SKEP_TEST_SIM_CLUSTER_AFFINITIES_H

#include "test/sim/cluster_world.h"

struct affinities_stats {
    uint64_t apart, beside, first; /* placements that A1 and the two cases of A2 have judged */
};

/* Runs one seed, and adds what happened to stats. */
int cluster_affinities_run(uint64_t seed, struct affinities_stats *stats, struct err *e) MUST_CHECK;

#endif
