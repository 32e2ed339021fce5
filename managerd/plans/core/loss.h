/* Makes nodes fail in a sandbox, and describes the volumes and images that are then out of reach.
 * Pure. Private to this folder. */
#ifndef SKEP_MANAGERD_PLANS_CORE_LOSS_H
#define SKEP_MANAGERD_PLANS_CORE_LOSS_H

#include "common/arena.h"
#include "managerd/access/core/access.h"
#include "managerd/plans/core/sandbox.h"
#include "proto/plan.pb-c.h"

enum { LOSS_LISTED_MAX = 2000 }; /* volumes, and images, in one answer */

struct loss {
    struct sandbox *sandbox;
    struct arena *arena;      /* of the answer */
    const struct access *who; /* NULL: an admin */
    bool fills_volumes;       /* as in PlanRequest */
    /* Set by loss_begin(): */
    const char **node_ids; /* sorted */
    size_t node_count;
    const char **volume_ids; /* of found->volumes, in their order */
    char **rival_ids;        /* the services with reservations that would each fit alone */
    size_t rival_count;
    Skep__PlanLoss *found;
};

/* Marks the nodes DOWN, and notes what only they have. -ERR_NOT_FOUND: a node does not exist. */
int loss_begin(struct loss *l, char *const *node_ids, size_t count, struct err *e) MUST_CHECK;
/* Completes the answer after the sandbox has played. */
void loss_describe(struct loss *l, Skep__PlanResponse *answer);

#endif
