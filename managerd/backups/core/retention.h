/* Decides which snapshots are removed, by the retention or by an operator. Pure.
 *
 * The counts of --keep select backups for each item that the cluster has, and those are kept whole.
 * The last snapshot of any data is kept too, with the rest of its stack and a state that can bring
 * that stack back. Other clusters' backups are left alone. */
#ifndef SKEP_MANAGERD_BACKUPS_CORE_RETENTION_H
#define SKEP_MANAGERD_BACKUPS_CORE_RETENTION_H

#include "managerd/backups/core/catalog.h"

enum { RETENTION_MARK_CHARS = 8 }; /* the end of an image's digest, as a state's tag lists it */

struct removal {
    Skep__BackupSnapshot **snapshots; /* that have counted, newest first */
    size_t snapshot_count;
    char **ids; /* of those, of strays, and of the manifests that are left without snapshots */
    size_t id_count;
    size_t manifest_count; /* the last ids; they must outlast the others, or those would count */
};

/* Applies job->keep, for a cluster that has the items of job->paths. A backup whose id is
 * among them stays. */
struct removal retention_apply(struct arena *a, const struct catalog *c,
                               const Skep__BackupJob *job);

/* Finds what an operator's request removes. `job` has the items that stay. */
struct removal_query {
    const Skep__BackupRemoveRequest *request;
    const Skep__BackupJob *job;
};
int retention_remove(struct arena *a, const struct catalog *c, const struct removal_query *q,
                     struct removal *ret, struct err *e) MUST_CHECK;

/* Tells whether an operator's name means the item: its own, NAME@HOST, or its stack's. */
bool backup_item_is_named(const Skep__BackupItem *item, const char *name);
/* Returns the snapshots that the failed uploads of a manifest's run have left. They have the tag
 * `complete`, so plain restic would take them for the latest. */
struct removal retention_failed_uploads(struct arena *a, const struct catalog *c,
                                        const Skep__BackupManifest *m);

#endif
