/* Declares what cluster_disks.c, cluster_disk_*.c and cluster_accidents.c share. */
#ifndef SKEP_TEST_SIM_CLUSTER_DISKS_INTERNAL_H
#define SKEP_TEST_SIM_CLUSTER_DISKS_INTERNAL_H

#include "test/sim/cluster_disks.h"
#include "test/sim/cluster_mirrors.h"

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
    struct drbd_mount mounts[DRBD_DISKS_MAX]; /* their folders are among those of `disk` */
    size_t mount_count;
    const struct world_agent *mirror_agent; /* that the model of mirrors knows it as */
    bool mirrors_stalled;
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
    bool wants_best;       /* a failover must take the best data that is left */
    const char *goes_back; /* the volume whose superseded copy the operator has named, or NULL */
    char unsettled[sizeof(((struct data *)NULL)->broken)];
    struct disk snapshot;
    struct truth truths_at_snapshot[DATA_NAMES_MAX];
    struct store_snapshot *backup;
    struct drbd *drbd;         /* NULL: the hosts hold no mirrors */
    struct arena mirror_files; /* every state that a mirror has had */
};

/* Takes a host's name, or the id of a node that it is or was. */
struct disk_host *disks_host(const struct disks *d, const char *name);

void disk_agent_tick(struct disks *d, struct disk_host *h);
void disk_agent_new_session(struct disk_host *h);
void disk_agent_restart(struct disk_host *h);

/* ---- cluster_disk_mirrors.c; all of these also work without mirrors ---- */

/* Tells whether the mirror is mounted and takes writes. The host's own disk, "", always does. */
bool disk_mirror_is_usable(const struct disk_host *h, const char *mirror_id);
/* Acknowledges what was written to the mirrors, lets them go on, and mounts or unmounts them. */
void disk_mirrors_tick(struct disks *d);
void disk_mirrors_on_event(struct disks *d, const struct store_event *ev);
void disk_mirrors_power_off(struct disks *d, struct disk_host *h);
/* Takes the folders of all mirrors out of the disk. */
void disk_mirrors_leave_out(struct disk *disk);
/* Follows an operator who has made a copy active that may lack writes. */
void disk_mirrors_accept_loss(struct disks *d, const Skep__Mirror *m, bool after_setback);

#endif
