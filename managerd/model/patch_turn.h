/* Says which host `cluster patch` is updating and rebooting. */
#ifndef SKEP_MANAGERD_MODEL_PATCH_TURN_H
#define SKEP_MANAGERD_MODEL_PATCH_TURN_H

#include "managerd/store/store.h"

/* Returns NULL if there is no turn, or if its node has been removed. */
const Skep__PatchTurn *patch_turn_of(const struct store *s);
/* Returns how long a lost node's data is waited for: usual_ms, but at least HOST_PATCH_MS if the
 * node, which may be NULL, has shut down in its turn. A slow reboot that nobody watches would
 * otherwise cost the writes since the last standby copy. */
uint64_t patch_turn_wait_ms(const struct store *s, const Skep__Node *node, uint64_t usual_ms);

#endif
