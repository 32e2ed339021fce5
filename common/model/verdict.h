/* Judges a service from its tasks and their nodes. Every command, list and page that says whether a
 * service works shows this verdict; test/lib/situations.c lists the cases. */
#ifndef SKEP_COMMON_MODEL_VERDICT_H
#define SKEP_COMMON_MODEL_VERDICT_H

#include "common/arena.h"
#include "common/model/node.h"
#include "common/model/reason.h"
#include "common/model/service.h"
#include "common/model/task.h"

enum { VERDICT_CRASH_LOOP = 3 }; /* a replica that has ended this often does not start */

/* Why something is not as it should be. */
struct cause {
    Skep__Reason reason;
    const Skep__Task *task; /* the culprit, or NULL */
    const char *text;       /* "" if all is well; it may hold users' text, and is not escaped */
    int64_t since_ns;       /* a stored time, so it is the same under the next leader */
};

/* Of several replicas, the last in this order gives the service its cause. */
enum replica_state {
    REPLICA_COMPLETED,
    REPLICA_RUNNING,
    REPLICA_STARTING,
    REPLICA_WAITING,    /* for something that comes without a correction, such as a dependency */
    REPLICA_UNHEALTHY,  /* this and the rest are faults. It fails its health or readiness check. */
    REPLICA_LOST,       /* its node is down or missing */
    REPLICA_BLOCKED,    /* it has no node or address, or a dependency has failed */
    REPLICA_RESTARTING, /* it has ended, and its successor has yet to do better */
    REPLICA_FAILED,     /* it has ended, and the restart policy allows no further attempt */
};

/* A slot, or a node of a global service. */
struct verdict_replica {
    enum replica_state state;
    struct cause cause;
    const Skep__Task *task;   /* stands for the replica: the newest wanted task, or the newest */
    const Skep__Task *before; /* the task before that one, or NULL */
    bool outdated;            /* `task` has an earlier spec */
    bool serves;              /* one of its tasks serves, whatever its spec */
    bool ready; /* `task` has the current spec and has completed, or serves and has taken over */
};

enum update_verdict {
    UPDATE_NONE, /* or it has completed */
    UPDATE_ROLLING,
    UPDATE_ROLLING_BACK,
    UPDATE_ROLLED_BACK, /* automatically, after a failure */
    UPDATE_WAITING,     /* for a dependency */
    UPDATE_BLOCKED,     /* by a dependency that has failed */
    UPDATE_CANARY,      /* it waits for promotion */
    UPDATE_FAILED,      /* a failure has paused it, or its rollback */
};

enum schedule_verdict {
    SCHEDULE_OK, /* or the service has no schedule */
    SCHEDULE_MISSED,
    SCHEDULE_SKIPPED,   /* the last time was skipped, and the run in its way has ended since */
    SCHEDULE_HUNG,      /* times are skipped because a run has not ended */
    SCHEDULE_FAILED,    /* the last run that ended failed or timed out */
    SCHEDULE_UNPLANNED, /* no run can be planned, e.g. for lack of the time zone */
};

enum verdict_state {
    VERDICT_STOPPED, /* or scaled to 0 */
    VERDICT_RUNNING, /* from here on all is well */
    VERDICT_COMPLETED,
    VERDICT_SCHEDULED,
    VERDICT_ROLLED_BACK, /* the previous spec works */
    VERDICT_STARTING,    /* from here on something is still to come */
    VERDICT_UPDATING,
    VERDICT_WAITING,
    VERDICT_CANARY,
    VERDICT_DEGRADED, /* from here on something is wrong. A part of the service still works. */
    VERDICT_UPDATE_FAILED,
    VERDICT_FAILED,
    VERDICT_STATE_COUNT,
};

enum verdict_health { HEALTH_STOPPED, HEALTH_OK, HEALTH_PENDING, HEALTH_FAULTY };

struct verdict {
    enum verdict_state state;
    struct cause cause;

    /* Tasks of any spec, as `service ls` and Docker's ServiceStatus count them. */
    uint64_t running, desired, completed;

    struct verdict_replica *replicas; /* by slot or node; without those that are only history */
    size_t replica_count;
    const struct verdict_replica *worst; /* NULL if there is none */
    uint64_t replicas_desired, replicas_ready, replicas_completed;
    bool converged; /* exactly the desired replicas exist, and all are ready */
    bool ended;     /* all have completed or failed for good, so nothing runs or will run */
    bool moving;    /* a node is pulling, starting or stopping a task */

    /* These may hold at once; `state` and `cause` name only the most important. */
    enum update_verdict update;
    struct cause update_cause;
    enum schedule_verdict schedule;
    struct cause schedule_cause;
    int64_t last_success_ns;        /* the end of a scheduled run; 0 = none is in the history */
    const Skep__Task *last_failure; /* of any spec and age; an exit that is restarted counts too */
    bool crash_loop;
};

struct verdict_input {
    const Skep__Service *service;
    const Skep__Task **tasks; /* all of the service's; they are sorted in place */
    size_t task_count;
    int64_t now_ns;
    /* These return NULL for what does not exist. find_spec() returns the spec of t's revision, and
     * is called only for earlier revisions. */
    const Skep__Node *(*find_node)(const void *data, const char *id);
    const Skep__ServiceSpec *(*find_spec)(const void *data, const Skep__Task *t);
    const void *data;
};

/* The result points into the arena and the input's objects. Takes O(n log n) for n tasks. */
struct verdict verdict_of(struct arena *a, const struct verdict_input *in);
/* Judges one task as if it stood for its replica. `before` may be NULL. */
struct verdict_replica verdict_of_task(const struct verdict_input *in, const Skep__Task *t,
                                       const Skep__Task *before);
/* Returns a word for lists, JSON and metric labels, such as "update-failed". */
const char *verdict_state_name(enum verdict_state state);
enum verdict_health verdict_health(enum verdict_state state);

#endif
