#include "managerd/tasks/core/dispatcher/load.h"

#include "managerd/tasks/core/dispatcher/internal.h"

enum {
    OVERLOAD_WINDOW_MS = 30000,
    /* Anybody can start handshakes, so their wait must not delay failure detection without limit.
     */
    HANDSHAKE_WAIT_MS_MAX = 5000,
};

static uint64_t waited_ms(const struct report_queue *q, uint64_t now_ms)
{
    return q->first != NULL && now_ms > q->first->taken_ms ? now_ms - q->first->taken_ms : 0;
}

const struct lag *dispatcher_note_lag(struct dispatcher *d, const struct core_env *env)
{
    if (!d->leading)
        return NULL;
    uint64_t unstored_ms =
        MAX(waited_ms(&d->flying, env->now_ms), waited_ms(&d->waiting, env->now_ms));
    uint64_t handshake_ms = MIN(env->handshake_wait_ms, (uint64_t)HANDSHAKE_WAIT_MS_MAX);

    lag_note(&d->input_lag, env->now_ms, env->unread_ms);
    lag_note(&d->connect_lag, env->now_ms, env->unread_ms + handshake_ms);
    lag_note(&d->report_lag, env->now_ms, env->unread_ms + unstored_ms);
    return &d->report_lag;
}

static void add_lag(struct dispatcher_load *load, const struct lag *l)
{
    load->lag_ms = MAX(load->lag_ms, l->peak_ms);
    if (lag_counted_ms(l, (int64_t)l->now_ms - OVERLOAD_WINDOW_MS) < OVERLOAD_WINDOW_MS / 2)
        load->overloaded = true;
}

struct dispatcher_load dispatcher_load(const struct dispatcher *d)
{
    struct dispatcher_load load = { 0 };

    if (!d->leading)
        return load;
    add_lag(&load, &d->connect_lag);
    add_lag(&load, &d->report_lag);
    load.silent_nodes = d->outage.held_count;
    load.down_count = d->outage.down_count;
    load.down_ms = d->outage.down_ms;
    return load;
}
