/* Doubles the default restart delay with each failure in a row, up to a minute.
 *
 * DEVIATION: SwarmKit always waits for the same time. */
#include "common/text.h"
#include "managerd/model/spec.h"
#include "managerd/store/levels.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

#define BACKOFF_MAX_NS (ORCHESTRATOR_BACKOFF_MAX_MS * TEXT_NS_PER_MS)

enum { FAILURES_MAX = 16 };

static bool backs_off(const struct pass *p)
{
    const Skep__ServiceSpec *spec = p->service->spec;
    const Skep__RestartPolicy *r = spec->task->restart;

    /* Longer delays could keep the attempts within a window from ever reaching their limit. */
    return r != NULL && r->delay == DEFAULT_RESTART_DELAY_NS && !spec->fixed_restart_delay &&
           (r->max_attempts == 0 || r->window == 0) && level_of_cluster(p->env->store) >= LEVEL_4;
}

uint32_t backoff_failures(const struct pass *p, const Skep__Task *ended)
{
    int64_t end = task_has_ended(ended) ? ended->status->applied_at : p->env->wall_ns;
    bool recovered = ended->running_at != 0 && end - ended->running_at >= BACKOFF_MAX_NS;
    uint32_t before = recovered ? 0 : ended->failures;

    if (!backs_off(p) || ended->status->state == SKEP__TASK_STATE__TASK_COMPLETE)
        return 0;
    return MIN(before + task_ended_itself(ended), (uint32_t)FAILURES_MAX);
}

int64_t backoff_delay(const struct pass *p, const Skep__Task *t, int64_t delay)
{
    for (uint32_t i = 1; backs_off(p) && i < t->failures && delay < BACKOFF_MAX_NS; i++)
        delay = MIN(2 * delay, BACKOFF_MAX_NS);
    return delay;
}
