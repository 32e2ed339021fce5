#include "common/model/service.h"

#include "common/message.h"
#include "common/model/service_ports.h"
#include "common/text.h"

bool service_is_job(const Skep__ServiceSpec *spec)
{
    return spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED_JOB ||
           spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB;
}

bool service_is_global(const Skep__ServiceSpec *spec)
{
    return spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL ||
           spec->mode_case == SKEP__SERVICE_SPEC__MODE_GLOBAL_JOB;
}

bool service_has_one_replica(const Skep__ServiceSpec *spec)
{
    return spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED &&
           spec->replicated->replicas == 1;
}

bool service_may_exit(const Skep__ServiceSpec *spec)
{
    return spec->task != NULL && spec->task->restart != NULL && spec->task->restart->may_exit;
}

bool service_may_complete(const Skep__ServiceSpec *spec)
{
    const Skep__RestartPolicy *policy = spec->task != NULL ? spec->task->restart : NULL;

    return service_is_job(spec) ||
           (policy != NULL && policy->condition != SKEP__RESTART_CONDITION__RESTART_ANY);
}

/* A task that has its image needs no new registry credentials. */
static bool body_equal(const Skep__TaskSpec *a, const Skep__TaskSpec *b)
{
    Skep__TaskSpec x = *a, y = *b;
    Skep__ContainerSpec xc = SKEP__CONTAINER_SPEC__INIT, yc = SKEP__CONTAINER_SPEC__INIT;

    if (a->container != NULL) {
        xc = *a->container;
        x.container = &xc;
    }
    if (b->container != NULL) {
        yc = *b->container;
        y.container = &yc;
    }
    x.placement = y.placement = NULL;
    xc.registry_auth = yc.registry_auth = (char *)"";
    return message_equal(&x.base, &y.base);
}

bool service_specs_agree(const Skep__ServiceSpec *a, const Skep__ServiceSpec *b)
{
    return a->task != NULL && b->task != NULL && body_equal(a->task, b->task) &&
           service_same_ports(a, b);
}

static int64_t grace_ns(const Skep__ServiceSpec *spec)
{
    static const int64_t engine_default_ns = 10 * TEXT_NS_PER_S;

    if (spec == NULL || spec->task == NULL || spec->task->container == NULL ||
        spec->task->container->stop_grace_period < 0)
        return engine_default_ns;
    return MIN(spec->task->container->stop_grace_period, INT64_MAX / 16);
}

int64_t service_request_wait_ns(const Skep__ServiceSpec *spec)
{
    return spec != NULL && spec->https != NULL && spec->https->n_routes > 0 ? grace_ns(spec) : 0;
}

int64_t service_stop_limit_ns(const Skep__ServiceSpec *spec)
{
    return service_request_wait_ns(spec) + grace_ns(spec);
}

Skep__UpdateStatus__State service_update_state(const Skep__Service *s)
{
    return s->update_status != NULL ? s->update_status->state : SKEP__UPDATE_STATUS__STATE__NONE;
}

bool service_is_updating(const Skep__Service *s)
{
    return service_update_state(s) == SKEP__UPDATE_STATUS__STATE__UPDATING ||
           service_update_state(s) == SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED;
}

bool service_is_paused(const Skep__Service *s)
{
    return service_update_state(s) == SKEP__UPDATE_STATUS__STATE__PAUSED ||
           service_update_state(s) == SKEP__UPDATE_STATUS__STATE__ROLLBACK_PAUSED;
}

bool service_awaits_promotion(const Skep__Service *s)
{
    return s->update_status != NULL && s->update_status->awaits_promotion;
}

bool service_update_has_failed(const Skep__Service *s)
{
    return service_is_paused(s) && !service_awaits_promotion(s);
}

bool service_in_rollback(const Skep__Service *s)
{
    return service_update_state(s) >= SKEP__UPDATE_STATUS__STATE__ROLLBACK_STARTED;
}

bool service_rolled_back(const Skep__Service *s)
{
    return service_in_rollback(s) && s->previous_spec == NULL;
}

bool service_reserves(const Skep__ServiceSpec *spec)
{
    const Skep__Resources *r =
        spec->task->resources != NULL ? spec->task->resources->reservations : NULL;

    return r != NULL && (r->nano_cpus > 0 || r->memory_bytes > 0 || r->n_generic > 0);
}
