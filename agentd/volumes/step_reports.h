/* Tells the leader how the steps on this host's volumes or backups are doing. Every report has the
 * statuses of all steps, so a lost one is made up for by the next. Loop thread. */
#ifndef SKEP_AGENTD_VOLUMES_STEP_REPORTS_H
#define SKEP_AGENTD_VOLUMES_STEP_REPORTS_H

#include "agentd/session/link/link.h"

/* Returns a report, or NULL if there are no steps. */
typedef const ProtobufCMessage *step_reports_fn(const void *source, char *session_id,
                                                struct arena *a);

struct step_reports;
/* All arguments are borrowed. */
struct step_reports *step_reports_new(struct loop *loop, struct link *link, Skep__Method method,
                                      step_reports_fn *build, const void *source);
/* The session must have stopped, which ends the report in flight. NULL is allowed. */
void step_reports_free(struct step_reports *r);
/* Notes that a status has changed, or that the leader may not know the statuses. */
void step_reports_due(struct step_reports *r);

#endif
