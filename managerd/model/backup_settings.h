/* Checks and interprets the settings of backups. Pure. */
#ifndef SKEP_MANAGERD_MODEL_BACKUP_SETTINGS_H
#define SKEP_MANAGERD_MODEL_BACKUP_SETTINGS_H

#include "common/model/backup_defaults.h"
#include "managerd/model/core.h"

#define BACKUP_SCHEDULE_OFF "off"
#define BACKUP_KEEP_ALL "all"

/* Returns the cluster's repository, or NULL. */
const Skep__BackupRepository *backup_repository(const struct store *s);
/* Tells whether the cluster only rehearses a recovery. */
bool backup_is_rehearsal(const struct store *s);
/* Returns the address of the repository that the cluster writes to, or "". */
const char *backup_written_address(const struct store *s);

/* Returns the cluster's claim. It also has one before it has stored any. */
Skep__BackupClaim *backup_claim_of(struct arena *a, const struct store *s);
/* Ends the errors that another owner has caused. r may borrow from the stored repository. */
void backup_forget_refusal(struct arena *a, Skep__BackupRepository *r);
/* Tells whether all managers know manifests. Until then, backups count by their tags. */
bool backup_has_manifests(const struct store *s);

enum keep_period {
    KEEP_LAST,
    KEEP_HOURLY,
    KEEP_DAILY,
    KEEP_WEEKLY,
    KEEP_MONTHLY,
    KEEP_YEARLY,
    KEEP_PERIODS
};
struct keep_counts {
    uint64_t count[KEEP_PERIODS];
};
/* Reads a valid retention other than "" and "all". */
struct keep_counts backup_keep_counts(const char *keep);

/* Checks the schedule, the time zone and the retention. A valid retention is "", "all", or a list
 * of NAME=COUNT, each of which means restic's --keep-NAME COUNT. */
int backup_check_settings(const struct core_env *env, const Skep__BackupRepository *repository,
                          struct err *e) MUST_CHECK;
/* Checks spec->backup, and unsets it if it is empty. */
int backup_check_spec(Skep__ServiceSpec *spec, struct err *e) MUST_CHECK;

/* Uses UTC if load is NULL or fails: a backup at the wrong hour is better than none. */
void backup_load_zone(const Skep__BackupRepository *repository, zone_load_fn *load,
                      struct zone *ret);
/* Returns the first time of a schedule after after_ns, or INT64_MAX if it is off. */
int64_t backup_next_ns(const char *schedule, const struct zone *zone, int64_t after_ns);

#endif
