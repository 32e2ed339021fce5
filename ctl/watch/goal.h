/* Says what a verdict means for a command that waits. Pure.
 *
 * `held` means that the command has only scaled or started a service whose update does not go on.
 * It then waits for replicas of any revision. */
#ifndef SKEP_CTL_WATCH_GOAL_H
#define SKEP_CTL_WATCH_GOAL_H

#include <strings.h>

#include "common/model/verdict.h"
#include "ctl/client/objects.h"

static inline bool goal_is_met(const struct verdict_replica *r, bool held)
{
    return held ? r->serves || r->state == REPLICA_COMPLETED : r->ready;
}

/* Tells whether a failed update has left the replica failing, so that it is not waited for. */
static inline bool goal_excuses(const struct verdict *v, const struct verdict_replica *r, bool held)
{
    return held && v->update == UPDATE_FAILED && !goal_is_met(r, held) && !r->outdated &&
           r->state >= REPLICA_WAITING;
}

/* Returns the dependency for which the update or a replica waits, or NULL. */
static inline const struct cause *goal_awaited(const struct verdict *v, bool held)
{
    if (!held && reason_is_dependency(v->update_cause.reason))
        return &v->update_cause;
    for (size_t i = 0; i < v->replica_count; i++) {
        if (reason_is_dependency(v->replicas[i].cause.reason) && task_is_live(v->replicas[i].task))
            return &v->replicas[i].cause;
    }
    return NULL;
}

/* Tells whether one of the services cannot start before s meets the condition. */
static inline bool goal_is_required(const struct objects *services, const Skep__Service *s,
                                    Skep__Dependency__Condition condition)
{
    for (size_t i = 0; i < services->count; i++) {
        const Skep__ServiceSpec *other = services->items[i]->service->spec;

        for (size_t k = 0; k < other->n_depends_on; k++) {
            const Skep__Dependency *on = other->depends_on[k];

            if (on->condition == condition && strcasecmp(on->service, service_name(s)) == 0 &&
                !(on->optional && condition == SKEP__DEPENDENCY__CONDITION__HEALTHY))
                return true;
        }
    }
    return false;
}

#endif
