/* Limits the rate at which nodes become DOWN after many fell silent at once. The likely cause is
 * the leader or its network, and replacing all their tasks would overload the remaining nodes. */
#include "common/model/node.h"
#include "common/model/reason.h"
#include "managerd/tasks/core/dispatcher/internal.h"

enum {
    OUTAGE_NODES_MIN = 3,
    OUTAGE_SHARE = 3, /* more than one in so many nodes is silent */
    STEP_BEATS = 2,   /* heartbeat periods between two groups of nodes that become DOWN */
    STEPS_MAX = 100,  /* for all nodes of the cluster */
};

bool outage_holds(const Skep__Node *node)
{
    return node_is_disconnected(node) && node_reason(node) == REASON(AWAITS_NODES);
}

/* Tells whether nothing explains the node's silence. */
static bool is_expected_to_speak(const Skep__Node *node)
{
    return !node_is_down(node) && !node_is_drained(node) && !node_is_shutting_down(node);
}

void outage_count_silent(struct outage *o, const Skep__Node *node)
{
    if (!is_expected_to_speak(node))
        return;
    o->silent_count++;
    o->held_count += outage_holds(node);
}

void outage_decide(struct dispatcher *d, const struct core_env *env, uint64_t period_ms,
                   size_t node_count)
{
    struct outage *o = &d->outage;

    /* The nodes' stored reason keeps the limit up to the last of them, also under a new leader. */
    o->suspected = o->held_count > 0 || (o->silent_count >= OUTAGE_NODES_MIN &&
                                         o->silent_count * OUTAGE_SHARE > node_count);
    o->down_count = (store_count(env->store, SKEP__KIND__KIND_NODE) + STEPS_MAX - 1) / STEPS_MAX;
    o->down_ms = STEP_BEATS * period_ms;
    o->allowed_count = 0;
    if (!o->suspected)
        o->step_ms = 0;
    if (o->step_ms != 0 && lag_counted_ms(&d->connect_lag, (int64_t)o->step_ms) >= o->down_ms) {
        o->allowed_count = o->down_count;
        o->step_ms = 0;
    }
}

bool outage_may_begin(const struct outage *o)
{
    return !o->suspected && o->silent_count >= OUTAGE_NODES_MIN;
}

bool outage_covers(const struct outage *o, const Skep__Node *node)
{
    return o->suspected && is_expected_to_speak(node);
}

bool outage_allows_down(struct outage *o, const Skep__Node *node, uint64_t now_ms)
{
    if (!outage_covers(o, node))
        return true;
    if (o->step_ms == 0)
        o->step_ms = now_ms;
    if (o->allowed_count == 0)
        return false;
    o->allowed_count--;
    return true;
}
