/* Holds new work back while agents have not reported on earlier work. Their reports would otherwise
 * queue up until their deadlines pass. The replacement of failed tasks is never held back. */
#include "managerd/tasks/core/orchestrator/base/base.h"

enum {
    /* Several tasks in one message cost little more than one, so each node may get several. */
    UNREPORTED_PER_NODE = 8,
    /* New work never stops entirely, because the tasks of dead nodes get no report either. */
    PAUSE_MS_PER_TASK = 1,
    UNREAD_MAX_MS = 1000, /* a leader that reads its input later than this is overloaded */
};

static void release_services(struct orchestrator *o)
{
    for (struct tree_node *n = tree_first(&o->services); n != NULL; n = tree_next(n)) {
        struct watched *w = CONTAINER_OF(n, struct watched, by_id);

        if (w->paced)
            queue_resume(o, w);
    }
    o->pace.awaited = false;
}

void pace_begin(struct orchestrator *o, const struct core_env *env)
{
    struct pace *pace = &o->pace;
    size_t unreported = store_task_count(env->store, SKEP__TASK_STATE__TASK_ASSIGNED);
    size_t nodes = store_count(env->store, SKEP__KIND__KIND_NODE);
    size_t limit = MAX(o->unreported_max, UNREPORTED_PER_NODE * nodes);

    /* Resuming at half the limit sends tasks in waves instead of one by one. */
    pace->behind = o->unreported_max > 0 && unreported > (pace->behind ? limit / 2 : limit);
    pace->paused = (pace->behind || env->unread_ms > UNREAD_MAX_MS) && env->now_ms < pace->until_ms;
    if (pace->paused)
        return;
    pace->until_ms = env->now_ms;
    if (pace->awaited)
        release_services(o);
}

bool pace_admit(struct pass *p)
{
    struct pace *pace = &p->o->pace;

    if (pace->paused)
        p->paced = pace->awaited = true;
    else
        pace->until_ms += PAUSE_MS_PER_TASK;
    return !pace->paused;
}

uint64_t pace_wake_ms(const struct orchestrator *o)
{
    return o->pace.awaited ? o->pace.until_ms : CORE_NEVER;
}
