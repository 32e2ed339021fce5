/* The scheduler on a core_rig, for tests that place tasks: nodes n1 …, tasks SERVICE-1 …, and where
 * those went. One of each per process. */
#ifndef SKEP_TEST_LIB_SCHEDULER_RIG_H
#define SKEP_TEST_LIB_SCHEDULER_RIG_H

#include "managerd/tasks/core/scheduler/scheduler.h"
#include "test/lib/core_rig.h"

extern struct core_rig rig;
extern struct scheduler *scheduler;

/* A fixture of check. */
void scheduler_rig_setup(void);
void scheduler_rig_teardown(void);

void add_nodes(int count);
void add_tasks(const char *service_id, int first, int count);
/* "" while it has none. */
const char *node_of(const char *task);
const char *error_of(const char *task);
/* A list of one, as labels are. */
Skep__KeyValue **pair(const char *key, const char *value);
Skep__Service *service(const char *id);

#endif
