/* Models one used block in the middle of a mirror's disk, which may change behind DRBD's back, and
 * the agent's comparison. cluster_mirrors.c has one of these for each disk. */
#ifndef SKEP_TEST_SIM_CLUSTER_BLOCKS_H
#define SKEP_TEST_SIM_CLUSTER_BLOCKS_H

#include "common/model/mirror.h"

#define SIM_BLOCK_RETURNED UINT64_MAX /* a snapshot has brought back a mark that was repaired */

struct sim_block {
    uint64_t content; /* 0 is what was written */
    uint64_t saved;
    uint64_t marked_by; /* the findings that have it in DRBD's bitmap; 0: it is not there */
    bool is_filled;     /* it has had its first resync */
    Skep__MirrorFindings findings;
};

/* Follows the assignment, and tells whether a slice is due. */
bool sim_block_is_due(struct sim_block *b, const Skep__MirrorAssignment *as);
void sim_block_compare(struct sim_block *b, struct sim_block *peer, uint64_t size_bytes);
void sim_block_resync(struct sim_block *target, struct sim_block *source);
void sim_block_report(const struct sim_block *b, Skep__MirrorStatus *status);
/* Tells whether the managers have ended a comparison whose difference is still there. */
bool sim_block_is_forgotten(const struct sim_block *b, const Skep__Mirror *m);

#endif
