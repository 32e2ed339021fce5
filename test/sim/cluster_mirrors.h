/* Gives the hosts of a world (cluster_world.h) the disks of mirrors: a small model of DRBD, and
 * agents that run the cores of agentd/mirrors. Both assignments and reports may be late. Whoever
 * has a mirror mounted writes to it in every tick, unless the caller keeps files on it.
 *
 * These rules are checked all the time. A host acknowledges a write only on top of all earlier
 * ones, so there are never two that do. A side that the store calls CURRENT has all of them, and is
 * not mounted while the other one is active. A copy that was set back is not used unless it is said
 * to have gone back, and overwrites no better one. No other copy gets that verdict, or catches up
 * by checksums after a mere reboot. A whole disk is deleted only after its successor was current.
 */
#ifndef SKEP_TEST_SIM_CLUSTER_MIRRORS_H
#define SKEP_TEST_SIM_CLUSTER_MIRRORS_H

#include "managerd/mirrors/core/keeper.h"
#include "test/sim/cluster_blocks.h"
#include "test/sim/cluster_world.h"

enum { DRBD_HOSTS_MAX = 4, DRBD_DISKS_MAX = 16 };
#define DRBD_ROOM_BYTES (UINT64_C(100) << 30)

/* The hosts are the world's first agents, and are named by their place there. */
struct drbd;

/* Adds the product's keeper to the world, and makes its nodes support mirrors. */
struct drbd *drbd_new(struct world *w, uint64_t seed);
/* Comes after world_deinit(). */
void drbd_free(struct drbd *d);
struct keeper *drbd_keeper(const struct drbd *d);
/* Returns the first rule that was ever broken, or "". */
const char *drbd_tick(struct drbd *d);
/* Tells whether the next tick has work even if the store stays as it is. */
bool drbd_is_busy(const struct drbd *d);
uint64_t drbd_due_ms(const struct drbd *d);

/* A state of a mirror's files is the caller's, and never changes. NULL is an empty disk. */
struct drbd_mount {
    struct id mirror;
    const void *files;
    bool frozen;
};
/* From now on only drbd_write() writes. `destroyed` is told when an assignment deletes the last
 * disk that has all writes. */
typedef void drbd_destroyed_fn(void *ctx, const char *mirror_id);
void drbd_keep_files(struct drbd *d, drbd_destroyed_fn *destroyed, void *ctx);
size_t drbd_mounts(struct drbd *d, size_t host, struct drbd_mount ret[DRBD_DISKS_MAX]);
/* Acknowledges a write to a mirror that is mounted and not frozen. */
void drbd_write(struct drbd *d, size_t host, const char *mirror_id, const void *files);
/* Tells whether any disk has all writes. */
bool drbd_has_all(struct drbd *d, const char *mirror_id);
bool drbd_host_has_all(struct drbd *d, size_t host, const char *mirror_id);

/* Sets how many in a million of the hosts' actions and messages wait for a later tick. */
void drbd_set_delay(struct drbd *d, uint32_t ppm);
/* None of these tells the managers. */
void drbd_set_power(struct drbd *d, size_t host, bool on);
void drbd_set_agent(struct drbd *d, size_t host, bool reaches_leader);
void drbd_set_link(struct drbd *d, size_t host, bool works);
void drbd_lose_disks(struct drbd *d, size_t host);
/* Loses the stored assignments too. */
void drbd_wipe(struct drbd *d, size_t host);
/* Notes that the managers have begun or ended the mirror's removal. Restored ones may not know. */
void drbd_note_removal(struct drbd *d, const char *mirror_id, bool has_ended);
/* Deletes the host's folder of a removed mirror by hand. Returns whether there was one. Once the
 * mirror `is_lost`, a removal that has only begun is enough. */
bool drbd_delete_leftover(struct drbd *d, size_t host, const char *mirror_id, bool is_lost);
/* Returns a block that the caller may change behind DRBD's back, or NULL without such a disk. */
struct sim_block *drbd_block(struct drbd *d, size_t host, const char *mirror_id);
/* Makes the host keep its mirrors mounted whatever it is told, or ends that. */
void drbd_set_busy(struct drbd *d, size_t host, bool busy);
/* Makes the host an agent of the world's that was added later. */
void drbd_rejoin(struct drbd *d, size_t host, const char *node_id);
/* Hands the host an earlier answer, as a deposed leader would. */
void drbd_replay(struct drbd *d, size_t host);
/* Follows world_change_leader(): the agents open new sessions. */
void drbd_new_sessions(struct drbd *d);
/* Gives up the writes that the host lacks, as an operator's failover does. Returns its files. */
const void *drbd_accept_loss(struct drbd *d, size_t host, const char *mirror_id);

/* Stops the write in every tick, or starts it again. */
void drbd_set_idle(struct drbd *d, bool idle);
enum drbd_pace {
    DRBD_FAST,
    DRBD_SLOW, /* it serves other programs, and the mirrors for one second in 30 */
    DRBD_HANGS,
    DRBD_NEVER_IN_SYNC, /* a resync stops short of its end */
};
void drbd_set_pace(struct drbd *d, size_t host, enum drbd_pace pace);
/* Replaces the host's agent, by one of 0.5.0 if `older`. The kernel goes on. */
void drbd_start_agent(struct drbd *d, size_t host, bool older);

/* A host has one snapshot, of its disks and its memory. */
void drbd_take_snapshot(struct drbd *d, size_t host);
enum drbd_return {
    DRBD_BOOTED,
    DRBD_RESUMED, /* with its memory */
    DRBD_SWAPPED, /* it boots, and what it had becomes the snapshot */
};
/* Switches the host off and restores its snapshot. Returns for how many disks: it leaves out those
 * whose setback the stamps do not promise to show. */
size_t drbd_set_back(struct drbd *d, size_t host, enum drbd_return how);
/* Gives the host copies of another one's disks. */
void drbd_clone(struct drbd *d, size_t host, size_t original);
/* Tells whether a setback has met a documented limit, which ends the checks for that mirror. */
bool drbd_has_met_limit(struct drbd *d, const char *mirror_id);

/* Returns how often a copy has begun to catch up by checksums. */
uint64_t drbd_renewals(const struct drbd *d);
uint64_t drbd_acknowledged(const struct drbd *d);
size_t drbd_disk_count(const struct drbd *d, size_t host);
/* Returns in how many ticks a mounted mirror could not be written to. */
uint64_t drbd_frozen_ticks(const struct drbd *d);

#endif
