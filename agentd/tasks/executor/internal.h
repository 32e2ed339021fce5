/* Declares what the files of this folder share, above all the job: one operation of a task machine
 * on the engine. Loop thread. */
#ifndef SKEP_AGENTD_TASKS_EXECUTOR_INTERNAL_H
#define SKEP_AGENTD_TASKS_EXECUTOR_INTERNAL_H

#include "agentd/engine/docker/image.h"
#include "agentd/tasks/executor/executor.h"
#include "agentd/tasks/core/container.h"
#include "agentd/tasks/core/networks.h"
#include "common/inbox.h"
#include "common/linux/worker.h"

enum {
    EXECUTOR_PULL_MAX = 256, /* jobs, which mostly wait for one of a few pulls */
    EXECUTOR_BUILD_MAX = 4,  /* creates and starts at once: what an engine does best */
    EXECUTOR_INSPECT_MAX = 16,
    EXECUTOR_ATTACH_MAX = 64,
    EXECUTOR_STOP_MAX = 256, /* stops mostly wait for grace periods */
    EXECUTOR_REMOVE_MAX = 4,
    EXECUTOR_PULL_KEEP_MS = 10 * 1000, /* a pull's result serves tasks that come this late … */
    EXECUTOR_PULL_FAILED_MS = 1000,    /* … but none that take the place of those that failed */
    EXECUTOR_PULL_SILENT_MS = 2000,    /* wait for a silent registry if the image is present */
    EXECUTOR_PULL_COPY_MS = 10 * 1000, /* … and before another node's copy stands in for it */
    EXECUTOR_CHECKS_MAX = 64, /* host paths of mounts that are being checked, a thread each */
    EXECUTOR_CHECK_MS_MAX = 30 * 1000, /* until one is given up: a dead network file system */
    EXECUTOR_CHECK_MS_SLOW = 1000,     /* until it no longer counts as a create */
    EXECUTOR_CHECK_MS_STOP = 1000,     /* until all are, when the agent stops */
};

enum executor_lane {
    LANE_PULL,
    LANE_BUILD,
    /* After a failover, the other lost tasks come first, while the mirror is being mounted. The
     * database must not wait for them, nor they for a start that hangs on a frozen mirror. */
    LANE_BUILD_MIRRORED,
    LANE_ATTACH,
    LANE_INSPECT,
    LANE_STOP,
    LANE_REMOVE,
    LANE_COUNT
};

struct bind_check;
struct job;
struct pull;
struct job_list {
    struct job *first, *last;
};
struct executor {
    struct executor_options o;
    char *api_socket;      /* path of ctl api's socket for tasks; may not exist */
    char *host_api_socket; /* the same for the socket that shows only this host's containers */
    char *mirrors_dir;     /* has their mount points */
    struct job_list queue[LANE_COUNT]; /* waiting for a place */
    uint32_t running[LANE_COUNT];
    bool filling[LANE_COUNT]; /* lane_fill() is on the stack */
    struct pull *pulls;
    uint32_t checks;         /* of host paths, under way */
    struct bind_check *hung; /* of these, nobody waits for any more */
    struct inbox *inbox;
    struct engine_call *sweep_call;
    struct id sweep_cluster;
    bool sweep_again;
    /* The engine's run that left a log unbounded: with its default driver, and with json-file. */
    uint64_t unbounded_run[2];
};

struct job {
    struct executor *ex;
    struct task_entry *entry;
    enum task_op op;
    enum executor_lane lane;
    void (*on_event)(void *ctx, struct task_entry *en, const struct task_event *ev);
    void *ctx;
    struct job *next;            /* in the lane's queue, or in the pull that it waits for */
    bool running;                /* holds a place of its lane */
    void (*then)(struct job *j); /* with a place again: goes on here */
    uint64_t started_ms;
    struct engine_call *call;
    struct pull *pull;
    struct sharing_wait *fetch;          /* PULL, of an image of the cluster */
    struct sharing_sync *sync;           /* PULL, CREATE: it waits for the disk */
    char name[CONTAINER_NAME_BYTES_MAX]; /* "" for a container without a task */
    struct container_plan plan;          /* CREATE */
    void (*checked)(struct job *j);      /* CREATE, START: runs after the check of mounts */
    size_t volumes_inspected, users_checked;
    struct bind_check *check; /* the check of host paths that runs on a thread */
    struct loop_timer check_timer;
    size_t volumes_done;       /* CREATE */
    size_t networks_done;      /* CREATE, START */
    bool network_turn;         /* it looks for or creates its current network; others wait */
    bool network_again;        /* the network's name was taken meanwhile */
    struct image_config image; /* CREATE, of a task with overlay networks */
    struct attach *attach;     /* ATTACH */
    bool for_networks;         /* job_end() with RETRY: it waits for networks */
    Skep__Reason reason;       /* job_end(): why the engine refused the start */
    bool evicts;               /* job_end(): a volume or a file is missing, not by its fault */
    uint64_t log_limit;        /* CREATE: one that the plan lacks and may need, or 0 */
    bool has_facts;
    struct container_facts facts;
    enum task_result result_after; /* what the operation came to; the facts are still asked for */
    char error[TASK_ERROR_BYTES_MAX];
};

