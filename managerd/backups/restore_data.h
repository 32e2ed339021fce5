/* Relates the data that a restore replaces to services, tasks and Volume objects. Pure. */
#ifndef SKEP_MANAGERD_BACKUPS_RESTORE_DATA_H
#define SKEP_MANAGERD_BACKUPS_RESTORE_DATA_H

#include "managerd/backups/restore.h"

/* Tells whether a task has not ended, and mounts the volume or a part of the folder. */
bool restore_task_uses(const struct store *s, const Skep__Task *t, const Skep__BackupItem *item);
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
