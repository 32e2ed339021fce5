/* Starts a copy of the log of each container that ends, and tells removals how long to wait for it.
 * Loop thread. */
#ifndef SKEP_AGENTD_LOGS_KEEPER_H
#define SKEP_AGENTD_LOGS_KEEPER_H

#include "agentd/part/part.h"

enum { KEEPER_LOOK_MS = 5 }; /* between two calls of keeper_holds() */

struct keeper {
    struct log_shelf *shelf;
    struct log_copy *copies; /* the oldest is the first */
    struct job *tidying;
    struct loop_timer timer;
};

/* Looks at a task after each step of its machine. */
void keeper_track(struct agent *ag, struct task_entry *en);
/* Starts a copy without its delay. */
void keeper_hurry(struct log_copy *c);
/* Hurries a container's copies, and tells whether its removal should wait for one to open. */
bool keeper_holds(struct keeper *k, const char *container_id);
/* Does both for another thread that is about to remove an ended container, and waits. */
void keeper_await(const char *container_id);
Skep__LogOrigin *keeper_origin(const Skep__TaskAssignment *assignment, struct arena *a);

#endif
