/* Chooses which of this node's named resources, such as GPUs with ids, a task gets, and formats
 * them for its environment. Managers only count them. The agent chooses, because it alone knows at
 * every moment which containers exist, and records its choice on the container, which outlives
 * agents and leaders. Pure. */
#ifndef SKEP_AGENTD_TASKS_CORE_RESOURCES_H
#define SKEP_AGENTD_TASKS_CORE_RESOURCES_H

#include <stdbool.h>

#include "common/err.h"
#include "proto/types.pb-c.h"

/* A container's resource list, as `dockerd --node-generic-resource` writes it:
 * "gpu=GPU-1,gpu=GPU-2". */
#define LABEL_RESOURCES "io.skep.resources"

/* Returns whether a resource list contains kind=name. */
bool resources_include(const char *list, const char *kind, const char *name);

/* Chooses the resources in wanted from those in have that are not taken. *ret_list is a resource
 * list, malloc'ed; "" when no named resources are wanted. -ERR_UNAVAILABLE when too few are free.
 * wanted and have may be NULL. */
typedef bool resources_taken_fn(void *ctx, const char *kind, const char *name);
int resources_choose(const Skep__Resources *wanted, const Skep__Resources *have,
                     resources_taken_fn *taken, void *ctx, char **ret_list,
                     struct err *e) MUST_CHECK;

/* Returns a resource's environment variable, malloc'ed: "DOCKER_RESOURCE_GPU=GPU-1,GPU-2", or with
 * the count as its value for a resource without names. */
char *resources_variable(const Skep__NamedCount *wanted, const char *list);

#endif
