#include "ctl/ops/promote.h"

#include "common/model/reason.h"
#include "common/model/service.h"

bool service_update_is_held(const Skep__Service *s)
{
    return service_awaits_promotion(s) || service_update_has_failed(s) ||
           reason_is_dependency(update_reason(s->update_status));
}

bool service_update_is_same(const Skep__Service *before, const Skep__Service *now)
{
    return before != NULL && before->update_status != NULL && now->update_status != NULL &&
           before->update_status->started_at == now->update_status->started_at;
}

bool service_scale_would_resume(const Skep__Service *s, uint64_t replicas)
{
    return service_update_is_held(s) && s->spec->mode_case == SKEP__SERVICE_SPEC__MODE_REPLICATED &&
           s->spec->replicated->replicas == replicas;
}

int service_send_promote(struct context *c, const char *ref, bool force, struct err *e)
{
    Skep__ServicePromoteRequest body = SKEP__SERVICE_PROMOTE_REQUEST__INIT;

    body.ref = arena_strdup(c->arena, ref);
    body.force = force;
    return context_send(c, METHOD(SERVICE_PROMOTE), &body.base, NULL, e);
}
