/* Starts backups and checks when they are due, and takes all runs through their steps. A leader
 * core (managerd/model/core.h) that carries no data: each stored step that is RUNNING is a job for
 * a node, whose report ends it. The node "" is the leader itself. */
#ifndef SKEP_MANAGERD_BACKUPS_CORE_BACKUPS_H
#define SKEP_MANAGERD_BACKUPS_CORE_BACKUPS_H

#include "common/arena.h"
#include "managerd/model/core.h"

enum { BACKUP_RUNS_KEPT = 10 }; /* of each type */

struct backups_core;
extern const struct core_ops backups_core_ops;

/* replica_backups() returns a manager's. */
struct backups_core *backups_core_new(void);
void backups_core_free(struct backups_core *b);

/* Returns all jobs of a node, which are valid until the store changes. A job's `keep` is never ""
 * or "all". It costs nothing while no run is under way. */
size_t backups_core_jobs(const struct backups_core *b, const struct store *s, const char *node_id,
                         struct arena *a, Skep__BackupJob ***ret);
/* Gives a COMPLETE job the rest of its manifest, and the data of the last restores. That reads all
 * services, so it is done once, when the job begins. `stacks` is false for a state that restores
 * pass over, so that the retention keeps an older state of each stack. */
void backups_describe(struct arena *a, const struct store *s, Skep__BackupJob *job, bool stacks);
/* Takes a node other than "" whose jobs have changed. Returns false when there is none. */
bool backups_core_next_changed(struct backups_core *b, struct id *ret_node);
/* Takes a status, and ignores it unless the job is listed for that node. Returns true when the core
 * has to run (replica_wake_cores()). */
bool backups_core_report(struct backups_core *b, const char *node_id,
                         const Skep__BackupJobStatus *status);

/* Adds an operator's backup or check to tx. Refuses it while any run is under way. */
int backups_start_run(const struct core_env *env, const Skep__BackupRunRequest *request,
                      struct store_tx *tx, struct id *ret_id, struct err *e) MUST_CHECK;
/* For a deployer: the backup has only the data of the one named stack, and removes no other. */
int backups_start_own_run(const struct core_env *env, const Skep__BackupRunRequest *request,
                          struct store_tx *tx, struct id *ret_id, struct err *e) MUST_CHECK;

#endif
