/* Tells whether the replicas that have left a node, in a drain or with a volume, run elsewhere. */
#ifndef SKEP_CTL_OPS_ARRIVAL_H
#define SKEP_CTL_OPS_ARRIVAL_H

#include "ctl/client/objects.h"

enum arrival_state {
    ARRIVAL_DONE, /* it runs, or is not meant to */
    ARRIVAL_STARTING,
    ARRIVAL_UNPLACED, /* it has no volume, and finds no node */
    ARRIVAL_FAILED,
};

struct arrival {
    const Skep__Service *service;
    uint64_t slot;
    const char *name;
    int64_t left_at_ns;
    bool with_volume;
    /* The result. */
    enum arrival_state state;
    const char *text;
};

struct arrivals { /* zero-initialised is empty */
    struct arrival *items;
    size_t count, capacity;
};

/* Adds the replicas that claim a volume whose last move has succeeded. */
void arrivals_add_volume(struct arena *a, struct arrivals *list, const struct objects *services,
                         const Skep__Volume *v);
/* Adds the replica of a task that was stopped, unless it is listed already. */
void arrivals_add_task(struct arena *a, struct arrivals *list, const struct objects *services,
                       const Skep__Task *t);
/* Reads the replicas' tasks, and sets the results. */
int arrivals_look(struct context *c, struct arrivals *list, struct err *e) MUST_CHECK;
/* Sets the result of one replica. `tasks` may include those of others. Pure. */
void arrival_judge(struct arena *a, struct arrival *r, const struct objects *tasks, int64_t now_ns);

#endif
