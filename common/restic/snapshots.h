/* Describes a BackupSnapshot in restic's tags, and reads what restic prints. No I/O. */
#ifndef SKEP_COMMON_RESTIC_SNAPSHOTS_H
#define SKEP_COMMON_RESTIC_SNAPSHOTS_H

#include <jansson.h>

#include "common/arena.h"
#include "common/err.h"
#include "proto/backups.pb-c.h"

#define RESTIC_HOST "skep"
#define RESTIC_TAG_COMPLETE "complete"
#define RESTIC_STATE_PATH "/skep/state"

/* Returns the file that holds an item from standard input: /skep-dumps-db for /skep/dumps/db.
 * restic 0.18.0 cannot put its input into a folder. */
const char *restic_input_path(struct arena *a, const char *item_path);
/* Returns the arguments of first, and then those of second. */
const char *const *restic_join_args(struct arena *a, const char *const *first,
                                    const char *const *second);
/* Tells whether text can be an id of restic, or its short form. */
bool restic_is_id(const char *text);

/* Returns the arguments that upload the folder s->item->path, or else standard input as the file
 * restic_input_path(). The tags carry all of s but its id, so size_bytes should be set if it is
 * known. restic itself chooses the parent, which is the newest snapshot of the path. */
const char *const *restic_backup_args(struct arena *a, const Skep__BackupSnapshot *s,
                                      bool from_input);

struct restic_summary {
    char snapshot_id[65]; /* restic 0.14 prints only the first 8 digits */
    uint64_t size_bytes, added_bytes;
};
/* Reads the output of that command. */
int restic_read_summary(const char *output, struct restic_summary *ret, struct err *e) MUST_CHECK;

/* Checks that the output of `cat config --no-lock` is that of access->repository_id. */
int restic_check_config(const char *output, const Skep__BackupAccess *access,
                        struct err *e) MUST_CHECK;

/* Reads an entry of `snapshots --json`. Returns NULL if Skep has not made it. */
Skep__BackupSnapshot *restic_read_snapshot(struct arena *a, const json_t *entry);
/* Returns what follows "NAME=" in a tag of the entry, "" for the tag "NAME", or NULL. */
const char *restic_find_tag(const json_t *entry, const char *name);

#endif
