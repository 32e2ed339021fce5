/* Decides whether a deployer may make a change. Pure.
 *
 * A change is judged by its transaction, which holds the specs as they would be stored. So updates,
 * rollbacks and plans have one rule. `grants` is NULL for an admin, who may do everything. */
#ifndef SKEP_MANAGERD_ACCESS_CORE_CHANGES_H
#define SKEP_MANAGERD_ACCESS_CORE_CHANGES_H

#include "managerd/store/store.h"

/* Checks a request before its control_change_fn runs. Another stack's object is -ERR_NOT_FOUND.
 * A deployer may send only the requests whose row in proto/methods.h has OWNS() or MAY(). */
int access_check_request(const struct store *s, const Skep__Grants *grants,
                         const ProtobufCMessage *request, struct err *e) MUST_CHECK;
/* Checks the transaction that the control_change_fn has built from the same store. */
int access_check_transaction(const struct store *s, const Skep__Grants *grants,
                             const struct store_tx *tx, struct err *e) MUST_CHECK;

#endif
