/* Keeps the hostnames of a Compose project's replicas. The engine names a container after its id,
 * and programs such as RabbitMQ find their data by that name. So the leader records the name in
 * the service, and every later container of the replica gets it, until a change re-creates the
 * container under Compose too. Pure. */
#ifndef SKEP_MANAGERD_MODEL_HOSTNAMES_H
#define SKEP_MANAGERD_MODEL_HOSTNAMES_H

#include "common/arena.h"
#include "managerd/store/store.h"

/* The replicas of a service that keep their hostname and address. Both are stored in the service,
 * which is written again for each new one. */
enum { REPLICAS_KEPT_MAX = 32 };

/* Tells whether the replica in this slot keeps the hostname that its engine has chosen. */
bool hostnames_are_kept(const Skep__ServiceSpec *spec, uint64_t slot);
/* Returns the hostname of the task's container, if its spec sets none; NULL if there is none yet.
 */
const char *hostnames_of_task(struct arena *a, const Skep__Task *t);
/* Returns the hostname of a replica under the spec with this container_spec_digest(), or NULL. */
const char *hostnames_find(const Skep__Service *service, uint64_t slot, uint64_t digest);
/* Adds a record to `service`, which is a shallow copy, in place of that for the same slot and
 * digest. A few older ones stay for rollbacks. Returns false if the name is no hostname. */
bool hostnames_put(struct arena *a, Skep__Service *service, uint64_t slot, uint64_t digest,
                   const char *hostname);

#endif
