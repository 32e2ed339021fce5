/* What a task's container is called, on its host and everywhere else: "web.1.ID", or "web.NODE.ID"
 * of a task without a slot: those of global services, and the first of a job. As Swarm's. */
#ifndef SKEP_COMMON_MODEL_TASK_NAME_H
#define SKEP_COMMON_MODEL_TASK_NAME_H

#include "proto/objects.pb-c.h"

enum { TASK_NAME_CHARS = 192 }; /* the longest; a service's name has 63, an id 25, a slot 20 */

void task_name(const Skep__Task *t, const char *service_name, char ret[TASK_NAME_CHARS + 1]);

/* The label of a service with Compose's container_name, which also names its task. */
#define LABEL_CONTAINER_NAME "io.skep.container-name"
#define LABEL_TASK_NAME "com.docker.swarm.task.name"
/* Returns the id of the task that has inherited a container, or NULL if none has. Such a container
 * is renamed, but keeps its first name in LABEL_TASK_NAME. `name` may be NULL. */
const char *task_name_heir(const char *name, const char *first_name);

#endif
