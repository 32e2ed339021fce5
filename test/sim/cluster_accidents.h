/* Lets accidents happen to the hosts of cluster_disks.h, and repairs them as an operator would.
 *   V5 once an accident is repaired as the task's message says, the task runs;
 *   V6 no message leads to an older copy, or to giving the data up, while a better copy exists.
 * An accident leaves its host switched off, and the managers do not know that yet. Only a lost
 * disk takes the host's sides of mirrors with it. */
#ifndef SKEP_TEST_SIM_CLUSTER_ACCIDENTS_H
#define SKEP_TEST_SIM_CLUSTER_ACCIDENTS_H

#include "test/sim/cluster_disks.h"

void accident_lose_disk(struct disks *d, const char *host);
/* Hides the disk, and brings it back in place of what was written meanwhile. */
void accident_unmount(struct disks *d, const char *host);
void accident_mount(struct disks *d, const char *host);
void accident_take_snapshot(struct disks *d, const char *host);
void accident_set_back(struct disks *d, const char *host);
/* Replaces the host's disk and its engine's id with copies of another host's. */
void accident_clone(struct disks *d, const char *host, const char *original);
/* Removes the host's node, and lets the host join as a new one, which is switched on. */
void accident_join_again(struct disks *d, const char *host, bool new_engine);
void accident_back_up_managers(struct disks *d);
/* No host may have joined since the backup. */
void accident_restore_managers(struct disks *d);

/* Fails a volume or a mirror over, and lets time pass for V6. from may be "". */
int accident_fail_over(struct disks *d, char *ref, char *from);
/* Runs the first command that the last refusal recommends. */
void accident_follow_refusal(struct disks *d);
/* The same for a waiting task's message, and then for a refusal of that command. */
void accident_follow_advice(struct disks *d, const char *message);

#endif
