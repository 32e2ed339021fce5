/* Gives the hosts of a world (cluster_world.h) disks: volumes that containers write to in every
 * tick, copies, and agents that carry out the mover's steps. The rules of cluster_data.h
 * are checked all the time. A path that tasks bind exists on the hosts whose names it contains. */
#ifndef SKEP_TEST_SIM_CLUSTER_DISKS_H
#define SKEP_TEST_SIM_CLUSTER_DISKS_H

#include <stdio.h>

#include "test/sim/cluster_data.h"
#include "test/sim/cluster_world.h"

struct disks;
struct disks_stats {
    uint64_t moves, failovers, failures, refreshes;
};

/* Adds the hosts to a world that has the product's scheduler and mover. The caller passes on every
 * change of the store, and calls disks_tick() from the world's after_tick. */
struct disks *disks_attach(struct world *w, uint64_t seed);
void disks_detach(struct disks *d);
void disks_on_event(void *disks, const struct store_event *ev);
const char *disks_tick(struct disks *d);
/* Returns when an agent next has a step to run or an inventory to send. */
uint64_t disks_due_ms(const struct disks *d);

/* Lets the hosts hold mirrors (cluster_mirrors.h). The result is freed after world_deinit(). */
struct drbd *disks_use_mirrors(struct disks *d, uint64_t seed);
/* Breaks the links of the host's mirrors, or lets them work again. */
void disks_set_link(struct disks *d, const char *host, bool works);
/* Takes an enum drbd_pace, which only the mirrors notice. */
void disks_set_pace(struct disks *d, const char *host, int pace);
/* Keeps what the host and the leader say about mirrors from arriving, or ends that. */
void disks_stall_mirrors(struct disks *d, const char *host, bool stalled);

/* Creates such a world, with managers and agents of this feature level. */
struct disks *disks_new(uint64_t seed, uint32_t level);
void disks_free(struct disks *d);
struct world *disks_world(struct disks *d);
struct disks_stats disks_stats(const struct disks *d);

/* Lets time pass. Returns the first rule that was ever broken, or "". */
const char *disks_run_ms(struct disks *d, uint64_t ms);
/* Checks that all has come to rest: every volume exists on its holder alone with all writes, and
 * the disks have the recorded copies and no others. Returns what is wrong, or "". After an
 * accident, a name may also have volumes that are released or belong to further replicas. */
const char *disks_settled(struct disks *d, bool after_accident);
/* Prints what lies on each host, for the trace of a seed. */
void disks_print(const struct disks *d, FILE *out);

/* Ends the host's containers and steps, and cuts it off. The managers do not know yet. */
void disks_power_off(struct disks *d, const char *node_id);
/* Makes the agent forget its steps, as a restart does. */
void disks_restart_agent(struct disks *d, const char *node_id);
/* Changes the leader; the agents open new sessions. */
void disks_change_leader(struct disks *d);
/* Sets the feature level of a node's agent. */
void disks_set_level(struct disks *d, const char *node_id, uint32_t level);
/* Changes the description of the host's node (test/lib/spec_text.h). */
void disks_describe(struct disks *d, const char *host, const char *assignments);
/* Sets how long steps take at most, and how many in a million fail for a passing reason. */
void disks_set_steps(struct disks *d, uint32_t ticks_max, uint32_t failure_ppm);
/* Makes every FETCH and MARK on the host fail for good, or no longer. */
void disks_set_full(struct disks *d, const char *node_id, bool full);
/* Sets how the host's pulls go from now on. */
enum disks_pulls { DISKS_PULLS_WORK, DISKS_PULLS_HANG, DISKS_PULLS_FAIL };
void disks_set_pulls(struct disks *d, const char *node_id, enum disks_pulls how);
/* Tells whether a step has pulled the image on the host, with this login. */
bool disks_has_image(const struct disks *d, const char *node_id, const char *image,
                     const char *registry_auth);
void disks_remove_images(struct disks *d, const char *node_id);
/* Brings the next periodic list of every host forward. */
void disks_list_now(struct disks *d);
/* Creates a volume that the managers do not know of. */
void disks_add_foreign(struct disks *d, const char *node_id, const char *name);
/* Deletes a volume behind the managers' back. */
void disks_delete(struct disks *d, const char *node_id, const char *name);
bool disks_has_volume(const struct disks *d, const char *node_id, const char *name);
/* Returns the id of the node that the host is now. */
const char *disks_node(const struct disks *d, const char *host);
/* Returns the record that the first replica claims, or NULL. */
const Skep__Volume *disks_claimed(const struct disks *d, const char *name);
struct folder *disks_folder(const struct disks *d, const char *host, const char *volume,
                            const char *copy);
struct truth *disks_truth(const struct disks *d, const char *name);
/* Returns the node on which a container runs with this volume, or "". */
const char *disks_writer(const struct disks *d, const char *name);

/* Operators' requests; world.e has the error. node NULL cancels. */
int disks_move(struct disks *d, const char *name, const char *node_id);
int disks_failover(struct disks *d, const char *name);
/* Marks the copies that moves and failovers have left for removal. */
void disks_prune(struct disks *d);

#endif
