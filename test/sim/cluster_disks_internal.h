/* Declares what cluster_disks.c, cluster_disk_agent.c and cluster_accidents.c share. */
#ifndef SKEP_TEST_SIM_CLUSTER_DISKS_INTERNAL_H
#define SKEP_TEST_SIM_CLUSTER_DISKS_INTERNAL_H

#include "test/sim/cluster_disks.h"

enum { DISKS_JOBS_MAX = 256 };

struct disk_job {
    Skep__VolumeStep *step; /* one block */
    Skep__VolumeStepStatus status;
    uint32_t ticks;
    bool has_read;
    struct content read;
    uint32_t source_restarts; /* at the time of reading */
};

/* As agentd/volumes/inventory.c. */
struct disk_inventory {
    uint64_t due_ms, arrives_ms;
    Skep__VolumeInventoryRequest *on_its_way; /* one block */
    uint64_t version;
    bool continuous;
};

struct disk_host {
    char name[4];
    struct world_agent *agent; /* of the node that the host is now */
    struct disk *disk;
    uint32_t level, restarts; /* of its agent */
    struct disk_job jobs[DISKS_JOBS_MAX];
    size_t job_count;
    struct disk_inventory inventory;
    char images[DATA_NAMES_MAX][2 * DATA_NAME_BYTES]; /* "<image> <login>"; "": free */
    enum disks_pulls pulls;
    bool full;
    bool stale; /* it has not asked for its steps in this session */
};

struct disks {
    struct world *world;
    struct data data;
    struct disk_host hosts[DISKS_HOSTS];
    struct disks_stats stats;
    struct prng dice;
    uint32_t ticks_max, failure_ppm;
    bool wants_best; /* a failover must take the best data that is left */
    char unsettled[sizeof(((struct data *)NULL)->broken)];
    struct disk snapshot;
    struct truth truths_at_snapshot[DATA_NAMES_MAX];
    struct store_snapshot *backup;
};

/* Takes a host's name, or the id of a node that it is or was. */
struct disk_host *disks_host(const struct disks *d, const char *name);

void disk_agent_tick(struct disks *d, struct disk_host *h);
void disk_agent_new_session(struct disk_host *h);
void disk_agent_restart(struct disk_host *h);

#endif
