/* Finds contradictions in the state of one Raft member. */
#ifndef SKEP_TEST_LIB_RAFT_INVARIANTS_H
#define SKEP_TEST_LIB_RAFT_INVARIANTS_H

#include "managerd/consensus/raft/raft.h"

/* NULL, or the first internal contradiction found, in words. Tests assert it after every step.
 * O(members); O(entries) when deep. */
const char *raft_invariants(const struct raft *r, bool deep);

#endif
