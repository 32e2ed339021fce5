/* Describes a request in an audit record. A record takes only names from the request, never values.
 * Its texts point into the arena, the request or the store, until audit_record_copy(). Pure. */
#ifndef SKEP_MANAGERD_ACCESS_CORE_AUDIT_RECORD_H
#define SKEP_MANAGERD_ACCESS_CORE_AUDIT_RECORD_H

#include "managerd/store/store.h"
#include "proto/exchange.pb-c.h"

/* Sets the object, the stack and the detail. The store must not have the request's change yet. */
void audit_record_request(Skep__AuditRecord *r, const struct store *s,
                          const ProtobufCMessage *request);
/* Sets the detail to the role and the grants, if the request gives a user any. */
void audit_record_rights(Skep__AuditRecord *r, struct arena *a, const struct store *s,
                         const ProtobufCMessage *request);
/* Sets the action and the object of a call to an engine. *ret_container gets the container that it
 * names, or "". Returns false if the call only reads, or continues one that was recorded. */
bool audit_record_exchange(Skep__AuditRecord *r, struct arena *a,
                           const Skep__ExchangeOpenRequest *open, char **ret_container);
/* Makes the task the record's object. */
void audit_record_task(Skep__AuditRecord *r, struct arena *a, const struct store *s,
                       const Skep__Task *task);
/* Returns a copy whose texts are printable, and short. */
Skep__AuditRecord *audit_record_copy(struct arena *a, const Skep__AuditRecord *r);

#endif
