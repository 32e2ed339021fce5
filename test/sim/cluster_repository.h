/* Models a restic repository as a list of snapshots, and does to it what managerd/backups/restic
 * does. The product's pure code takes every decision. Several clusters may share one repository. */
#ifndef SKEP_TEST_SIM_CLUSTER_REPOSITORY_H
#define SKEP_TEST_SIM_CLUSTER_REPOSITORY_H

#include "managerd/backups/core/retention.h"
#include "managerd/store/store.h"
#include "test/sim/cluster_data.h"

struct sim_snapshot {
    struct stored_snapshot stored;
    /* The product sees nothing of the rest. */
    struct content content;
    struct store_snapshot *state;
    const char *group;
    uint64_t read_ms;
    bool is_current;
    bool counts;              /* a run has completed it */
    unsigned writer, remover; /* the numbers of clusters; remover is 0 while it exists */
    void *note;               /* for the caller's rules */
    struct sim_snapshot *older;
};

struct sim_repository {
    struct arena arena;
    struct prng dice;
    const char *id;
    struct sim_snapshot *newest, *manifests; /* removed ones stay in these lists */
    size_t added_count;
};

/* One command of a cluster's leader. Its results live in the arena. */
struct sim_operation {
    struct sim_repository *repository;
    unsigned cluster;
    int64_t now_ns;
    struct arena *arena;
    struct err error;
};

void sim_repository_init(struct sim_repository *r, uint64_t seed);
void sim_repository_deinit(struct sim_repository *r);
/* Gives the repository and its snapshots new ids, as `restic copy` does. */
void sim_repository_copy(struct sim_repository *r);
/* Returns the snapshot, also a removed one, or NULL. */
struct sim_snapshot *sim_repository_find(const struct sim_repository *r, const char *id);

struct sim_snapshot *sim_repository_upload(struct sim_operation *op,
                                           const Skep__BackupSnapshot *snapshot);
struct catalog *sim_repository_list(struct sim_operation *op, const Skep__BackupClaim *claim);
/* Does a step of the leader other than an upload. */
int sim_repository_do_job(struct sim_operation *op, const Skep__BackupJob *job,
                          Skep__BackupJobStatus *status);
int sim_repository_remove(struct sim_operation *op, const Skep__BackupJob *job,
                          const Skep__BackupRemoveRequest *request, struct removal *ret);
/* Announces the catalog's claim, or fails if another cluster owns the repository. */
int sim_repository_announce(struct sim_operation *op, struct catalog *c);

#endif
