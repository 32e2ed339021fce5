/* Collects all grants that a deployer lacks for refused changes. An error names only the first.
 * Pure. */
#ifndef SKEP_MANAGERD_ACCESS_CORE_MISSING_H
#define SKEP_MANAGERD_ACCESS_CORE_MISSING_H

#include "common/arena.h"
#include "managerd/store/store.h"

struct access_missing {
    const Skep__Grants *grants;
    struct arena *arena;
    Skep__Grants *lacking; /* in the arena; NULL while nothing is */
};

/* Adds what a change needs. tx is what its control_change_fn has built, and may be empty. */
void access_missing_add(struct access_missing *m, const struct store *s,
                        const ProtobufCMessage *request, const struct store_tx *tx);

#endif
