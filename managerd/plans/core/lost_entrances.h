/* Describes what happens to visitors when nodes are lost. Pure. Private to this folder. */
#ifndef SKEP_MANAGERD_PLANS_CORE_LOST_ENTRANCES_H
#define SKEP_MANAGERD_PLANS_CORE_LOST_ENTRANCES_H

#include "managerd/plans/core/loss.h"

/* Lists the floating addresses and the lost nodes' own ones. The nodes are down already. */
void lost_entrances_find(struct loss *l);

#endif
