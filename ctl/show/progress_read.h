/* Keeps what a wait knows of a service, its tasks and the nodes: one list, and then the manager's
 * WATCH query. Only progress_wait.c uses it. */
#ifndef SKEP_CTL_SHOW_PROGRESS_READ_H
#define SKEP_CTL_SHOW_PROGRESS_READ_H

#include "common/id.h"
#include "ctl/show/progress.h"
#include "ctl/show/screen.h"

struct tracked_task {
    struct id id;
    struct id node_id;
    uint64_t slot;
    uint64_t attempt;
    uint64_t spec_version;
    uint64_t job_iteration;
    Skep__TaskState state;
    Skep__TaskState furthest; /* the first watch may repeat states from before the list */
    Skep__TaskState desired;
    int64_t since; /* it is in that state; the manager's clock */
    char error[ERR_MESSAGE_BYTES_MAX];
};

struct verdict { /* whether tasks of a spec version are what the newest spec asks for */
    uint64_t spec_version;
    bool current;
};

struct wait {
    struct ctl *c;
    const struct progress_options *o;
    struct screen screen;
    struct progress progress;
    struct arena service_arena; /* of service */
    Skep__Service *service;
    struct tracked_task *tasks;
    size_t task_count;
    struct id *down; /* nodes that are down */
    size_t down_count;
    struct verdict *verdicts;
    size_t verdict_count;
    uint64_t version;
    uint32_t looks;
    uint64_t started_ms;
    uint64_t converged_ms; /* 0 = not converged */
    uint64_t idle_ms;      /* 0 = something is on its way */
    bool one_shot;         /* another service waits for this one to complete */
    bool told_awaited;     /* the screen has a line that says what the update waits for */
    struct id culprit;     /* the failed task of a dependency */
    enum outcome outcome;  /* where the exit status does not tell */
    uint64_t reported[3];  /* the last counts and version of the service in JSON */
};

struct id wait_id_of(const char *text);
bool wait_is_down(const struct wait *w, const char *node_id);
bool wait_is_current(struct wait *w, const struct tracked_task *t);
bool wait_may_exit(const struct wait *w);
/* Everything anew, from a version on which the next watch can build. */
int wait_read_all(struct wait *w, struct err *e);
/* Waits at most wait_ms for changes and takes them over. */
int wait_read_changes(struct wait *w, uint32_t wait_ms, struct err *e);

#endif
