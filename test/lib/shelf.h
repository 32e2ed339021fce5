/* Plays a backup repository in memory, for the tests of the catalog, identities and retention. Runs
 * are called "run-0001" and so on, and snapshots "RUN:NAME.". */
#ifndef SKEP_TEST_LIB_SHELF_H
#define SKEP_TEST_LIB_SHELF_H

#include "managerd/backups/core/retention.h"

#define SHELF_ITEMS(...) ((Skep__BackupSnapshot *[]){ __VA_ARGS__, NULL })
#define SHELF_NAMES(...) ((const char *const[]){ __VA_ARGS__, NULL })

extern struct shelf {
    struct arena arena;
    struct stored_list stored;
    Skep__BackupClaim *claim; /* of the cluster that acts; at first that of "a" */
    int hour;                 /* its clock, which the tests set */
    unsigned run_count;
    Skep__BackupJob *job;           /* for the next COMPLETE, to which a test may add */
    Skep__BackupManifest *manifest; /* of the last COMPLETE */
    Skep__BackupSnapshot **formers;
    struct err e;
} shelf;

void shelf_init(void);
void shelf_deinit(void);

char *shelf_str(const char *text);
int64_t shelf_ns(int hour);
Skep__BackupClaim *shelf_claim(const char *cluster_id);
/* The name "state" gives the state. Otherwise its first character tells the type: '/' for a folder,
 * '<' for a dump, '@' for an image, and any other for a volume. */
Skep__BackupSnapshot *shelf_item(const char *name, const char *source, uint64_t size_bytes);
Skep__BackupSnapshot *shelf_state(void);

/* Begins a run, and adds its snapshots as the nodes do. */
void shelf_upload(Skep__BackupSnapshot *const *items);
/* Adds the manifest of that run. */
void shelf_complete(void);
void shelf_back_up(int hour, Skep__BackupSnapshot *const *items);
/* Adds a backup as 0.4.0 does. */
void shelf_back_up_by_tags(int hour, Skep__BackupSnapshot *const *items);

/* Has the view of shelf.claim. */
struct catalog *shelf_catalog(void);
/* Returns the ids of the view's snapshots, newest first, without "run-000" and the dots. */
const char *shelf_list(void);
/* Returns NULL if there is none. The id of a manifest is "RUN:manifest.". */
struct stored_snapshot *shelf_find(const char *id);
void shelf_forget(const char *id);
/* Decides for a cluster that has the named items. */
struct removal shelf_retention(const char *keep, const char *const *names);
void shelf_prune(const char *keep, const char *const *names);
int shelf_remove(const char *name, const char *const *names);

#endif
