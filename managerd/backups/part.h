/* Registers backups and restores: to a repository, and the export of the state. */
#ifndef SKEP_MANAGERD_BACKUPS_PART_H
#define SKEP_MANAGERD_BACKUPS_PART_H

#include "managerd/backups/core/backups.h"
#include "managerd/consensus/part.h"
#include "managerd/consensus/replica/replica.h"

extern const struct part backups_part;

struct backups_state {
    struct backups *backups; /* exports of the state that are being read; NULL before the first */
    struct repository *repository; /* runs restic */
    bool importing;                /* a recovery proposes its transactions */
};

static inline struct backups_state *backups_of(const struct calls *calls)
{
    return calls_state(calls, &backups_part);
}

BACKUPS_METHODS(METHOD_DECLARE)

static inline struct backups_core *replica_backups(const struct replica *replica)
{
    return replica_core(replica, &backups_core_ops);
}

/* job_calls.c */
void backup_jobs_attach(struct incoming *in, Skep__AssignmentsResponse *answer);
bool backup_jobs_next_changed(struct calls *calls, struct id *ret_node);

/* state_file_calls.c */
void backup_calls_drop(struct calls *calls);

/* catalog_calls.c */
/* Reads a listing with the view of this cluster, or of whoever has given its own access. */
struct catalog;
struct repository_result;
struct catalog *catalog_of_call(struct incoming *in, const struct repository_result *result,
                                bool has_access, const char *run_id);

/* repository_calls.c */
int repository_refuse_unconfigured(struct err *e);
/* Fails while a run is under way. */
int repository_check_idle(const struct store *s, struct err *e) MUST_CHECK;
void repository_calls_init(struct calls *calls);
void repository_calls_run(struct calls *calls);

/* import_calls.c */
handler_fn recovery_call;

#endif
