/* What the files of this folder share. A job runs on a thread, as plain blocking code.
 *
 * A snapshot has at its item's path: the files of a volume, a folder or a single bound file, the
 * output of a dump as a file, or the engine's archive of image_name_local() as a file. */
#ifndef SKEP_AGENTD_BACKUPS_INTERNAL_H
#define SKEP_AGENTD_BACKUPS_INTERNAL_H

#include <stdatomic.h>

#include "agentd/backups/backups.h"
#include "common/linux/engine_client.h"
#include "common/restic/restic.h"

#define BACKUP_ITEM(type) SKEP__BACKUP_ITEM__TYPE__##type
/* One upload runs at a time, and removes what an earlier one may have left. */
#define SCRATCH_ID VOLUMES_TEMPORARY "backup"
#define LEDGERS_FOLDER "backup-ledgers" /* in the state folder */

struct backup_thread;

struct backup_job {
    const struct backups_options *o;
    Skep__BackupJob *spec;
    const Skep__BackupItem *item; /* of spec->step->snapshot; none of these is NULL */
    struct arena arena;           /* lives as long as the status */
    Skep__BackupJobStatus status; /* backup_end() sets the state, the error and retry */
    struct backup_job *next;      /* of the uploads that are copied under one pause */
    struct backup_thread *thread;
    const struct engine_paths *engine_paths; /* of its thread */
    atomic_bool canceled, mirror_lost;
    uint32_t snapshot_count;
    uint64_t reused_count; /* of the files in the last snapshot */
    uint64_t until_ms;     /* not 0: when restic is given up */
};

struct backup_spool { /* a temporary file */
    int fd;
    const char *folder;
    uint64_t size_bytes;
};

/* ---- the actions. Those with the same copy_id never run at the same time. ---- */

/* Uploads a job and those that follow it, and ends each. */
void backup_upload(struct backup_job *first);
/* Does FETCH, VERIFY, ACTIVATE or DISCARD. The caller ends the job with the result. */
int backup_restore(struct backup_job *job, struct err *e);

/* ---- backups.c ---- */

/* Runs a job of the volumes and waits for it. The result's strings are in job->arena, and ret may
 * be NULL. REMOVE_COPY also works after a cancel. */
int backup_volumes(struct backup_job *job, struct volumes_request q, struct volumes_result *ret,
                   struct err *e);
/* Gets the job's image from another node, unless the engine has it. */
int backup_fetch_image(struct backup_job *job, struct err *e) MUST_CHECK;
/* Returns a descriptor that becomes readable when a job of this thread is canceled. */
int backup_cancel_fd(const struct backup_job *job);

/* ---- command.c and snapshot.c ---- */

/* Runs an entry of the job's commands. Only a dump has an output. */
int backup_run_command(struct backup_job *job, const Skep__KeyValue *command,
                       struct backup_spool *output, struct err *e) MUST_CHECK;
/* Runs the check of a drill, or reads the last log lines of a container of its copy. */
int backup_examine_copy(struct backup_job *job, struct err *e) MUST_CHECK;
/* Ends the command that was running when the agent was killed. */
void backup_stop_former_command(struct backup_job *job);
/* Uploads the snapshot in the job's status, and gives it its id. */
int backup_snapshot(struct backup_job *job, const struct volumes_view *view,
                    struct err *e) MUST_CHECK;
/* Tries to untag the source's last snapshot. `forget` would fail while other nodes upload. */
void backup_withdraw(struct volumes_source *source);

/* ---- links.c ---- */

/* Returns restic's options for the links whose targets it might damage. */
const char *const *backup_link_tags(struct backup_job *job, const struct volumes_view *view);
/* Gives those links their targets again in a download of the job's snapshot. */
int backup_mend_links(struct backup_job *job, const char *path, struct err *e) MUST_CHECK;

/* ---- job.c ---- */

/* The leader may repeat a job whose result satisfies restic_may_pass(). */
void backup_end(struct backup_job *job, int rc, const struct err *why);
/* Fails with -ERR_CANCELED when the job is no longer wanted. */
int backup_check(const struct backup_job *job, struct err *e) MUST_CHECK;
/* Fails unless the host's engine-calls allow `what`, such as "a restore". */
int backup_check_calls(const struct backup_job *job, enum engine_calls needed, const char *what,
                       struct err *e) MUST_CHECK;
/* Fails if a task could not mount this path for writing, or if it contains the repository. A
 * missing path passes. */
int backup_check_path(const struct backup_job *job, const char *path, struct err *e) MUST_CHECK;
/* Returns what tells a folder from another one at its path, such as the one below a disk that is
 * not mounted, or "". */
char *backup_folder_source(struct arena *a, int fd);
/* Fills in the socket and the cancel. A status from 300 on is an error, and 404 -ERR_NOT_FOUND. */
int backup_call_engine(struct backup_job *job, struct engine_client_request c,
                       struct err *e) MUST_CHECK;
/* Fails when the disk is down to its reserve. */
int backup_spool_write(void *spool, const char *data, size_t size, struct err *e) MUST_CHECK;
/* Fills in the access and the cache. */
struct restic *backup_start_restic(struct backup_job *job, struct restic_command c);
/* Waits for restic's end and returns its result. Ends it when the job is canceled, or when the file
 * system of `disk`, which may be NULL, is down to its reserve. The caller frees r. */
int backup_wait_restic(struct backup_job *job, struct restic *r, const char *disk,
                       struct err *e) MUST_CHECK;

#endif
