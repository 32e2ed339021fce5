/* Runs the leader's backup jobs on this host (proto/backups.proto): uploads volumes, folders, dumps
 * and images with restic, and brings them back. Loop thread. */
#ifndef SKEP_AGENTD_BACKUPS_BACKUPS_H
#define SKEP_AGENTD_BACKUPS_BACKUPS_H

#include "agentd/engine/watch.h"
#include "agentd/exchange/core/engine_calls.h"
#include "agentd/images/sharing/sharing.h"
#include "agentd/volumes/copy/volumes.h"
#include "proto/backups.pb-c.h"
#include "proto/health.pb-c.h"

enum { BACKUPS_JOBS_MAX = 1024 }; /* further jobs of a list are ignored */

struct backups_options { /* pointers are borrowed */
    struct loop *loop;
    struct volumes *volumes;
    struct pauses *pauses;
    struct mirrors *mirrors; /* may be NULL */
    struct sharing *sharing; /* may be NULL */
    const struct engine_state *engine_state;
    const char *state_dir, *run_dir, *engine_socket;
    enum engine_calls engine_calls;
    bool allow_engine_access;
    uint32_t command_silence_s;   /* how long a service's command may print nothing; 0 = an hour */
    void (*on_status)(void *ctx); /* a job has ended */
    void *ctx;
};

struct backups;
struct backups *backups_new(const struct backups_options *o);
/* Cancels all jobs and waits for them. Comes before volumes_free(). NULL is allowed. */
void backups_free(struct backups *b);

/* Replaces the list of jobs, which is copied. Starts those with a new id, and cancels and forgets
 * those that are no longer listed. A job that has ended keeps its status and does not run again. */
void backups_set_jobs(struct backups *b, Skep__BackupJob *const *jobs, size_t count);
/* Starts the jobs that wait for the engine or a mirror. Must follow when files_known of the
 * engine's state is set, and when a mirror becomes usable. */
void backups_wake(struct backups *b);
/* Removes what was kept for the next backups, once it is old or there is no repository. */
void backups_sweep(struct backups *b, bool has_repository, uint64_t now_ms);
/* Returns the statuses of all listed jobs, without a session. */
Skep__BackupReport *backups_report(const struct backups *b, struct arena *a);

#endif
