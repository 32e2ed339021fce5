/* Decides whether a volume can move or fail over. Operators' requests, the mover's own decisions
 * and the advice about lost volumes all go through here. Pure. */
#ifndef SKEP_MANAGERD_MODEL_VOLUME_PLAN_H
#define SKEP_MANAGERD_MODEL_VOLUME_PLAN_H

#include "managerd/model/core.h"
#include "managerd/model/project.h"
#include "managerd/model/volume_use.h"

#define VOLUME_TYPE(name) SKEP__VOLUME_OPERATION__TYPE__##name
#define VOLUME_PHASE(name) SKEP__VOLUME_OPERATION__PHASE__##name
#define VOLUME_ROLE(name) SKEP__VOLUME_COPY__ROLE__##name

enum {
    PLAN_VOLUMES_MAX = 64, /* volumes that move together */
    PLAN_COPIES_MAX = 64,  /* copies of one volume */
};

/* A volume with all that must be on the same node: the services that mount it, their other volumes,
 * the services that mount those, and so on. */
struct plan {
    const struct core_env *env;
    struct arena *arena;
    const Skep__Volume *volumes[PLAN_VOLUMES_MAX]; /* the first is the one that was asked for */
    size_t volume_count;
    const Skep__Service **services;
    size_t service_count;
    bool for_standby; /* the target gets only a copy */
    bool too_many;    /* `volumes` is incomplete */
    const Skep__Node *target;
    const Skep__VolumeCopy *from; /* a failover takes this copy of the first volume */
    const char *first_step; /* if that copy's node refuses the failover: what to do about it */
};

struct plan plan_gather(const struct core_env *env, struct arena *a, const Skep__Volume *v);
/* Returns the other services of its projects that matter for the choice of a node. */
struct project_peers plan_peers(const struct plan *p);

/* Set the target if the operation is possible, and drop the volumes that stay behind: those with
 * policy fresh that cannot come along. A move to the holder itself only changes the disk. */
int plan_move(struct plan *p, const Skep__Node *target, struct err *e) MUST_CHECK;
/* Takes p->from if the caller has set it, whatever the state of the holder, and else the best copy.
 */
int plan_failover(struct plan *p, struct err *e) MUST_CHECK;
/* Tells whether the constraints of a service that waits for the volume exclude its holder. */
bool plan_is_misplaced(const struct core_env *env, const Skep__Volume *v);
/* Checks only that the node can take the volumes and run their services. */
int plan_check_target(const struct plan *p, const Skep__Node *node, struct err *e) MUST_CHECK;
/* Returns the copy of a further volume that belongs with p->from: on its node, and closest in time.
 */
const Skep__VolumeCopy *plan_copy_beside(const struct plan *p, const Skep__Volume *v);

/* Tells whether tasks that also mount other volumes may leave without v. */
bool volume_may_stay_behind(const struct store *s, const Skep__Volume *v);
/* Returns the volume of v's name that a replica has left on the node when it was scaled away, or
 * that was deleted there; or NULL. It is set aside if v needs its place. */
const Skep__Volume *volume_dormant_on(const struct store *s, const Skep__Volume *v,
                                      const Skep__Node *node);

#endif
