/* Relates the data that a restore replaces to snapshots, services, tasks and Volume objects. Pure.
 */
#ifndef SKEP_MANAGERD_BACKUPS_CORE_RESTORE_DATA_H
#define SKEP_MANAGERD_BACKUPS_CORE_RESTORE_DATA_H

#include "managerd/backups/core/items.h"
#include "managerd/backups/core/restore.h"

/* The snapshots that a request allows, newest first. */
struct restore_range {
    Skep__BackupSnapshot *const *snapshots;
    size_t count;
};
/* Returns the snapshot that a restore has put in the item's place since its last backup, or NULL.
 */
const Skep__BackupSnapshot *restore_unsaved(const struct store *s, const struct backup_item *it);
/* Tells whether the backup in the record, which may be NULL, is known to follow the restore. */
bool restore_is_saved(const struct store *s, const Skep__BackupRecord *record,
                      const Skep__BackupRun *restore);
/* Returns the path of the item's snapshots: that of restore_unsaved() if the range has that, its
 * own, or else that of the newest one of its owner that is not another service's data by now. `s`
 * is the store that has the items. */
const char *restore_find_path(const struct store *s, const struct backup_items *all,
                              const struct backup_item *it, struct restore_range range);
/* Returns the newest snapshot of some data, or NULL. */
const Skep__BackupSnapshot *restore_newest_of(struct restore_range range, const char *identity);
/* Returns the newest snapshot at a path, or NULL. */
const Skep__BackupSnapshot *restore_newest(struct restore_range range, const char *path);
/* Returns a copy of a snapshot that puts its data in the item's place. */
Skep__BackupSnapshot *restore_snapshot_for(struct arena *a, const Skep__BackupSnapshot *found,
                                           Skep__BackupItem *item);
/* Tells whether a service writes data, and the range has the files of none of it. */
bool restore_lacks_files(const struct store *s, const struct backup_items *all,
                         const Skep__Service *service, struct restore_range range);
/* Tells whether a task has not ended, and mounts the volume or a part of the folder. */
bool restore_task_uses(const struct store *s, const Skep__Task *t, const Skep__BackupItem *item);
/* Tells whether a service outside `stack` has the data that the part would replace. */
bool restore_reaches_other(const struct store *s, const struct restore_part *part,
                           const char *stack, const Skep__Service *service);
/* Returns the Volume whose data the step replaces, or NULL. */
const Skep__Volume *restore_volume_of(const struct store *s, const Skep__BackupStep *step);
/* Records that an ACTIVATE step has given a volume new data, and where its former data is. Returns
 * the copy with that data, or NULL. */
const Skep__VolumeCopy *restore_record_volume(const struct core_env *env, struct arena *a,
                                              const Skep__BackupStep *step, struct store_tx *tx);
/* Records what an ACTIVATE step that has not succeeded leaves on its node, if the data has a
 * Volume: the fetched copy is to be removed, and data that was set aside is kept. */
void restore_record_leftover(const struct core_env *env, struct arena *a,
                             const Skep__BackupStep *step, struct store_tx *tx);
/* Adds a text to a list in the arena, unless it is there. */
void restore_list_add(struct arena *a, char ***list, size_t *count, const char *text);

#endif
