/* Chooses the node for a volume, and begins its move or failover. Pure. */
#ifndef SKEP_MANAGERD_VOLUMES_CORE_PLAN_H
#define SKEP_MANAGERD_VOLUMES_CORE_PLAN_H

#include "managerd/model/volume_plan.h"

/* Chooses a node that passes plan_check_target(): the best for the project, then the one with the
 * standby copies, and then the one with the fewest tasks. A standby copy stays where it is. The
 * node `avoid` is the last choice before unfit nodes. */
int plan_choose(const struct plan *p, const char *avoid, const Skep__Node **ret,
                struct err *e) MUST_CHECK;

/* Returns the id of the mirror onto which a move to the plan's target puts v, or "". */
const char *plan_mirror_for(const struct plan *p, const Skep__Volume *v);
/* Adds the start of an operation on all of the plan's volumes to tx. It replaces a refresh that is
 * under way. `like` gives type, automatic and failures. */
void plan_begin(const struct plan *p, const Skep__VolumeOperation *like, struct store_tx *tx);

/* Tells whether no sibling's data shares the plan's node, or may come back to it. */
bool siblings_are_apart(const struct plan *p);
/* Returns the name of the node that v goes to in order to leave a sibling's data (siblings.c), from
 * when that node could take it until its services have joined their siblings there; or NULL. */
const char *siblings_parting_to(const struct core_env *env, const Skep__Volume *v);

#endif
