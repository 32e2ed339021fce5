/* Describes a BackupSnapshot in restic's tags, and reads what restic prints. No I/O. */
#ifndef SKEP_COMMON_RESTIC_SNAPSHOTS_H
#define SKEP_COMMON_RESTIC_SNAPSHOTS_H

#include <jansson.h>

#include "common/arena.h"
#include "common/err.h"
#include "proto/backups.pb-c.h"

#define RESTIC_HOST "skep"
#define RESTIC_TAG_COMPLETE "complete"
#define RESTIC_MANIFEST_PATH "/skep/manifest"
#define RESTIC_STATE_PATH "/skep/state"

const char *restic_type_name(const Skep__BackupItem *item);
/* Returns the file that holds an item from standard input: /skep-dumps-db for /skep/dumps/db.
 * restic 0.18.0 cannot put its input into a folder. */
const char *restic_input_path(struct arena *a, const char *item_path);
/* Returns the arguments of first, and then those of second. */
const char *const *restic_join_args(struct arena *a, const char *const *first,
                                    const char *const *second);
/* Returns the option that dates a snapshot. */
const char *restic_time_option(struct arena *a, int64_t at_ns);
/* Tells whether text can be an id of restic, or its short form. */
bool restic_is_id(const char *text);

struct restic_upload {
    bool from_input; /* as the file restic_input_path(), instead of the folder s->item->path */
    bool draft;      /* it is known not to count */
    uint32_t number; /* rises with each snapshot of the item in one run */
};
/* Returns the arguments of an upload. The tags describe s well enough for a restore without its
 * manifest, so size_bytes should be set if it is known. A snapshot with a sequence gets the tag
 * `complete` at once, because adding a tag later would delete it. restic itself chooses the parent,
 * which is the newest snapshot of the path. */
const char *const *restic_backup_args(struct arena *a, const Skep__BackupSnapshot *s,
                                      struct restic_upload upload);

struct restic_summary {
    char snapshot_id[65]; /* restic 0.14 prints only the first 8 digits */
    uint64_t size_bytes, added_bytes;
    uint64_t unmodified_count; /* of the regular files */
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
