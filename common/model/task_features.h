/* Finds the settings of a task that older agents or engines would silently ignore. The scheduler
 * keeps such a task off those nodes, and the agent checks its engine again. Pure. */
#ifndef SKEP_COMMON_MODEL_TASK_FEATURES_H
#define SKEP_COMMON_MODEL_TASK_FEATURES_H

#include <stdint.h>

#include "proto/specs.pb-c.h"

/* The oldest agent and engine that can run a task. A number is 0 when every version can. */
struct task_features {
    uint32_t agent_level;
    const char *agent_reason; /* the setting that needs this level */
    unsigned engine_release;  /* 26 for Docker Engine 26.0 */
    unsigned engine_api;      /* of that release, as 100 * major + minor */
    const char *engine_reason;
};

struct task_features task_features_find(const Skep__TaskSpec *t);

#endif
