/* Saves and restores the hostname under which a Compose project's replica has written its data,
 * because programs such as RabbitMQ find their data by it (managerd/model/hostnames.h). Pure. */
#ifndef SKEP_MANAGERD_BACKUPS_CORE_HOSTNAMES_H
#define SKEP_MANAGERD_BACKUPS_CORE_HOSTNAMES_H

#include "common/arena.h"
#include "managerd/model/core.h"

/* Returns the hostname of the replica that owns the item, or "" if none is kept. */
const char *backup_replica_hostname(const struct store *s, const Skep__BackupItem *item);
/* Gives the stopped services of a restore the hostnames of their activated data. Returns true if it
 * has changed one, which the transaction then must not change again. */
bool restore_hostnames(const struct store *s, struct arena *a, const Skep__BackupRun *run,
                       struct store_tx *tx);

#endif
