/* Declares what the files of the backups' core share. Private to this folder. */
#ifndef SKEP_MANAGERD_BACKUPS_CORE_INTERNAL_H
#define SKEP_MANAGERD_BACKUPS_CORE_INTERNAL_H

#include <uthash.h>

#include "common/text.h"
#include "managerd/backups/core/backups.h"
#include "managerd/backups/core/drill_records.h"
#include "managerd/backups/core/items.h"
#include "managerd/backups/core/restore_data.h"
#include "managerd/backups/core/states.h"
#include "managerd/model/backup_settings.h"

#define ACTION(name) SKEP__BACKUP_STEP__ACTION__##name
#define STATE(name) SKEP__BACKUP_STEP__STATE__##name
#define ITEM(name) SKEP__BACKUP_ITEM__TYPE__##name
#define RUN(name) SKEP__BACKUP_RUN__TYPE__##name
#define HOUR_NS (3600 * TEXT_NS_PER_S)
#define LOCK_STALE_NS (HOUR_NS / 2) /* restic's rule */

enum {
    BACKUP_ATTEMPTS = 4,
    BACKUP_WAIT_TIMEOUT_MS = 30 * 1000, /* for a node that is down, or a task that does not run */
};

/* A job ends once: by its node's report, or when its node is lost. Another attempt is another job.
 */
enum listed_job_state { LISTED_RUNNING, LISTED_ENDED };

/* Whether a node can run jobs, or why not. */
enum backup_node_state {
    BACKUP_NODE_USABLE,
    BACKUP_NODE_REMOVED,
    BACKUP_NODE_DOWN,
    BACKUP_NODE_TOO_OLD
};

/* What this leader knows of a RUNNING step. */
struct listed_job {
    struct id id, node;
    enum listed_job_state state;
    Skep__BackupJobStatus *status; /* LISTED_ENDED: how it has ended */
    uint64_t running_ms;           /* when it last had not ended, and its node was up */
    bool inherited;                /* a former leader was running it */
    bool redone;                   /* its node has run it again after reporting a snapshot */
    bool wanted;
    UT_hash_handle hh;
};

struct backups_core {
    struct listed_job *jobs;
    struct id *changed; /* nodes that have not been told of their jobs */
    size_t changed_count;
    bool due, restoring; /* a restore or a drill reacts to every event */
    uint64_t looked_ms, wake_ms;
};

/* One look at the store. */
struct backup_pass {
    const struct core_env *env;
    struct arena *arena;
    struct store_tx *tx;
    const struct backups_core *core;    /* NULL in an operator's call */
    Skep__BackupRepository *repository; /* a copy with one record per item, or NULL */
    struct backup_items all;
    Skep__BackupRun *run; /* a copy */
};

static inline bool backup_task_runs(const Skep__Task *t)
{
    return t->status->state == SKEP__TASK_STATE__TASK_RUNNING;
}

/* ---- items.c ---- */

/* Returns the service's first running task on a node, or with NULL on any node that is up. */
const Skep__Task *backup_running_task(const struct store *s, const char *service_id,
                                      const char *node_id);

/* ---- records.c ---- */

/* Returns NULL if there is no such record, or no repository. */
Skep__BackupRecord *backup_record_find(const Skep__BackupRepository *repository, const char *path);
/* Sets p->repository and p->all. */
void backup_records_load(struct backup_pass *p);
/* Records that a new snapshot has replaced other data, if `former` has an id, or has it again. */
void backup_record_former(struct backup_pass *p, const Skep__BackupSnapshot *snapshot,
                          const Skep__BackupSnapshot *former);
/* Records that the repository has no snapshot of an item, whatever it has had. */
void backup_record_missing(struct backup_pass *p, const char *path);
/* Ends the records' complaints about the data that p->run, a restore, has put in place. */
void backup_records_restored(struct backup_pass *p);
/* Records the snapshots of p->run, which have become complete. */
void backup_records_complete(struct backup_pass *p);
/* Records how p->run has ended. */
void backup_records_end(struct backup_pass *p);

/* ---- jobs.c ---- */

/* The node may be NULL. */
enum backup_node_state backup_node_state(const Skep__Node *node);
/* Says why a node that is not usable can run no job. */
const char *backup_node_blocker(struct arena *a, const Skep__Node *node);
/* Makes the jobs follow the stored steps, and fails those whose nodes are lost. */
void backup_jobs_follow(struct backups_core *b, const struct core_env *env);
void backup_jobs_clear(struct backups_core *b);
/* Lists the hosts whose locks the run may remove, and returns their number. */
size_t backup_interrupted_hosts(struct arena *a, const struct store *s, const Skep__BackupRun *run,
                                char ***ret);
/* Returns the job of a step, or NULL. */
struct listed_job *backup_job_of(const struct backups_core *b, const Skep__BackupRun *run,
                                 size_t index);

/* ---- results.c ---- */

/* Ends or repeats the steps of p->run whose jobs have ended. */
void backup_take_results(struct backup_pass *p);
/* Gives a step another state, although its restic may still run. */
void backup_interrupt(struct backup_pass *p, Skep__BackupStep *step, enum step_state to,
                      const char *error);
/* Makes the running uploads of a group wait for their next attempt. */
void backup_repeat_group(struct backup_pass *p, const char *group);

/* ---- advance.c ---- */

/* Advances p->run, which is a backup or a check. */
void backup_advance(struct backup_pass *p);

/* ---- drill.c, drill_copy.c and drill_records.c ---- */

/* Advances p->run. Of one that has ended, it removes what a host has reported since. */
void drill_advance(struct backup_pass *p);
bool drill_has_remains(const struct store *s, const Skep__BackupRun *run);
/* Gives p->run its verdict, unless it has one. */
void drill_decide(struct backup_pass *p, Skep__BackupDrill__Outcome outcome, const char *error);
/* Creates the stopped copy and its steps, or else gives the verdict. */
void drill_plan(struct backup_pass *p, struct restore_range range);
/* Tells whether the node takes tasks, and has free memory and room for so many bytes. */
bool drill_has_room(const struct core_env *env, const Skep__Node *node, uint64_t bytes);
/* Drops the records of stacks that are gone, and adds the drill unless it is NULL. */
void drill_records_put(struct backup_pass *p, Skep__BackupDrill *drill);
/* Brings the records up to date, and returns the stack whose drill has been due longest, or NULL.
 */
const char *drill_records_due(struct backup_pass *p);
Skep__BackupStep *drill_new_step(struct arena *a, Skep__BackupStep__Action action, char *name);

/* ---- manifest.c ---- */

/* Returns what the last stored restore, or the one with only_id, has put in the place of the
 * upload's data, or NULL. */
Skep__BackupSnapshot *backup_last_restored(struct arena *a, const struct store *s,
                                           const Skep__BackupStep *upload, const char *only_id);

/* ---- start.c ---- */

/* Sets p->run to a new run if one is due. Returns the time at which the next one is due. */
int64_t backup_start_due(struct backup_pass *p);
/* Sets p->run to a new drill. Its backup is chosen as in a request. */
void backup_new_drill(struct backup_pass *p, const char *stack, const char *run_id, int64_t at_ns);
void backup_store_new_run(const struct backup_pass *p);

#endif
