/* Decides which calls to engines viewers and deployers may make. Pure.
 *
 * Every role may send EXCHANGE_OPEN, ATTEND, READ, WRITE and CLOSE. The handler of OPEN asks here,
 * and managerd/streams/core/proxied keeps an exchange to the user who has opened it. */
#ifndef SKEP_MANAGERD_ACCESS_CORE_ENGINE_H
#define SKEP_MANAGERD_ACCESS_CORE_ENGINE_H

#include "managerd/model/stream_target.h"

struct engine_access {
    const struct store *store;
    struct arena *arena;
    const Skep__Grants *grants; /* NULL: the caller is a viewer */
};

/* Finds the target as exchange_find() does, and replaces req->request by what the agent may get.
 * Another stack's container is -ERR_NOT_FOUND with ret->task_id set, and other refusals are
 * -ERR_PERMISSION. */
int access_open_exchange(const struct engine_access *who, Skep__ExchangeOpenRequest *req,
                         struct exchange_target *ret, struct err *e) MUST_CHECK;

#endif
