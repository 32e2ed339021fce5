/* Registers volumes: their inventory, moves, failovers and archives. */
#ifndef SKEP_MANAGERD_VOLUMES_PART_H
#define SKEP_MANAGERD_VOLUMES_PART_H

#include "managerd/consensus/part.h"
#include "managerd/consensus/replica/replica.h"
#include "managerd/volumes/core/mover.h"

extern const struct part volumes_part;

VOLUMES_METHODS(METHOD_DECLARE)

static inline struct mover *replica_mover(const struct replica *replica)
{
    return replica_core(replica, &mover_ops);
}

/* move_calls.c */
void volume_steps_attach(struct incoming *in, Skep__AssignmentsResponse *answer);
bool volume_steps_next_changed(struct calls *calls, struct id *ret_node);

#endif