/* executor.c */
/* Takes a new job, and runs it when its lane has a place. */
void job_enqueue(struct job *j);
/* Ends the job, after which it is gone. */
void job_end(struct job *j, enum task_result result, const char *error);

/* Gives the job's place to another job of the lane, while this one asks nothing of the engine. */
void job_leave_place(struct job *j);
/* Goes on with then, at once if the job has its place still, else when there is one. */
void job_take_place(struct job *j, void (*then)(struct job *j));

/* Sends the task's machine an event that does not end the job. */
void job_notify(struct job *j, enum task_event_type type);

struct docker_reply job_reply(struct job *j, engine_done_fn *done);
void job_sent(struct job *j, struct engine_call *call, const struct err *e);
/* False: the engine did not answer and the job has ended. */
bool job_answered(struct job *j, const struct engine_response *r);
/* The container's id, or its name before that is known. */
const char *job_ref(const struct job *j);

/* create.c */
void job_create(struct job *j);
void job_create_volumes(struct job *j); /* goes on after job_make_networks() */
void job_create_container(struct job *j);

/* inherit.c */
/* Takes over the predecessor's container, or else goes on with job_create_container(). */
void job_inherit_container(struct job *j);

/* node.c */
/* Describes this node for the plan of a container. */
void executor_node(const struct executor *ex, struct container_node *ret);

/* resources.c */
/* Chooses the task's named resources and sets en->resources.
 * -ERR_UNAVAILABLE: too few are free, or the engine has not reported them yet. */
int executor_choose_resources(struct executor *ex, struct task_entry *en, struct err *e) MUST_CHECK;

/* mounts.c */
/* Lists the paths that tasks may not mount, the engine's socket first, and returns their number. */
enum { MOUNTS_GUARDED_MAX = 3 + ENGINE_PATHS_MAX };
size_t mounts_guarded(const struct executor_options *o, const struct engine_paths *engine,
                      const char *ret[MOUNTS_GUARDED_MAX]);

/* Checks the user's mounts in the plan, then calls then(); ends the job if the check fails. */
void job_check_mounts(struct job *j, void (*then)(struct job *j));
/* Returns whether the job's mounts can be planned and checked. Otherwise it ends the job, which is
 * tried again when the engine has said where its data is. */
bool job_guard_ready(struct job *j);
/* Waits for the check of its host paths, if one is under way. False: it has not ended by then. */
bool job_check_end(struct job *j, uint64_t until_ms) MUST_CHECK;
/* Returns whether the running container has a forbidden mount; ret_why then says which. */
bool job_mounts_refused(const struct job *j, char ret_why[TASK_ERROR_BYTES_MAX]);

/* attach.c */
void job_attach(struct job *j);
void attach_free(struct job *j);

/* engine_networks.c */
void job_make_networks(struct job *j);
void job_start(struct job *j);

/* operations.c */
void job_start_container(struct job *j); /* goes on after job_start() */
void job_inspect(struct job *j);
void job_stop(struct job *j);
void job_remove(struct job *j);
/* Learns the container's facts, then ends the job with result. */
void job_end_inspecting(struct job *j, enum task_result result, const char *error);
/* Takes an inspect's answer into the job's facts: -ERR_* when it is none; a container of that name
 * that is not this task's counts as absent, *ret_foreign says so. */
int job_take_facts(struct job *j, const struct engine_response *r, const char *ref,
                   bool *ret_foreign, struct err *e) MUST_CHECK;

/* pulls.c */
void job_pull(struct job *j);
/* The job no longer waits for its pull, if it does. */
void pull_leave(struct job *j);
void pulls_free(struct executor *ex);

#endif
