#include "agentd/tasks/core/restart.h"

#include "common/mem.h"

static uint64_t to_ms(int64_t ns)
{
    return ns > 0 ? (uint64_t)ns / 1000000 : 0;
}

void restart_init(struct restart *r, const Skep__TaskAssignment *a)
{
    const Skep__RestartPolicy *policy =
        a->spec != NULL && a->spec->task != NULL ? a->spec->task->restart : NULL;

    *r = (struct restart){ .local_count =
                               a->task->status != NULL ? a->task->status->local_restarts : 0 };
    if (policy == NULL)
        return;
    bool job = a->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB ||
               a->spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB;

    r->on_failure = policy->condition != SKEP__RESTART_CONDITION__RESTART_NONE;
    r->on_success = policy->condition == SKEP__RESTART_CONDITION__RESTART_ANY && !job;
    r->delay_ms = to_ms(policy->delay);
    r->window_ms = to_ms(policy->window);
    r->max_attempts = policy->max_attempts;
    /* Only the managers know when earlier restarts were, so a window begins empty. */
    if (policy->window == 0)
        r->used = a->task->restarts + r->local_count;
}

static bool window_over(const struct restart *r, uint64_t at_ms)
{
    return r->window_ms > 0 && (r->window_at_ms == 0 || at_ms >= r->window_at_ms + r->window_ms);
}

bool restart_permits(const struct restart *r, const struct restart_end *end)
{
    if (!(end->failed ? r->on_failure : r->on_success))
        return false;
    return end->evicted || r->max_attempts == 0 || r->used < r->max_attempts ||
           window_over(r, end->at_ms);
}

uint64_t restart_due_ms(const struct restart *r, const struct restart_end *end)
{
    return end->at_ms + MAX(end->evicted ? 0 : r->delay_ms, (uint64_t)RESTART_DELAY_MS_MIN);
}

void restart_count(struct restart *r, const struct restart_end *end)
{
    if (end->evicted)
        return;
    if (window_over(r, end->at_ms)) {
        r->window_at_ms = end->at_ms;
        r->used = 0;
    }
    r->used++;
    r->local_count++;
}
