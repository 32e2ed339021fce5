/* Compares the tasks that a service had with those that it has. Private to this folder. */
#ifndef SKEP_MANAGERD_PLANS_CORE_SLOTS_H
#define SKEP_MANAGERD_PLANS_CORE_SLOTS_H

#include "common/arena.h"
#include "managerd/store/store.h"
#include "proto/plan.pb-c.h"

struct slots_before {
    const Skep__Service *service; /* as it was; a new one as it was created */
    const Skep__Task **tasks;
    size_t task_count;
    bool node_fails; /* the plan has a node of its tasks fail: tasks on nodes that are down end */
};

/* Sets the counts and the complete list of tasks of ret, in the arena. */
void slots_compare(const struct slots_before *before, const struct store *now, struct arena *a,
                   Skep__PlanService *ret);
/* Corrects the counts of s for a change that is taken off its list. */
void slots_uncount(Skep__PlanService *s, const Skep__PlanTask *t);

#endif
