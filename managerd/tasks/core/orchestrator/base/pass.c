/* One look at one service: room in the transaction, stored times, and the changes of a task. */

#include "common/hash.h"
#include "managerd/model/lag.h"
#include "managerd/model/spec.h"
#include "managerd/tasks/core/orchestrator/base/base.h"

#define NS_PER_MS INT64_C(1000000)

enum { CLOCK_NOISE_MS = 1000 };

bool pass_room(struct pass *p)
{
    if (store_tx_full(p->tx) ||
        store_tx_action_count(p->tx) + SLOT_ACTIONS_MAX > STORE_TX_ACTIONS_MAX)
        p->full = true;
    return !p->full;
}

/* A time from before or after this leadership counts from the wall clock, once: one in the future
 * (another leader's clock was ahead, or this one went back) counts as the beginning of this
 * leadership, whenever it is asked for. */
static int64_t local_ms(const struct pass *p, int64_t wall_ns)
{
    struct stamp *s = &p->o->stamps[hash_u64((uint64_t)wall_ns, 0) % STAMP_CACHE_SIZE];
    int64_t age_ms = (p->env->wall_ns - wall_ns) / NS_PER_MS;

    if (s->wall_ns != wall_ns) {
        s->wall_ns = wall_ns;
        s->local_ms = age_ms >= -CLOCK_NOISE_MS ? (int64_t)p->env->now_ms - MAX(age_ms, 0)
                                                : (int64_t)p->o->start_ms;
    }
    return s->local_ms;
}

static bool elapsed(struct pass *p, const struct lag *lag, int64_t since_ms, int64_t wait_ns)
{
    int64_t wait_ms = wait_ns / NS_PER_MS + (wait_ns % NS_PER_MS > 0);
    uint64_t due_ms = lag_due_ms(lag, since_ms, (uint64_t)MAX(wait_ms, (int64_t)0), p->env->now_ms);

    if (p->env->now_ms >= due_ms)
        return true;
    p->wake_ms = MIN(p->wake_ms, due_ms);
    return false;
}

bool pass_elapsed(struct pass *p, int64_t since_ns, int64_t wait_ns)
{
    return elapsed(p, NULL, local_ms(p, since_ns), wait_ns);
}

bool pass_overdue(struct pass *p, int64_t since_ns, int64_t wait_ns)
{
    return elapsed(p, p->env->lag, local_ms(p, since_ns), wait_ns);
}

bool pass_waited(struct pass *p, int64_t since_ns, int64_t wait_ns)
{
    return elapsed(p, p->env->lag, MAX(local_ms(p, since_ns), (int64_t)p->o->start_ms), wait_ns);
}

bool pass_lasted(const struct pass *p, int64_t from_ns, int64_t to_ns, int64_t limit_ns)
{
    const struct lag *lag = p->env->lag;
    int64_t span_ns = to_ns - from_ns;

    if (lag == NULL || span_ns <= limit_ns)
        return span_ns > limit_ns;
    int64_t to_ms = local_ms(p, to_ns);
    uint64_t counted_ms =
        lag_counted_ms(lag, to_ms - span_ns / NS_PER_MS) - lag_counted_ms(lag, to_ms);

    return (int64_t)counted_ms >= limit_ns / NS_PER_MS;
}

bool pass_led_for(struct pass *p, int64_t at_ns, int64_t wait_ns)
{
    int64_t start_ms = (int64_t)p->o->start_ms;

    return local_ms(p, at_ns) < start_ms || elapsed(p, NULL, start_ms, wait_ns);
}

void pass_desire(struct pass *p, const Skep__Task *t, Skep__TaskState desired)
{
    Skep__TaskDelta d = SKEP__TASK_DELTA__INIT;

    if (t->desired_state >= desired)
        return;
    d.task_id = t->id;
    /* A placeholder is of no interest as history. */
    d.desired_state = task_is_placeholder(t) ? SKEP__TASK_STATE__TASK_REMOVE : desired;
    store_tx_task(p->tx, &d);
    p->changed = true;
}

const Skep__Service *pass_watch(struct pass *p, const char *name)
{
    const Skep__Service *service = store_service_named(p->env->store, name);
    struct watched *w = service != NULL ? queue_find(p->o, service->id) : NULL;

    p->watches_others = true;
    if (w != NULL)
        w->awaited = true;
    return service;
}
