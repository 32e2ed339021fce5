/* Words what runs and problems both tell an operator about backups. Pure. No text ends in a period.
 */
#ifndef SKEP_MANAGERD_BACKUPS_CORE_WORDS_H
#define SKEP_MANAGERD_BACKUPS_CORE_WORDS_H

#include "common/arena.h"
#include "managerd/store/store.h"
#include "proto/backups.pb-c.h"

/* Returns "2026-03-01T03:00:00Z (20MiB)". */
const char *backup_snapshot_text(struct arena *a, const Skep__BackupSnapshot *s);
/* Returns NAME@HOST as a word for a shell. */
const char *backup_item_word(struct arena *a, const Skep__BackupItem *item);
/* Says what has become of the former data, after the name of its item. */
const char *backup_change_text(const Skep__BackupSnapshot *former, uint64_t size_bytes,
                               const Skep__BackupFiles *files);
/* Returns the stack whose `volume undelete` gives the volume with this name a later state of the
 * snapshot's data, or NULL. */
const char *backup_deleted_stack(const struct store *s, const Skep__BackupSnapshot *snapshot,
                                 const char *name);
/* Says what an operator can do about record->former. */
const char *backup_change_advice(struct arena *a, const struct store *s,
                                 const Skep__BackupRecord *record);
/* Says how to declare that a gap is intended, or how to get a lost volume back. */
const char *backup_gap_advice(struct arena *a, const struct store *s, const Skep__BackupItem *item);
/* Says how to load a dump into its service. `former` is that of its record, or NULL. */
const char *backup_dump_advice(struct arena *a, const Skep__BackupSnapshot *dump,
                               const Skep__BackupSnapshot *former);

#endif
