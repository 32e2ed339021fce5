/* Says what a service's spec and the status of its update mean. */
#ifndef SKEP_COMMON_MODEL_SERVICE_H
#define SKEP_COMMON_MODEL_SERVICE_H

#include <stdbool.h>

#include "proto/objects.pb-c.h"

/* A scheduled service is a job too. */
bool service_is_job(const Skep__ServiceSpec *spec);
/* Tells whether the service has one replica on each node. */
bool service_is_global(const Skep__ServiceSpec *spec);
/* Tells whether the service is replicated, with exactly one replica. */
bool service_has_one_replica(const Skep__ServiceSpec *spec);
/* Tells whether the service has Compose's restart policy "no" or "on-failure". */
bool service_may_exit(const Skep__ServiceSpec *spec);
/* Tells whether a task that exits with 0 has done its work, and is not restarted. */
bool service_may_complete(const Skep__ServiceSpec *spec);
/* Tells whether a task of one spec may stay under the other. A change of placement, labels,
 * replicas or update settings replaces no task by itself. */
bool service_specs_agree(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b);

/* Returns how long a task's stop signal may wait for the proxies' requests: its grace period if it
 * has routes, and otherwise 0. `spec` may be NULL. */
int64_t service_request_wait_ns(const Skep__ServiceSpec *spec);
/* Returns that time and the grace period together. Several such times can be added safely. */
int64_t service_stop_limit_ns(const Skep__ServiceSpec *spec);

/* Returns NONE for a service that was never updated. */
Skep__UpdateStatus__State service_update_state(const Skep__Service *s);
/* Tells whether an update or a rollback is under way: neither paused nor over. */
bool service_is_updating(const Skep__Service *s);
/* Tells whether the update or the rollback is paused, by a failure or after its canaries. */
bool service_is_paused(const Skep__Service *s);
/* Tells whether the update is paused until its canaries are promoted or rolled back. */
bool service_awaits_promotion(const Skep__Service *s);
/* Tells whether a failure has paused the update or the rollback. */
bool service_update_has_failed(const Skep__Service *s);
/* Tells whether the last change is a rollback, automatic or not, and finished or not. */
bool service_in_rollback(const Skep__Service *s);
/* Tells whether the service's last update failed and was rolled back automatically. */
bool service_rolled_back(const Skep__Service *s);

bool service_reserves(const Skep__ServiceSpec *spec); /* processors, memory or other resources */

#endif
