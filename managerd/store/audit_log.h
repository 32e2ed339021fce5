/* Keeps the stored audit records in pages with consecutive numbers. The store adds a transaction's
 * record while it applies the transaction, so the record exists exactly if the change does. Pure.
 */
#ifndef SKEP_MANAGERD_STORE_AUDIT_LOG_H
#define SKEP_MANAGERD_STORE_AUDIT_LOG_H

#include "managerd/store/store.h"

/* Pages are small because every new record copies its page. All managers must agree on both
 * numbers, so changing one takes a feature level. */
enum { AUDIT_PAGE_RECORDS = 4, AUDIT_PAGES_MAX = 2000 };

/* Makes the transaction add this record. Apply sets its version, and its time if that is 0. */
void store_tx_audit(struct store_tx *tx, const Skep__AuditRecord *record);
/* Returns who made the change with this version of the store, or NULL. */
const char *audit_log_user(const struct store *s, uint64_t version);

/* ---- for apply.c ---- */

struct audit_append {
    Skep__AuditPage page; /* to store; it points into this struct, the store and the transaction */
    const char *dropped_id; /* of the page to remove, or NULL */
    struct id id;
    Skep__Meta meta;
    Skep__AuditRecord record, *records[AUDIT_PAGE_RECORDS];
};
void audit_log_append(const struct store *s, const Skep__Transaction *t, struct audit_append *ret);

#endif
