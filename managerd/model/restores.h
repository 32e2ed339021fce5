/* Tells the other cores what the restores under way need them to leave alone. Pure. */
#ifndef SKEP_MANAGERD_MODEL_RESTORES_H
#define SKEP_MANAGERD_MODEL_RESTORES_H

#include "common/arena.h"
#include "managerd/store/store.h"

#define DRILL_STACK "drill-%.12s" /* takes the run's id, so no project has that name */

/* Tells whether a service, volume, network, secret or config is named after a stored drill. */
bool drill_owns(const struct store *s, const char *name);
/* Returns the restore or recovery that has not ended, or NULL. */
const Skep__BackupRun *restore_under_way(const struct store *s);
/* Tells whether a restore replaces a volume of this name. Its record may then lag behind the disk,
 * and it must stay on its node. */
bool restore_holds_volume(const struct store *s, const char *name);
/* Tells whether the last restore that was to start the service could not, because its data may be
 * absent, or partly old and partly new. */
bool restore_has_left_stopped(const struct store *s, const Skep__Service *service);
/* Returns that restore, or NULL. */
const Skep__BackupRun *restore_holding(const struct store *s, const Skep__Service *service);
/* Tells whether the service is stopped, and its last restore could not bring this folder. */
bool restore_lacks_folder(const struct store *s, const Skep__Service *service, const char *path);
/* Returns the last restore that has stopped the service or is about to, or NULL. */
const Skep__BackupRun *restore_last_of(const struct store *s, const Skep__Service *service);
/* Tells whether a restore has stopped and started the service since the store had this version. */
bool restore_has_restarted(const struct store *s, const Skep__Service *service, uint64_t version);
/* Tells whether a stored run must be kept, because it has left a service stopped, or overrules a
 * stored run that has. That is at most one run per service. */
bool restore_decides_start(const struct store *s, const Skep__BackupRun *run);
/* Tells whether a rollback with data is under way, and has begun to stop the stack. */
bool restore_has_stopped_stack(const struct store *s, const char *stack);
/* Fail if a restore holds the volume, keeps the service stopped, or rolls back the stack, if any.
 */
int restore_check_stack(const struct store *s, const char *stack, struct err *e) MUST_CHECK;
int restore_check_volume(const struct store *s, const char *name, struct err *e) MUST_CHECK;
int restore_check_start(const struct store *s, const Skep__Service *service,
                        struct err *e) MUST_CHECK;

/* Tells whether a service mounts the volume or a part of the folder. */
bool restore_service_mounts(const struct store *s, const Skep__Service *service,
                            const Skep__BackupItem *item, bool for_writing);
/* Returns " (which also takes back A, B)" or "", to follow any advice to restore the item. */
const char *restore_also_text(struct arena *a, const struct store *s, const Skep__BackupItem *item);

#endif
