/* Lets the leader ask a core for a smaller transaction. */
#ifndef SKEP_MANAGERD_STORE_TX_LIMIT_H
#define SKEP_MANAGERD_STORE_TX_LIMIT_H

#include "managerd/store/store.h"

/* Makes store_tx_full() true from this many actions on, or from STORE_TX_ACTIONS_MAX if that is
 * less. */
void store_tx_limit(struct store_tx *tx, size_t actions);

#endif
