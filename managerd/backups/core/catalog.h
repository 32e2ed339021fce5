/* Tells from what restic lists which backups a repository has, whose they are, and in which order
 * they were made. Pure.
 *
 * A backup is a manifest and those of its snapshots that still exist. Its sequence number orders
 * it, because a clock may be wrong. A backup of 0.4.0 has no manifest and no number: it consists
 * of the snapshots of one run that have the tag `complete`, and is older than all others.
 *
 * Every manifest repeats its cluster's claim. A cluster may write while no other has a claim of
 * the same or a higher epoch. It sees its own backups, and those that its ancestors had made when
 * it was recovered. */
#ifndef SKEP_MANAGERD_BACKUPS_CORE_CATALOG_H
#define SKEP_MANAGERD_BACKUPS_CORE_CATALOG_H

#include "common/arena.h"
#include "common/err.h"
#include "proto/backups.pb-c.h"

/* A snapshot as restic lists it. */
struct stored_snapshot {
    Skep__BackupSnapshot *snapshot; /* from its tags */
    const char *original_id;        /* before it was tagged or copied, or "" */
    const char *time;               /* restic's, which orders the attempts of one upload */
    const char *images;             /* the marks of a state's images; NULL = unknown */
    bool complete;                  /* it has that tag */
    Skep__BackupManifest *manifest; /* not NULL: the snapshot is this manifest */
};
struct stored_list {
    struct stored_snapshot *items;
    size_t count;
};

struct catalog_backup {
    Skep__BackupManifest m;     /* always has a claim; its snapshots have their present ids */
    const char *manifest_id;    /* NULL: it was put together from tags */
    Skep__BackupItem **removed; /* of the snapshots that the manifest names, and that are gone */
    size_t removed_count;
    bool foreign;  /* set by catalog_view() */
    bool misdated; /* it is dated later than the present, or than a newer backup */
};

struct catalog {
    struct stored_list stored;
    struct catalog_backup *backups; /* of all clusters, newest first */
    size_t backup_count;
    const struct stored_snapshot **strays; /* of runs that have not counted them */
    size_t stray_count;
    uint64_t last_sequence;
    /* catalog_view() sets these. */
    const Skep__BackupClaim *claim;
    Skep__BackupSnapshot **snapshots; /* of the backups that are not foreign, newest first */
    size_t snapshot_count;
};

/* ---- catalog.c ---- */

/* The result borrows nothing from the list. It has the view of the repository's owner. */
struct catalog *catalog_read(struct arena *a, struct stored_list list, int64_t now_ns);
/* Returns the listed snapshot that an upload has made, or NULL. Tagging and copying change ids. */
const struct stored_snapshot *catalog_uploaded(const struct catalog *c,
                                               const Skep__BackupSnapshot *upload);
/* Returns the backup with exactly this id, or NULL. */
const struct catalog_backup *catalog_backup(const struct catalog *c, const char *run_id);
/* Finds the backup of any cluster whose id begins with the prefix. */
int catalog_resolve(const struct catalog *c, const char *prefix, const struct catalog_backup **ret,
                    struct err *e) MUST_CHECK;
/* Finds the newest backup that a request allows, and returns the index of its first snapshot. */
int catalog_choose(const struct catalog *c, const char *prefix, int64_t at_ns, size_t *ret_index,
                   struct err *e) MUST_CHECK;
/* Returns the backup's snapshot of the state, or NULL. */
const Skep__BackupSnapshot *catalog_state_of(const struct catalog_backup *b);
/* Tells whether the backup, which may be NULL, had a snapshot of the item that is gone. The item
 * may have had another name then. */
bool catalog_has_lost(const struct catalog_backup *b, const Skep__BackupItem *item);
/* Returns a sentence about a backup with a wrong date, or NULL if the view has none. */
const char *catalog_clock_note(struct arena *a, const struct catalog *c);

/* ---- claims.c ---- */

/* Shows the backups as the claim's cluster sees them. NULL stands for the repository's owner. */
void catalog_view(struct arena *a, struct catalog *c, const Skep__BackupClaim *claim);
/* Gives an operator who has only the repository the owner's view, or that of the named backup. */
void catalog_view_for(struct arena *a, struct catalog *c, const char *prefix);
/* Returns the manifest with the claim that owns the repository, or NULL if it has none. */
const Skep__BackupManifest *catalog_owner(const struct catalog *c);
/* Fails if another cluster owns the repository. */
int catalog_check_owner(const struct catalog *c, const Skep__BackupClaim *claim,
                        struct err *e) MUST_CHECK;
/* Returns the claim of a cluster that is recovered from the catalog's view. */
Skep__BackupClaim *catalog_inherit(struct arena *a, const struct catalog *c,
                                   const Skep__BackupClaim *heir);

enum claim_case {
    CLAIM_KNOWN = 1,     /* the cluster has made its present claim in this repository */
    CLAIM_TAKE_OVER = 2, /* the operator has asked for that */
};
/* Finds the claim with which a cluster that is configured may write, and sets the view to it. */
int catalog_claim(struct arena *a, struct catalog *c, const Skep__BackupClaim *own, unsigned cases,
                  struct err *e) MUST_CHECK;

#endif
