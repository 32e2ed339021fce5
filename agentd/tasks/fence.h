/* Carries out --stop-after-disconnect: renews the tasks' leases with the managers, saves them in
 * the run directory, and ends the containers whose lease has expired. The decisions are in
 * tasks/core/lease.h. Loop thread. */
#ifndef SKEP_AGENTD_TASKS_FENCE_H
#define SKEP_AGENTD_TASKS_FENCE_H

#include "agentd/engine/docker/engine.h"
#include "agentd/session/link/link.h"
#include "agentd/tasks/core/task_table.h"

struct fence_options { /* pointers are borrowed */
    struct loop *loop;
    struct engine *engine;
    struct link *link;
    const struct task_table *table;
    const char *run_dir;
    /* A lease was granted or has expired, so the task machines need a step. It never runs inside
     * fence_track(). */
    void (*on_change)(void *ctx);
    void *ctx;
};

struct fence;
struct fence *fence_new(const struct fence_options *o);
/* Call link_close() first. NULL is allowed. */
void fence_free(struct fence *f);

/* Call it before and after every step of en's machine. */
void fence_track(struct fence *f, struct task_entry *en);

#endif
