/* Moves volumes between nodes, keeps their standby copies fresh, fails over to those, and removes
 * copies. A leader core (managerd/model/core.h) that carries no data: it derives steps for the
 * agents from the Volume objects, and advances an operation when the agents have reported its steps
 * done.
 *
 * A move has four phases, each of which is committed before its steps are listed:
 *   COPYING     the target fetches the data and the tasks' images while the tasks run;
 *   STOPPING    holds_tasks is set: the orchestrator stops the tasks, and their successors wait;
 *   SYNCING     the target fetches the last difference and verifies it;
 *   ACTIVATING  the target turns its copy into a volume.
 * One transaction then changes the holder and releases the tasks. Until that moment the source is
 * untouched, so giving up only means releasing the tasks. Data that the other node still has under
 * the volume's name is recorded as a copy `in_engine`, and set aside when that node can be reached.
 *
 * A failover is STOPPING and ACTIVATING on the standby copy. A refresh is COPYING with a pause. */
#ifndef SKEP_MANAGERD_VOLUMES_CORE_MOVER_H
#define SKEP_MANAGERD_VOLUMES_CORE_MOVER_H

#include "common/arena.h"
#include "managerd/model/core.h"
#include "proto/volume_moves.pb-c.h"

enum {
    MOVER_PER_NODE = 2,        /* drain moves, and refreshes, that one node serves at once */
    MOVER_RETRY_MS = 5 * 1000, /* after an automatic operation has failed; it doubles */
    MOVER_RETRY_MS_MAX = 600 * 1000,
    MOVER_PLANNED_FAILOVER_MS = 15 * 1000, /* in a plan, no node returns from a reboot */
};

struct mover;
extern const struct core_ops mover_ops;

struct mover *mover_new(void);
void mover_free(struct mover *m);

/* Returns all steps of a node. They are valid until the core runs again. */
size_t mover_steps(const struct mover *m, const char *node_id, struct arena *a,
                   Skep__VolumeStep ***ret);
/* Tells whether a step asks the node to get this image. */
bool mover_wants_image(const struct mover *m, const char *node_id, const char *image);
/* Returns NULL unless such a step has yet to succeed; then its last error, or "". */
const char *mover_image_lack(const void *mover, const char *node_id, const char *image);
/* Takes a node whose steps have changed. Returns false when there is none. */
bool mover_next_changed(struct mover *m, struct id *ret_node);
/* Takes a node's statuses, and ignores those of steps that are not listed for it. Returns true when
 * the core has to run. */
bool mover_report(struct mover *m, const char *node_id, const Skep__VolumeStepReport *report);
/* Fills in how far the transfers of v's operation have come. */
void mover_progress(const struct mover *m, const struct store *s, const Skep__Volume *v,
                    Skep__VolumeProgressResponse *ret);

#endif
