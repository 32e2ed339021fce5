/* Tells how the drills of a stack stand. The repository keeps two records of it: the last verdict,
 * and a later drill that was UNTRIED. Before the first verdict, an UNKNOWN record tells since when
 * the stack has had a schedule. Pure. */
#ifndef SKEP_MANAGERD_BACKUPS_CORE_DRILL_RECORDS_H
#define SKEP_MANAGERD_BACKUPS_CORE_DRILL_RECORDS_H

#include "managerd/model/backup_settings.h"

#define DRILL_OUTCOME(name) SKEP__BACKUP_DRILL__OUTCOME__##name

/* Tells whether a drill of the stack concerns the service. */
bool drill_concerns(const Skep__Service *service, const char *stack);
/* Returns such a service, or NULL if the stack is gone. */
const Skep__Service *drill_first_service(const struct store *s, const char *stack);
/* Returns one of the two records, or NULL. */
const Skep__BackupDrill *drill_record(const Skep__BackupRepository *r, const char *stack,
                                      bool untried);
/* Returns the first time of the stack's schedules after its last verdict, or INT64_MAX. */
int64_t drill_due_ns(const struct store *s, const Skep__BackupDrill *verdict,
                     const struct zone *zone);

#endif
