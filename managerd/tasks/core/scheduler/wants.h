/* Finds out which volume has the data of each of a task's mounts. volumes.c places tasks by the
 * answer, and needs.c gives it to those who check a change before it is made.
 *
 * Outside a Compose project, constraints can give each service a volume of its own under one name.
 * Within a project they can only while the name has no data. Otherwise one name is one volume,
 * wherever it is and whoever has claimed it. */
#ifndef SKEP_MANAGERD_TASKS_CORE_SCHEDULER_WANTS_H
#define SKEP_MANAGERD_TASKS_CORE_SCHEDULER_WANTS_H

#include "managerd/tasks/core/scheduler/volumes.h"

struct volume_list {
    struct claimed_volume **items;
    size_t count;
};

/* The volumes that may have the data of one mount. */
struct want {
    const Skep__Service *service; /* the task's, or a sidecar */
    const struct volume_use *use;
    struct volume_list data;   /* the task needs one of these; none: it has no data yet */
    struct volume_list better; /* else one of these is preferred */
    bool own;                  /* data is the slot's own claim */
    bool ambiguous;
    bool void_claim; /* the slot's claim is on a volume that never came to exist */
};

struct planner {
    const struct round *r;
    const struct item *item;
    struct claims *claims;
    struct arena *a;
    struct volume_plan plan;
    const Skep__Volume *anchor; /* the first volume that narrowed the choice */
    bool rehearses;             /* the service is only about to be deployed */
};

static inline bool is_fresh(const struct volume_use *use)
{
    return use->policy == SKEP__VOLUME_POLICY__VOLUME_POLICY_FRESH;
}

static inline struct snode *holder_of(const struct planner *p, const struct claimed_volume *cv)
{
    return nodeset_find(&p->r->s->nodes, cv->v.holder->node_id);
}

/* While the matcher has not finished, the answer is false and the plan is not used (place.c). */
static inline bool meets_constraints(const struct snode *n, const void *matches)
{
    return matches_complete(matches) && matches_meet(matches, n->object);
}

/* Tells whether the mount is one of a Compose project that must see the project's data. */
bool wants_one_volume(const struct want *w);
/* Tells whether constraints may give such a mount a volume of its own while the name has no data.
 */
bool wants_may_part(const struct want *w);
/* Tells whether a node meets the constraints of both the task and another service. */
bool wants_may_meet(const struct planner *p, const Skep__Service *other);
/* Returns the volumes of a name, apart from the slot's own, that have these users. */
struct volume_list wants_others(const struct planner *p, const struct want *w, enum claimed_by by);
struct volume_list wants_unused(const struct planner *p, const struct want *w);
/* Returns the one volume in use that is on a working node; an empty list if there are several. */
struct volume_list wants_only_working(const struct planner *p, const struct want *w);
bool wants_is_shared(const struct planner *p, const struct volume_use *use);
/* Tells whether the slot takes over the claim on a volume that has lost its users and is on a node
 * that the constraints exclude. The mover then brings the volume to the task. */
bool wants_adoption(const struct planner *p, const struct want *w);

/* Tells whether the want's data lies on a mirror. */
bool wants_mirrored(const struct want *w);

/* Sets w->own and w->data if the slot has a claim. */
void wants_find_own(const struct planner *p, struct want *w);
struct want wants_find(const struct planner *p, const Skep__Service *service,
                       const struct volume_use *use);
/* Returns the wants of the task, and of the sidecars that will have to run beside it. */
size_t wants_find_all(const struct planner *p, struct want **ret);

/* ---- databases.c ---- */

/* Says which server has the task's data folder on n, also by this transaction; NULL if none has. */
char *databases_server_on(const struct planner *p, const struct snode *n);

#endif
