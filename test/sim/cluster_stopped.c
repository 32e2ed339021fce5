/* Checks stopped services (ST1): they want no task, and only a start ends the stop. */
#include "common/message.h"
#include "test/sim/cluster_internal.h"

static bool is_stopped(const Skep__Service *s)
{
    return s != NULL && s->run_state == SKEP__RUN_STATE__RUN_STOPPED;
}

int cluster_rules_stop(const struct store_event *ev, struct err *e)
{
    if (ev->kind != SKEP__KIND__KIND_SERVICE || ev->action != STORE_UPDATE)
        return 0;
    const Skep__Service *from = (const Skep__Service *)ev->before;
    const Skep__Service *to = (const Skep__Service *)ev->after;

    if (from->run_state != to->run_state && !message_equal(&from->spec->base, &to->spec->base))
        return err_set(e, ERR_INTERNAL, "ST1: a stop or start changes the spec of %s", to->id);
    if (is_stopped(from) && !is_stopped(to) && from->start_count == to->start_count)
        return err_set(e, ERR_INTERNAL, "ST1: service %s starts by itself", to->id);
    return 0;
}

int cluster_rules_stays_stopped(const struct world *w, const Skep__Service *s, struct err *e)
{
    struct store_iter it;

    if (!is_stopped(s))
        return 0;
    for (const Skep__Task *t = store_service_tasks(w->store, s->id, &it); t != NULL;
         t = store_iter_next(&it)) {
        if (t->desired_state < SKEP__TASK_STATE__TASK_SHUTDOWN &&
            t->status->state <= SKEP__TASK_STATE__TASK_RUNNING)
            return err_set(e, ERR_INTERNAL, "ST1: task %s of a stopped service is wanted", t->id);
    }
    return 0;
}
