/* Declares what the files of `ctl backup` share. */
#ifndef SKEP_CTL_CMD_BACKUP_BACKUP_H
#define SKEP_CTL_CMD_BACKUP_BACKUP_H

#include "ctl/client/objects.h"
#include "ctl/cmd/cmd.h"

/* clang-format off */
#define FLAG_BACKUP_AT STR("at", 0, "date|id", NULL, "Use the newest backup up to this date or time, or the one with this ID", NULL)
#define FLAG_BACKUP_ENV STR("env-file", 0, "file", NULL, "Variables with the credentials of the storage, such as AWS_ACCESS_KEY_ID", "@file")
#define FLAG_BACKUP_PASSWORD STR("password-file", 0, "file", NULL, "File with the repository's password, or \"-\" for standard input", "@file")
#define FLAG_BACKUP_REPOSITORY(help) STR("repository", 0, NULL, NULL, help, NULL)
/* clang-format on */

/* ---- access.c ---- */

/* Refuses empty values, and opens the client. Returns false after printing why not. */
bool backup_begin(struct ctl *c);
/* Returns a volume's name, or a folder's path without the slash that a shell appends. */
char *backup_name(struct ctl *c, const char *text);
/* Reads the three options above. *ret is NULL if none of them is given. */
int backup_read_access(struct ctl *c, Skep__BackupAccess **ret, struct err *e) MUST_CHECK;
/* Works like backup_read_access(), but requires both an address and a password, or neither. */
int backup_read_full_access(struct ctl *c, Skep__BackupAccess **ret, struct err *e) MUST_CHECK;

/* ---- run.c ---- */

/* Reads --at into `at` or `run_id`. */
int backup_read_at(struct ctl *c, Skep__BackupRestoreRequest *body, struct err *e) MUST_CHECK;

/* ---- ls.c ---- */

/* Prints a table with a row for each snapshot. Returns the exit status. */
int backup_print_snapshots(struct ctl *c, const Skep__BackupListResponse *list);

/* ---- progress.c ---- */

const char *backup_type_name(const Skep__BackupItem *item);
const char *backup_run_name(const Skep__BackupRun *run);
/* Prints a sentence for each gap. */
void backup_print_gaps(struct arena *a, FILE *to, Skep__BackupGap *const *gaps, size_t count,
                       const char *lead);
void backup_print_notes(struct ctl *c, FILE *to, const Skep__BackupRun *run);
/* Prints the steps of a run that is not started. Returns the exit status. */
int backup_print_plan(struct ctl *c, const Skep__BackupRun *run);
/* Prints the steps of a run as they end, until the run does. Returns the exit status. */
int backup_follow(struct ctl *c, const Skep__BackupRun *run);

#endif
