#include "common/model/task_lease.h"

#include "common/mem.h"

enum {
    NS_PER_MS = 1000000,
    GRACE_MS_MAX = 3600 * 1000, /* the lease must end long before the task is orphaned */
    MARGIN_MS = 2000,           /* for a busy host to carry out the kill */
    DRIFT_DIVISOR = 8,          /* the two hosts' clocks may run at different rates */
};

struct task_lease_terms task_lease_terms(const Skep__ServiceSpec *spec)
{
    const Skep__TaskSpec *t = spec != NULL ? spec->task : NULL;
    struct task_lease_terms terms = { 0 };

    if (t == NULL || t->stop_after_disconnect < NS_PER_MS || t->container == NULL)
        return terms;
    int64_t grace_ms = MAX(t->container->stop_grace_period, (int64_t)0) / NS_PER_MS;

    terms.stop_ms = (uint64_t)(t->stop_after_disconnect / NS_PER_MS);
    terms.kill_ms = terms.stop_ms + (uint64_t)MIN(grace_ms, (int64_t)GRACE_MS_MAX);
    terms.replace_ms = terms.kill_ms + terms.kill_ms / DRIFT_DIVISOR + MARGIN_MS;
    return terms;
}
