/* Does the leader's work on the backup repository. Each operation has a thread of its own, and a
 * copy of its arguments. Its callback runs once on the loop, never inside the call that starts it,
 * and what it gets is valid until it returns. */
#ifndef SKEP_MANAGERD_BACKUPS_RESTIC_REPOSITORY_H
#define SKEP_MANAGERD_BACKUPS_RESTIC_REPOSITORY_H

#include "common/loop.h"
#include "managerd/backups/core/retention.h"
#include "managerd/store/store.h"
#include "proto/backups.pb-c.h"

struct repository;

struct repository_result {
    int rc; /* fit for the answer to a call */
    struct err error;
    const Skep__BackupAccess *access; /* after repository_open(), with its two ids */
    struct stored_list stored;        /* repository_list() */
    const struct store *state;        /* repository_read_state() */
    Skep__BackupSnapshot **snapshots; /* that repository_remove() has removed */
    size_t snapshot_count;
    /* repository_open() sets the rest. */
    const char *node_password, *node_key_id;
    const Skep__BackupClaim *claim;
    const char *claim_error; /* not NULL: why a recovery could not announce its claim */
};
typedef void repository_done_fn(void *ctx, const struct repository_result *result);
typedef void repository_status_fn(void *ctx, const Skep__BackupJobStatus *status);

/* on_status gets the last status of each job. */
struct repository *repository_new(struct loop *loop, const char *state_dir,
                                  repository_status_fn *on_status, void *ctx);
/* Ends every restic. The waiting callbacks get -ERR_UNAVAILABLE at once. */
void repository_drop(struct repository *r);
void repository_free(struct repository *r);

/* Starts the jobs that are new, and cancels those that are no longer listed. Their access has the
 * user's password. */
void repository_set_jobs(struct repository *r, const struct store *store,
                         Skep__BackupJob *const *jobs, size_t count);

/* These two write nothing to the repository, not even a lock. */
void repository_list(struct repository *r, const Skep__BackupAccess *access,
                     repository_done_fn *done, void *ctx);
void repository_read_state(struct repository *r, const Skep__BackupAccess *access,
                           const char *snapshot_id, repository_done_fn *done, void *ctx);

enum repository_purpose {
    REPOSITORY_READ,      /* claims nothing */
    REPOSITORY_CONFIGURE, /* creates it if it is missing, and finds a claim with catalog_claim() */
    REPOSITORY_RECOVER,   /* announces the given claim if it can */
};
struct repository_opening {
    enum repository_purpose purpose;
    const Skep__BackupClaim *claim;
    const char *former_password; /* that the cluster has used so far, or NULL */
    bool take_over;
    bool has_manifests; /* backup_has_manifests() */
};
/* Reads the repository's ids, and adds the nodes' key if it is missing. access->repository_id names
 * the repository that the cluster has used so far. */
void repository_open(struct repository *r, const Skep__BackupAccess *access,
                     const struct repository_opening *o, repository_done_fn *done, void *ctx);

/* Removes what an operator has asked for. The job has the access, the claim and the paths. */
void repository_remove(struct repository *r, const Skep__BackupJob *job,
                       const Skep__BackupRemoveRequest *request, repository_done_fn *done,
                       void *ctx);

#endif
