/* Answers an operator's request for the list of backups. Pure. */
#ifndef SKEP_MANAGERD_BACKUPS_CORE_LISTING_H
#define SKEP_MANAGERD_BACKUPS_CORE_LISTING_H

#include "managerd/backups/core/catalog.h"
#include "managerd/store/store.h"

/* Leaves out the oldest backups if they need more than bytes_max. */
Skep__BackupListResponse *backup_listing(struct arena *a, const struct store *s,
                                         const struct catalog *c,
                                         const Skep__BackupListRequest *request, size_t bytes_max);

#endif
