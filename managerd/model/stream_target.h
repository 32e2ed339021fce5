/* Finds the node and the container that an exchange is for. Pure. */
#ifndef SKEP_MANAGERD_MODEL_STREAM_TARGET_H
#define SKEP_MANAGERD_MODEL_STREAM_TARGET_H

#include "common/arena.h"
#include "managerd/store/store.h"
#include "proto/exchange.pb-c.h"

enum { EXCHANGE_HEAD_BYTES_MAX = 64 << 10 }; /* path and headers of a request or an answer */

/* The node and container that an exchange addresses; the texts live in the store or the arena. */
struct exchange_target {
    const Skep__Node *node;
    const char *container_id, *task_id; /* "" without a container */
};
/* Resolves a request's target. -ERR_NOT_FOUND, or -ERR_UNAVAILABLE when the node is gone or too
 * old; e names the target. */
int exchange_find(const struct store *s, const Skep__ExchangeOpenRequest *req, struct arena *a,
                  struct exchange_target *ret, struct err *e) MUST_CHECK;
/* Finds the task that a container's name or id stands for. It may have no container yet. */
int exchange_find_task(const struct store *s, const char *ref, struct arena *a,
                       const Skep__Task **ret, struct err *e) MUST_CHECK;

#endif
