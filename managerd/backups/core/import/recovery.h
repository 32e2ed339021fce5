/* Brings a former cluster, or a stack that was removed, back from the state in a backup. Pure.
 *
 * The import is first tried on a copy of the store, so that a refusal changes nothing. Its first
 * transaction stores a run that has failed, and its last one replaces that with the run that
 * restores the data and starts the services. If it is interrupted, the same request therefore finds
 * the failed run, and imports what is still absent. */
#ifndef SKEP_MANAGERD_BACKUPS_CORE_IMPORT_RECOVERY_H
#define SKEP_MANAGERD_BACKUPS_CORE_IMPORT_RECOVERY_H

#include "managerd/backups/core/catalog.h"
#include "managerd/model/core.h"

/* Tells whether the request needs a former state. If so, recovery_call() in import_calls.c
 * serves all of it. */
bool recovery_is_needed(const struct store *s, const Skep__BackupRestoreRequest *request);

/* Returns the recovery under way that an earlier request of this kind has begun, or NULL. */
const Skep__BackupRun *recovery_under_way(const struct store *s,
                                          const Skep__BackupRestoreRequest *request);
/* Refuses a request for which this cluster is not ready. */
int recovery_check(const struct store *s, const Skep__BackupRestoreRequest *request,
                   struct err *e) MUST_CHECK;

struct recovery_source {
    const Skep__BackupRestoreRequest *request;
    const struct catalog *catalog; /* after recovery_view() */
    /* recovery_next_state() sets these three. */
    size_t first; /* the catalog's snapshots before it are ignored */
    const Skep__BackupSnapshot *state;
    size_t tried_count;
};

/* Gives the catalog the view of the cluster that the request brings back. */
void recovery_view(struct arena *a, const struct store *s,
                   const Skep__BackupRestoreRequest *request, struct catalog *c);
/* Chooses the snapshot of the state. Each further call chooses an older one. */
int recovery_next_state(const struct store *s, struct recovery_source *source,
                        struct err *e) MUST_CHECK;
/* Tells whether a cluster is only a failed attempt at a recovery: no data has come back, and nobody
 * has worked with it. It has nothing that its own source lacks, but may have had fewer hosts. */
bool recovery_is_failed_attempt(const struct store *s);
/* Gives a leader's job, when it begins, what depends on recoveries that have failed. */
void recovery_prepare_job(struct arena *a, const struct store *s, Skep__BackupJob *job);
/* Tells whether `former`, the source's state, has what the request asks for. */
bool recovery_state_fits(const struct store *former, const struct recovery_source *source);

struct recovery;

/* The result borrows nothing. */
int recovery_new(const struct core_env *env, const struct recovery_source *source,
                 const struct store *former, struct recovery **ret, struct err *e) MUST_CHECK;
void recovery_free(struct recovery *r);
const Skep__BackupRun *recovery_run(const struct recovery *r);
/* Returns the repository that the recovery creates, or NULL. Its access and its nodes' key are the
 * former cluster's, which a copy of the repository lacks; the caller replaces them with those of
 * repository_open() before the first transaction. They must live as long as r. */
Skep__BackupRepository *recovery_repository(const struct recovery *r);
void recovery_add_note(struct recovery *r, const char *note);
/* Fills the next transaction, after the one before it was applied to s. Returns true for the last
 * one, which stores only the run. */
bool recovery_fill(struct recovery *r, const struct store *s, struct store_tx *tx);

#endif
