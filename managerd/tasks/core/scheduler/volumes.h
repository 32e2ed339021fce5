/* Keeps tasks with the data of their node-bound volumes (managerd/model/volume_use.h). wants.c
 * finds the volumes that have a task's data, volumes.c finds the nodes that a task may go to,
 * volume_words.c says why it waits, claims.c records where it went, and upkeep.c keeps the records
 * true when no task is placed. docs/reference/volumes.md has the rules. */
#ifndef SKEP_MANAGERD_TASKS_CORE_SCHEDULER_VOLUMES_H
#define SKEP_MANAGERD_TASKS_CORE_SCHEDULER_VOLUMES_H

#include "managerd/store/levels.h"
#include "managerd/tasks/core/scheduler/claims.h"
#include "managerd/tasks/core/scheduler/internal.h"

/* The services of a stack are created one after the other. A new volume gets its node only after
 * this time, so that the services which will share it are known. */
enum { VOLUMES_STACK_SETTLE_MS = 300 };

/* Tells whether the group's tasks, or their sidecars, have volumes that may bind them. */
bool volumes_matter(const struct scheduler *s, const struct group *g);

struct volume_plan {
    bool waits;           /* the task gets no node now */
    struct snode **nodes; /* else it may go to these, at least one; NULL: to any */
    size_t node_count;
    char *why;              /* to be said on the task if it gets no node; may be NULL */
    bool moving;            /* `why` says that a volume is being moved */
    Skep__LeftVolume *left; /* the task will start without this volume's data */
    /* Has the task's own data, and takes the task back although it takes no new ones. It is excused
     * from those filters until volumes_plan_end(). */
    struct snode *excused;
    const Skep__Service *service;
    struct volume_uses uses;
};

/* The result lives in a. */
struct volume_plan volumes_plan(const struct round *r, const struct item *item, struct arena *a);
void volumes_plan_end(const struct item *item, const struct volume_plan *plan);
/* Claims the plan's volumes on n. Returns the volume whose data the task lacks, or NULL. */
Skep__LeftVolume *volumes_claim(const struct round *r, const struct item *item,
                                const struct volume_plan *plan, const struct snode *n);
/* Returns the claim of a slot on one of its volumes. *ret_only: it has one such claim at most. */
Skep__VolumeClaim volumes_claim_of(const Skep__Service *service, const struct volume_use *use,
                                   uint64_t slot, bool *ret_only);

/* ---- volume_words.c: each text says which volume is where, and what the operator can do ---- */

/* The task cannot go to v's node. */
char *volume_words_blocked(struct arena *a, const struct round *r, struct group *g,
                           const Skep__Volume *v);
/* Two volumes of the task are on different nodes. */
char *volume_words_apart(struct arena *a, const Skep__Volume *v, const Skep__Volume *other);
/* The task was created for another node than v's. */
char *volume_words_bound(struct arena *a, const Skep__Volume *v);
/* Says why the host of c cannot set it aside. Returns NULL if no step has failed. */
char *volume_words_not_aside(struct arena *a, const Skep__Volume *v, const Skep__VolumeCopy *c);
/* The task could only run beside another replica that writes to v. */
char *volume_words_one_writer(struct arena *a, const Skep__Volume *v);
/* The task waits for the node of its container. */
char *volume_words_container(struct arena *a, const Skep__Node *node);
/* The task cannot go to the host of a mirror, which is NULL until it is created. */
char *volume_words_mirror(struct arena *a, const struct round *r, struct group *g, const char *name,
                          const Skep__Mirror *m);
/* Nothing tells which of `count` volumes of one name has the task's data. */
char *volume_words_ambiguous(struct arena *a, const Skep__Volume *v, const Skep__Volume *other,
                             size_t count);

/* ---- upkeep.c ---- */

struct upkeep *upkeep_new(void);
void upkeep_free(struct upkeep *u);
/* Makes the next run look at everything. */
void upkeep_restart(struct upkeep *u);
void upkeep_on_event(struct upkeep *u, const struct store *s, const struct store_event *ev);
/* Returns true when nothing was to be changed, so that tasks may be placed in this transaction. */
bool upkeep_run(struct upkeep *u, const struct round *r);
void upkeep_on_result(struct upkeep *u, int rc);

#endif
