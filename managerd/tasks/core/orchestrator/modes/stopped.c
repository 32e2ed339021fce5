/* Reconciles services that are not active. A stopped service keeps its spec and its ended tasks, so
 * that their logs can be read and a start finds the same slots. */
#include "common/model/task.h"
#include "managerd/tasks/core/orchestrator/modes/modes.h"

/* Creates the only task, held back. It is not replaced: the client that waits for it gives up. */
static void prepare(struct pass *p)
{
    const struct task_plan plan = { .cause = SKEP__TASK_CAUSE__CAUSE_CREATED,
                                    .desired = SKEP__TASK_STATE__TASK_READY };
    struct slot first = { .number = 1 };

    if (store_service_task_count(p->env->store, p->service_id) == 0)
        new_task(p, &first, &plan);
}

void stopped_pass(struct pass *p)
{
    struct store_iter it;

    if (p->service->run_state == SKEP__RUN_STATE__RUN_PREPARED) {
        prepare(p);
        return;
    }
    if (p->service->spec->schedule != NULL) {
        runs_pass(p);
        return;
    }
    for (const Skep__Task *t = store_service_tasks(p->env->store, p->service_id, &it);
         t != NULL && pass_room(p); t = store_iter_next(&it)) {
        if (t->desired_state == SKEP__TASK_STATE__TASK_REMOVE)
            reaper_discard(p, t);
        else if (!task_completed(t))
            pass_desire(p, t, SKEP__TASK_STATE__TASK_SHUTDOWN);
    }
}
