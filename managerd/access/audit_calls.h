/* Records users' calls in the audit log. managerd/requests/dispatch.c begins a record, and the
 * call's answer gives it its result, so a handler only has to attach it to the transaction that it
 * proposes. That includes exchanges and backups, whose records get a transaction of their own. */
#ifndef SKEP_MANAGERD_ACCESS_AUDIT_CALLS_H
#define SKEP_MANAGERD_ACCESS_AUDIT_CALLS_H

#include "managerd/consensus/calls.h"
#include "managerd/consensus/incoming.h"
#include "managerd/store/store.h"

/* Begins the record of a decoded call that this manager answers. With a NULL action, only
 * an answer with -ERR_PERMISSION is recorded. */
void audit_begin(struct incoming *in, const char *action);
/* Records that the call is refused, whichever error its caller gets. action may be NULL. */
void audit_refuse(struct incoming *in, const char *action);
/* Records that a change inside the call, which is a rehearsal, is refused. */
void audit_refuse_change(struct incoming *in, Skep__Method method, const ProtobufCMessage *request);
/* Puts the call's record into the transaction that makes its change. */
void audit_attach(struct incoming *in, struct store_tx *tx);

void audit_calls_init(struct calls *calls);
/* Passes waiting records on to the store, or to the leader. */
void audit_calls_run(struct calls *calls);
void audit_calls_free(struct calls *calls);

#endif
