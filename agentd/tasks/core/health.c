#include "agentd/tasks/core/health.h"

#include "common/mem.h"
#include "common/model/compose_rules.h"
#include "common/model/task.h"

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
        const Skep__HealthConfig *check = a->spec->task->container->healthcheck;

        h->start_interval_ns = check != NULL ? check->start_interval : 0;
        h->action = a->spec->task->container->on_unhealthy;
        h->writes_data = mounts_data(a->spec->task->container);
    }
    h->is_new = h->compose && a->task->cause == SKEP__TASK_CAUSE__CAUSE_CREATED && !a->in_update;
    h->was_healthy = a->task->was_healthy;
    if (reported == NULL)
        return;
    h->failing = reported->unhealthy;
    h->awaits_turn = reported->awaits_turn;
    h->provisional = h->failing && !h->awaits_turn;
    h->unconfirmed = task_is_provisional(a->task);
    h->unproven = reported->last_resort && !h->unconfirmed;
    if ((h->compose || h->was_healthy || h->start_interval_ns > 0) &&
        reported->state == SKEP__TASK_STATE__TASK_RUNNING && reported->container != NULL) {
        h->passed_at_ns = reported->timestamp;
        h->passed_start_ns = reported->container->started_at;
    }
}

bool task_health_stops(const struct task_health *h, bool is_running, bool comes_back)
{
    /* A slow starter may pass an early check before its real work begins. */
    bool has_passed = is_running && !h->provisional;

    if (h->action != SKEP__UNHEALTHY_ACTION__UNHEALTHY_DEFAULT)
        return h->action == SKEP__UNHEALTHY_ACTION__UNHEALTHY_RESTART;
    return !h->compose || (has_passed && comes_back && !h->writes_data);
}

static bool is_asked_for(const struct task_health *h, const struct container_facts *c)
{
    return h->hurried || h->start_interval_ns > 0 || (h->was_healthy && !c->checks.kills) ||
           (h->compose && c->checks.start_interval_ns > 0);
}

/* A check may have effects, such as `|| kill 1`, and rely on its interval to miss the start. */
bool task_health_wants_check(const struct task_health *h, const struct container_facts *c)
{
    if (task_health_passed_early(h, c))
        return h->unconfirmed && h->hurried;
    return is_asked_for(h, c) || (h->is_new && !c->checks.has_interval);
}

void task_health_pass(struct task_health *h, const struct container_facts *c, int64_t wall_ns)
{
    h->unconfirmed = !is_asked_for(h, c);
    h->hurried = false;
    h->passed_at_ns = wall_ns;
    h->passed_start_ns = c->started_at_ns;
}

bool task_health_passed_early(const struct task_health *h, const struct container_facts *c)
{
    return h->passed_start_ns != 0 && h->passed_start_ns == c->started_at_ns;
}

/* The engine knows nothing of the early pass, so it excuses failures for the whole start period.
 * From version 25 it checks more often then, which must not use the retries up sooner. */
static bool has_relapsed(const struct task_health *h, const struct container_facts *c)
{
    uint32_t failures = 0, retries = MIN(c->checks.retries, (uint32_t)HEALTH_RESULTS_MAX);
    int64_t intervals = 0;

    if (!c->checks.undecided || !task_health_passed_early(h, c))
        return false;
    for (uint32_t i = 0; i < c->checks.count; i++) {
        const struct health_result *r = &c->checks.results[i];

        if (!r->failed || r->start_ns <= h->passed_at_ns)
            continue;
        failures++;
        intervals = (r->start_ns - h->passed_at_ns) / MAX(c->checks.interval_ns, (int64_t)1);
    }
    return failures >= retries && intervals >= (int64_t)retries - 1;
}

void task_health_follow(struct task_health *h, const struct container_facts *c)
{
    if (c->health == HEALTH_HEALTHY)
        h->failing = h->provisional = h->unconfirmed = h->hurried = false;
    h->failing |= c->health == HEALTH_UNHEALTHY || has_relapsed(h, c);
    h->provisional |= c->checks.undecided;
}

void task_health_weigh(struct task_health *h, const struct container_facts *c,
                       Skep__TaskState state)
{
    h->unproven =
        h->failing || (c->health == HEALTH_STARTING && state < SKEP__TASK_STATE__TASK_RUNNING &&
                       !task_health_passed_early(h, c));
}
