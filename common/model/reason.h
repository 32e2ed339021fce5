/* Says why a task, an update or a node is in its state, as a code (proto/reason.proto). Programs
 * decide by these codes and never by the text of a message. The functions here also work on objects
 * of older releases, which have only the text. Pure. */
#ifndef SKEP_COMMON_MODEL_REASON_H
#define SKEP_COMMON_MODEL_REASON_H

#include <stdbool.h>

#include "common/err.h"
#include "common/id.h"
#include "proto/objects.pb-c.h"

/* Ends the message of an error with REASON(NAMES_SERVICE). */
#define NAMES_SERVICE_HINT "; that is a service: name one of its tasks, as 'service ps' does"

/* Returns the stable name, such as "out-of-memory"; "" for REASON(NONE). */
const char *reason_name(Skep__Reason reason);
/* Returns a clause such as "the program was killed for lack of memory". The text in the status says
 * more where there is one. */
const char *reason_sentence(Skep__Reason reason);

/* These return REASON(NONE) when nothing is wrong, also for NULL, and REASON(OTHER) for a code of a
 * later version. */
Skep__Reason task_reason(const Skep__Task *task);
Skep__Reason task_status_reason(const Skep__TaskStatus *status);
Skep__Reason update_reason(const Skep__UpdateStatus *update);
Skep__Reason node_reason(const Skep__Node *node);

#define CAUSE_AGENT_SILENT "agent-silent" /* missing replicas may run without their agent */
#define CAUSE_NO_PROXY "no-proxy"         /* a floating address still serves published ports */
const char *problem_cause(const Skep__Problem *p);

/* Tells whether the node is not ready for want of its engine, although its agent answers. */
bool node_lacks_engine(const Skep__Node *node);
/* Tells whether what the node's tasks last reported says nothing: it is down or lacks its engine.
 */
bool node_is_lost(const Skep__Node *node);

/* Tells whether the reason is one of REASON(DEPENDENCY_*). */
bool reason_is_dependency(Skep__Reason reason);
/* Tells whether the wait for a dependency lasts until a user changes or promotes that service. */
bool reason_is_blocked(Skep__Reason reason);

enum { AWAITED_NAME_BYTES_MAX = 128 };

/* What a task or an update waits for. All is empty if that is no other service. */
struct awaited {
    Skep__Reason reason;
    char service[AWAITED_NAME_BYTES_MAX]; /* at fault; it may be a dependency's dependency */
    char task_id[ID_CHARS + 1];           /* with DEPENDENCY_FAILED and DEPENDENCY_EXITED */
};
struct awaited task_awaited(const Skep__Task *task);
struct awaited update_awaited(const Skep__UpdateStatus *update);

#endif
