#include "agentd/tasks/core/health.h"

#include "common/model/compose_rules.h"

static bool mounts_data(const Skep__ContainerSpec *c)
{
    for (size_t i = 0; i < c->n_mounts; i++) {
        const Skep__Mount *m = c->mounts[i];

        if (m->type != SKEP__MOUNT__TYPE__TMPFS && !m->read_only && !mount_is_engine_socket(m))
            return true;
    }
    return false;
}

void task_health_init(struct task_health *h, const Skep__TaskAssignment *a)
{
    const Skep__TaskStatus *reported = a->task->status;

    *h = (struct task_health){ .compose = compose_rules_apply(a->spec) };
    if (a->spec != NULL && a->spec->task != NULL && a->spec->task->container != NULL) {
        h->action = a->spec->task->container->on_unhealthy;
        h->writes_data = mounts_data(a->spec->task->container);
    }
    if (reported != NULL) {
        h->failing = reported->unhealthy;
        h->unproven = reported->last_resort;
    }
}

bool task_health_stops(const struct task_health *h, bool was_healthy, bool comes_back)
{
    if (h->action != SKEP__UNHEALTHY_ACTION__UNHEALTHY_DEFAULT)
        return h->action == SKEP__UNHEALTHY_ACTION__UNHEALTHY_RESTART;
    return !h->compose || (was_healthy && comes_back && !h->writes_data);
}
