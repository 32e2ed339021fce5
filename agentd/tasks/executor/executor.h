/* Runs the operations that task machines ask for on the engine: at most one per task, and a limited
 * number of each kind at a time. Loop thread. */
#ifndef SKEP_AGENTD_TASKS_EXECUTOR_EXECUTOR_H
#define SKEP_AGENTD_TASKS_EXECUTOR_EXECUTOR_H

#include "agentd/session/description.h"
#include "agentd/images/space/images.h"
#include "agentd/mirrors/mirrors.h"
#include "agentd/networks/networks.h"
#include "agentd/images/sharing/sharing.h"
#include "agentd/session/node_ids.h"
#include "agentd/engine/watch.h"
#include "agentd/tasks/core/task_table.h"
#include "common/model/image_policy.h"
#include "proto/volume_steps.pb-c.h"

struct executor_options { /* pointers are borrowed */
    struct loop *loop;
    struct engine *engine;
    const struct engine_state *engine_state;
    const struct node_ids *ids;
    const struct task_table *table;
    struct description *description;
    struct image_policy image_policy;
    struct networks *networks;
    struct images *images;
    struct sharing *sharing;
    struct keeper *keeper;   /* may be NULL */
    struct mirrors *mirrors; /* may be NULL */
    const char *state_dir, *run_dir, *engine_socket;
    const char *files_dir;             /* from files_open() */
    bool pull_only_missing;            /* an image that is present is not pulled again */
    void (*on_lost_volume)(void *ctx); /* a volume does not have the data that a task expects */
    bool allow_engine_access; /* tasks may mount the engine's socket and the agent's directories */
    bool task_api;            /* tasks that mount the engine's socket get the cluster's API */
    bool task_api_writes;     /* that API is not read-only */
    /* Delivers an event for en's machine. After TASK_EV_DONE the operation is gone, so the owner
     * may start another or remove en. */
    void (*on_event)(void *ctx, struct task_entry *en, const struct task_event *ev);
    void *ctx;
};

struct executor;
struct executor *executor_new(const struct executor_options *o);
/* Drops all operations without an event; the table must still hold their entries. Exits the process
 * if a thread hangs on a dead file system. NULL is allowed. */
void executor_free(struct executor *ex);

/* Starts an operation. on_event may run, also for other entries, before this returns. */
void executor_start(struct executor *ex, struct task_entry *en, enum task_op op);
/* Drops en's pull or attach without an event. */
void executor_cancel(struct executor *ex, struct task_entry *en);
/* Removes the engine's networks that no task needs any more. */
void executor_sweep_networks(struct executor *ex);
/* Tells whether tasks may not mount a path. It may block; any thread. */
bool executor_guards(const struct executor_options *o, const struct engine_paths *engine,
                     const char *path);

struct executor_prepull;
/* -ERR_UNAVAILABLE may pass. */
typedef void executor_prepull_fn(void *ctx, int rc, const struct err *why);
/* Gets an image as a task would. done runs once, possibly before this returns. The step is
 * borrowed until the handle is freed, which must happen before executor_free(). */
struct executor_prepull *executor_prepull(struct executor *ex, const Skep__VolumeStep *step,
                                          executor_prepull_fn *done, void *ctx);
/* Drops the pull if it is under way. NULL is allowed. */
void executor_prepull_free(struct executor_prepull *p);

#endif
