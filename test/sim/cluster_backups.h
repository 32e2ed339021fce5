/* Gives hosts with disks (cluster_disks.h) the product's core of backups and a repository, and does
 * the jobs of the agents and of the leader. A broken rule is reported like those of the disks:
 *   K1 a complete snapshot has its volume's data with all writes up to the upload;
 *   K2 the complete snapshots of a group are of one moment, and a node uploads one group at a time;
 *   K3 a record names only a complete snapshot;
 *   K4 one backup or check runs at a time, and few ended runs are kept;
 *   K5 a node gets only the second key, and an old agent gets no job;
 *   K6 a restore replaces no volume that a container uses. V1 then expects the restored data. */
#ifndef SKEP_TEST_SIM_CLUSTER_BACKUPS_H
#define SKEP_TEST_SIM_CLUSTER_BACKUPS_H

#include "managerd/backups/core/backups.h"
#include "test/sim/cluster_disks.h"
#include "test/sim/cluster_repository.h"

#define BACKUP_ACTION(name) SKEP__BACKUP_STEP__ACTION__##name
#define BACKUP_STATE(name) SKEP__BACKUP_STEP__STATE__##name
#define BACKUP_TYPE(name) SKEP__BACKUP_RUN__TYPE__##name

struct sim_backup_job {
    Skep__BackupJob *job;
    Skep__BackupJobStatus status;
    uint32_t ticks;
    struct sim_backup_job *next;
};

struct sim_backups {
    struct disks *disks;
    struct backups_core *core;
    struct arena arena;
    struct sim_repository own, *repository; /* a caller may put a shared one in place of `own` */
    unsigned number;                        /* of the cluster, from 1 */
    struct disk *binds;                     /* the folders of each host; NULL: any folder exists */
    struct sim_backup_runner {
        struct sim_backup_job *jobs;
        uint32_t restarts;
        bool stale;
    } runners[DISKS_HOSTS + 1]; /* the last one is the leader */
    unsigned started[BACKUP_ACTION(DISCARD) + 1];
    /* Each of these has a bit for an action. */
    unsigned hanging, failing, failing_for_now;
    const char *failing_name; /* not NULL: only this item fails */
    unsigned import_stops_at; /* not 0: a recovery loses its leader before this transaction */
};

void sim_backups_init(struct sim_backups *b, struct disks *d);
/* Comes after the world's end. */
void sim_backups_deinit(struct sim_backups *b);
/* Returns when it has work again. */
uint64_t sim_backups_tick(struct sim_backups *b);
void sim_backups_on_event(struct sim_backups *b, const struct store_event *ev);

/* Creates or changes the repository (test/lib/spec_text.h). schedule may be NULL. */
void sim_backups_configure(struct sim_backups *b, const char *schedule, const char *assignments);
/* Operators' requests; world.e has the error. */
int sim_backups_request(struct sim_backups *b, const char *assignments);
int sim_backups_restore(struct sim_backups *b, const char *volume);
/* Takes any BackupRestoreRequest, also one that needs a former state. */
int sim_backups_bring_back(struct sim_backups *b, const char *assignments);
/* Takes a BackupRemoveRequest. */
int sim_backups_remove(struct sim_backups *b, const char *assignments);
int sim_backups_take_over(struct sim_backups *b);
/* Returns the run of this type that changed last, or NULL. */
const Skep__BackupRun *sim_backups_last(const struct sim_backups *b, Skep__BackupRun__Type type);
/* Returns a run that has not ended, or NULL. */
const Skep__BackupRun *sim_backups_open(const struct sim_backups *b);

#endif
