/* Tells an agent which of its images must stay: those of any service, of what a rollback would go
 * back to, and of the node's tasks that have not ended. Images of the cluster also stay for kept
 * revisions and on their keepers. Pure. */
#ifndef SKEP_MANAGERD_TASKS_CORE_DISPATCHER_IMAGES_H
#define SKEP_MANAGERD_TASKS_CORE_DISPATCHER_IMAGES_H

#include "common/arena.h"
#include "managerd/store/store.h"
#include "proto/dispatcher.pb-c.h"

enum { DISPATCHER_IMAGES_BYTES_MAX = 1 << 20 }; /* of all names in a request */

/* The answer lives in a. Returns -ERR_TOO_BIG beyond the limit. */
int dispatcher_images_needed(const struct store *s, const char *node_id,
                             const Skep__ImagesNeededRequest *req, struct arena *a,
                             Skep__ImagesNeededResponse *ret) MUST_CHECK;

#endif
