/* Tells the leader how the steps on this host's volumes are doing. Every report has the statuses of
 * all steps, so a lost one is made up for by the next. Loop thread. */
#ifndef SKEP_AGENTD_VOLUMES_STEP_REPORTS_H
#define SKEP_AGENTD_VOLUMES_STEP_REPORTS_H

#include "agentd/session/link/link.h"
#include "agentd/volumes/copy/volumes.h"

struct step_reports;
/* All arguments are borrowed. */
struct step_reports *step_reports_new(struct loop *loop, struct link *link,
                                      const struct volumes *volumes);
/* Call it after link_close(), which ends the report in flight. NULL is allowed. */
void step_reports_free(struct step_reports *r);
/* Notes that a status has changed, or that the leader may not know the statuses. */
void step_reports_due(struct step_reports *r);

#endif
