#include "agentd/session/core/outage.h"

#include <stdbool.h>

#include "common/backoff.h"
#include "common/err.h"

enum { PAUSE_MS_FIRST = 50, PAUSE_MS_MAX = 500 };

/* Returns whether another session may get an answer. A session cancels its calls when it ends. */
static bool passes(int rc)
{
    return rc == -ERR_UNAVAILABLE || rc == -ERR_NOT_LEADER || rc == -ERR_CANCELED ||
           rc == -ERR_TIMEOUT || rc == -ERR_STALE || rc == -ERR_BUSY;
}

uint32_t outage_pause_ms(struct outage *o, int rc, uint64_t now_ms)
{
    if (!passes(rc)) {
        o->since_ms = 0;
        return 0;
    }
    if (o->since_ms == 0)
        o->since_ms = now_ms;
    if (now_ms - o->since_ms >= OUTAGE_MS_MAX)
        return 0;
    return backoff_elapsed_ms(now_ms - o->since_ms, PAUSE_MS_FIRST, PAUSE_MS_MAX);
}
