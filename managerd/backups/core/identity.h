/* Tells which snapshots hold the same data, and which belong to a service's mount. Pure.
 *
 * A name does not tell that: after `down -v` it is that of a new, empty volume. So each snapshot
 * gets an identity. It keeps that of the snapshot before it, or of the one that was restored,
 * unless it was read from another volume or folder, or has shrunk to almost nothing. */
#ifndef SKEP_MANAGERD_BACKUPS_CORE_IDENTITY_H
#define SKEP_MANAGERD_BACKUPS_CORE_IDENTITY_H

#include "managerd/backups/core/catalog.h"
#include "proto/objects.pb-c.h"

/* A recovery gives a node this label, followed by a former host's id. Its value is that name. */
#define BACKUP_LABEL_REPLACES "io.skep.replaces."

/* Tells whether an item is a volume or a folder. */
bool backup_item_is_files(const Skep__BackupItem *item);
/* Tells whether a stored item was what `item` is now: the same mount of the same replica, or the
 * same folder of a host. The node that has `item` may be NULL. */
bool backup_same_owner(const Skep__BackupItem *stored, const Skep__BackupItem *item,
                       const Skep__Node *node);
/* `files` is NULL if they were not counted. */
bool backup_has_shrunk(const Skep__BackupSnapshot *before, uint64_t size_bytes,
                       const Skep__BackupFiles *files);
/* Returns what a record keeps of the last snapshot of former data. */
Skep__BackupSnapshot *backup_former_of(struct arena *a, const Skep__BackupSnapshot *last);
/* Returns an identity that no other data has. It tells a recovery which backup has first seen the
 * data, so the same arguments must give the same result in every version. */
char *backup_new_identity(struct arena *a, const char *run_id, const char *path);
/* Tells whether s is the snapshot that has given its data an identity. */
bool backup_begins_identity(struct arena *a, const Skep__BackupSnapshot *s);
/* Tells whether two identities are of the same data, or of copies that a restore has parted. */
bool backup_same_origin(const char *a, const char *b);

/* Returns the manifest of a COMPLETE job, with the identities of its snapshots. For each of these,
 * ret_formers gets the last snapshot of the data that it replaces, or one without an id. */
Skep__BackupManifest *backup_identify(struct arena *a, const struct catalog *c,
                                      const Skep__BackupJob *job,
                                      Skep__BackupSnapshot ***ret_formers);

/* Returns for each snapshot of the view whether it is the newest one of data that is worth keeping.
 */
bool *backup_find_last(struct arena *a, const struct catalog *c);
/* Returns for each snapshot of the view whether its data is former: it is not what the newest
 * snapshot of any of job->paths has, nor the newest from the source of any of job->snapshots. The
 * state and images are never former. */
bool *backup_find_former(struct arena *a, const struct catalog *c, const Skep__BackupJob *job);

#endif
