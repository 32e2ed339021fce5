/* Enforces the progress deadline: the time in which each task of an update has to run. It counts
 * from stored times, so a change of leader does not restart it.
 *
 * DEVIATION: SwarmKit waits for ever for a task that neither runs nor fails. */
#include "common/model/reason.h"
#include "common/text.h"
#include "managerd/tasks/core/orchestrator/rules/rules.h"

#define DEFAULT_NS (ORCHESTRATOR_DEADLINE_MS * TEXT_NS_PER_MS)
#define NEW_LEADER_NS (15 * TEXT_NS_PER_S)
#define ADDEND_MAX_NS (INT64_MAX / 8)

enum { ENGINE_RETRIES = 3 };

/* Returns the time after which the engine calls a container unhealthy that never was healthy. */
static int64_t health_wait(const Skep__HealthConfig *h)
{
    int64_t retries = h->retries > 0 ? (int64_t)h->retries : ENGINE_RETRIES;
    int64_t check = MIN(h->interval, ADDEND_MAX_NS) + MIN(h->timeout, ADDEND_MAX_NS);

    return MIN(h->start_period, ADDEND_MAX_NS) + MIN(check, ADDEND_MAX_NS / retries) * retries;
}

/* The default includes the waits that the spec itself asks for. */
int64_t deadline_of(const struct pass *p, const Skep__UpdateConfig *config)
{
    const Skep__ContainerSpec *c = p->service->spec->task->container;
    int64_t ns = DEFAULT_NS + service_stop_limit_ns(p->service->spec);

    if (config->progress_deadline != 0)
        return config->progress_deadline;
    return c->healthcheck != NULL ? ns + health_wait(c->healthcheck) : ns;
}

/* The time in which a task was held back for its dependencies does not count. A task that has run
 * and then turns unready gets the whole time again. */
static int64_t waits_since(const Skep__Task *t)
{
    if (t->running_at == 0 && !t->awaits_dependencies && !t->resumes)
        return t->meta->created_at;
    return t->unready_at != 0 ? t->unready_at : t->meta->updated_at;
}

static bool awaits_dependency(const Skep__Task *t)
{
    return task_is_assigned(t) && t->desired_state == SKEP__TASK_STATE__TASK_READY &&
           reason_is_dependency(task_reason(t));
}

bool deadline_missed_by_move(struct pass *p, const Skep__Task *t)
{
    return !awaits_dependency(t) &&
           pass_waited(p, waits_since(t), deadline_of(p, settings_of_update(p)));
}

bool deadline_missed(struct pass *p, const Skep__UpdateConfig *config, const Skep__Task *t)
{
    const Skep__UpdateStatus *status = p->service->update_status;
    int64_t limit = deadline_of(p, config);
    int64_t since = waits_since(t);

    if ((t->running_at != 0 && !t->status->unready) || task_has_ended(t) || status == NULL ||
        p->awaited != NULL || awaits_dependency(t))
        return false;
    if (t->running_at == 0)
        limit = MIN(limit, ADDEND_MAX_NS) + MIN(restart_delay_of(p, t), ADDEND_MAX_NS);
    /* No agent can report while there is no leader, so a new leader first lets them do that. */
    return pass_overdue(p, since, limit) && pass_overdue(p, status->started_at, limit) &&
           pass_waited(p, since, MIN(limit, NEW_LEADER_NS));
}
