/* What the files that bring snapshots back share. */
#ifndef SKEP_AGENTD_BACKUPS_RESTORE_INTERNAL_H
#define SKEP_AGENTD_BACKUPS_RESTORE_INTERNAL_H

#include "agentd/backups/internal.h"

/* ---- download.c ---- */

/* Restores the job's snapshot into `scratch`, a new folder that only root can reach, and compares
 * the files with it. Returns the path of the item's folder or file in there. */
int backup_download(struct backup_job *job, const char *scratch, const char **ret_path,
                    struct err *e) MUST_CHECK;
/* Reads all of the snapshot and checks its hashes, but stores nothing. */
int backup_read_through(struct backup_job *job, struct err *e) MUST_CHECK;
/* Writes downloaded data to disk, and then gives it the name that says that it is complete. */
int backup_keep_download(const char *path, const char *to, struct err *e) MUST_CHECK;

/* ---- restore_folder.c ---- */

/* Does FETCH, ACTIVATE or DISCARD for a bound folder or file. */
int backup_restore_folder(struct backup_job *job, struct err *e) MUST_CHECK;

#endif
