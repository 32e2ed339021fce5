/* Gives the hosts of a world (cluster_world.h) disks: volumes that containers write to in every
 * tick, copies, and agents that carry out the mover's steps. The agents check nothing that the
 * leader is responsible for. These rules are checked all the time:
 *   V1 a container sees every write that was made before, unless a failover gave those up;
 *   V2 a volume's containers run on one host, apart from a host that was failed over from;
 *   V3 a failover goes back no further than the time that it reports;
 *   V4 data that a failover left behind stays until an operator removes it. */
#ifndef SKEP_TEST_SIM_CLUSTER_DISKS_H
#define SKEP_TEST_SIM_CLUSTER_DISKS_H

#include "test/sim/cluster_world.h"

enum { DISKS_HOSTS = 4 }; /* they are named n0, n1 … */

struct disks;
struct disks_stats {
    uint64_t moves, failovers, failures, refreshes;
};

/* Creates a world at the newest feature level with the product's scheduler and mover. */
struct disks *disks_new(uint64_t seed);
void disks_free(struct disks *d);
struct world *disks_world(struct disks *d);
struct disks_stats disks_stats(const struct disks *d);

/* Lets time pass. Returns the first rule that was ever broken, or "". */
const char *disks_run_ms(struct disks *d, uint64_t ms);
/* Checks that all has come to rest: every volume exists on its holder alone with all writes, and
 * the disks have the recorded copies and no others. Returns what is wrong, or "". */
const char *disks_settled(struct disks *d);

/* Ends the host's containers and steps, and cuts it off. The managers do not know yet. */
void disks_power_off(struct disks *d, const char *node_id);
/* Makes the agent forget its steps, as a restart does. */
void disks_restart_agent(struct disks *d, const char *node_id);
/* Changes the leader; the agents open new sessions. */
void disks_change_leader(struct disks *d);
/* Sets the feature level of a node's agent. */
void disks_set_level(struct disks *d, const char *node_id, uint32_t level);
/* Sets how long steps take at most, and how many in a million fail for a passing reason. */
void disks_set_steps(struct disks *d, uint32_t ticks_max, uint32_t failure_ppm);
/* Makes every FETCH on the host fail for good, or no longer. */
void disks_set_full(struct disks *d, const char *node_id, bool full);
/* Sets how the host's pulls go from now on. */
enum disks_pulls { DISKS_PULLS_WORK, DISKS_PULLS_HANG, DISKS_PULLS_FAIL };
void disks_set_pulls(struct disks *d, const char *node_id, enum disks_pulls how);
/* Tells whether a step has pulled the image on the host, with this login. */
bool disks_has_image(const struct disks *d, const char *node_id, const char *image,
                     const char *registry_auth);
void disks_remove_images(struct disks *d, const char *node_id);
/* Creates a volume that the managers do not know of. */
void disks_add_foreign(struct disks *d, const char *node_id, const char *name);
/* Deletes a volume behind the managers' back. */
void disks_delete(struct disks *d, const char *node_id, const char *name);
bool disks_has_volume(const struct disks *d, const char *node_id, const char *name);
/* Returns the node on which a container runs with this volume, or "". */
const char *disks_writer(const struct disks *d, const char *name);

/* Operators' requests; world.e has the error. node NULL cancels. */
int disks_move(struct disks *d, const char *name, const char *node_id);
int disks_failover(struct disks *d, const char *name);
/* Marks the copies that moves and failovers have left for removal. */
void disks_prune(struct disks *d);

#endif
