/* Records which revisions were serving when data was backed up, and compares them with those that
 * are to get that data. Pure. */
#ifndef SKEP_MANAGERD_BACKUPS_CORE_REVISIONS_H
#define SKEP_MANAGERD_BACKUPS_CORE_REVISIONS_H

#include "managerd/backups/core/catalog.h"
#include "managerd/store/store.h"

/* Returns the spec that has written the service's data. That is the one before the current spec
 * while the update is paused, limited to canaries, or has not run any task yet. For a migration, it
 * is the last one that has completed. */
const Skep__ServiceSpec *backup_serving_spec(const struct store *s, const Skep__Service *service);
Skep__BackupRevision *backup_revision_of(struct arena *a, const struct store *s,
                                         const Skep__Service *service);
/* Tells whether the service uses the item, or is in its stack. */
bool backup_service_concerns(const Skep__ServiceSpec *spec, const Skep__BackupItem *item);
/* Says how the service differs from what was serving at a backup, as in "has the image A in place
 * of B". Returns NULL if it does not, or if the backup does not know the service. */
const char *backup_revision_change(struct arena *a, const struct store *s,
                                   const Skep__Service *service, const struct catalog_backup *b);

#endif
