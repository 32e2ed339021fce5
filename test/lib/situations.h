/* Lists situations of one service, each with the verdict that every command and page must give. */
#ifndef SKEP_TEST_LIB_SITUATIONS_H
#define SKEP_TEST_LIB_SITUATIONS_H

#include "common/model/verdict.h"

#define SITUATION_NOW_NS (INT64_C(1767366245) * 1000000000)

enum {
    SITUATION_TASKS_MAX = 4,
    SITUATION_OLD_SPEC = 5, /* versions of the store */
    SITUATION_BEFORE = 10,  /* a command that waits began here */
    SITUATION_SPEC = 20,
};

enum situation_node { ON_READY_NODE, ON_OTHER_NODE, ON_DOWN_NODE, ON_MISSING_NODE };
enum situation_mode { AS_SERVER, AS_ONE_SHOT, AS_GLOBAL, AS_JOB, AS_SCHEDULE };

struct situation_task { /* the tasks of a slot are listed oldest first */
    uint64_t slot;
    Skep__TaskState state, desired; /* a desired state of 0 ends the list */
    const char *error;
    Skep__Reason reason; /* as stored; without one, the task is as an older release wrote it */
    uint64_t restarts;
    enum situation_node node;
    bool old_spec, evicted, unhealthy, unready, port_closed;
    bool long_ago; /* it has been in this state for an hour, instead of a second */
};

struct situation {
    const char *name;
    struct {
        enum verdict_state state;
        uint64_t running, desired, ready;
        Skep__Reason reason;
        size_t culprit; /* the number of a task, from 1; 0 = none */
    } expected;
    enum situation_mode mode;
    uint64_t replicas;
    struct situation_task tasks[SITUATION_TASKS_MAX];
    Skep__UpdateStatus__State update;
    const char *update_message;
    bool canary, stopped;
    size_t run_count;
    Skep__ScheduleRun__State runs[2];
    const char *schedule_error;
};

extern const struct situation situations[];
extern const size_t situation_count;

/* The service "web" of a situation, and all else that the cluster then holds. */
struct situation_objects {
    Skep__Service *service;
    Skep__Task *tasks[SITUATION_TASKS_MAX];
    size_t task_count;
    Skep__Node *nodes[ON_MISSING_NODE];
    Skep__Revision *revisions[2]; /* the old one, and the current one */
    Skep__Object **all;           /* nodes, the service, revisions and tasks, in this order */
    size_t count;
};

struct situation_objects *situation_build(struct arena *a, const struct situation *s);
struct verdict situation_verdict(struct arena *a, const struct situation_objects *o);

#endif
