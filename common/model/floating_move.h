/* Says how long the leader, the agents and ctl wait for a provider to move a floating address. */
#ifndef SKEP_COMMON_MODEL_FLOATING_MOVE_H
#define SKEP_COMMON_MODEL_FLOATING_MOVE_H

enum {
    FLOATING_CALL_MS = 180 * 1000,           /* for one call of the hook */
    FLOATING_MOVE_MS = 2 * FLOATING_CALL_MS, /* the two addresses take turns */
};

/* An address on trial arrives when no neighbour has found it silent for so long. */
enum { FLOATING_TRIAL_MS = 15 * 1000 };

#endif
